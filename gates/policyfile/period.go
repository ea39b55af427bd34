package policyfile

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/period"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file reads and writes retention periods.

const (
	forever = "forever"
	day     = 24 * time.Hour
)

var (
	errPeriod      = errors.New("want a period such as 7 years, 18 months or 90 days, or forever")
	errShortPeriod = errors.New("want at least 1 minute, or forever")
	errLongPeriod  = fmt.Errorf("is too long: the limit is %s, just under 100 years; for more, write forever", FormatDuration(gates.MaxRetention))
)

// ParsePeriod reads a retention period, such as "7 years", "1 year 6 months", "3mo", "400d" or "forever". Months and
// years get the greatest length that they can have in the calendar, so that nothing expires early. A number without
// a unit is an error.
func ParsePeriod(text string) (time.Duration, error) {
	words := strings.Join(strings.Fields(strings.ToLower(text)), " ")
	if words == forever || words == "for ever" {
		return gates.Forever, nil
	}
	d, err := wholeSeconds(text)
	switch {
	case errors.Is(err, period.ErrSyntax):
		return 0, errPeriod
	case errors.Is(err, period.ErrTooLong), d > gates.MaxRetention:
		return 0, errLongPeriod
	case err != nil:
		return 0, err
	case d < gates.MinRetention:
		return 0, errShortPeriod
	}
	return d, nil
}

// FormatPeriod writes a retention period for programs, as a duration such as "92d", or as "forever".
func FormatPeriod(d time.Duration) string {
	if d == gates.Forever {
		return forever
	}
	return FormatDuration(d)
}

// PeriodInWords writes a retention period for people, as in "1 year 6 months", "90 days" or "forever". It never
// rounds: ParsePeriod reads the same period back. So 365 days aren't "1 year", which can have 366.
func PeriodInWords(d time.Duration) string {
	if d == gates.Forever {
		return forever
	}
	var parts []string
	add := func(n int, unit string) {
		if n > 0 {
			parts = append(parts, plural.Of(n, unit))
		}
	}
	const averageMonth = 1461 * day / 48
	months := int(d / averageMonth)
	if longest, _ := (period.Period{Months: months}).Longest(); longest == d { // it is 0 after an error
		add(months/12, "year")
		add(months%12, "month")
	} else {
		add(int(d/day), "day")
		add(int(d%day/time.Hour), "hour")
		add(int(d%time.Hour/time.Minute), "minute")
		add(int(d%time.Minute/time.Second), "second")
	}
	return strings.Join(parts, " ")
}

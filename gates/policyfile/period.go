package policyfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file reads and writes retention periods.

const (
	forever = "forever"
	day     = 24 * time.Hour
)

var (
	errPeriod        = errors.New("want a period such as 7 years, 18 months or 90 days, or forever")
	errAmbiguousUnit = errors.New("the unit m could mean minutes or months here: write the word, as in 3 months")
	errShortPeriod   = errors.New("want at least 1 minute, or forever")
	errLongPeriod    = fmt.Errorf("is too long: the limit is %s, just under 100 years; for more, write forever", FormatDuration(gates.MaxRetention))
)

// periodUnit is a unit of a period in words.
type periodUnit struct {
	names []string
	// A unit is either a number of calendar months, or has a fixed length.
	months int
	length time.Duration
}

// periodUnits are in the order in which a period names them.
var periodUnits = []periodUnit{
	{names: []string{"years", "year", "yrs", "yr", "y"}, months: 12},
	{names: []string{"months", "month", "mos", "mo"}, months: 1},
	{names: []string{"weeks", "week", "w"}, length: 7 * day},
	{names: []string{"days", "day", "d"}, length: day},
	{names: []string{"hours", "hour", "h"}, length: time.Hour},
	{names: []string{"minutes", "minute", "mins", "min"}, length: time.Minute},
	{names: []string{"seconds", "second", "s"}, length: time.Second},
}

// periodPart matches a number, its unit, and the separator before the next number.
var periodPart = regexp.MustCompile(`^(\d+) ?([a-z]+)(?:,? and |, | )?`)

// ParsePeriod reads a retention period, such as "7 years", "1 year 6 months", "3mo", "400d" or "forever". Months and
// years get the greatest length that they can have in the calendar, so that nothing expires early. A number without
// a unit is an error.
func ParsePeriod(text string) (time.Duration, error) {
	words := strings.Join(strings.Fields(strings.ToLower(text)), " ")
	if words == forever || words == "for ever" {
		return gates.Forever, nil
	}
	// Only a duration, such as 1h30m, may have m for minutes. In 3M or 1y6m, people mean months.
	d, err := parseDuration(text, gates.MaxRetention, gates.MaxRetention)
	if errors.Is(err, errDuration) {
		d, err = parseWords(words)
	}
	switch {
	case err != nil:
		return 0, err
	case d < gates.MinRetention:
		return 0, errShortPeriod
	case d > gates.MaxRetention:
		return 0, errLongPeriod
	}
	return d, nil
}

// parseWords adds up the parts of a period that is in lower case, with single spaces.
func parseWords(text string) (time.Duration, error) {
	var months int
	var fixed time.Duration
	units := periodUnits
	for {
		part := periodPart.FindStringSubmatch(text)
		if part == nil {
			return 0, errPeriod
		}
		digits, name := part[1], part[2]
		if name == "m" {
			return 0, errAmbiguousUnit
		}
		i := slices.IndexFunc(units, func(u periodUnit) bool { return slices.Contains(u.names, name) })
		if i < 0 {
			return 0, errPeriod
		}
		unit := units[i]
		units = units[i+1:]

		// This rough limit keeps the sum from overflowing.
		room := gates.MaxRetention - fixed - time.Duration(months)*30*day
		each := unit.length + time.Duration(unit.months)*30*day
		n, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || n > int64(room/each) {
			return 0, errLongPeriod
		}
		months += int(n) * unit.months
		fixed += time.Duration(n) * unit.length

		text = text[len(part[0]):]
		if text == "" {
			return longestMonths(months) + fixed, nil
		}
	}
}

// longestMonths returns the greatest length of n consecutive months.
func longestMonths(n int) time.Duration {
	// From 1901 to 2099, every fourth year is a leap year. So four years of starts include the worst case.
	var longest time.Duration
	for month := range time.Month(48) {
		start := time.Date(1901, time.January+month, 1, 0, 0, 0, 0, time.UTC)
		longest = max(longest, start.AddDate(0, n, 0).Sub(start))
	}
	return longest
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
	if months := int(d / averageMonth); longestMonths(months) == d {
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

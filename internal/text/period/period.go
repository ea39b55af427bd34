// Package period reads lengths of time as people write them, such as 90s, 1d12h, 2w, 1y or "1 year 6 months".
// Flags, settings, searches and policy files all use it, so that a unit that works in one place works in the others.
package period

import (
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const day = 24 * time.Hour

// The errors of this package. Their texts can follow the name of a flag and its value.
var (
	ErrSyntax    = errors.New("want a duration, such as 30s, 2h, 7d, 3mo or 1y")
	ErrAmbiguous = errors.New("the unit m could mean minutes or months here: write the word, as in 3 months")
	ErrTooLong   = errors.New("that is too long: the limit is about 290 years")
)

// Period is a length of time. The lengths of its months and days depend on the calendar.
type Period struct {
	Months, Days int
	Rest         time.Duration
}

// unit is a number of months, a number of days, or one of the units of time.ParseDuration.
type unit struct {
	names        []string
	months, days int
	symbol       string
}

// units are in the order in which a period names them.
var units = []unit{
	{names: []string{"years", "year", "yrs", "yr", "y"}, months: 12},
	{names: []string{"months", "month", "mos", "mo"}, months: 1},
	{names: []string{"weeks", "week", "w"}, days: 7},
	{names: []string{"days", "day", "d"}, days: 1},
	{names: []string{"hours", "hour", "h"}, symbol: "h"},
	{names: []string{"minutes", "minute", "mins", "min", "m"}, symbol: "m"},
	{names: []string{"seconds", "second", "s"}, symbol: "s"},
	{names: []string{"ms"}, symbol: "ms"},
}

var (
	// part matches a number, its unit, and the separator before the next number.
	part = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([a-z]+)(?:,? and |, | )?`)
	})
	// ambiguous matches an m that may stand for months: a capital, one after a blank, one after years, or one before days.
	ambiguous = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`\d(M| [mM])($|[^a-zA-Z])|(?i:\d ?(y|yrs?|years?)(,? and |, | )?\d+m($|[^a-z])|\dm ?\d+ ?[wd])`)
	})
)

// maxCount limits the number before a unit of the calendar, so that no sum overflows.
const maxCount = 1_000_000

// Parse reads a period that isn't negative. Every number but 0 needs a unit, and only hours and shorter units can have
// fractions. m means minutes, as in 30m and 1h30m. It is an error if it may mean months, as in 3M and 1y6m.
func Parse(text string) (p Period, err error) {
	text = strings.Join(strings.Fields(text), " ")
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return Period{Rest: d}, nil
	}
	if ambiguous().MatchString(text) {
		return p, ErrAmbiguous
	}
	text = strings.ToLower(text)
	allowed := units
	for {
		match := part().FindStringSubmatch(text)
		if match == nil {
			return Period{}, ErrSyntax
		}
		i := slices.IndexFunc(allowed, func(u unit) bool { return slices.Contains(u.names, match[2]) })
		if i < 0 {
			return Period{}, ErrSyntax
		}
		if err := p.add(match[1], allowed[i]); err != nil {
			return Period{}, err
		}
		allowed = allowed[i+1:]
		text = text[len(match[0]):]
		if text == "" {
			return p, nil
		}
	}
}

func (p *Period) add(number string, u unit) error {
	if u.symbol != "" {
		d, err := time.ParseDuration(number + u.symbol)
		if err != nil || d > math.MaxInt64-p.Rest {
			return ErrTooLong
		}
		p.Rest += d
		return nil
	}
	if strings.Contains(number, ".") {
		return ErrSyntax
	}
	n, err := strconv.Atoi(number)
	if err != nil || n > maxCount {
		return ErrTooLong
	}
	p.Months += n * u.months
	p.Days += n * u.days
	return nil
}

// Duration is like Parse, but returns a fixed length, and allows a sign. Months and years get the greatest length
// that they can have in the calendar, so that nothing ends early.
func Duration(text string) (time.Duration, error) {
	sign := time.Duration(1)
	if strings.HasPrefix(text, "-") {
		sign = -1
	}
	if len(text) > 1 && strings.ContainsAny(text[:1], "+-") && !strings.ContainsAny(text[1:2], "+-") {
		text = text[1:]
	}
	p, err := Parse(text)
	if err != nil {
		return 0, err
	}
	d, err := p.Longest()
	return sign * d, err
}

// Longest returns the greatest length that a period can have in the calendar.
func (p Period) Longest() (time.Duration, error) {
	days := time.Duration(longestMonths(p.Months) + p.Days)
	if days > (math.MaxInt64-p.Rest)/day {
		return 0, ErrTooLong
	}
	return days*day + p.Rest, nil
}

// longestMonths returns the greatest number of days in n consecutive months.
func longestMonths(n int) (days int) {
	if n == 0 {
		return 0
	}
	// From 1901 to 2099, every fourth year is a leap year. So four years of starts include the worst case.
	for month := range time.Month(48) {
		start := time.Date(1901, time.January+month, 1, 0, 0, 0, 0, time.UTC)
		seconds := start.AddDate(0, n, 0).Unix() - start.Unix()
		days = max(days, int(seconds/int64(day/time.Second)))
	}
	return days
}

// Before returns the time that lies a period before t. Days and longer units follow the calendar.
func (p Period) Before(t time.Time) time.Time {
	if p.Months > 0 {
		t = monthsBefore(t, p.Months)
	}
	if p.Days > 0 {
		t = t.AddDate(0, 0, -p.Days)
	}
	return t.Add(-p.Rest)
}

// monthsBefore returns the same day of an earlier month, or that month's last day if it is too short.
func monthsBefore(t time.Time, months int) time.Time {
	earlier := t.AddDate(0, -months, 0)
	overflowed := earlier.Day() <= 3 && t.Day() > 28
	if overflowed {
		return earlier.AddDate(0, 0, -earlier.Day())
	}
	return earlier
}

// Flag is a duration as a flag.Value.
type Flag time.Duration

// Set reads the flag with Duration.
func (f *Flag) Set(text string) error {
	d, err := Duration(text)
	if err == nil {
		*f = Flag(d)
	}
	return err
}

// String implements flag.Value.
func (f *Flag) String() string { return time.Duration(*f).String() }

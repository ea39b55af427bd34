// Package logtime reads times as logs write them. All ways into the ledger use it.
//
// A text is first scanned into a stamp, which holds only what the text says. Options then supply the rest:
// the order of day and month, the year and the zone. If they don't, the result is an error, never a guess.
package logtime

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
)

// Options supply what a time's text leaves open.
type Options struct {
	// Zone is that of times without an offset. If it is nil, they are errors.
	Zone *time.Location
	// Layout is dmy or mdy for the order of day and month, a strftime layout, or a Go layout. Check it with
	// CheckLayout. Unix times and RFC 3339 are read with any layout.
	Layout string
	// Before places times without a year: each is the latest that is not after Before plus two days. If
	// Before is zero, they are errors.
	Before time.Time
}

// slack allows for a writer whose clock or zone is ahead of Options.Before.
const slack = 48 * time.Hour

// stamp is what a text says about a time.
type stamp struct {
	year, month, day           int
	hour, minute, second, nano int
	hasYear                    bool
	// order says how sure month and day are. Unless it is fixed, they are in the order of the text.
	order order
	// offset is in seconds east of UTC.
	offset    int
	hasOffset bool
	// zone is an abbreviation, such as CET.
	zone string
}

type order int

const (
	fixed     order = iota // 2026-01-31, Jan 31
	either                 // 1/31/2026, 31/1/2026
	dotted                 // 31.01.2026: the day is first by convention
	shortYear              // 31/01/26: the year could also be first
)

// Parse returns a time in Unix nanoseconds, or 0 for the year 1, which programs write for "no time". It
// refuses forms that could mean several times. Errors wrap an *api.Error.
//
// Decimals after the ninth are dropped, and a leap second is the last nanosecond of its day.
func Parse(text string, o Options) (int64, error) {
	s, ok := read(strings.TrimSpace(text), o.Layout)
	switch {
	case !ok && isPattern(o.Layout):
		return 0, refusal(text, fmt.Sprintf("doesn't match the layout %q", o.Layout), "correct --time-layout, or time-layout in a hook")
	case !ok:
		return 0, refusal(text, "has an unknown form",
			"use a form such as 2026-01-31T12:00:00Z, or Unix time; or set --time-layout, or time-layout in a hook, to a layout such as '%d/%m/%Y %H:%M:%S'")
	case s.hasYear && s.year == 1 && s.month == 1 && s.day == 1:
		return 0, nil
	}

	var lacks []gap
	if !s.orderDayAndMonth(o.Layout) {
		lacks = append(lacks, gap{"doesn't show the order of day and month", "--time-layout, or time-layout in a hook, to dmy, mdy or a layout such as '%y/%m/%d %H:%M:%S'"})
	}
	if !s.hasYear {
		if o.Before.IsZero() {
			lacks = append(lacks, gap{"has no year", "--time-year, or time-year in a hook, to a year such as 2026, or to the log's last month, such as 2026-01"})
		}
		s.inferYear(o.Before)
	}
	wall, ok := s.wall()
	if !ok {
		layoutUsed := isPattern(o.Layout) || s.order != fixed && o.Layout != ""
		if layoutUsed {
			return 0, refusal(text, fmt.Sprintf("does not exist in the layout %q", o.Layout), "check --time-layout, or time-layout in a hook")
		}
		return 0, refusal(text, "does not exist", "correct the date or the time of day")
	}
	t, ok := s.instant(wall, o.Zone)
	switch {
	case !ok && s.zone == "":
		lacks = append(lacks, gap{"has no time zone", "--time-zone, or time-zone in a hook, to a zone such as UTC or Europe/London"})
	case !ok:
		lacks = append(lacks, gap{
			"doesn't say which zone " + s.zone + " stands for",
			"--time-zone, or time-zone in a hook, to the zone that uses " + s.zone + " on that date, by a name such as " + exampleZone(s.zone),
		})
	}
	if lacks != nil {
		return 0, lacking(text, lacks)
	}
	if s.second == 60 {
		if h, m, _ := t.UTC().Clock(); h != 23 || m != 59 {
			return 0, refusal(text, "does not exist", "a leap second is at 23:59:60 UTC")
		}
		t = t.Truncate(time.Second).Add(time.Second - 1)
	}
	nanos := t.UnixNano()
	if !time.Unix(0, nanos).Equal(t) {
		return 0, refusal(text, "is out of range", "times must be between the years 1678 and 2262")
	}
	return nanos, nil
}

// read scans a text with a layout, or else by its form.
func read(text, layout string) (stamp, bool) {
	if !isPattern(layout) {
		return scan(text)
	}
	if s, ok := match(text, strftime(layout)); ok {
		return s, true
	}
	s, ok := scan(text)
	return s, ok && s.order == fixed && s.hasYear && s.hasOffset
}

// orderDayAndMonth puts month and day in their places, and reports whether their order is certain.
func (s *stamp) orderDayAndMonth(layout string) (certain bool) {
	first := s.month
	second := s.day
	dayFirst := first > 12
	switch {
	case s.order == fixed:
		return true
	case layout != "":
		dayFirst = layout == "dmy"
		certain = true
	case s.order == dotted:
		// A log with 01.31.2026 also has 01.02.2026, which would be misread.
		dayFirst = second <= 12
		certain = dayFirst
	case s.order == shortYear:
		certain = second > 12
	default:
		certain = first > 12 || second > 12 || first == second
	}
	if dayFirst {
		s.month = second
		s.day = first
	}
	return certain
}

// inferYear sets the year. It compares the clocks as they read, so that 31 December is within ParseYear's year
// in every zone.
func (s *stamp) inferYear(before time.Time) {
	_, offset := before.Zone()
	limit := before.UTC().Add(slack + time.Duration(offset)*time.Second)
	if before.IsZero() {
		s.year = 2000 // a leap year, to check the rest
		return
	}
	// Leap years are at most eight years apart.
	for s.year = limit.Year(); s.year > limit.Year()-8; s.year-- {
		if t, ok := s.wall(); ok && !t.After(limit) {
			return
		}
	}
}

// wall returns the time as if it were in UTC, and whether the calendar has it.
func (s *stamp) wall() (time.Time, bool) {
	t := time.Date(s.year, time.Month(s.month), s.day, s.hour, s.minute, min(s.second, 59), s.nano, time.UTC)
	validMonth := s.month >= 1 && s.month <= 12
	validDay := s.day >= 1 && (s.day <= 28 || t.Day() == s.day)
	validClock := s.hour < 24 && s.minute < 60 && s.second <= 60
	return t, validMonth && validDay && validClock
}

// LacksYear reports whether a text is a time without a year, such as syslog's Jan 31 12:00:00.
func LacksYear(text string) bool {
	s, ok := scan(strings.TrimSpace(text))
	return ok && !s.hasYear
}

// ParseYear turns the setting time-year into Options.Before. With 2025, times without a year are in 2025.
// With 2025-01, they are in the twelve months that end with January 2025.
func ParseYear(setting string) (time.Time, error) {
	start, err := time.Parse("2006-1", setting)
	if err != nil {
		start, err = time.Parse("2006-1", setting+"-12")
	}
	if err != nil || start.Year() < 1970 || start.Year() > 2261 {
		return time.Time{}, &api.Error{
			Code: api.BadField, Field: "time-year", Message: fmt.Sprintf("%.60q is not a year or a month between 1970 and 2261", setting),
			Hint: "set --time-year, or time-year in a hook, to a year such as 2026, or to the log's last month, such as 2026-01",
		}
	}
	return start.AddDate(0, 1, 0).Add(-slack - 1), nil
}

func refusal(text, problem, hint string) error {
	return &api.Error{Code: api.BadField, Field: "time", Message: fmt.Sprintf("the time %.60q %s", text, problem), Hint: hint}
}

// gap is something that a text leaves open, with the setting that supplies it.
type gap struct{ problem, setting string }

// lacking names all gaps at once, so that one more attempt is enough.
func lacking(text string, gaps []gap) error {
	var problems, settings []string
	for _, g := range gaps {
		problems = append(problems, g.problem)
		settings = append(settings, g.setting)
	}
	return settingError{refusal(text, strings.Join(problems, " and "), "set "+strings.Join(settings, "; and "))}
}

type settingError struct{ error }

func (e settingError) Unwrap() error { return e.error }

// NeedsSetting reports whether err is about a valid time that needs time-zone, time-layout or time-year.
func NeedsSetting(err error) bool {
	_, ok := errors.AsType[settingError](err)
	return ok
}

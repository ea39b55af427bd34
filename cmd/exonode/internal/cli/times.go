package cli

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/text/period"
)

// ParseTime reads an RFC 3339 time, or an age such as 2h or 3mo. "" is the zero time.
func ParseTime(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	age, err := period.Parse(text)
	if errors.Is(err, period.ErrAmbiguous) {
		return time.Time{}, fmt.Errorf("%q: %w", text, err)
	}
	if !errors.Is(err, period.ErrSyntax) {
		t := age.Before(now)
		if err != nil || !time.Unix(0, t.UnixNano()).Equal(t) {
			return t, fmt.Errorf("%q is too long ago: use a time between the years 1678 and 2262", text)
		}
		return t, nil
	}
	t, err := api.ParseTime(text)
	if err != nil {
		return t, fmt.Errorf("%w; or write how long ago, such as 90s, 2h or 7d, or 3mo for months and 7y for years", err)
	}
	return t, nil
}

// ParseDate reads a date, which is midnight in UTC, or an RFC 3339 time.
func ParseDate(text string) (time.Time, error) {
	if t, err := time.Parse("2006-1-2", strings.TrimSpace(text)); err == nil {
		return t, nil
	}
	t, err := api.ParseTime(text)
	if err != nil && !strings.Contains(text, ":") {
		return t, fmt.Errorf("%q is not a date: write year, month and day, such as 2026-10-01", text)
	}
	return t.UTC(), err
}

// minutesForm matches an age in minutes, whose writer may have meant months.
var minutesForm = regexp.MustCompile(`^\d+m$`)

// TimeFlag reads a flag with ParseTime, for a command that erases, holds or hands over entries. It warns of an age in minutes.
func TimeFlag(cmd *cobra.Command, name string, now time.Time) (time.Time, error) {
	text := cmd.Flag(name).Value.String()
	t, err := ParseTime(text, now)
	if err != nil {
		return t, Usagef("--%s: %w", name, err)
	}
	warnOfMinutes(cmd, name, text)
	return t, nil
}

func warnOfMinutes(cmd *cobra.Command, flag, text string) {
	if minutesForm.MatchString(text) {
		cmd.PrintErrf("warning: in --%s %s, m means minutes; for months, write %[2]so\n", flag, text)
	}
}

package policyfile_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

func TestPeriods(t *testing.T) {
	for _, c := range []struct{ text, duration, words string }{
		{"1 month", "31d", "1 month"},
		{"3mo", "92d", "3 months"},
		{" 3\u00a0Months ", "92d", "3 months"},
		{"12 months", "366d", "1 year"},
		{"1y6mo", "550d", "1 year 6 months"},
		{"1 year and 6 months", "550d", "1 year 6 months"},
		{"1 year, 1 day", "367d", "367 days"},
		{"7y", "2557d", "7 years"},
		{"010 years", "3653d", "10 years"},
		{"6 weeks", "42d", "42 days"},
		{"365d", "365d", "365 days"},
		{"36500 days", "36500d", "36500 days"},
		{"36h", "1d12h", "1 day 12 hours"},
		{"3m", "3m", "3 minutes"},
		{"90s", "1m30s", "1 minute 30 seconds"},
		{"Forever", "forever", "forever"},
	} {
		d, err := policyfile.ParsePeriod(c.text)
		if err != nil || policyfile.FormatPeriod(d) != c.duration || policyfile.PeriodInWords(d) != c.words {
			t.Errorf("%q is %s, or %s, with error %v; want %s, or %s", c.text, policyfile.FormatPeriod(d), policyfile.PeriodInWords(d), err, c.duration, c.words)
		}
	}
}

func TestBadPeriods(t *testing.T) {
	for want, texts := range map[string][]string{
		"want a period":     {"", "3", "months", "1.5 years", "1,000 days", "-1y", "1 year 6", "1y 1y", "1 day 1 year", "3ms", "1 year and", "never"},
		"minutes or months": {"3M", "3 m", "1y6m", "1 year 6m"},
		"at least 1 minute": {"0 years", "0d", "59 seconds"},
		"too long":          {"100 years", "1200mo", "585y", "99y 5000w 36000d", "99999999999999999999 days"},
	} {
		for _, text := range texts {
			if d, err := policyfile.ParsePeriod(text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q is %v, with error %v; want %q", text, d, err, want)
			}
		}
	}
}

// TestNothingExpiresEarly compares every number of months with the calendar, from each day of four years.
func TestNothingExpiresEarly(t *testing.T) {
	for months := 1; months < 1200; months++ {
		d, err := policyfile.ParsePeriod(fmt.Sprint(months, " months"))
		if err != nil || strings.Contains(policyfile.PeriodInWords(d), "day") {
			t.Fatalf("%d months are %s, with error %v", months, policyfile.PeriodInWords(d), err)
		}
		var longest time.Duration
		for day := range 1461 {
			start := time.Date(1990, 1, day, 12, 0, 0, 0, time.UTC)
			longest = max(longest, start.AddDate(0, months, 0).Sub(start))
		}
		if d != longest {
			t.Errorf("%d months last %v, want %v", months, d, longest)
		}
	}
}

func FuzzPeriod(f *testing.F) {
	for _, text := range []string{"7 years", "1y6mo", "1d2h3m4s", "92d1s", "forever"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := policyfile.ParsePeriod(text)
		if err != nil {
			return
		}
		if err := (&gates.Retention{What: "*", For: d}).Check(); err != nil {
			t.Error(err)
		}
		for _, written := range []string{policyfile.PeriodInWords(d), policyfile.FormatPeriod(d)} {
			if again, err := policyfile.ParsePeriod(written); err != nil || again != d {
				t.Errorf("%q is %v, with error %v; want %v", written, again, err, d)
			}
		}
	})
}

func TestMinutesWarnings(t *testing.T) {
	for period, want := range map[string]int{"3m": 1, "84m": 1, "120m": 1, "10 minutes": 0, "2min": 0, "1 Minute": 0, "90s": 1, "2h": 0, "3mo": 0, "1d30m": 0, "forever": 0} {
		document := []byte("environment: development\nretain: [{what: a.b, for: " + period + "}]")
		p, doubts, err := policyfile.Check(document, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := policyfile.MinutesWarnings(nil, &p, document); len(got) != want || len(doubts) != want {
			t.Errorf("%s: warnings %q and doubts %v, want %d of each", period, got, doubts, want)
		}
		if got := policyfile.MinutesWarnings(&p, &p, document); got != nil {
			t.Errorf("%s is unchanged, but has warnings %q", period, got)
		}
	}
}

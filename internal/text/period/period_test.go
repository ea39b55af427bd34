package period

import (
	"errors"
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "300ms": 300 * time.Millisecond, "5us": 5 * time.Microsecond, "1.5h": 90 * time.Minute, "30m1h": 90 * time.Minute,
		"6m": 6 * time.Minute, "6min": 6 * time.Minute, "1d30m": day + 30*time.Minute, "1d1.5h": day + 90*time.Minute,
		"010d": 10 * day, "1D": day, " 2 Weeks ": 14 * day, "1mo": 31 * day, "3 Months": 92 * day, "1y": 366 * day, "10y": 3653 * day,
		"1y6mo": 550 * day, "1 year and 6 months": 550 * day, "1y6min": 366*day + 6*time.Minute, "1y1h6m": 366*day + 66*time.Minute,
		"-5s": -5 * time.Second, "+5s": 5 * time.Second, "-1d12h": -36 * time.Hour, "+1y": 366 * day, "106751d": 106751 * day,
	} {
		if got, err := Duration(text); got != want || err != nil {
			t.Errorf("%q is %v, with error %v; want %v", text, got, err, want)
		}
	}
}

func TestBadDurations(t *testing.T) {
	for want, texts := range map[error][]string{
		ErrSyntax:    {"", " ", "-", "d", "30", "1d2", "1.5d", "1.5y", "1,000 days", "1d-2h", "--5s", "-+5s", "1y1y", "1d1y", "1 year and", "0x7d", "20MB", "forever"},
		ErrAmbiguous: {"3M", "3 m", "1y6m", "1Y6m", "1 year and 6m", "6m15d", "1h30M"},
		ErrTooLong:   {"293y", "106752d", "106751d24h", "1000000y", "9999999h", "2562047h 99999min", "99999999999999999999 days"},
	} {
		for _, text := range texts {
			if got, err := Duration(text); !errors.Is(err, want) {
				t.Errorf("%q is %v, with error %v; want %v", text, got, err, want)
			}
		}
	}
}

func TestPeriodsHaveNoSign(t *testing.T) {
	for _, text := range []string{"-2h", "-1y"} {
		if got, err := Parse(text); !errors.Is(err, ErrSyntax) {
			t.Errorf("%q is %v, with error %v", text, got, err)
		}
	}
}

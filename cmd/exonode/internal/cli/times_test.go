package cli

import (
	"testing"
	"time"
)

func TestAges(t *testing.T) {
	now := time.Date(2028, 5, 31, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"0s":              "2028-05-31 12:00:00",
		"0":               "2028-05-31 12:00:00",
		"3m":              "2028-05-31 11:57:00",
		"1.5h":            "2028-05-31 10:30:00",
		"010d":            "2028-05-21 12:00:00",
		"1d12h":           "2028-05-30 00:00:00",
		"2 weeks":         "2028-05-17 12:00:00",
		"3mo":             "2028-02-29 12:00:00",
		"7y":              "2021-05-31 12:00:00",
		"1 year 3 months": "2027-02-28 12:00:00",
	} {
		if got, err := ParseTime(text, now); err != nil || got.Format(time.DateTime) != want {
			t.Errorf("%s is %v (%v), want %s", text, got, err, want)
		}
	}
	for _, text := range []string{" ", "d", "h", "3M", "1y6m", "-2h", "1d-2h", "1.5y", "2026", "2026-01-31", "0x7d", "400y"} {
		if got, err := ParseTime(text, now); err == nil {
			t.Errorf("%q is %v, want an error", text, got)
		}
	}
}

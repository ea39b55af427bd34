package cli

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
)

func TestDurationsInDays(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90d": 90 * 24 * time.Hour, "1d12h": 36 * time.Hour, "90m": 90 * time.Minute, "1y": 366 * 24 * time.Hour,
		"d": 0, "1.5d": 0, "1d2": 0, "200000d": 0, // these are refused
	} {
		root, sub := new(cobra.Command), new(cobra.Command)
		got := sub.Flags().Duration("ttl", 0, "")
		root.AddCommand(sub)
		widenFlags(root)
		if err := sub.Flags().Set("ttl", text); *got != want || (err != nil) != (want == 0) {
			t.Errorf("%s is %v, %v; want %v", text, *got, err, want)
		}
	}
}

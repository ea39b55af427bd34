package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestPermanentTextSaysSo checks the description of each flag whose text can never be erased.
func TestPermanentTextSaysSo(t *testing.T) {
	others := map[string][]string{
		"submit": {"id", "extension", "run"}, "hold add": {"id"}, "exec": {"subject"}, "token issue": {"name"}, "token register": {"name"},
		"review close": {"verdict"},
	}
	eachCommand(newApp(nil, nil, nil).Root(), func(c *cobra.Command, words string) {
		for _, f := range flagsOf(c.LocalFlags()) {
			permanent := f.Name == "reason" || strings.Contains(f.Usage, "`reason`") || slices.Contains(others[words], f.Name)
			if permanent && !strings.HasSuffix(f.Usage, cli.Permanent) {
				t.Errorf("%s: --%s doesn't say that its text is permanent", words, f.Name)
			}
		}
		delete(others, words)
	})
	if len(others) > 0 {
		t.Errorf("there are no commands %v", others)
	}
}

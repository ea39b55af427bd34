package main

import (
	"testing"

	"github.com/spf13/cobra"
)

// TestNoFixedDefaultLimit checks that no command cuts its listing short in a file or a pipe.
func TestNoFixedDefaultLimit(t *testing.T) {
	found := 0
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		if f := cmd.Flags().Lookup("limit"); f != nil {
			found++
			if f.DefValue != "0" {
				t.Errorf("%s has the default limit %s: use cli.LimitFlag", cmd.CommandPath(), f.DefValue)
			}
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newApp(nil, nil, nil).Root())
	if found == 0 {
		t.Error("no command has --limit")
	}
}

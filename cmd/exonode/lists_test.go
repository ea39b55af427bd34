package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestListsWithBlanks gives every list flag of every command its items with blanks: on the command line and, if it is
// a setting, in the environment and in a config file.
func TestListsWithBlanks(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	config := filepath.Join(t.TempDir(), "config.yaml")
	checked := 0
	check := func(path []string, name, how string, args ...string) {
		cmd, _, err := newApp(nil, nil, new(strings.Builder)).Root().Find(path)
		if err == nil {
			err = cmd.ParseFlags(args)
		}
		if err == nil {
			cmd.SetContext(t.Context())
			err = cmd.Root().PersistentPreRunE(cmd, nil)
		}
		if got := cmd.Flags().Lookup(name).Value.(pflag.SliceValue).GetSlice(); err != nil || !slices.Equal(got, []string{"1", "2", "3"}) {
			t.Errorf("%s --%s, %s: got %q, %v", cmd.CommandPath(), name, how, got, err)
		}
		checked++
	}
	var walk func(*cobra.Command, []string)
	walk = func(c *cobra.Command, path []string) {
		for _, sub := range c.Commands() {
			walk(sub, append(slices.Clone(path), sub.Name()))
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if _, list := f.Value.(pflag.SliceValue); !list || f.Value.Type() == "stringArray" { // repeatable, and not split
				return
			}
			check(path, f.Name, "as a flag", "--"+f.Name, " 1, 2 ,\t3 ")
			check(path, f.Name, "as two flags", "--"+f.Name, "1, 2", "--"+f.Name, "3")
			if cli.IsOperand(f) {
				return
			}
			for _, value := range []string{"1, 2, 3", "[1, 2, 3]", `["1, 2", " 3"]`, ">\n  1,\n  2, 3", "|\n  1,\n  2\n  3", "1, 2, 3,"} {
				if err := os.WriteFile(config, fmt.Appendf(nil, "%s: %s\n", f.Name, value), 0o600); err != nil {
					t.Fatal(err)
				}
				check(path, f.Name, fmt.Sprintf("as %q in a file", value), "--config", config)
			}
			t.Run("environment", func(t *testing.T) {
				t.Setenv(cli.EnvName(f.Name), "1, 2, 3")
				check(path, f.Name, "in the environment")
			})
		})
	}
	walk(newApp(nil, nil, nil).Root(), nil)
	if checked < 30 {
		t.Errorf("only %d cases were checked", checked)
	}
}

// TestMissingNumber checks that a variable that is unset doesn't drop a cause in silence.
func TestMissingNumber(t *testing.T) {
	for _, causes := range []string{"", " ", "7,", "7, ,8"} {
		var out strings.Builder
		if code := run(t.Context(), []string{"submit", "--cause", causes, "--help"}, nil, &out, &out); code != cli.ExitUsage || !strings.Contains(out.String(), "want whole numbers") {
			t.Errorf("%q: exit status %d\n%s", causes, code, &out)
		}
	}
}

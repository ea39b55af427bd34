package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// eachCommand visits the commands that run something, with their words.
func eachCommand(cmd *cobra.Command, visit func(cmd *cobra.Command, words string)) {
	for _, c := range cmd.Commands() {
		if c.Runnable() && (!c.HasSubCommands() || c.HasAvailableLocalFlags()) {
			visit(c, strings.TrimPrefix(c.CommandPath(), "exonode "))
		}
		eachCommand(c, visit)
	}
}

// TestFlagsHaveOneMeaning: a flag that help shows means the same in every command. The flag's
// description tells what it means.
func TestFlagsHaveOneMeaning(t *testing.T) {
	eachCommand(newApp(nil, nil, nil).Root(), func(c *cobra.Command, _ string) {
		for _, f := range flagsOf(c.LocalFlags()) {
			kind, usage := pflag.UnquoteUsage(f)
			has := func(words ...string) bool {
				return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(usage, w) })
			}
			var want string
			switch {
			case f.Name == "data" && kind != "JSON", kind == "directory" && has("data directory"):
				want = "data-dir"
			case f.Name == "policy" && !has("YAML"), kind == "file" && strings.HasPrefix(usage, "trust ") && !strings.HasPrefix(f.Name, "witness"):
				want = "trust"
			case f.Name == "file" && has("write", "output", "new "):
				want = "out"
			default:
				continue
			}
			if f.Name != want {
				t.Errorf("%s: --%s (%s) must be called --%s", c.CommandPath(), f.Name, usage, want)
			}
		}
	})
}

// renamed lists the released flags that have a new name, by former name, name and command.
var renamed = map[[2]string][]string{
	{"data", "data-dir"}: {
		"audit report", "check", "cluster join", "cluster recover", "dev", "export", "policy try", "relay", "reset", "restore",
		"serve", "trust follow", "verify",
	},
	{"policy", "trust"}: {
		"anchor", "anchor verify", "audit verify", "backup verify", "evidence verify", "export", "monitor", "receipt verify",
		"restore", "trust follow", "verify",
	},
	{"file", "out"}: {"receipt", "trust export"},
}

// TestFormerNames: a former name works wherever it did, in silence, and can't contradict the new one.
func TestFormerNames(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	config := filepath.Join(t.TempDir(), "config.yaml")
	for names, commands := range renamed {
		for _, command := range commands {
			t.Run(command+" "+names[0], func(t *testing.T) {
				check := func(want, flags, file string, env ...string) {
					t.Helper()
					fill := strings.NewReplacer("OLD", names[0], "NEW", names[1]).Replace
					for pair := range slices.Chunk(env, 2) {
						t.Setenv(cli.EnvName(fill(pair[0])), pair[1])
						defer os.Unsetenv(cli.EnvName(fill(pair[0])))
					}
					if err := os.WriteFile(config, []byte(fill(file)), 0o600); err != nil {
						t.Fatal(err)
					}
					got := settled(t, command, names[1], append(strings.Fields(fill(flags)), "--config", config))
					if !strings.HasSuffix(got, fill(want)) {
						t.Errorf("flags %q, file %q, environment %q: got %q, want %q", flags, file, env, got, fill(want))
					}
				}
				check("=a", "--OLD a", "")
				check("=a", "--OLD a --NEW a", "")
				check(`--NEW is "b", but --OLD, its former name, is "a": give only --NEW`, "--OLD a --NEW b", "")
				cmd, _, _ := newApp(nil, nil, nil).Root().Find(strings.Fields(command))
				if !cmd.Flag(names[0]).Hidden {
					t.Error("help shows the former name")
				}
				if cli.IsOperand(cmd.Flag(names[1])) {
					check("unset", "", "", "OLD", "a", "NEW", "b")
					return
				}
				check("=a", "", "OLD: a")
				check("=a", "", "OLD: a\nNEW: a")
				check("=a", "", "NEW: b", "OLD", "a")
				check("=a", "", "OLD: b", "NEW", "a")
				check("=a", "--OLD a", "NEW: b", "NEW", "c")
				check("=a", "--NEW a", "OLD: b", "OLD", "c")
				check(`NEW is "b", but OLD, its former name, is "a": give only NEW`, "", "OLD: a\nNEW: b")
				check(`is "a": give only `+cli.EnvName(names[1]), "", "", "OLD", "a", "NEW", "b")
			})
		}
	}
}

// settled parses a command's flags without running it. It returns "=VALUE" or "unset" for the named flag, or the error.
func settled(t *testing.T, command, name string, flags []string) string {
	var printed strings.Builder
	root := newApp(nil, &printed, &printed).Root()
	cmd, _, err := root.Find(strings.Fields(command))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Args, cmd.RunE = cobra.ArbitraryArgs, func(*cobra.Command, []string) error { return nil }
	root.SetArgs(append(strings.Fields(command), flags...))
	root.SetErr(&printed)
	if err := root.ExecuteContext(t.Context()); err != nil {
		return err.Error()
	}
	if printed.Len() > 0 {
		t.Errorf("%q printed %s", flags, &printed)
	}
	if !cmd.Flags().Changed(name) {
		return "unset"
	}
	return "=" + strings.Trim(cmd.Flag(name).Value.String(), "[]")
}

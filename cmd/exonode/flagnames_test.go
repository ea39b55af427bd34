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

// TestUnknownFlagLeadsToTheRightOne: a flag that has another meaning elsewhere is refused, with the name that was meant.
func TestUnknownFlagLeadsToTheRightOne(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for names, commands := range map[[2]string][]string{
		{"data", "data-dir"}: {
			"audit report", "check", "cluster join", "cluster recover", "dev", "export", "policy try", "relay", "reset", "restore",
			"serve", "trust follow", "verify",
		},
		{"policy", "trust"}: {"anchor", "anchor verify", "backup verify", "evidence verify", "export", "monitor", "restore", "trust follow", "verify"},
		{"file", "out"}:     {"receipt", "trust export"},
	} {
		for _, command := range commands {
			status, _, stderr := typed(t, append(strings.Fields(command), "--"+names[0], "a")...)
			want := "exonode: unknown flag: --" + names[0] + " (usage)\n  did you mean --" + names[1] + "?\n"
			if status != cli.ExitUsage || stderr != want {
				t.Errorf("%s --%s: status %d and %q, want %q", command, names[0], status, stderr, want)
			}
		}
	}
	if _, _, stderr := typed(t, "serve", "--file", "a"); !strings.Contains(stderr, "see `exonode serve --help`") {
		t.Errorf("too many flags take a file to suggest them, but got %q", stderr)
	}
}

// TestDataIsNoSetting: a data directory under the wrong name must not leave a command with its default directory.
func TestDataIsNoSetting(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	config := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(config, []byte("data: a"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("EXONODE_DATA", "a")
	eachCommand(newApp(nil, nil, nil).Root(), func(c *cobra.Command, words string) {
		if f := c.Flag("data-dir"); f == nil || cli.IsOperand(f) {
			return
		}
		for flags, want := range map[string]string{
			"":                   "set EXONODE_DATA_DIR",
			"--config " + config: "did you mean data-dir?",
			"--data-dir b":       "=b",
		} {
			if got := settled(t, words, "data-dir", strings.Fields(flags)); !strings.HasSuffix(got, want) {
				t.Errorf("%s %s: got %q, want %q", words, flags, got, want)
			}
		}
	})
}

// TestCommandsOfReports: audit reports tell their readers to run these commands with --policy.
func TestCommandsOfReports(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, command := range []string{"receipt verify", "audit verify"} {
		if got := settled(t, command, "trust", []string{"--policy", "a"}); got != "=a" {
			t.Errorf("%s --policy a: --trust is %q", command, got)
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

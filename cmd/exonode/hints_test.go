package main

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client/tiledir"
	"github.com/exonode/exonode/cmd/exonode/internal/backupstore"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/datadir"
)

// sharedHints returns the hints with a flag that any command may get, from the source of the packages below commands.
func sharedHints(t *testing.T) (hints []string) {
	hint := regexp.MustCompile(`Hint(?::| =)\s+(?:fmt\.Sprintf\()?("(?:[^"\\]|\\.)*--(?:[^"\\]|\\.)*")`)
	root := os.DirFS("../..")
	for _, folder := range []string{"api", "bridge", "client", "internal", "node"} {
		err := fs.WalkDir(root, folder, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(root, name)
			for _, match := range hint.FindAllSubmatch(source, -1) {
				text, _ := strconv.Unquote(string(match[1])) // the source compiles
				hints = append(hints, text)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(hints) < 20 {
		t.Fatalf("found only %d hints", len(hints))
	}
	return hints
}

// inEachCommand calls visit in place of each command, with the program in the state in which the command would run.
func inEachCommand(t *testing.T, visit func(app *cli.App, cmd *cobra.Command, stderr *strings.Builder)) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	eachCommand(newApp(nil, nil, nil).Root(), func(_ *cobra.Command, words string) {
		var stderr strings.Builder
		app := newApp(nil, &stderr, &stderr)
		root := app.Root()
		cmd, _, _ := root.Find(strings.Fields(words))
		cmd.Args = cobra.ArbitraryArgs
		visited := false
		cmd.PreRunE = func(*cobra.Command, []string) error {
			visit(app, cmd, &stderr)
			visited = true
			return cli.ErrSilent
		}
		root.SetArgs(strings.Fields(words))
		err := root.ExecuteContext(t.Context())
		if !visited {
			t.Errorf("%s: %v", words, err)
		}
	})
}

// TestHintsFitEveryCommand prints every shared hint in every command, in each way that errors are printed.
func TestHintsFitEveryCommand(t *testing.T) {
	hints := sharedHints(t)
	otherCommand := regexp.MustCompile("`[^`]*`")
	flagName := regexp.MustCompile(`--([a-z][a-z-]*)`)
	lacking := func(text string, commands ...*cobra.Command) (flags []string) {
		for _, match := range flagName.FindAllStringSubmatch(otherCommand.ReplaceAllString(text, ""), -1) {
			if !slices.ContainsFunc(commands, func(c *cobra.Command) bool { return c.Flag(match[1]) != nil }) {
				flags = append(flags, match[0])
			}
		}
		return flags
	}
	inEachCommand(t, func(app *cli.App, cmd *cobra.Command, stderr *strings.Builder) {
		printed := func(err error) string {
			stderr.Reset()
			app.NoteError(err)
			app.NoteError(cli.Failf("", "retry", "read: %w", err))
			app.Note("warning: %v", err)
			return stderr.String() + app.NewErrorView(err).Hint
		}
		serve, _, _ := cmd.Root().Find([]string{"serve"})
		relay, _, _ := cmd.Root().Find([]string{"relay"})
		for _, hint := range hints {
			err := fmt.Errorf("read: %w", &api.Error{Code: api.NoLeader, Message: "it failed", Hint: hint})
			text := printed(err)
			if flags := lacking(text, cmd, serve, relay); flags != nil {
				t.Errorf("%s advises %s: %s", cmd.CommandPath(), flags, text)
			}
			if _, got := app.Describe(err); got != hint && lacking(hint, cmd, serve, relay) == nil {
				t.Errorf("%s shortens %q to %q", cmd.CommandPath(), hint, got)
			}
		}
		for _, err := range []error{syscall.EADDRINUSE, datadir.ErrDataAccess, tiledir.ErrBehind, backupstore.ErrKey} {
			if _, hint := app.Describe(err); lacking(hint, cmd) != nil {
				t.Errorf("%s advises: %s", cmd.CommandPath(), hint)
			}
		}
	})
}

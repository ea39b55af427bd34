//go:build unix

package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// shortCommands end by themselves, and on SIGHUP. exec passes the signal to its child.
var shortCommands = regexp.MustCompile(`^(anchor verify|audit.*|backup( confirm| deleted| unfollow| verify)?|catalog.*|chaos( down| env| leads| scenarios| status)?|check|checkpoint|cluster.*|` +
	`completion.*|debug|evidence.*|exec|expiry.*|export|get|grant.*|head|hold.*|init|key.*|list|login|logout|lookup|mapping.*|permit.*|policy.*|principal.*|receipt.*|` +
	`ready|redact|request( approve| list| reject| show| withdraw)?|reset|restore|review.*|source.*|status|token.*|trust.*|ui|verify|version|veto)$`)

// TestCommandsAreClassified checks that someone has decided for each command whether it is long-running, and for each
// file of those whether it is read again.
func TestCommandsAreClassified(t *testing.T) {
	again := strings.Fields("token-file client-cert client-key tls-ca tls-cert tls-key webhook-secret-file witnesses witness-logs trust policy hooks")
	// Settings, input, output and state. forward names files that are read again. sign has a key that nodes never see.
	once := strings.Fields("config cluster forward chaos-plan chaos-journal scenario expect file resume sign report")
	eachCommand(newApp(nil, io.Discard, io.Discard).Root(), func(cmd *cobra.Command, words string) {
		group, last, _ := strings.Cut(words, " ")
		short := shortCommands.MatchString(words) || group == "chaos" && slices.Contains(chaos.Verbs(), last)
		if short == cli.LongRunning(cmd) {
			t.Errorf("add %q either to longRunning in cmd/exonode/internal/cli/hangup.go, or to shortCommands", words)
		}
		check := func(f *pflag.Flag) {
			if kind, _ := pflag.UnquoteUsage(f); !short && kind == "file" && !slices.Contains(again, f.Name) && !slices.Contains(once, f.Name) {
				t.Errorf("%s --%s: if the file has a credential, load it with package reread; then list it here", words, f.Name)
			}
		}
		cmd.LocalFlags().VisitAll(check)
		cmd.InheritedFlags().VisitAll(check)
	})
}

// TestHangup sends SIGHUP to every command, whose own work is replaced by waiting. A long-running one must read its
// files again and continue. Any other must end.
func TestHangup(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	spare := make(chan os.Signal, 1) // also undoes nohup
	signal.Notify(spare, syscall.SIGHUP)
	defer signal.Stop(spare)
	eachCommand(newApp(nil, io.Discard, io.Discard).Root(), func(cmd *cobra.Command, words string) {
		if strings.HasPrefix(words, "completion") { // it belongs to no group
			return
		}
		var out bytes.Buffer
		a, outcome := newApp(nil, &out, &out), ""
		wait := func(cmd *cobra.Command, _ []string) error {
			read := make(chan struct{})
			a.Files.OnCheck(func(_ context.Context, asked bool) {
				if asked {
					close(read)
				}
			})
			if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
				return err
			}
			select {
			case <-read:
				outcome = "reads again"
			case <-cmd.Context().Done():
			}
			if cmd.Context().Err() != nil {
				outcome = "ends"
			}
			return nil
		}
		root := a.Root()
		found, _, err := root.Find(strings.Fields(words))
		if err != nil {
			t.Fatal(err)
		}
		found.Args, found.PreRunE, found.RunE = cobra.ArbitraryArgs, nil, wait
		for found.Parent() != root {
			found = found.Parent()
		}
		a.Groups = []cli.Group{{Title: "Test", Commands: func(*cli.App) []*cobra.Command { return []*cobra.Command{found} }}}
		if words == "version" {
			return // the root command adds its own
		}
		a.Run(t.Context(), strings.Fields(words))
		if want := map[bool]string{true: "reads again", false: "ends"}[cli.LongRunning(cmd)]; outcome != want {
			t.Errorf("on SIGHUP, %s %s, want: %s\n%s", words, outcome, want, &out)
		}
	})
}

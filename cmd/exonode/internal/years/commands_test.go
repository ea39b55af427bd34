package years

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/audit"
	clustercommands "github.com/exonode/exonode/cmd/exonode/internal/cli/cluster"
	eventcommands "github.com/exonode/exonode/cmd/exonode/internal/cli/events"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/govern"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/nodes"
)

// newApp returns the program, on the story's clock.
func (s *story) newApp(stdout, stderr io.Writer) *cli.App {
	a := &cli.App{
		Printer: cli.Printer{Stdout: stdout, Stderr: stderr},
		Stdin:   strings.NewReader(""), Version: "test",
		Groups: []cli.Group{nodes.Group, audit.Group, clustercommands.Group, govern.Group, eventcommands.Group},
	}
	a.Groups[0].Commands = func(a *cli.App) []*cobra.Command {
		commands := nodes.Group.Commands(a)
		s.commands.Store(a, commands[0])
		return commands
	}
	a.Files.Now = s.now
	return a
}

// execute runs a command to its end.
func (s *story) execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	a := s.newApp(stdout, stderr)
	status := a.Run(ctx, args)
	s.spent = append(s.spent, spentApp{a, s.weeks})
	return status
}

// spentApp is a command that has ended.
type spentApp struct {
	*cli.App
	week int
}

// releaseApps frees what the commands of earlier weeks refer to, such as a stopped node. Package cobra keeps each flag
// that has completions in a global map, which does no harm in a process that runs only one command.
func (s *story) releaseApps() {
	ended := func(a spentApp) bool { return a.week < s.weeks }
	for _, a := range s.spent {
		if !ended(a) {
			continue
		}
		*a.App = cli.App{}
		if command, built := s.commands.LoadAndDelete(a.App); built {
			for _, f := range flagsBelow(command.(*cobra.Command).Root()) {
				*f = pflag.Flag{}
			}
		}
	}
	s.spent = slices.DeleteFunc(s.spent, ended)
}

// flagsBelow returns the flags of a command and of all its subcommands.
func flagsBelow(cmd *cobra.Command) (all []*pflag.Flag) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) { all = append(all, f) })
	for _, sub := range cmd.Commands() {
		all = append(all, flagsBelow(sub)...)
	}
	return all
}

// result is what a command has left behind.
type result struct {
	args           []string
	status         int
	stdout, stderr string
}

func (r result) String() string {
	return "`exonode " + strings.Join(r.args, " ") + "` printed:\n" + r.stdout + r.stderr
}

func (r result) err() error {
	if r.status != 0 {
		return fmt.Errorf("exit status %d: %v", r.status, r)
	}
	return nil
}

// succeeded fails the story unless the command has succeeded.
func (r result) succeeded() result {
	must(r.err())
	return r
}

// decode reads the command's output.
func (r result) decode(v any) {
	if err := json.Unmarshal([]byte(r.stdout), v); err != nil {
		failf("%w: %v", err, r)
	}
}

// request returns the request that a command has opened, or 0.
func (r result) request() uint64 {
	var out struct {
		Request uint64
		Error   struct {
			Code     api.Code
			Sequence uint64
		}
	}
	for _, text := range []string{r.stdout, r.stderr} {
		if start := strings.Index(text, "{"); start >= 0 {
			_ = json.NewDecoder(strings.NewReader(text[start:])).Decode(&out) // other output names no request
		}
	}
	if out.Error.Code == api.Escalated {
		return out.Error.Sequence
	}
	return out.Request
}

// offline runs a command without credentials.
func (s *story) offline(args ...string) result {
	var stdout, stderr bytes.Buffer
	status := s.execute(s.ctx, args, &stdout, &stderr)
	return result{args, status, stdout.String(), stderr.String()}
}

// flags returns the flags with which an account calls a node.
func (s *story) flags(a *account, m *machine) []string {
	return []string{"--addr", m.api, "--tls-ca", s.certificates.file(), "--token-file", a.token.file, "--timeout", patience.String()}
}

// tryAt runs a command against a node, with JSON output.
func (s *story) tryAt(m *machine, a *account, args ...string) result {
	r := s.offline(slices.Concat(args, s.flags(a, m), []string{"-o", "json"})...)
	r.args = args
	return r
}

// try runs a command against the leader.
func (s *story) try(a *account, args ...string) result {
	return s.tryAt(s.cluster.leader(), a, args...)
}

// run runs a command that must succeed. If it opens a request, the staff approve that.
func (s *story) run(a *account, args ...string) result {
	r := s.try(a, args...)
	request := r.request()
	if request == 0 {
		return r.succeeded()
	}
	if r.status != cli.ExitWaiting {
		failf("request %d waits, but the exit status is %d: %v", request, r.status, r)
	}
	if err := s.staff.approve(request); err != nil {
		failf("%w: %v", err, r)
	}
	return r
}

package govern

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// watchEvery is the interval at which requests are listed. Watching the chain instead would need the
	// right to read it, which approvers may lack.
	watchEvery = time.Second
	// notifyFor limits one run of --exec, and notifyAgain is the delay after a failed one.
	notifyFor, notifyAgain = time.Minute, time.Minute
	// refusedAgain is the delay after the cluster refused the token. It limits refused calls per address.
	refusedAgain = 15 * time.Second
)

func watchRequestsCommand(a *cli.App) *cobra.Command {
	var command string
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Print each pending request, or run a command for it",
		Long: `Print the pending requests that you may see, and then each new one, until you interrupt
the command. With -o json, it prints one request per line. The command keeps running if
the cluster restarts. If you log in again or replace the token file, it uses the new
token.

With --exec, the shell runs your command once per request. It gets the request as JSON on
standard input, and these environment variables. Always quote them, because the requester
chooses their text.

  EXONODE_REQUEST            the request's number
  EXONODE_REQUEST_KIND       its kind
  EXONODE_REQUEST_SUBJECT    its subject
  EXONODE_REQUEST_WORKSPACE  its workspace
  EXONODE_REQUEST_ACTOR      who made the request
  EXONODE_REQUEST_TEXT       a description for people
  EXONODE_REQUEST_SUMMARY    the command or the amount to approve
  EXONODE_REQUEST_COMMAND    the command that approves the request

If your command fails or takes over a minute, it runs again a minute later.`,
		Example: `  exonode request watch --exec 'notify-send "$EXONODE_REQUEST_TEXT"'`,
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Connect(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			notify := func(context.Context, *notice) error { return nil }
			if command != "" {
				notify = func(ctx context.Context, n *notice) error { return runFor(ctx, &a.Printer, command, n) }
			}
			name := func(ctx context.Context, r client.Request) *client.Request { return named(ctx, c, r) }
			r := a.Narrowed(c.Reader, "requests")
			list := func(ctx context.Context) ([]client.Request, error) { return listUntilOutage(ctx, r) }
			return watchRequests(cmd.Context(), a, list, name, notify)
		},
	}
	cmd.Flags().StringVar(&command, "exec", "", "shell `command` to run per request; its output goes to standard error")
	return cmd
}

// listUntilOutage lists the requests. It returns the cause of an outage without waiting for --timeout.
func listUntilOutage(ctx context.Context, r client.Reader) ([]client.Request, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	pending, err := r.OnOutage(giveUp).Requests(ctx)
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return nil, context.Cause(ctx)
	}
	return pending, err
}

// notice is the output of watch for a request. For a permit, it has the workspace, kind and subject of the
// operation, like the webhook's message.
type notice struct {
	client.Request
	Permit  bool   `json:"permit,omitempty"`
	Text    string `json:"text"`
	Command string `json:"command"`
	// whole is the summary with the whole command. It may be too long for the environment.
	whole string
}

// newNotice describes a request. Its text has the subject of shown, which may name a node.
func newNotice(r client.Request, shown *client.Request) *notice {
	text := fmt.Sprintf("request %d by %s: %s; it %s", r.Sequence, r.Actor, operationText(shown, " "), cli.RequestState(&r))
	n := &notice{Request: r, Permit: gates.IsPermit(r.Workspace, r.Kind), Text: cli.Visible(text), Command: cli.ApproveCommandLine(&r), whole: shown.Summary}
	n.Workspace, n.Kind, n.Subject = operationOf(&r)
	return n
}

// watchRequests prints each request once, and calls notify for it until that succeeds. It returns nil when
// ctx ends. name returns a request for display.
func watchRequests(ctx context.Context, a *cli.App, list func(context.Context) ([]client.Request, error),
	name func(context.Context, client.Request) *client.Request, notify func(context.Context, *notice) error,
) error {
	type key struct {
		sequence uint64
		digest   string // a recovery can reuse sequences
	}
	retry := make(map[key]time.Time) // has all printed requests; zero once notify has succeeded
	renewable := a.Renewable()
	accepted := false
	job := a.NewJob(cli.JobConfig{Undone: "no requests listed", Resumed: "connected again", Announce: func(err error) {
		if api.CodeOf(err) == api.Unauthorized {
			a.Note("can't list requests; will retry until the login or token file is renewed: %s", cli.WhyNoAnswer(err))
		} else {
			a.Note("can't list requests; will retry: %s", cli.WhyNoAnswer(err))
		}
	}})
	defer job.Stop()
	for ; ; wait.For(ctx, watchEvery) {
		soon, cancel := context.WithTimeout(ctx, a.Timeout)
		pending, err := list(soon)
		cancel()
		refused := api.CodeOf(err) == api.Unauthorized
		mayBeRenewed := renewable && accepted
		switch {
		case ctx.Err() != nil:
			return nil
		case refused && !mayBeRenewed, cli.ExitStatus(err) == cli.ExitUsage:
			return err
		}
		job.Record(err)
		if refused {
			wait.For(ctx, refusedAgain)
		}
		if err != nil {
			continue
		}
		accepted = true
		still := make(map[key]time.Time)
		for _, r := range pending {
			k := key{r.Sequence, r.Digest}
			at, printed := retry[k]
			if !printed || !at.IsZero() && time.Now().After(at) {
				soon, cancel := context.WithTimeout(ctx, a.Timeout)
				n := newNotice(r, name(soon, r))
				cancel()
				if !printed {
					if err := printNotice(&a.Printer, n); err != nil {
						return err
					}
				}
				at = time.Time{}
				if err := notify(ctx, n); err != nil && ctx.Err() == nil {
					a.Note("--exec failed for request %d; will retry: %v", r.Sequence, err)
					at = time.Now().Add(notifyAgain)
				}
			}
			still[k] = at
		}
		retry = still
	}
}

func printNotice(pr *cli.Printer, n *notice) error {
	if pr.Output == "json" {
		return pr.EmitLine(n)
	}
	return pr.Show(n, func(p *cli.Page) {
		p.Printf("%s\n", n.Text)
		if n.whole != "" {
			p.Printf("  > %s\n", cli.Visible(n.whole))
		}
		if n.State == "open" {
			p.Printf("  %s\n", n.Command)
		}
	})
}

// runFor runs a shell command for a request. The request never becomes part of the command line.
func runFor(ctx context.Context, pr *cli.Printer, command string, n *notice) error {
	input, err := json.Marshal(n)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, notifyFor)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	if runtime.GOOS == "windows" { // not cmd.exe, which would run what it finds in a variable
		cmd = exec.CommandContext(ctx, "powershell", "-NoProfile", "-Command", command)
	}
	cmd.Stdin = bytes.NewReader(append(input, '\n'))
	cmd.Stdout = pr.Stderr
	cmd.Stderr = pr.Stderr
	cmd.WaitDelay = time.Second
	cmd.Env = os.Environ()
	for name, value := range map[string]string{
		"": fmt.Sprint(n.Sequence), "_KIND": n.Kind, "_SUBJECT": cli.Visible(n.Subject), "_WORKSPACE": n.Workspace,
		"_ACTOR": n.Actor, "_TEXT": n.Text, "_COMMAND": n.Command, "_SUMMARY": cli.Visible(n.Summary),
	} {
		cmd.Env = append(cmd.Env, cli.EnvName("request")+name+"="+value)
	}
	//exonode:exempt the user's own command, which announces what the chain has recorded
	return cmd.Run()
}

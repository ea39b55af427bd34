package govern

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// lockingOut is a run of principal lock-out.
type lockingOut struct {
	app                   *cli.App
	name, reason, keyFile string
	yes                   bool
	key                   ed25519.PrivateKey
}

func lockOutCommand(a *cli.App) *cobra.Command {
	l := &lockingOut{app: a}
	cmd := &cobra.Command{
		Use:   "lock-out NAME",
		Short: "End all of a principal's access",
		Long: `Suspend a principal, and revoke its tokens, certificates, sign-in sessions, keys and
roles. The command also ends the pending requests that would give it a token or a role.

Each part that needs no approval ends at once. The result lists every part as ended,
waiting or open. Only a judge can suspend, or revoke a key, and only an operator can
revoke a role. If you lack one of those roles, its holder repeats the command.

With --key-file, the command rejects the pending requests. Without it, a judge vetoes
them, which blocks them until the veto is decided.

The exit status is 0 if all access has ended, 6 if the rest only waits for approval, and 4
if something is open. Repeat the command to see what is left: it opens no second request.`,
		Example: "  exonode principal lock-out cho --key-file ann.key --reason 'has left'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l.name = args[0]
			return l.run(cmd)
		},
	}
	keyFlag(cmd, &l.keyFile)
	cmd.Flags().Lookup("key-file").Usage = "`file` with your private key, which signs the rejection of pending requests"
	cli.ReasonFlag(cmd, &l.reason)
	cli.YesFlag(cmd, &l.yes)
	return cmd
}

func (l *lockingOut) run(cmd *cobra.Command) (err error) {
	if l.keyFile != "" {
		if l.key, err = cli.ReadKey(l.keyFile); err != nil {
			return err
		}
	}
	var preview client.LockOut
	err = l.app.WithClient(cmd, func(ctx context.Context, c *client.Client) (err error) {
		preview, err = c.PreviewLockOut(ctx, l.name)
		return err
	})
	if err != nil {
		return err
	}
	if err := l.confirm(preview); err != nil {
		return err
	}
	return l.app.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
		rejected := l.reject(ctx, c, preview.Items)
		result, err := c.LockOut(ctx, l.name, l.reason)
		if len(rejected) > 0 && api.CodeOf(err) == api.NotFound { // the principal had only those requests
			result = client.LockOut{LockedOut: true, Summary: l.name + " is locked out"}
		} else if err != nil {
			return err
		}
		result.Items = append(rejected, result.Items...)
		return l.show(ctx, c, result)
	})
}

func (l *lockingOut) confirm(preview client.LockOut) error {
	canEnd := func(item client.LockOutItem) bool {
		return item.State == "open" && item.Why == "" || item.Rejectable != 0 && l.key != nil
	}
	if l.yes || !slices.ContainsFunc(preview.Items, canEnd) {
		return nil
	}
	if cli.IsTerminal(l.app.Stdin) {
		list := cli.Render(func(p *cli.Page) {
			p.Printf("%s has:\n", l.name)
			for _, item := range preview.Items {
				p.Printf("  %s\n", cli.Visible(item.What))
			}
		})
		if _, err := io.WriteString(l.app.Stderr, list); err != nil {
			return err
		}
	}
	return l.app.Confirm(false, "Lock out %s? Revoked tokens and keys can't be restored.", l.name)
}

// reject rejects the requests among the items, and returns those. If that fails, the lock-out reports the request.
func (l *lockingOut) reject(ctx context.Context, c *client.Client, items []client.LockOutItem) (rejected []client.LockOutItem) {
	for _, item := range items {
		if item.Rejectable == 0 || l.key == nil {
			continue
		}
		var done client.Decided
		r, err := c.Request(ctx, item.Rejectable)
		if err == nil {
			done, err = c.Decide(ctx, r, client.Decision{Reason: cmp.Or(l.reason, "locked out"), Key: l.key})
		}
		if err != nil {
			l.app.Note("warning: failed to reject request %d: %s", item.Rejectable, cli.WhyNoAnswer(err))
			continue
		}
		rejected = append(rejected, client.LockOutItem{What: item.What, State: "ended", Sequence: done.Sequence})
	}
	return rejected
}

func (l *lockingOut) show(ctx context.Context, c *client.Client, result client.LockOut) error {
	var requests []uint64
	for _, item := range result.Items {
		if item.Request != 0 {
			requests = append(requests, item.Request)
		}
	}
	err := l.app.Show(result, func(p *cli.Page) {
		for _, item := range result.Items {
			printLockOutItem(p, item)
		}
		p.Printf("%s\n", result.Summary)
	})
	if err != nil {
		return err
	}
	if commands, _ := approveCommands(ctx, c, requests); len(commands) > 0 {
		l.app.Note("to approve what waits, another person runs:\n  %s", strings.Join(commands, "\n  "))
	}
	if l.key == nil && slices.ContainsFunc(result.Items, func(item client.LockOutItem) bool { return item.Rejectable != 0 }) {
		l.app.Note("to reject the pending requests at once, repeat the command with --key-file")
	}
	for _, note := range result.Notes {
		l.app.Note("%s", note)
	}
	if slices.ContainsFunc(result.Items, func(item client.LockOutItem) bool { return item.State == "open" }) {
		return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
	}
	return cli.WaitingIf(!result.LockedOut, nil)
}

func printLockOutItem(p *cli.Page, item client.LockOutItem) {
	switch {
	case item.Sequence != 0:
		p.Field(item.State, fmt.Sprintf("%s, by entry %d", item.What, item.Sequence))
	case item.Request != 0:
		p.Field(item.State, fmt.Sprintf("%s, until request %d is approved", item.What, item.Request))
	default:
		p.Field(item.State, item.What)
		p.Field("", item.Why)
	}
}

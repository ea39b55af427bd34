package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/wording"
)

func (a *app) requestCommand() *cobra.Command {
	return group("request", "Review and decide approval requests",
		a.listRequestsCommand(), a.watchRequestsCommand(), a.showRequestCommand(), a.approveCommand(), a.rejectCommand(), a.withdrawCommand())
}

func (a *app) listRequestsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List pending requests",
		Args:  noArgs,
		RunE: a.online(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := c.Requests(ctx)
			if err != nil {
				return err
			}
			return showTable(a, all, []string{"REQUEST", "KIND", "SUBJECT", "BY", "EXPIRES", "STATE"}, func(r client.Request) []string {
				_, kind, subject := operationOf(&r)
				return []string{fmt.Sprint(r.Sequence), kind, orDash(subject), r.Actor, r.Expires.Format(time.RFC3339), standing(&r)}
			})
		}),
	}
}

// standing describes the state of a request.
func standing(r *client.Request) string {
	switch r.State {
	case "waiting":
		return "is approved, and commits after " + r.Commits.Format(time.RFC3339)
	case "stayed":
		return "is blocked by another request, which would veto it or delete its event: decide that one first"
	case "ready":
		return "is approved, and commits now"
	case "over":
		return "can no longer take effect: it expired, or circumstances changed"
	}
	needs := wording.Needs{Missing: r.Missing, Roles: r.Roles, Branches: r.MissingBranches}
	for _, t := range r.Teams {
		needs.Teams = append(needs.Teams, wording.Team(t))
	}
	return "lacks " + needs.String()
}

// tellWaiting prints what a command waits for, and who can approve it.
func (a *app) tellWaiting(r client.Request) {
	a.note("request %d waits until %s: it %s", r.Sequence, r.Expires.Format(time.RFC3339), standing(&r))
	if r.State == "open" {
		a.note("  %s", approval(&r))
	}
}

// approval returns the command that approves a request. It names the files of a team's member, or those
// that `exonode init` gives to the principal for a role.
func approval(r *client.Request) string {
	for _, t := range r.Teams {
		switch {
		case t.SignsIn && len(t.Who) == 0:
			return wording.ApproveSignedIn(r.Sequence, "")
		case t.SignsIn:
			return wording.ApproveSignedIn(r.Sequence, t.Who[0])
		case len(t.Who) > 0 && r.Actor != "local":
			return wording.Approve(r.Sequence, t.Who[0])
		}
	}
	if r.Actor == "local" || len(r.Roles) == 0 { // an open cluster has no tokens and keys
		return wording.Approve(r.Sequence, "")
	}
	missing := slices.IndexFunc(r.Roles, func(role string) bool {
		return slices.Contains(r.MissingBranches, string(gates.Role(role).Branch()))
	})
	return wording.Approve(r.Sequence, r.Roles[max(missing, 0)])
}

func (a *app) showRequestCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "show REQUEST",
		Short:             "Show a request's event and missing approvals",
		Example:           "  exonode request show 42",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.completeOnline(requestWords),
		RunE: a.onEntry(func(ctx context.Context, c *client.Client, seq uint64) error {
			v, err := waitingRequest(ctx, c, seq)
			if err != nil {
				return err
			}
			return a.show(v, v.print)
		}),
	}
}

func (a *app) approveCommand() *cobra.Command {
	var key, reason string
	var yes bool
	cmd := &cobra.Command{
		Use:               "approve REQUEST",
		Short:             "Approve a request",
		Long:              `Approve a request. On a terminal, the command shows the event and asks before it signs.`,
		Example:           "  exonode request approve 42 --key-file alice.key --reason 'matches invoice 7'",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.completeOnline(requestWords),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.decide(cmd, args[0], key, yes, client.Decision{Approve: true, Reason: reason})
		},
	}
	keyFlag(cmd, &key)
	reasonFlag(cmd, &reason)
	yesFlag(cmd, &yes)
	return cmd
}

func (a *app) rejectCommand() *cobra.Command {
	var key, reason string
	var yes bool
	cmd := &cobra.Command{
		Use:               "reject REQUEST --reason TEXT",
		Short:             "Reject a request (one rejection is final)",
		Example:           "  exonode request reject 42 --reason 'not on a Friday'",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.completeOnline(requestWords),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.decide(cmd, args[0], key, yes, client.Decision{Reason: reason})
		},
	}
	keyFlag(cmd, &key)
	requireReason(cmd, &reason)
	yesFlag(cmd, &yes)
	return cmd
}

func keyFlag(cmd *cobra.Command, key *string) {
	cmd.Flags().StringVar(key, "key-file", "", "private key `file` that signs the decision, unless the cluster has no principals")
	settings(cmd.Flags(), "key-file")
}

// decide approves or rejects a request. The signature covers the event that is in the chain.
func (a *app) decide(cmd *cobra.Command, request, keyFile string, yes bool, d client.Decision) error {
	seq, err := sequence(request)
	if err != nil {
		return err
	}
	if keyFile != "" {
		if d.Key, err = readKey(keyFile); err != nil {
			return err
		}
	}
	var v *requestView
	err = a.withClient(cmd, func(ctx context.Context, c *client.Client) (err error) {
		v, err = decidable(ctx, c, seq, d)
		return err
	})
	if err != nil {
		return err
	}
	question := "Reject request %d? This is final."
	if d.Approve {
		question = "Approve request %d?"
	}
	if err := a.confirmSeen(v, yes, question, seq); err != nil {
		return err
	}
	// People may take longer to answer than --timeout allows.
	return a.withClient(cmd, func(ctx context.Context, c *client.Client) error {
		done, err := c.Decide(ctx, v.Request, d)
		if err != nil {
			return err
		}
		word := "rejected"
		if d.Approve {
			word = "approved"
		}
		result := struct {
			Done    string `json:"done"`
			Request uint64 `json:"request"`
			client.Decided
			// State is the state of the request if this decision didn't settle it.
			State string `json:"state,omitempty"`
		}{Done: word, Request: seq, Decided: done}
		if !done.Final {
			result.State, result.Final = afterDecision(ctx, c, seq)
		}
		if d.Approve && result.Final {
			result.State = inVain(ctx, c, &v.Request)
		}
		rest := ""
		if result.State != "" {
			rest = "; it " + result.State
		}
		return a.say(result, "%s request %d, %s, by entry %d%s\n", word, seq, operationText(&v.Request, " "), done.Sequence, rest)
	})
}

// decidable returns the request to decide, or an error if the caller can't decide it.
func decidable(ctx context.Context, c *client.Client, seq uint64, d client.Decision) (*requestView, error) {
	if d.Key == nil {
		if me, err := c.WhoAmI(ctx); err != nil {
			return nil, err
		} else if !me.Open {
			return nil, misuse(codeUsage, "to decide as another principal, pass both files, such as --token-file credentials/approver.token --key-file credentials/approver.key",
				fmt.Errorf("--key-file is missing: this cluster requires signed decisions, and you are %s, so pass the key of %[1]s", me.Name))
		}
	}
	v, err := waitingRequest(ctx, c, seq)
	if api.CodeOf(err) == api.NotFound {
		_, err = c.Decide(ctx, client.Request{Sequence: seq}, d) // the cluster records the attempt
	}
	if err == nil && d.Approve && v.unseen != nil {
		err = unseen(ctx, c, v)
	}
	return v, err
}

// confirmSeen shows a request and asks for confirmation. Without a terminal, the command line is
// confirmation enough.
func (a *app) confirmSeen(v *requestView, yes bool, question string, args ...any) error {
	if yes || !terminal(a.stdin) {
		return nil
	}
	if _, err := io.WriteString(a.stderr, render(v.print)); err != nil {
		return err
	}
	return a.confirm(false, question, args...)
}

// unseen returns the error for an approver who can't see the event. If the caller lacks permission,
// the cluster records the attempt and returns a better error.
func unseen(ctx context.Context, c *client.Client, v *requestView) error {
	if v.unseen.Code == api.Unauthorized {
		if _, err := c.Decide(ctx, v.Request, client.Decision{Approve: true}); api.CodeOf(err) == api.Unauthorized {
			return err
		}
	}
	return v.unseen
}

// commitsFor limits the wait for an approved event that is ready to commit.
const commitsFor = 5 * time.Second

// afterDecision returns the state of a request after an approval. If nothing is missing, it waits for
// the commit, since the caller's next step may depend on it.
func afterDecision(ctx context.Context, c *client.Client, seq uint64) (state string, final bool) {
	r, err := c.Request(ctx, seq)
	if err == nil && r.State == "ready" {
		soon, cancel := context.WithTimeout(ctx, commitsFor)
		defer cancel()
		if c.AwaitDecision(soon, seq, nil) == nil {
			return "", true
		}
	}
	if err != nil { // it is decided already, or the state is unknown
		return "", api.CodeOf(err) == api.NotFound
	}
	return standing(&r), false
}

// inVain describes the denial of an approved event. It returns "" if the event wasn't denied.
func inVain(ctx context.Context, c *client.Client, r *client.Request) string {
	found, err := c.Lookup(ctx, chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID})
	if err != nil || found.State != client.Denied || found.Entry == nil {
		return ""
	}
	return fmt.Sprintf("could not take effect, and was denied by entry %d", found.Entry.Sequence)
}

func (a *app) withdrawCommand() *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:               "withdraw REQUEST",
		Short:             "Withdraw your own request",
		Example:           "  exonode request withdraw 42",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.completeOnline(requestWords),
		RunE: a.onEntry(func(ctx context.Context, c *client.Client, seq uint64) error {
			by, err := c.Withdraw(ctx, seq, reason)
			if err != nil {
				return err
			}
			return a.say(map[string]any{"done": "withdrawn", "request": seq, "sequence": by}, "withdrew request %d by entry %d\n", seq, by)
		}),
	}
	reasonFlag(cmd, &reason)
	return cmd
}

func (a *app) vetoCommand() *cobra.Command {
	var reason string
	var yes bool
	cmd := &cobra.Command{
		Use:   "veto REQUEST --reason TEXT",
		Short: "Veto a pending or approved request (requires the judge role)",
		Long: `Stop a request from committing, even if it is already approved. If policy requires
another judge to confirm, the veto is a request of its own. If that is approved, the
vetoed request ends. Otherwise, it continues, and its waiting period starts again.`,
		Example:           "  exonode veto 42 --reason 'it takes the judges away'",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.completeOnline(requestWords),
		RunE: func(cmd *cobra.Command, args []string) error {
			seq, err := sequence(args[0])
			if err != nil {
				return err
			}
			if !yes && terminal(a.stdin) {
				var v *requestView
				err := a.withClient(cmd, func(ctx context.Context, c *client.Client) (err error) {
					v, err = waitingRequest(ctx, c, seq)
					return err
				})
				if err == nil {
					err = a.confirmSeen(v, yes, "Veto request %d?", seq)
				}
				if err != nil && api.CodeOf(err) != api.NotFound { // otherwise the cluster reports how the request ended
					return err
				}
			}
			return a.withClient(cmd, func(ctx context.Context, c *client.Client) error {
				by, confirmed, err := c.Veto(ctx, seq, reason)
				if err != nil {
					return err
				}
				text := "request %d is suspended until another judge confirms the veto, which is request %d\n"
				if confirmed {
					text = "request %d is vetoed by entry %d\n"
				}
				return a.say(map[string]any{"request": seq, "sequence": by, "confirmed": confirmed}, text, seq, by)
			})
		},
	}
	requireReason(cmd, &reason)
	yesFlag(cmd, &yes)
	return cmd
}

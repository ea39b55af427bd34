package govern

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

func requestCommand(a *cli.App) *cobra.Command {
	return cli.Parent("request", "Review and decide approval requests",
		listRequestsCommand(a), watchRequestsCommand(a), showRequestCommand(a), approveCommand(a), rejectCommand(a), withdrawCommand(a))
}

func listRequestsCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List pending requests",
		Args:  cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := a.Narrowed(c.Reader, "requests").Requests(ctx)
			if err != nil {
				return err
			}
			return cli.ShowTable(&a.Printer, all, []string{"REQUEST", "KIND", "SUBJECT", "BY", "EXPIRES", "STATE", "SUMMARY"}, func(r client.Request) []string {
				shown := named(ctx, c, r)
				_, kind, subject := operationOf(shown)
				if with := asked(&r).Named(); len(with) > 0 {
					shown.Summary = strings.TrimSpace(fmt.Sprintf("%s (deciding it also decides %v)", shown.Summary, with))
				}
				return []string{fmt.Sprint(r.Sequence), kind, cli.OrDash(subject), r.Actor, r.Expires.Format(time.RFC3339), cli.RequestState(&r), cli.OrDash(shown.Summary)}
			})
		}),
	}
}

func showRequestCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show REQUEST",
		Short: "Show a request's event and missing approvals",
		Long: `Show what a request asks for, why it waits, and which approvals it still lacks. For a
guarded call, the command shows the call's arguments. For an erasure, it shows the kinds
and times of the entries, what stays, and the first few entries. For a new retention
period, the release of a hold or a loss, it shows which payloads would be deleted.
If a reason is given in words, -o json also has the policy's condition.

If the request has ended, the exit status is 1. Readers and the people who decided it can
still see the request, with its approvers and its outcome.`,
		Example:           "  exonode request show 42",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteOnline(requestWords),
	}
	cmd.RunE = a.OnEntry(func(ctx context.Context, c *client.Client, seq uint64) error {
		v, err := waitingRequest(ctx, c, seq)
		if api.CodeOf(err) == api.NotFound {
			v = endedRequest(ctx, c, seq)
		}
		if v == nil {
			return err
		}
		v.survey(cmd.Context(), a)
		v.previewDeletion(cmd.Context(), a)
		return cmp.Or(a.Show(v, v.print), err)
	})
	return cmd
}

func approveCommand(a *cli.App) *cobra.Command {
	var key, reason string
	var yes bool
	cmd := &cobra.Command{
		Use:   "approve REQUEST...",
		Short: "Approve requests",
		Long: `Approve one or more requests. On a terminal, the command first shows their events, and
asks you for one confirmation. It then signs each request. With -o json, the result for
each of several requests is one line.

A token's request may include requests for its principal's roles. The command shows and
approves those too.

If a request changes a retention period, releases a hold or records a loss, the command
always prints what that deletes.

The cluster checks a change again after its last approval. If it then denies the change,
the exit status is 1, although your approval is recorded.`,
		Example:           "  exonode request approve 42 --key-file alice.key --reason 'matches invoice 7'\n  exonode request approve 13 14 15 --key-file alice.key",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: a.CompleteOnline(requestWords),
		RunE: func(cmd *cobra.Command, args []string) error {
			return decide(a, cmd, args, key, yes, client.Decision{Approve: true, Reason: reason})
		},
	}
	keyFlag(cmd, &key)
	cli.ReasonFlag(cmd, &reason)
	cli.YesFlag(cmd, &yes)
	return cmd
}

func rejectCommand(a *cli.App) *cobra.Command {
	var key, reason string
	var yes bool
	cmd := &cobra.Command{
		Use:               "reject REQUEST... --reason TEXT",
		Short:             "Reject requests (a single rejection ends a request)",
		Example:           "  exonode request reject 42 --reason 'not on a Friday'",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: a.CompleteOnline(requestWords),
		RunE: func(cmd *cobra.Command, args []string) error {
			return decide(a, cmd, args, key, yes, client.Decision{Reason: reason})
		},
	}
	keyFlag(cmd, &key)
	cli.RequireReason(cmd, &reason)
	cli.YesFlag(cmd, &yes)
	return cmd
}

func keyFlag(cmd *cobra.Command, key *string) {
	cmd.Flags().StringVar(key, "key-file", "", "`file` with your private key, which signs the decision; not needed in a cluster without principals")
	cli.MarkSettings(cmd.Flags(), "key-file")
}

// decide approves or rejects requests. It signs nothing unless the caller can see all of them.
func decide(a *cli.App, cmd *cobra.Command, requests []string, keyFile string, yes bool, d client.Decision) (err error) {
	var sequences []uint64
	for _, text := range requests {
		seq, err := cli.ParseSequence(text)
		if err != nil {
			return err
		}
		if !slices.Contains(sequences, seq) {
			sequences = append(sequences, seq)
		}
	}
	if keyFile != "" {
		if d.Key, err = cli.ReadKey(keyFile); err != nil {
			return err
		}
	}
	views := make([]*requestView, len(sequences))
	err = a.WithClient(cmd, func(ctx context.Context, c *client.Client) (err error) {
		for i := 0; i < len(views) && err == nil; i++ {
			views[i], err = decidable(ctx, c, sequences[i], d)
		}
		if err == nil {
			views, err = withIncluded(ctx, a, c, views, d)
		}
		return err
	})
	if err != nil {
		if len(views) > 1 {
			a.Note("none of the requests was decided")
		}
		return err
	}
	var numbers []string
	for _, v := range views {
		numbers = append(numbers, fmt.Sprint(v.Sequence))
	}
	question := "Reject %s %s? A rejected request can't be approved later."
	noun := "request"
	if d.Approve {
		question = "Approve %s %s?"
	}
	if len(views) > 1 {
		noun = "requests"
	}
	if d.Approve {
		for _, v := range views {
			v.previewDeletion(cmd.Context(), a)
		}
	}
	if err := confirmSeen(cmd.Context(), a, views, yes, question, noun, strings.Join(numbers, ", ")); err != nil {
		return err
	}
	var failed []string
	for i, v := range views {
		void, err := sign(a, cmd, v, d, len(requests) > 1)
		if err != nil {
			if len(views) > 1 {
				a.Note("stopped at request %d; these are left: %s", v.Sequence, strings.Join(numbers[i:], " "))
			}
			return err
		}
		if void {
			failed = append(failed, numbers[i])
		}
	}
	return approvedInVain(failed)
}

// approvedInVain returns the error for approved requests that will never take effect, or nil if there are none.
func approvedInVain(requests []string) error {
	if requests == nil {
		return nil
	}
	subject := "request " + requests[0] + " has"
	if len(requests) > 1 {
		subject = "requests " + strings.Join(requests, ", ") + " have"
	}
	return &api.Error{
		Code: api.GateDenied, Message: "your approval is recorded, but " + subject + " not taken effect, and never will",
		Hint: "`exonode request show " + requests[0] + "` says more; if the change is still needed, its requester must ask again",
	}
}

// decision is the result of request approve and request reject, for one request.
type decision struct {
	Done    string `json:"done"`
	Request uint64 `json:"request"`
	client.Decided
	// State is the state of the request, unless this decision has settled it as intended.
	State string `json:"state,omitempty"`
	// Void is set if the request was approved, but will never take effect.
	Void bool `json:"void,omitempty"`
	// Rejection says how long a rejected call is refused.
	Rejection string `json:"rejection,omitempty"`
	// Includes has the results for the requests that this one includes, unless the command line names them.
	Includes []*decision `json:"includes,omitempty"`
	cli.DeletionPreview
}

// sign records the decision about one request, and reports whether it is void. The signature covers the event that is in
// the chain. The call has its own time limit, since people may take longer to answer than --timeout allows.
func sign(a *cli.App, cmd *cobra.Command, v *requestView, d client.Decision, several bool) (void bool, err error) {
	seq := v.Sequence
	result := decision{Done: "rejected", Request: seq, DeletionPreview: v.DeletionPreview}
	if d.Approve {
		result.Done = "approved"
	}
	err = a.WithClient(cmd, func(ctx context.Context, c *client.Client) (err error) {
		if result.Decided, err = c.Decide(ctx, v.Request, d); err != nil {
			return err
		}
		if !result.Final {
			result.awaitCommit(ctx, c)
		}
		rest := ""
		if d.Approve && result.Final {
			rest = result.findEffect(ctx, c, v)
		}
		if !d.Approve && v.Call != nil {
			ended, _ := c.DescribeRequest(ctx, seq) // the rejection stands, even if this fails
			result.Rejection = ended.Rejection
		}
		if result.Rejection != "" {
			rest = "; " + result.Rejection
		}
		if v.whole != nil && a.Output == "json" { // scripts expect one result per argument
			v.whole.decided = append(v.whole.decided, &result)
			return nil
		}
		result.Includes = v.decided
		if several && a.Output == "json" {
			return a.EmitLine(result)
		}
		if result.State != "" {
			rest = "; it " + result.State
		}
		shown := v.Request
		shown.Subject = v.namedSubject()
		return a.Say(result, "%s request %d, %s, by entry %d%s\n", result.Done, seq, operationText(&shown, " "), result.Sequence, rest)
	})
	return d.Approve && result.Void, err
}

// findEffect finds out what became of an approved request that has ended. It returns a clause that names the
// event's entry, or sets State.
func (d *decision) findEffect(ctx context.Context, c *client.Client, v *requestView) string {
	switch found := eventOf(ctx, c, &v.Request); {
	case found.Entry == nil:
	case found.State == client.Sealed && gates.IsPermit(v.Workspace, v.Kind):
		return fmt.Sprintf("; the permit is sealed as entry %d", found.Entry.Sequence)
	case found.State == client.Sealed && erases(&v.Request):
		return fmt.Sprintf("; the erasure is entry %d, and `exonode redact --erasure %[1]d` shows the result", found.Entry.Sequence)
	case found.State == client.Sealed:
		return fmt.Sprintf("; the event is sealed as entry %d", found.Entry.Sequence) + v.unfinishedErasures()
	}
	ended, err := c.DescribeRequest(ctx, d.Request) // an approver may ask this without the right to read entries
	switch o := ended.Outcome; {
	case err != nil || o == nil:
		d.State = fmt.Sprintf("has ended, but no node said how: run `exonode request show %d`", d.Request)
	case o.State == "denied":
		d.State = fmt.Sprintf("could not take effect, and was denied by entry %d", o.Sequence)
		d.Void = true
	case slices.Contains([]string{"rejected", "vetoed", "withdrawn", "expired"}, o.State):
		d.State = fmt.Sprintf("has ended without effect: entry %d says that it is %s", o.Sequence, o.State)
		d.Void = true
	}
	return ""
}

// decidable returns the request to decide, or an error if the caller can't decide it.
func decidable(ctx context.Context, c *client.Client, seq uint64, d client.Decision) (*requestView, error) {
	if d.Key == nil {
		if me, err := c.WhoAmI(ctx); err != nil {
			return nil, err
		} else if !me.Open {
			return nil, cli.Misuse(cli.CodeUsage, "to decide as another principal, pass both files, such as --token-file credentials/approver.token --key-file credentials/approver.key",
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

// confirmSeen shows requests and asks for confirmation. Without a terminal, the command line is
// confirmation enough, and it shows only what they delete.
func confirmSeen(ctx context.Context, a *cli.App, views []*requestView, yes bool, question string, args ...any) error {
	if yes || !cli.IsTerminal(a.Stdin) {
		for _, v := range views {
			a.NoteDeletion(v.DeletionPreview)
		}
		return nil
	}
	var pages []string
	for _, v := range views {
		v.survey(ctx, a)
		pages = append(pages, cli.Render(v.print))
	}
	if _, err := io.WriteString(a.Stderr, strings.Join(pages, "\n"+strings.Repeat("-", 72)+"\n")); err != nil {
		return err
	}
	return a.Confirm(false, question, args...)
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

// awaitCommit sets the state of a request that an approval hasn't settled. If nothing is missing, it waits for
// the commit, since the caller's next step may depend on it.
func (d *decision) awaitCommit(ctx context.Context, c *client.Client) {
	r, err := c.Request(ctx, d.Request)
	if err != nil { // it is decided already, or the state is unknown
		d.Final = api.CodeOf(err) == api.NotFound
		return
	}
	if r.State == "ready" {
		soon, cancel := context.WithTimeout(ctx, commitsFor)
		defer cancel()
		d.Final = c.AwaitDecision(soon, d.Request, nil) == nil
	}
	if !d.Final {
		d.State = cli.RequestState(&r)
		d.Void = r.State == "over"
	}
}

// eventOf looks up the event of a request. The result has no entry if the caller may not read it, or after an error.
func eventOf(ctx context.Context, c *client.Client, r *client.Request) client.Lookup {
	if cli.CheckRole(ctx, c, cli.EntryReaders()) != nil {
		return client.Lookup{}
	}
	found, err := c.Lookup(ctx, chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID})
	if err != nil {
		return client.Lookup{}
	}
	return found
}

func withdrawCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "withdraw REQUEST",
		Short: "Withdraw your own request, or your rejection of a guarded call",
		Long: `Withdraw a pending request that you submitted.

If you rejected the request of a guarded call, the command takes your rejection back.
That approves nothing: when the agent repeats the call, it opens a new request.`,
		Example:           "  exonode request withdraw 42",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteOnline(requestWords),
		RunE: a.OnEntry(func(ctx context.Context, c *client.Client, seq uint64) error {
			by, err := c.Withdraw(ctx, seq, reason)
			if err != nil {
				return err
			}
			if d, err := c.DescribeRequest(ctx, seq); err == nil && d.Rejection != "" {
				return a.Say(map[string]any{"done": "retracted", "request": seq, "sequence": by},
					"took back the rejection of request %d by entry %d; the same call can open a new request\n", seq, by)
			}
			return a.Say(map[string]any{"done": "withdrawn", "request": seq, "sequence": by}, "withdrew request %d by entry %d\n", seq, by)
		}),
	}
	cli.ReasonFlag(cmd, &reason)
	return cmd
}

func vetoCommand(a *cli.App) *cobra.Command {
	var reason string
	var yes bool
	cmd := &cobra.Command{
		Use:   "veto REQUEST --reason TEXT",
		Short: "Veto a pending or approved request (requires the judge role)",
		Long: `Stop a request from being committed, even if it is already approved. You need the judge
role.

The policy can require a second judge to confirm the veto. The veto then becomes a request
of its own, and the exit status is 6. If it is approved, the vetoed request ends. Otherwise,
the vetoed request continues, and its waiting period starts again.`,
		Example:           "  exonode veto 42 --reason 'it takes the judges away'",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteOnline(requestWords),
		RunE: func(cmd *cobra.Command, args []string) error {
			seq, err := cli.ParseSequence(args[0])
			if err != nil {
				return err
			}
			if !yes && cli.IsTerminal(a.Stdin) {
				var v *requestView
				err := a.WithClient(cmd, func(ctx context.Context, c *client.Client) (err error) {
					v, err = waitingRequest(ctx, c, seq)
					return err
				})
				if err == nil {
					err = confirmSeen(cmd.Context(), a, []*requestView{v}, yes, "Veto request %d?", seq)
				}
				if err != nil && api.CodeOf(err) != api.NotFound { // otherwise the cluster reports how the request ended
					return err
				}
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				by, confirmed, err := c.Veto(ctx, seq, reason)
				if err != nil {
					return err
				}
				text := "request %d is suspended until another judge confirms the veto, which is request %d\n"
				if confirmed {
					text = "request %d is vetoed by entry %d\n"
				}
				return cli.WaitingIf(!confirmed, a.Say(map[string]any{"request": seq, "sequence": by, "confirmed": confirmed}, text, seq, by))
			})
		},
	}
	cli.RequireReason(cmd, &reason)
	cli.YesFlag(cmd, &yes)
	return cmd
}

// requestWords returns the numbers of pending requests with their descriptions, or none after an error.
func requestWords(ctx context.Context, c *client.Client) (words []string) {
	requests, _ := c.At(client.Stale).Requests(ctx)
	for _, r := range requests {
		words = append(words, fmt.Sprintf("%d\t%s %s", r.Sequence, r.Kind, r.Subject))
	}
	return words
}

package events

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
)

// reading holds the flag that all reading commands share.
type reading struct{ stale bool }

func (r *reading) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.stale, "stale", false, "read from the node without asking the leader; the newest entries may be missing")
}

// of returns the client's reader at the requested consistency.
func (r *reading) of(c *client.Client) client.Reader {
	if r.stale {
		return c.At(client.Stale)
	}
	return c.Reader
}

func getCommand(a *cli.App) *cobra.Command {
	var r reading
	var payload bool
	cmd := &cobra.Command{
		Use:     "get SEQUENCE",
		Short:   "Print an entry",
		Example: "  exonode get 42\n  exonode get 42 -o json | jq .payload.data\n  exonode get 42 --payload > delivery.json",
		Args:    cobra.ExactArgs(1),
		RunE: a.OnEntry(func(ctx context.Context, c *client.Client, seq uint64) error {
			e, err := r.of(c).Get(ctx, seq)
			if err != nil {
				return err
			}
			if payload {
				return printPayload(&a.Printer, &e)
			}
			v, err := cli.EntryView(&e)
			if err != nil {
				return err
			}
			return a.Show(v, func(p *cli.Page) {
				cli.PrintEntry(p, v)
				printConditions(ctx, p, c, &e.Header)
				printApprovers(ctx, p, c, &e.Header)
			})
		}),
	}
	r.register(cmd)
	cmd.Flags().BoolVar(&payload, "payload", false, "print only the payload, byte for byte as it was submitted")
	return cmd
}

// printConditions prints the conditions whose results an entry's verdict holds. The verdict names them only by
// their hashes, so this reads the policy of that time.
func printConditions(ctx context.Context, p *cli.Page, c *client.Client, h *chain.Header) {
	if h.Verdict == nil || len(entryjson.NewVerdict(h.Verdict).Results) == 0 {
		return
	}
	_, policy, err := cli.PolicyAt(ctx, c, new(h.Sequence-1))
	if api.CodeOf(err) == api.Unauthorized { // the policy isn't for this reader
		return
	} else if err != nil {
		p.Field("condition", "unknown: "+err.Error())
		return
	}
	words := map[string]string{"true": "true", "false": "false", "": "unknown"}
	for _, count := range h.Verdict.Counts {
		hash, result, ok := count.Result()
		i := slices.IndexFunc(policy.Protect, func(x gates.Protection) bool { return ok && facts.ResultName(x.If) == chain.ResultPrefix+hash })
		if i >= 0 {
			p.Field("condition", words[result]+": "+cmp.Or(policy.Protect[i].Description, policy.Protect[i].If))
		}
	}
}

func printPayload(pr *cli.Printer, e *client.Entry) error {
	if e.Envelope == nil && e.Lost != 0 {
		return &api.Error{
			Code: api.Precondition, Message: fmt.Sprintf("the payload of entry %d is lost, as entry %d records", e.Sequence, e.Lost),
			Hint: "omit --payload to see the rest of the entry",
		}
	}
	if e.Envelope == nil {
		how := "was redacted"
		if e.Expired {
			how = "has expired"
		}
		return &api.Error{Code: api.Redacted, Message: fmt.Sprintf("the payload of entry %d %s", e.Sequence, how), Hint: "omit --payload to see the rest of the entry"}
	}
	_, err := pr.Stdout.Write(e.Envelope.Payload)
	return err
}

func lookupCommand(a *cli.App) *cobra.Command {
	var r reading
	cmd := &cobra.Command{
		Use:   "lookup WORKSPACE SOURCE ID",
		Short: "Show the outcome of an event",
		Long: `Show what became of an event. It was committed, was denied, waits for approval, or its
request ended without approval. If the event was committed, the command prints its entry.
Otherwise, it prints the entry that records the decision.`,
		Example: "  exonode lookup default urn:service:refunds 01J9Z3",
		Args:    cobra.ExactArgs(3),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			key := chain.Key{Workspace: args[0], Source: args[1], ID: args[2]}
			l, err := r.of(c).Lookup(ctx, key)
			if err != nil {
				return err
			}
			if l.Entry == nil {
				return &api.Error{Code: api.NotFound, Message: fmt.Sprintf("workspace %s has no event %q from source %q", key.Workspace, key.ID, key.Source),
					Hint: "if you submitted it, it was not acknowledged: submit it again with the same id"}
			}
			v, err := cli.EntryView(l.Entry)
			if err != nil {
				return err
			}
			state := l.State.String()
			if how := closing(&l, &key, &v); how != "" {
				state += ": " + how
			}
			return a.Show(map[string]any{"state": l.State.String(), "entry": v}, func(p *cli.Page) {
				p.Printf("state      %s\n", state)
				cli.PrintEntry(p, v)
			})
		}),
	}
	r.register(cmd)
	return cmd
}

// closing describes how the request of a closed event ended, according to the entry that ended it. It
// returns "" if the entry doesn't tell: a superseded policy amendment has not expired.
func closing(l *client.Lookup, key *chain.Key, by *entryjson.Entry) string {
	switch {
	case l.State != client.Closed:
		return ""
	case by.Kind == catalog.KindGovernanceExpire && key.Workspace != catalog.SystemWorkspace:
		return "expired"
	}
	how, _ := gates.Ending(by.Kind, by.Principal, by.Payload.Data.JSON) // the reason is printed with the entry
	return how
}

func headCommand(a *cli.App) *cobra.Command {
	var r reading
	cmd := &cobra.Command{
		Use:   "head",
		Short: "Print the chain's size, head hash and Merkle root",
		Args:  cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			h, err := r.of(c).Head(ctx)
			if err != nil {
				return err
			}
			v := cli.NewHeadView(h)
			return a.Show(v, v.Print)
		}),
	}
	r.register(cmd)
	return cmd
}

// printApprovers prints the approvals of an entry or of its permit, as far as the caller may read them.
func printApprovers(ctx context.Context, p *cli.Page, c *client.Client, h *chain.Header) {
	if seq := gates.BasisOf(h.Verdict).Permit; seq != 0 {
		p.Field("permit", fmt.Sprint("entry ", seq))
		if permit, err := c.Get(ctx, seq); err == nil {
			h = &permit.Header
		}
	}
	request := gates.BasisOf(h.Verdict).Request
	if request == 0 {
		return
	}
	p.Field("request", fmt.Sprint(request))
	approvals := client.ListQuery{Filter: chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceApprove}, From: request, To: h.Sequence}
	for e, err := range c.List(ctx, approvals) {
		var given struct{ Reason string }
		if err != nil {
			p.Field("approved", "unknown: "+err.Error())
		} else if e.Header.Subject == fmt.Sprint(request) && e.Envelope != nil && json.Unmarshal(e.Envelope.Payload, &given) == nil {
			cli.PrintApproval(p, client.Approval{Sequence: e.Sequence, Principal: e.Header.Principal, Reason: given.Reason})
		}
	}
}

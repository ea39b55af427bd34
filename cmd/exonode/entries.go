package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/view"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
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

// parsePeriod reads two flags with parseTime.
func parsePeriod(fromFlag, fromText, toFlag, toText string, now time.Time) (from, to time.Time, err error) {
	if from, err = parseTime(fromText, now); err != nil {
		return from, to, usagef("%s: %w", fromFlag, err)
	}
	if to, err = parseTime(toText, now); err != nil {
		return from, to, usagef("%s: %w", toFlag, err)
	}
	return from, to, nil
}

// parseTime reads an RFC 3339 time, or an age such as 2h. "" is the zero time.
func parseTime(s string, now time.Time) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	if days, ok := strings.CutSuffix(s, "d"); ok {
		if n, err := strconv.ParseUint(days, 10, 16); err == nil {
			return now.AddDate(0, 0, -int(n)), nil
		}
	}
	if d, err := time.ParseDuration(s); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	t, err := api.ParseTime(s)
	if err != nil {
		return t, fmt.Errorf("%w; or write how long ago, such as 90s, 2h or 7d", err)
	}
	return t, nil
}

func sequence(arg string) (uint64, error) {
	n, err := strconv.ParseUint(arg, 10, 64)
	if err != nil {
		return 0, misuse(codeUsage, "to find an event by its workspace, source and id, run `exonode lookup "+quoted([]string{api.DefaultWorkspace, defaultSource(), arg})+"`",
			fmt.Errorf("%q is not a sequence: use a whole number from 0", arg))
	}
	return n, nil
}

func (a *app) getCommand() *cobra.Command {
	var r reading
	cmd := &cobra.Command{
		Use:     "get SEQUENCE",
		Short:   "Print an entry",
		Example: "  exonode get 42\n  exonode get 42 -o json | jq .payload.data",
		Args:    cobra.ExactArgs(1),
		RunE: a.onEntry(func(ctx context.Context, c *client.Client, seq uint64) error {
			e, err := r.of(c).Get(ctx, seq)
			if err != nil {
				return err
			}
			v, err := viewOf(&e)
			if err != nil {
				return err
			}
			return a.show(v, func(p *page) {
				printEntry(p, v)
				printApprovers(ctx, p, c, &e.Header)
			})
		}),
	}
	r.register(cmd)
	return cmd
}

func (a *app) lookupCommand() *cobra.Command {
	var r reading
	cmd := &cobra.Command{
		Use:   "lookup WORKSPACE SOURCE ID",
		Short: "Show the outcome of an event",
		Long: `Show whether an event was committed, was denied, awaits approval, or was closed without
approval. The command prints the event's entry, or the entry that records the decision.`,
		Example: "  exonode lookup default urn:service:refunds 01J9Z3",
		Args:    cobra.ExactArgs(3),
		RunE: a.online(func(ctx context.Context, c *client.Client, args []string) error {
			key := chain.Key{Workspace: args[0], Source: args[1], ID: args[2]}
			l, err := r.of(c).Lookup(ctx, key)
			if err != nil {
				return err
			}
			if l.Entry == nil {
				return &api.Error{Code: api.NotFound, Message: fmt.Sprintf("workspace %s has no event %q from source %q", key.Workspace, key.ID, key.Source),
					Hint: "if you submitted it, it was not acknowledged: submit it again with the same id"}
			}
			v, err := viewOf(l.Entry)
			if err != nil {
				return err
			}
			state := l.State.String()
			if how := closing(&l, &key, &v); how != "" {
				state += ": " + how
			}
			return a.show(map[string]any{"state": l.State.String(), "entry": v}, func(p *page) {
				p.printf("state      %s\n", state)
				printEntry(p, v)
			})
		}),
	}
	r.register(cmd)
	return cmd
}

// closing describes how the request of a closed event ended, according to the entry that ended it. It
// returns "" if the entry doesn't tell: a superseded policy amendment has not expired.
func closing(l *client.Lookup, key *chain.Key, by *view.Entry) string {
	switch {
	case l.State != client.Closed:
		return ""
	case by.Kind == catalog.KindGovernanceExpire && key.Workspace != catalog.SystemWorkspace:
		return "expired"
	}
	how, _ := gates.Ending(by.Kind, by.Principal, by.Payload.Data.JSON) // the reason is printed with the entry
	return how
}

func (a *app) headCommand() *cobra.Command {
	var r reading
	cmd := &cobra.Command{
		Use:   "head",
		Short: "Print the chain's size, head hash and Merkle root",
		Args:  noArgs,
		RunE: a.online(func(ctx context.Context, c *client.Client, _ []string) error {
			h, err := r.of(c).Head(ctx)
			if err != nil {
				return err
			}
			v := newHeadView(h)
			return a.show(v, v.print)
		}),
	}
	r.register(cmd)
	return cmd
}

// headView is the printed form of a head.
type headView struct {
	Chain chain.ID   `json:"chain"`
	Epoch uint64     `json:"epoch"`
	Size  uint64     `json:"size"`
	Hash  chain.Hash `json:"hash"`
	Root  chain.Hash `json:"root"`
	Time  string     `json:"time,omitempty"`
}

func newHeadView(h client.Head) headView {
	v := headView{Chain: h.Chain, Epoch: h.Epoch, Size: h.Size, Hash: h.Hash, Root: h.Root}
	if h.Size > 0 {
		v.Time = view.Time(h.Time)
	}
	return v
}

func (v headView) print(p *page) {
	p.printf("chain    %s\nepoch    %d\nentries  %d\nhash     %s\nroot     %s\ntime     %s\n",
		v.Chain, v.Epoch, v.Size, v.Hash, v.Root, orDash(v.Time))
}

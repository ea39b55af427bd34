package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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

// filterFlags select entries. The node checks them, so that all its clients get the same rules.
type filterFlags struct {
	workspace, kind, source, principal string
	fromTime, toTime                   string
}

// onceFlag is a text flag that can be set once. A second value would silently replace the first.
type onceFlag struct {
	value *string
	set   bool
}

// Set implements pflag.Value.
func (f *onceFlag) Set(text string) error {
	if f.set {
		return fmt.Errorf("the flag is already set to %q; run the command once for each value", *f.value)
	}
	*f.value, f.set = text, true
	return nil
}

// String implements pflag.Value.
func (f *onceFlag) String() string {
	if f.value == nil {
		return ""
	}
	return *f.value
}

// Type implements pflag.Value.
func (*onceFlag) Type() string { return "string" }

func (f *filterFlags) register(cmd *cobra.Command, times bool) {
	flags := cmd.Flags()
	once := func(value *string, name, usage string) { flags.Var(&onceFlag{value: value}, name, usage) }
	once(&f.workspace, "workspace", "entries of this `workspace`; system has the cluster's own")
	once(&f.kind, "kind", "entries of this `kind`, or of all kinds with a prefix: \"agent.*\"")
	once(&f.source, "source", "entries from this `source`")
	once(&f.principal, "principal", "entries submitted by this `principal`")
	if times {
		once(&f.fromTime, "from-time", "entries committed at this `time` or later: RFC 3339, or an age (90s, 2h, 7d)")
		once(&f.toTime, "to-time", "entries committed before this `time`")
	}
	completeFlag(cmd, "kind", kindNames)
}

func (f *filterFlags) filter(now time.Time) (chain.Filter, error) {
	from, to, err := parsePeriod("--from-time", f.fromTime, "--to-time", f.toTime, now)
	out := chain.Filter{Workspace: f.workspace, Kind: f.kind, Source: f.source, Principal: f.principal}
	if f.fromTime != "" {
		out.TimeFrom = cmp.Or(from.UnixNano(), -1) // 0 would mean no limit
	}
	if f.toTime != "" {
		out.TimeTo = cmp.Or(to.UnixNano(), -1)
	}
	return out, err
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

// refused turns the cluster's refusal of a filter into a usage error.
func (f *filterFlags) refused(err error) error {
	if e := api.AsError(err); e != nil && e.Code == api.BadField {
		return misuse(codeUsage, e.Hint, errors.New(e.Message))
	}
	return err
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

func (a *app) listCommand() *cobra.Command {
	var r reading
	var f filterFlags
	var from, to, limit uint64
	var reverse bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List entries",
		Long: `List the entries that match all filters, oldest first. OCCURRED is the event's own time, if
that differs from the entry's by a minute or more.`,
		Example: `  exonode list --kind 'agent.*' --from-time 24h
  exonode list --reverse --limit 20
  exonode list --workspace payments --limit 0 -o json`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			filter, err := f.filter(time.Now())
			if err != nil {
				return err
			}
			if to != 0 && from > to {
				return usagef("--from %d is after --to %d", from, to)
			}
			ctx := cmd.Context()
			c, err := a.connect(ctx)
			if err != nil {
				return err
			}
			defer c.Close()
			q := client.ListQuery{Filter: filter, From: from, To: to, Reverse: reverse}
			if limit > 0 {
				q.PageSize = int(min(limit+1, 1000))
			}
			p := entryPrinter{a: a}
			for e, err := range r.of(c).List(ctx, q) {
				if err != nil {
					return f.refused(err)
				}
				if limit > 0 && p.printed == limit {
					shown := fmt.Sprintf("%d are", limit)
					if limit == 1 {
						shown = "one is"
					}
					if reverse {
						a.note("the newest %s shown; use --limit 0 for all", shown)
					} else {
						a.note("the first %s shown; use --reverse for the newest, --workspace NAME for one workspace, or --limit 0 for all", shown)
					}
					break
				}
				if err := p.print(&e); err != nil {
					return err
				}
			}
			switch {
			case p.printed > 0:
			case to != 0 && from == to:
				a.note("no entry matches: --to is exclusive")
			default:
				a.noMatch(ctx, r.of(c), filter)
			}
			return nil
		},
	}
	r.register(cmd)
	f.register(cmd, true)
	flags := cmd.Flags()
	flags.Uint64Var(&from, "from", 0, "first `sequence`")
	flags.Uint64Var(&to, "to", 0, "stop before this `sequence` (default: the end of the chain)")
	flags.Uint64Var(&limit, "limit", 100, "maximum `number` of entries; 0 for all")
	flags.BoolVar(&reverse, "reverse", false, "newest first")
	return cmd
}

func (a *app) tailCommand() *cobra.Command {
	var r reading
	var f filterFlags
	var after int64
	var last uint64
	cmd := &cobra.Command{
		Use:   "tail",
		Short: "Stream new entries",
		Long: `Print the newest entries, then each new entry as it commits, until interrupted. Entries
arrive once and in order, even if nodes fail. With -o json, the output has one entry per
line.`,
		Example: `  exonode tail --kind 'auth.*'
  exonode tail --after 1041 -o json`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			filter, err := f.filter(time.Now())
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("after") && after < 0 {
				return usagef("--after is %d: use a sequence from 0", after)
			}
			if after >= 0 && cmd.Flags().Changed("last") {
				return usagef("use --after or --last, not both")
			}
			c, err := a.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			err = a.tail(cmd.Context(), r.of(c), client.WatchQuery{Filter: filter, From: uint64(after + 1)}, after < 0, last)
			if cmd.Context().Err() != nil {
				return nil // users end the command this way
			}
			return f.refused(err)
		},
	}
	r.register(cmd)
	f.register(cmd, false)
	flags := cmd.Flags()
	flags.Int64Var(&after, "after", -1, "start after this `sequence` (default: print the newest entries first, see --last)")
	flags.Uint64VarP(&last, "last", "n", 10, "`number` of existing entries to print first")
	return cmd
}

// tail prints entries until ctx ends. It starts at the query's first sequence, or with the newest entries.
func (a *app) tail(ctx context.Context, r client.Reader, q client.WatchQuery, newest bool, last uint64) (err error) {
	p := entryPrinter{a: a}
	if newest {
		if q.From, err = a.lastEntries(ctx, r, q.Filter, last, &p); err != nil {
			return err
		}
		if p.printed == 0 && last > 0 && q.Filter != (chain.Filter{}) {
			a.noMatch(ctx, r, q.Filter)
		}
	}
	for e, err := range r.Watch(ctx, q) {
		if err != nil {
			return err
		}
		if err := p.print(&e); err != nil {
			return err
		}
	}
	return nil
}

// lastEntries prints the newest n entries and returns the sequence after them.
func (a *app) lastEntries(ctx context.Context, r client.Reader, filter chain.Filter, n uint64, p *entryPrinter) (uint64, error) {
	h, err := r.Head(ctx)
	if err != nil || n == 0 || h.Size == 0 {
		return h.Size, err
	}
	var newest []client.Entry
	for e, err := range r.List(ctx, client.ListQuery{Filter: filter, To: h.Size, Reverse: true, PageSize: int(min(n, 1000))}) {
		if err != nil {
			return 0, err
		}
		if newest = append(newest, e); uint64(len(newest)) == n {
			break
		}
	}
	for _, e := range slices.Backward(newest) {
		if err := p.print(&e); err != nil {
			return 0, err
		}
	}
	return h.Size, nil
}

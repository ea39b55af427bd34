package events

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

func listCommand(a *cli.App) *cobra.Command {
	var r reading
	var f cli.FilterFlags
	var limitFlag cli.LimitFlag
	var from, to, erasure uint64
	var reverse bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List entries",
		Long: `List the entries that match all filters, oldest first. --person, --text and --where can be
slow, because they read the payload of every entry that matches the other filters. Add
--kind or a period to make them faster. If a search will take long, a note says how long.
A warning counts the entries that are left out because the filters couldn't decide them.

On a terminal, list shows your events, with their requests and denials. It leaves out the
entries about the cluster itself, such as checkpoints. To see those, use --workspace
system. To see everything, use --from 0. Nothing is left out if you use a filter other
than a period. Files, pipes, -o csv and -o json always get those entries too.

On a terminal, list stops after 100 entries. A file or a pipe gets every entry that
matches, unless you set --limit.

If EXONODE_WORKSPACE or the config file names a workspace, list shows only that one, unless
you pass --workspace, --all-workspaces or --erasure. The same holds for tail.

A terminal shows as many columns as fit. OCCURRED is the time that the event itself
states. A * after it means that the entry was committed at least a minute earlier or
later. Files and pipes get all columns, but there OCCURRED is filled in only for such
entries. -o csv and -o json shorten nothing, and include the payload.

In CSV, a cell that a spreadsheet would run as a formula gets a leading apostrophe.
Invisible characters are escaped. If a payload is changed in this way, or because of a
line break, the column payload_base64 has its exact bytes.

You can pass the output of -o json to "exonode submit".`,
		Example: `  exonode list --subject order/4711
  exonode list --person patient/7 --person 'Ann Lee'
  exonode list --where 'data.order == "4711"' --from-time 7d
  exonode list --kind 'agent.*' --verdict warn --reverse --limit 20
  exonode list --workspace payments -o csv > payments.csv`,
		Annotations: map[string]string{cli.PrintsCSV: ""},
		Args:        cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			filter, err := f.Filter(time.Now())
			if err != nil {
				return err
			}
			if err := a.CheckRange(cmd, from, to); err != nil {
				return err
			}
			ofErasure := cmd.Flags().Changed("erasure")
			if !ofErasure { // an approver must see all that an erasure covers
				if err := f.Narrow(&filter); err != nil {
					return err
				}
			}
			ctx := cmd.Context()
			c, err := a.Connect(ctx)
			if err != nil {
				return err
			}
			defer c.Close()
			p := newEntryPrinter(a, newNodeNames(ctx, c.Reader))
			defer p.hideProgress()
			q := client.ListQuery{Filter: filter, From: from, To: to, Reverse: reverse, Progress: p.showProgress}
			limit := limitFlag.Rows(a.Stdout)
			if limit > 0 {
				q.PageSize = int(min(limit+1, 1000))
			}
			ofRange := cmd.Flags().Changed("from") || cmd.Flags().Changed("to")
			browsing := a.Output == "text" && atMostPeriod(filter) && !ofErasure && !ofRange
			eventsOnly := browsing && cli.IsTerminal(a.Stdout)
			if eventsOnly && limit > 0 {
				q.PageSize = max(q.PageSize, 100)
			}
			var skipped, own uint64 // entries about the cluster itself that were left out, and printed
			partial := false
			began := time.Now()
			reader := a.NoteLongSearch(r.of(c), p.aside).OnPartial(func() { partial = true })
			var doubts cli.Doubts
			reader = reader.OnDoubts(doubts.Add)
			entries := reader.List(ctx, q)
			if ofErasure {
				list, err := erasureList(ctx, reader, erasure)
				if err != nil {
					return err
				}
				entries = listErased(ctx, reader, q, list)
			}
			others := newOthersListed(&filter)
			for e, err := range entries {
				if err != nil {
					return f.Refused(err)
				}
				if eventsOnly && clustersOwn(&e.Header) {
					skipped++
					continue
				}
				if limit > 0 && p.printed == limit {
					p.hideProgress()
					shown := fmt.Sprintf("%d are", limit)
					if limit == 1 {
						shown = "one is"
					}
					if reverse {
						a.Note("the newest %s shown; use --limit 0 for all", shown)
					} else if f.Narrowed() {
						a.Note("the first %s shown; use --reverse for the newest, or --limit 0 for all", shown)
					} else {
						a.Note("the first %s shown; use --reverse for the newest, --workspace NAME for one workspace, or --limit 0 for all", shown)
					}
					break
				}
				others.add(&e.Header)
				if clustersOwn(&e.Header) {
					own++
				}
				if err := p.print(&e); err != nil {
					return err
				}
			}
			if skipped > 0 {
				p.hideProgress()
				noteOwn(&a.Printer, filter, p.printed == 0 && !partial, skipped)
			}
			if browsing && own > 0 {
				p.hideProgress()
				a.Note("this list has %s about the cluster itself; to see only your events, add --workspace default, or your workspace's name", plural.Of(own, "entry"))
			}
			switch {
			case p.printed+skipped > 0 && partial:
				a.NoteNarrowed("entries")
			case p.printed+skipped > 0:
			case ofErasure:
				a.Note("no entry of that erasure matches, of those that you may read")
			case to != 0 && from == to:
				a.Note("no entry matches: --to is exclusive")
			default:
				p.hideProgress()
				emptySearch{r.of(c), q, f.Confined(), partial, time.Since(began)}.explain(ctx, &a.Printer)
			}
			p.hideProgress()
			if p.printed == 0 || cli.IsTerminal(a.Stdout) {
				f.NoteWorkspace(&a.Printer)
			}
			others.note(a)
			a.NoteDoubts(doubts.Undecided, doubts.Hints)
			return p.finish()
		},
	}
	r.register(cmd)
	f.Register(cmd, true)
	limitFlag.Register(cmd, "entries")
	flags := cmd.Flags()
	flags.Uint64Var(&from, "from", 0, "start at this `sequence`")
	flags.Uint64Var(&to, "to", 0, "stop before this `sequence` (default: the end of the chain)")
	flags.Uint64Var(&erasure, "erasure", 0, "only entries of the erasure, or of the request for one, with this `number`")
	flags.BoolVar(&reverse, "reverse", false, "newest first")
	return cmd
}

func tailCommand(a *cli.App) *cobra.Command {
	var r reading
	var f cli.FilterFlags
	var after int64
	var last uint64
	var resume string
	cmd := &cobra.Command{
		Use:   "tail",
		Short: "Stream new entries",
		Long: `Print the newest entries, and then each new entry as it is committed, until you interrupt
the command. Each entry arrives once and in order, even if nodes fail. With -o json, the
output has one entry per line.

With --resume, the next run continues where this one stopped. The first such run starts at
entry 0, unless you set --after. If the command is killed, the next run may print the last
few entries again. To avoid that on Linux, append the output to a file with >>.

If its node is cut off from the cluster, the command continues at another address. If there
is none, it warns and keeps trying. With --stale, it stays. It fails if no node answers at
all for --timeout.

The command never skips entries in silence. It fails if you lose the right to read some of
them. It also fails if a restore has dropped entries that it has already printed.`,
		Example: `  exonode tail --kind 'auth.*'
  exonode tail --after 1041 -o json
  exonode tail --resume tail.state -o json >> entries.jsonl`,
		Annotations: map[string]string{cli.PrintsCSV: ""},
		Args:        cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			filter, err := f.Filter(time.Now())
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("after") && after < 0 {
				return cli.Usagef("--after is %d: use a sequence from 0", after)
			}
			if after >= 0 && cmd.Flags().Changed("last") {
				return cli.Usagef("use --after or --last, not both")
			}
			if err := f.Narrow(&filter); err != nil {
				return err
			}
			if cli.IsTerminal(a.Stdout) {
				f.NoteWorkspace(&a.Printer)
			}
			c, err := a.Connect(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			q := client.WatchQuery{Filter: filter, From: uint64(after + 1)}
			if resume != "" {
				err = resumeTail(cmd.Context(), a, a.Narrowed(r.of(c), "entries"), q, resume, cli.FilterText(cmd.Flags()))
			} else {
				err = tail(cmd.Context(), a, r.of(c), q, f.Confined(), after < 0, last)
			}
			if cmd.Context().Err() != nil && (err == nil || cli.CodeOf(err) != string(cli.CodeFile)) {
				return nil // users end the command this way
			}
			return f.Refused(err)
		},
	}
	r.register(cmd)
	f.Register(cmd, false)
	flags := cmd.Flags()
	flags.Int64Var(&after, "after", -1, "start after this `sequence` (default: start with the newest entries, as --last says)")
	flags.Uint64VarP(&last, "last", "n", 10, "`number` of existing entries to print first")
	flags.StringVar(&resume, "resume", "", "`file` that keeps the position between runs; created if missing")
	cli.Exclusive(cmd, "resume", "last")
	return cmd
}

// tail prints entries until ctx ends. It starts at the query's first sequence, or with the newest entries.
// confined is as in emptySearch.
func tail(ctx context.Context, a *cli.App, r client.Reader, q client.WatchQuery, confined, newest bool, last uint64) (err error) {
	p := newEntryPrinter(a, newNodeNames(ctx, r))
	search := r.OnDoubts(a.DoubtsAtOnce(p.aside))
	if newest {
		partial := false
		began := time.Now()
		if q.From, err = lastEntries(ctx, &a.Printer, search.OnPartial(func() { partial = true }), q.Filter, last, p); err != nil {
			return err
		}
		if p.printed == 0 && last > 0 && q.Filter != (chain.Filter{}) {
			emptySearch{r, client.ListQuery{Filter: q.Filter}, confined, partial, time.Since(began)}.explain(ctx, &a.Printer)
		}
	} else {
		defer a.SampleSearch(ctx, r, client.ListQuery{Filter: q.Filter, From: q.From}, cli.Progress{})()
	}
	watcher, stopReminders := a.RemindOfOutages(a.Narrowed(search, "entries"))
	defer stopReminders()
	for e, err := range watcher.Watch(ctx, q) {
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
func lastEntries(ctx context.Context, pr *cli.Printer, r client.Reader, filter chain.Filter, n uint64, p *entryPrinter) (uint64, error) {
	h, err := r.Head(ctx)
	if err != nil || n == 0 || h.Size == 0 {
		return h.Size, err
	}
	defer p.hideProgress()
	var newest []client.Entry
	r = pr.NoteLongSearch(r, p.aside)
	for e, err := range r.List(ctx, client.ListQuery{Filter: filter, To: h.Size, Reverse: true, PageSize: int(min(n, 1000)), Progress: p.showProgress}) {
		if err != nil {
			return 0, err
		}
		newest = append(newest, e)
		if uint64(len(newest)) == n {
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

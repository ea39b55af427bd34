package events

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/holds"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/erasure/erasurereport"
)

// holdSearchTime is how long a node may search for a hold's entries, in addition to --timeout.
const holdSearchTime = 10 * time.Minute

// holding is the command hold add.
type holding struct {
	*cli.App
	filters     cli.FilterFlags
	request     client.HoldRequest
	yes, dryRun bool
}

func addHoldCommand(a *cli.App) *cobra.Command {
	h := &holding{App: a}
	cmd := &cobra.Command{
		Use:   "add --reason TEXT",
		Short: "Place a legal hold",
		Long: `Place a legal hold, which protects entries from redaction and expiry until it is released.
It takes the filters of exonode list, and also covers the requests for the matching events.

With only --workspace, --source, --kind and times of the commit, the hold covers all entries
that match, including future entries. If you pass only --reason, it covers every entry.

With any other filter, such as --person, the hold lists the entries that match now, and covers
later matches too. At least one entry must match. The chain keeps the filters only until you erase
those entries. All holds together list at most 40,000 entries, or 50,000 if a judge places them.

--from and --to take a sequence, or the time at which an entry was committed. For the time at
which its event says that it occurred, use --from-event-time and --to-event-time.

If EXONODE_WORKSPACE or the config file names a workspace, you must pass --workspace or
--all-workspaces.

The command prints how many entries the hold covers now.

See docs/audit/hold-and-erase.md.`,
		Example: `  exonode hold add --workspace trials --from 2026-01-01T00:00:00Z --reason 'case 7'
  exonode hold add --person patient/17 --person 'Ann Lee' --id case-8 --reason 'case 8'`,
		Args: cli.NoArgs,
		RunE: h.run,
	}
	h.filters.Register(cmd, true)
	cmd.Flags().StringVar(&h.request.ID, "id", "", "`name` of a new hold, or of an active one whose list gets the entries (default: a random one)"+cli.Permanent)
	cmd.Flags().String("from", "", "earliest `time` of the commit (RFC 3339, or an age such as 2h or 7d), or the first sequence")
	cmd.Flags().String("to", "", "`time` before which the entries were committed, or the sequence before which they end")
	cmd.Flags().BoolVar(&h.dryRun, "dry-run", false, "only show what the hold would cover")
	cli.YesFlag(cmd, &h.yes)
	requireReasonUnless(&h.dryRun, cmd, &h.request.Reason)
	return cmd
}

func (h *holding) run(cmd *cobra.Command, _ []string) error {
	now := time.Now()
	filter, err := h.filters.Selection(cmd, now)
	if err != nil {
		return err
	}
	from, fromErr := holdBound(cmd, "from", &filter.TimeFrom, now)
	to, toErr := holdBound(cmd, "to", &filter.TimeTo, now)
	if err := cmp.Or(fromErr, toErr); err != nil {
		return err
	}
	if err := h.filters.RequireChoice("the hold"); err != nil {
		return err
	}
	h.request.Selection = api.Selection(filter, from, to)
	if err := h.warnOfName(); err != nil {
		return err
	}
	return h.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
		if err := checkHeld(ctx, c, filter.Kind); err != nil {
			return err
		}
		var placed client.PlacedHold
		if holds.Standing(h.request.Selection) && !h.dryRun {
			placed, err = h.addStanding(ctx, c, &filter)
		} else {
			placed, err = h.place(cmd.Context(), c)
		}
		if err != nil {
			return err
		}
		return h.show(&placed)
	})
}

// warnOfName warns before a part of a searched name enters the chain. At a terminal, it also asks.
func (h *holding) warnOfName() error {
	warning := erasurereport.NameWarning(h.request.Selection, h.request.ID, h.request.Reason)
	if warning == "" {
		return nil
	}
	h.Note("warning: %s", warning)
	if h.dryRun || !cli.IsTerminal(h.Stdin) {
		return nil
	}
	return h.Confirm(h.yes, "Place the hold anyway?")
}

// holdBound reads --from or --to. It returns a sequence, or stores a time in committed.
func holdBound(cmd *cobra.Command, name string, committed *int64, now time.Time) (uint64, error) {
	flag := cmd.Flag(name)
	if !flag.Changed {
		return 0, nil
	}
	if seq, err := cli.ParseSequence(flag.Value.String()); err == nil {
		if seq == 0 && name == "to" {
			return 0, cli.Usagef("--to is 0: omit it to select up to the end of the chain")
		}
		cmd.PrintErrf("--%s %d means entry %[2]d; write a time as in 2026-01-01T00:00:00Z\n", name, seq)
		return seq, nil
	}
	if *committed != 0 {
		return 0, cli.Usagef("--%s and --%[1]s-time both give a time: omit one", name)
	}
	t, err := cli.TimeFlag(cmd, name, now)
	if err != nil {
		return 0, err
	}
	*committed = t.UnixNano()
	return 0, nil
}

// addStanding places a hold that records its filter. That needs no search, so the call keeps to --timeout, and leaves a
// node that stalls.
func (h *holding) addStanding(ctx context.Context, c *client.Client, f *chain.Filter) (client.PlacedHold, error) {
	hold := client.Hold{ID: h.request.ID, Reason: h.request.Reason, Workspace: f.Workspace, Source: f.Source, Kind: f.Kind}
	if f.TimeFrom != 0 {
		hold.From = time.Unix(0, f.TimeFrom)
	}
	if f.TimeTo != 0 {
		hold.To = time.Unix(0, f.TimeTo)
	}
	added, seq, err := c.AddCountedHold(ctx, hold)
	return client.PlacedHold{ID: added.ID, Sequence: seq, Covers: added.Covers}, err
}

// place places or previews a hold on any selection. --timeout must not limit ctx.
func (h *holding) place(ctx context.Context, c *client.Client) (client.PlacedHold, error) {
	ctx, cancel := context.WithTimeout(ctx, h.Timeout+holdSearchTime)
	defer cancel()
	call := c.PlaceHold
	if h.dryRun {
		call = c.PreviewHold
	}
	placed, err := call(ctx, h.request)
	return placed, h.filters.Refused(err)
}

// placedView is the result of hold add.
type placedView struct {
	// Done is "added", "extended", "unchanged" or "previewed".
	Done string `json:"done"`
	*client.PlacedHold
	Selection map[string]string `json:"selection,omitempty"`
}

func (h *holding) show(placed *client.PlacedHold) error {
	v := placedView{Done: "added", PlacedHold: placed, Selection: h.request.Selection}
	switch {
	case h.dryRun:
		v.Done = "previewed"
	case placed.Listed && placed.Added == 0:
		v.Done = "unchanged"
	case v.extends():
		v.Done = "extended"
	}
	err := h.Show(v, v.print)
	noteCoverage(&h.Printer, client.CountedHold{Hold: client.Hold{ID: placed.ID}, Covers: placed.Covers})
	h.NoteDoubts(0, placed.Hints) // the notes have the undecided entries
	return err
}

// extends reports whether the hold already listed entries.
func (v placedView) extends() bool { return v.Listed && v.Added < v.Covers.Entries }

func (v placedView) print(p *cli.Page) {
	id := cli.Visible(v.ID)
	count := wording.HoldCount(v.Covers.Entries, v.Covers.Exact)
	switch v.Done {
	case "previewed":
		p.Printf("the hold would cover %s\n", count)
		if v.extends() {
			p.Printf("this would add %s to hold %s\n", plural.Long(v.Added, "entry"), id)
		}
	case "unchanged":
		p.Printf("found no entry to add to hold %s\nit covers %s\n", id, count)
	case "extended":
		p.Printf("added %s to hold %s by entry %d\nit covers %s\n", plural.Long(v.Added, "entry"), id, v.Sequence, count)
	default:
		p.Printf("added hold %s by entry %d\nit covers %s\n", id, v.Sequence, count)
	}
	cli.PrintSelection(p, v.Selection)
	for _, note := range v.Notes {
		p.Printf("%s\n", cli.Visible(note))
	}
	if v.Listed && v.Done == "added" {
		p.Printf("to extend this hold, repeat the command with %s\n", strings.TrimSpace(cli.Quoted([]string{"--id", v.ID})))
	}
}

// checkHeld returns an error if a hold on a kind would protect nothing, because the kind is unknown
// and no entry has it (policy may admit unknown kinds). "" is any kind.
func checkHeld(ctx context.Context, c *client.Client, kind string) error {
	prefix, family := strings.CutSuffix(kind, "*")
	kinds, err := c.Kinds(ctx, "")
	if err != nil || kind == "" {
		return err
	}
	names := cli.NamesOfKinds(kinds)
	if cli.KindIn(kind, names) || slices.ContainsFunc(names, func(name string) bool { return family && strings.HasPrefix(name, prefix) }) {
		return nil
	}
	for _, err := range c.List(ctx, client.ListQuery{Filter: chain.Filter{Kind: kind}, PageSize: 1}) {
		return err // nil: an entry has it
	}
	return cli.Usagef("no kind is called %s, and no entry has it: the nearest is %s", kind, gates.Nearest(kind, names))
}

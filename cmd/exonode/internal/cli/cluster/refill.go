package cluster

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/ledger/segments"
)

func refillArchiveCommand(a *cli.App) *cobra.Command {
	var from []string
	var followed followedFlags
	var erased bool
	cmd := &cobra.Command{
		Use:   "refill-archive",
		Short: "Replace missing and damaged objects of the archive",
		Long: `Replace the archive's missing and damaged objects. Nodes that still have the entries on
their disks upload them again. The other entries come from --from: a backup, as for
"exonode backup verify", or the data directory of a node that can't take part, for example
because it doesn't start. That source must have all faulty entries of a segment.

A node checks each entry against its chain, and leaves out every payload that has been
redacted or has expired since. It writes with its own credentials for the bucket.

An object may be intact, but lack payloads that this chain has never erased. Another
history of the chain has then erased them: a clone, or the cluster before a recovery or a
restore. First repeat the redactions that should stand. Then pass --restore-erased, to put
back the others.

You need the operator role. --timeout doesn't limit the work. The exit status is 1 if
faults remain. See docs/run/archive.md.`,
		Example: "  exonode cluster refill-archive\n  exonode cluster refill-archive --from /backup/exonode",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r := refill{app: a, erased: erased}
			if len(from) > 0 {
				source, done, err := openCopies(cmd.Context(), a, from, followed)
				if err != nil {
					return err
				}
				defer done()
				r.backup = source
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				if _, err := c.At(client.Linearizable).Head(ctx); err != nil { // finds a node that works
					return err
				}
				r.client = c
				if err := r.run(cmd.Context()); err != nil {
					return err
				}
				return r.show()
			})
		},
	}
	cmd.Flags().StringArrayVar(&from, "from", nil, "the `SOURCE` of the entries: a series of backups, each of its files in order, or a data directory")
	followed.add(cmd)
	cmd.Flags().BoolVar(&erased, "restore-erased", false, "also put back payloads that another history of the chain has erased")
	return cmd
}

// refill is one run of the command.
type refill struct {
	app    *cli.App
	client *client.Client
	backup *copies // or nil
	erased bool
	// result has the sum of all entries, and the faults that were reported last.
	result api.Refilled
}

// run refills from the nodes' disks, and then from the backup, until neither helps any more.
func (r *refill) run(ctx context.Context) error {
	for {
		before := r.result.Entries
		r.result.Problem = ""
		if err := r.call(ctx, api.Refill{}); err != nil {
			return err
		}
		if r.result.Entries == before && r.backup != nil {
			if err := r.fromBackup(ctx); err != nil {
				return err
			}
		}
		if r.result.Entries == before {
			return nil
		}
		r.app.Note("refilled %s so far", plural.Of(r.result.Entries, "entry"))
	}
}

func (r *refill) call(ctx context.Context, request api.Refill) error {
	request.RestoreErased = r.erased
	result, err := r.client.RefillArchive(ctx, request)
	r.result = api.Refilled{
		Entries: r.result.Entries + result.Entries,
		Faults:  result.Faults,
		Problem: cmp.Or(result.Problem, r.result.Problem),
	}
	return err
}

// fromBackup sends the entries of the remaining faults. It reads the backup once. Each call has only faults that are
// close together, so that the node doesn't wait while the backup is skipped.
func (r *refill) fromBackup(ctx context.Context) error {
	faults := slices.DeleteFunc(slices.Clone(r.result.Faults), func(f api.ArchiveFault) bool {
		staysErased := f.Erased && !r.erased
		return staysErased || f.Last < r.backup.From || f.First >= r.backup.To
	})
	if len(faults) == 0 {
		return nil
	}
	from := faults[0].First
	to := min(faults[len(faults)-1].Last+1, r.backup.To)
	next, stop := iter.Pull2(r.backup.records(ctx, from, to))
	defer stop()
	record, err, more := next()
	if err != nil {
		return err
	}
	for len(faults) > 0 {
		group := closeTogether(faults)
		faults = faults[len(group):]
		first := group[0].First
		last := group[len(group)-1].Last
		for more && record.Sequence < first {
			record, err, more = next()
			if err != nil {
				return err
			}
		}
		entries := func(yield func(chain.Record, error) bool) {
			rest := group
			for more && err == nil && record.Sequence <= last {
				for rest[0].Last < record.Sequence {
					rest = rest[1:]
				}
				if rest[0].First <= record.Sequence && !yield(record, nil) {
					return
				}
				record, err, more = next()
			}
		}
		if err := r.call(ctx, api.Refill{Entries: entries, First: first, Last: last}); err != nil {
			return err
		}
		if err != nil { // reading the entries failed
			return err
		}
	}
	return nil
}

// closeTogether returns the first faults, up to a gap of more than a segment.
func closeTogether(faults []api.ArchiveFault) []api.ArchiveFault {
	n := 1
	for n < len(faults) && faults[n].First <= faults[n-1].Last+segments.Length {
		n++
	}
	return faults[:n]
}

// show prints the result, and returns the error that sets the exit status.
func (r *refill) show() error {
	faults := r.result.Faults
	err := r.app.Show(r.result, func(p *cli.Page) {
		p.Printf("Refilled %s.\n", plural.Of(r.result.Entries, "entry"))
		if len(faults) == 0 && r.result.Problem != "" {
			p.Printf("\n%s\nRun `exonode status`.\n", cli.Visible(r.result.Problem))
			return
		}
		if len(faults) == 0 {
			p.Printf("The nodes know of no missing or damaged object. `exonode cluster scrub` checks all of them.\n")
			return
		}
		p.Printf("\nThe archive still lacks:\n")
		for _, f := range faults[:min(len(faults), 20)] {
			p.Printf("  %s: %s\n", entriesOf(f), r.advice(f))
		}
		if len(faults) > 20 {
			p.Printf("  and more, which --output json lists\n")
		}
		if r.result.Problem != "" {
			p.Printf("\n%s\n", cli.Visible(r.result.Problem))
		}
		p.Printf("\nIf no copy is left anywhere, record the loss with `exonode cluster record-loss`.\n")
	})
	if len(faults) > 0 || r.result.Problem != "" {
		return cmp.Or(err, cli.ErrSilent)
	}
	return err
}

func entriesOf(f api.ArchiveFault) string {
	switch {
	case f.Headers:
		return fmt.Sprintf("entries %d to %d", f.First, f.Last)
	case f.First == f.Last:
		return fmt.Sprintf("the payload of entry %d", f.First)
	}
	return fmt.Sprintf("payloads of entries %d to %d", f.First, f.Last)
}

func (r *refill) advice(f api.ArchiveFault) string {
	switch {
	case f.Erased && !r.erased:
		return "erased by another history; repeat its redaction, or pass --restore-erased"
	case r.backup == nil:
		return "name a backup with --from, or a node's data directory"
	case !f.Headers && f.First < r.backup.To && r.backup.To <= f.Last:
		return fmt.Sprintf("the backup ends before entry %d; if no later one exists, run `exonode cluster record-loss %[1]d-%d`, and then refill again", r.backup.To, f.Last)
	case f.Last >= r.backup.To || f.First < r.backup.From:
		return fmt.Sprintf("the backup has only entries %d to %d", r.backup.From, r.backup.To-1)
	}
	return "--from could not supply the segment"
}

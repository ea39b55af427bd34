package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/ledger/archive"
)

// archiveFlags select one history in an archive.
type archiveFlags struct{ location, object, chain string }

func (f *archiveFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.location, "archive", "", "read the archive at this `location` instead of a node")
	flags.StringVar(&f.object, "object", "", "with --archive, export the history that has the object of this `name`")
	flags.StringVar(&f.chain, "chain", "", "with --archive, the chain's `ID` (default: the only chain there)")
}

// open finds the history, without the packs from entry limit on.
func (f *archiveFlags) open(ctx context.Context, limit uint64) (*archive.History, error) {
	b, err := bucket.Open(f.location)
	if err != nil {
		return nil, cli.Usagef("--archive: %v", err)
	}
	ids, err := archive.Chains(ctx, b)
	if err != nil {
		return nil, err
	}
	chainOfObject := path.Base(path.Dir(path.Dir(f.object))) // "." without --object
	id := cmp.Or(f.chain, chainOfObject)
	switch {
	case len(ids) == 0:
		return nil, fmt.Errorf("%v has no archive: give the location that the nodes have in --archive", b)
	case len(ids) == 1 && id == ".":
		id = ids[0]
	case !slices.Contains(ids, id):
		return nil, cli.Usagef("set --chain to one of the chains in %v: %s", b, strings.Join(ids, ", "))
	}
	h, err := archive.OpenHistory(ctx, archive.Bucket{Bucket: b, ChainID: id}, f.object, limit)
	if cli.Is[*archive.AmbiguousError](err) {
		return nil, cli.Usagef("%v; choose one with --object", err)
	}
	return h, err
}

// archiveExport is an export from an archive, and its result.
type archiveExport struct {
	exportResult
	LastObject string `json:"last_object"`
	// Absent counts the entries without a payload. Unexplained is the first that the file neither redacts nor lets expire.
	Absent      uint64  `json:"payloads_absent"`
	Unexplained *uint64 `json:"first_unexplained,omitempty"`
	// Checkpoint is the file with a published checkpoint, which covers the chain's first Covered entries.
	Checkpoint string `json:"checkpoint,omitempty"`
	Covered    uint64 `json:"covered,omitempty"`

	history *archive.History
	form    export.Format
	bar     cli.Progress
	file    *os.File
	out     *export.Writer
	at      chain.Start // after the entries so far
	lacking chain.Absences
	// roots has the tree's root at each exported size for which a checkpoint is published.
	roots map[uint64]chain.Hash
}

// exportArchive writes the export that want describes. If the archive lacks the chain's beginning, t supplies it.
func exportArchive(ctx context.Context, a *cli.App, f *archiveFlags, t *cli.TargetFlags, form export.Format, want exportResult) error {
	h, err := f.open(ctx, want.To)
	if err != nil {
		return err
	}
	defer h.Close()
	x := &archiveExport{exportResult: want, LastObject: h.Last, history: h, form: form, roots: make(map[uint64]chain.Hash)}
	x.From = cmp.Or(x.From, h.From)
	x.To = cmp.Or(x.To, h.To)
	if x.From < h.From || x.To > h.To || x.From >= x.To {
		return cli.Usagef("the archive has entries %d to %d of this history: choose --from and --to within them", h.From, h.To-1)
	}
	x.at.Tree = new(chain.Tree)
	x.lacking.Scratch = verifier.Scratch
	x.bar = a.NewProgress("exporting the archive", int64(x.To), false)
	defer x.lacking.Close()
	err = outfile.Write(ctx, x.File, 0o600, func(file *os.File) error {
		x.file = file
		if err := x.addFirst(ctx, a, t, h.From); err != nil {
			return fmt.Errorf("the archive lacks the entries before %d, so their hashes must come from a node (--addr or --data-dir): %v", h.From, err)
		}
		if err := h.Each(x.To, x.add); err != nil {
			return err
		}
		return x.out.Close()
	})
	x.bar.Done()
	if err != nil {
		return exportFailed(err)
	}
	x.Hash = x.at.Head.Hash
	x.Root = x.at.Tree.Root()
	if err := x.finish(ctx); err != nil {
		return fmt.Errorf("wrote %s, but: %w", x.File, err)
	}
	if h.Unread > 0 {
		a.Note("the file lacks %s in the archive: of another history, incomplete, or beyond a gap", plural.Of(h.Unread, "later segment"))
	}
	return a.Show(x, x.print)
}

// addFirst adds the first count entries of a node's chain.
func (x *archiveExport) addFirst(ctx context.Context, a *cli.App, t *cli.TargetFlags, count uint64) error {
	if count == 0 {
		return nil
	}
	s, err := a.OpenTarget(ctx, t)
	if err != nil {
		return err
	}
	defer s.Close()
	if size := s.Source.Size(); size < count {
		return fmt.Errorf("%s has only %d entries", s.Name, size)
	}
	for r, err := range s.Source.Records(ctx, 0, count) {
		if err != nil {
			return err
		}
		if err := x.add(r); err != nil {
			return err
		}
	}
	return nil
}

// add checks the next entry, and writes it if it is in the range. Unlike chain.Verify, it accepts any absent payload:
// the redaction may be in another history, or may never have reached the archive.
func (x *archiveExport) add(r chain.Record) error {
	e, err := r.Check()
	if err != nil {
		return err
	}
	if e.Header.Sequence != x.at.Head.Size || e.Header.Previous != x.at.Head.Hash {
		return x.brokenLink()
	}
	if r.Sequence == x.From {
		info := export.Info{ChainID: e.Header.ChainID, From: x.From, To: x.To}
		if x.From > 0 {
			info.Start = &x.at
		}
		if x.out, err = export.NewWriter(x.file, x.form, info); err != nil {
			return err
		}
	}
	x.at.ChainID = e.Header.ChainID
	x.at.Epoch = e.Header.Epoch
	x.at.Head = chain.Head{Size: r.Sequence + 1, Hash: e.Hash, Time: e.Header.Time}
	x.at.Tree.Append(r.Header, nil)
	x.bar.Set(x.at.Head.Size)
	if x.out == nil {
		return nil
	}
	if e.Lacks() {
		x.Absent++
	}
	if x.history.Publishes(x.at.Head.Size) {
		x.roots[x.at.Head.Size] = x.at.Tree.Root()
	}
	addErr := x.lacking.Add(&e)
	writeErr := x.out.Write(&r)
	return errors.Join(addErr, writeErr)
}

// brokenLink explains why the next entry doesn't continue those so far.
func (x *archiveExport) brokenLink() error {
	seq := x.at.Head.Size
	if followsNode := seq > 0 && seq == x.history.From; !followsNode {
		return fmt.Errorf("entry %d doesn't link to the previous entry", seq)
	}
	return fmt.Errorf("the archive lacks this history's entries before %d, and the node has another history; "+
		"if you have moved earlier objects away, their export may already have entries %[1]d to %d; otherwise, put those objects back", seq, x.history.To-1)
}

// finish completes the result, and saves the newest checkpoint that fits.
func (x *archiveExport) finish(ctx context.Context) error {
	first, found, err := x.lacking.Unexplained()
	if err != nil {
		return err
	}
	if found {
		x.Unexplained = &first
	}
	note, err := x.history.Newest(ctx, x.roots)
	if note == nil {
		return err
	}
	x.Checkpoint = x.File + ".checkpoint"
	x.Covered = note.Checkpoint.Size
	return outfile.Write(ctx, x.Checkpoint, 0o600, func(f *os.File) error {
		_, err := f.Write(note.Bytes())
		return err
	})
}

func (x *archiveExport) print(p *cli.Page) {
	p.Printf("wrote %s: entries %d to %d, with links and payload hashes checked\n", x.File, x.From, x.To-1)
	p.Printf("  head        %s\n  root        %s\n  history     ends in %s\n", x.Hash, x.Root, cli.Visible(x.LastObject))
	p.Printf("  absent      %s\n", plural.Of(x.Absent, "payload"))
	if x.Unexplained != nil {
		p.Printf("  warning     no exported entry erases the payload of entry %d, so `exonode verify` may stop there; use --from to start later\n", *x.Unexplained)
	}
	if x.Checkpoint == "" {
		p.Printf("  checkpoint  none that is published fits\n")
	} else {
		p.Printf("  checkpoint  %s covers the entries before %d\n", x.Checkpoint, x.Covered)
	}
}

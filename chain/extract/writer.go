package extract

import (
	"fmt"
	"io"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

// Writer writes an extract, with one call of Write per line. Add the entries in ascending order, and then call Close.
// After an error, don't use the Writer again. The output then lacks its last line, so no verifier accepts it.
type Writer struct {
	// NoView leaves out the readable form of the entries, which about halves the file.
	NoView bool
	// Appendix is written by Close. It must be empty unless Info.WithSteps is set.
	Appendix

	withSteps bool
	out       io.Writer
	roots     Roots
	next      uint64 // the first leaf that is neither added nor omitted
	tree, gap span   // the leaves up to the newest entry, and those after it
}

// NewWriter writes the first line. roots may be nil if the caller passes all other leaves to Omit.
func NewWriter(out io.Writer, info Info, roots Roots) (*Writer, error) {
	return NewCompleteWriter(out, info, nil, roots)
}

// NewCompleteWriter is like NewWriter. Unless complete is nil, the caller must also add the tallies, as explanations.
func NewCompleteWriter(out io.Writer, info Info, complete *Complete, roots Roots) (*Writer, error) {
	first := firstLine{Format: Format, Info: info, Complete: complete}
	if complete != nil {
		first.Format = CompleteFormat
	}
	switch {
	case info.ProvesExpiry:
		first.Format = ExpiryFormat
	case info.WithSteps:
		first.Format += stepsSuffix
	case complete == nil && info.ErasableNames:
		first.Format = namesFormat
	}
	w := &Writer{withSteps: info.WithSteps, out: out, roots: roots}
	return w, w.line(&first)
}

// Omit takes the next leaves that the extract leaves out, such as the [Leaf] of an entry or the Gap of another
// extract's entry.
func (w *Writer) Omit(subtrees ...Subtree) error {
	for _, s := range subtrees {
		if err := w.skipTo(s.First); err != nil {
			return err
		}
		w.gap.add(s)
		w.next = s.end()
	}
	return nil
}

// Add writes an entry. If marks.Withheld is set, it leaves out the envelope that a redaction would delete. It ignores
// that mark if the entry has no such envelope, so an erased payload is never called withheld.
func (w *Writer) Add(r *chain.Record, marks Marks) error {
	line := entryLine{Sequence: r.Sequence, Header: r.Header, Envelope: r.Envelope, Beside: r.Beside, Marks: marks}
	e, err := r.Decode()
	if err != nil {
		return fmt.Errorf("extract: entry %d: %w", r.Sequence, err)
	}
	switch {
	case marks.Withheld && e.Beside != nil:
		line.Beside = nil
		e.Beside = nil
	case marks.Withheld && e.Envelope != nil && e.Header.Workspace != system:
		line.Envelope = nil
		e.Envelope = nil
	default:
		line.Withheld = false
	}
	if line.Withheld {
		e.Header = e.Header.Permanent() // only the envelope proves erasable names
	}
	return w.add(&line, &e)
}

// Copy writes an entry of another extract as it is, with its marks.
func (w *Writer) Copy(e *Entry) error {
	r := &e.Record
	line := entryLine{Sequence: r.Sequence, Header: r.Header, Envelope: r.Envelope, Beside: r.Beside, Marks: e.Marks}
	return w.add(&line, &e.Entry)
}

func (w *Writer) add(line *entryLine, e *chain.Entry) (err error) {
	if line.Gap, err = w.closeGap(line.Sequence); err != nil {
		return err
	}
	if !w.NoView {
		if line.View, err = View(e); err != nil {
			return err
		}
	}
	w.tree.add(Leaf(&e.Record))
	w.next++
	return w.line(line)
}

// Close writes the appendix and the last line, unless the entries and hashes don't lead to the checkpoint's root.
// previous may be nil.
func (w *Writer) Close(note *checkpoint.Note, previous *Consistency) error {
	c := &note.Checkpoint
	gap, err := w.closeGap(c.Size)
	if err != nil {
		return err
	}
	if w.tree.root() != c.Root {
		return fmt.Errorf("extract: %w: the entries do not lead to the root of the checkpoint of size %d", chain.ErrProof, c.Size)
	}
	if err := w.writeAppendix(); err != nil {
		return err
	}
	return w.line(&lastLine{Size: c.Size, Gap: gap, Checkpoint: string(note.Bytes()), Previous: previous})
}

// skipTo extends the gap up to a leaf.
func (w *Writer) skipTo(seq uint64) (err error) {
	lacksRoots := seq > w.next && w.roots == nil
	if seq < w.next || lacksRoots {
		return fmt.Errorf("extract: got entry %d, but entry %d is next", seq, w.next)
	}
	for _, s := range cover(w.next, seq) {
		if s.Root, err = w.roots(s.First, s.Height); err != nil {
			return fmt.Errorf("extract: %w", err)
		}
		w.gap.add(s)
	}
	w.next = seq
	return nil
}

// closeGap ends the gap before a leaf, and returns its hashes.
func (w *Writer) closeGap(seq uint64) (hashes Hashes, _ error) {
	if err := w.skipTo(seq); err != nil {
		return nil, err
	}
	for _, s := range w.gap {
		w.tree.add(s)
		hashes = append(hashes, s.Root)
	}
	w.gap = w.gap[:0]
	return hashes, nil
}

func (w *Writer) line(v any) error {
	line, err := encode(v)
	if err != nil {
		return err
	}
	line = append(line, '\n')
	_, err = w.out.Write(line)
	return err
}

package extract

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/chain/tally"
)

const system = "system"

// lastStart is how the last line begins.
const lastStart = `{"size":`

// Entry is an entry of an extract.
type Entry struct {
	chain.Entry
	Marks
	// Gap covers the leaves between the previous entry and this one.
	Gap []Subtree
}

// End is what follows the entries of an extract.
type End struct {
	// Gap covers the leaves after the last entry.
	Gap []Subtree
	// Note is the checkpoint to whose root the entries lead. A Reader doesn't verify its signatures.
	Note *checkpoint.Note
	// Previous is a valid consistency proof, or nil.
	Previous *Consistency
	Appendix

	genesis *chain.Header // of Appendix.Genesis, which is valid
}

// ExporterError is the line with which an exporter ends an extract that it can't finish.
type ExporterError struct{ Line []byte }

// Error implements error.
func (e *ExporterError) Error() string {
	return fmt.Sprintf("%v: its exporter failed with %.500q", ErrFormat, e.Line)
}

// Unwrap returns ErrFormat.
func (e *ExporterError) Unwrap() error { return ErrFormat }

// Reader reads an extract once, and checks its entries and proofs in constant memory, apart from the appendix. Nothing that
// it returns is proved before End is set. [Verify] also checks the exporter's claims and the signatures.
type Reader struct {
	Info
	// End is set once Entries has reached the end of the file without an error.
	End *End

	lines *lineReader
	tree  span
	head  chain.Head // the newest entry
	views bool       // whether the entries have their readable form
	// complete is nil unless the first line has counts.
	complete *Complete
}

// NewReader reads the first line. The file may be in any form that package textfile accepts.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{lines: newLineReader(in)}
	line, err := r.line()
	if err != nil {
		return nil, err
	}
	var first firstLine
	begins := Begins(line) || string(line) == "{" // as after a program has indented it
	err = r.decode(line, &first)
	switch {
	case !begins:
		return nil, fmt.Errorf("%w: it is another sort of file; `exonode export` writes an extract if it gets a filter", ErrFormat)
	case first.Format != "" && !slices.Contains(formats, first.Format):
		return nil, fmt.Errorf("%w: its format is %q, so upgrade this verifier", ErrFormat, first.Format)
	}
	if err := checkTimeFilters(first.Selection.Filter); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	r.Info = first.Info
	r.ProvesExpiry = first.Format == ExpiryFormat
	r.WithSteps = r.ProvesExpiry || strings.HasSuffix(first.Format, stepsSuffix)
	r.complete = first.Complete
	return r, first.checkComplete()
}

// checkTimeFilters checks that a filter's times have the form that [Claim] gives them.
func checkTimeFilters(filter map[string]string) error {
	for _, name := range TimeFilters {
		if value, ok := filter[name]; ok && !isTime(value) {
			return fmt.Errorf("%w: its filter %s is %q, which no exporter writes", ErrFormat, name, value)
		}
	}
	return nil
}

// isTime reports whether a text has the form of view.Time.
func isTime(text string) bool {
	t, _ := time.Parse(time.RFC3339, text) // an invalid time fails the comparison
	return entryjson.Time(t.UnixNano()) == text
}

// Entries yields the entries. An error ends the sequence.
func (r *Reader) Entries() iter.Seq2[*Entry, error] {
	return func(yield func(*Entry, error) bool) {
		for r.End == nil {
			e, err := r.next()
			if r.End != nil {
				return
			}
			more := yield(e, err)
			if !more || err != nil {
				return
			}
		}
	}
}

// next returns the next entry, or sets End.
func (r *Reader) next() (*Entry, error) {
	line, err := r.line()
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(line, []byte(lastStart)) || r.WithSteps && beginsAppendix(line) {
		return nil, r.finish(line)
	}
	var l entryLine
	if err := r.decode(line, &l); err != nil {
		return nil, err
	}
	e := &Entry{Marks: l.Marks}
	if e.Gap, err = r.skip(l.Gap, l.Sequence); err != nil {
		return nil, err
	}
	record := chain.Record{Sequence: l.Sequence, Header: l.Header, Envelope: l.Envelope, Beside: l.Beside}
	if e.Entry, err = record.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	if problem := r.problem(e, l.View); problem != "" {
		return nil, fmt.Errorf("%w: entry %d %s", ErrEntry, l.Sequence, problem)
	}
	r.tree.add(Leaf(&record))
	r.head = chain.Head{Size: l.Sequence + 1, Hash: e.Hash}
	r.views = l.View != nil
	return e, nil
}

// problem says what is wrong with an entry whose envelopes match its header, or returns "".
func (r *Reader) problem(e *Entry, shown []byte) string {
	h := &e.Header
	_, redacts := e.Redacts()
	sweepOrLoss := h.Workspace == system && (h.Kind == chain.ExpireKind || h.Kind == chain.LossKind)
	counts := r.complete != nil && tally.Is(h)
	provesExpiry := r.ProvesExpiry && sweeproot.Is(h)
	filter := r.Selection.contradicts(&e.Entry)
	switch {
	case h.Sequence != e.Record.Sequence:
		return fmt.Sprintf("has the header of entry %d", h.Sequence)
	case h.ChainID != r.Chain:
		return fmt.Sprintf("belongs to chain %v, and not to %v", h.ChainID, r.Chain)
	case len(e.Gap) == 0 && h.Previous != r.head.Hash:
		return "does not link to the entry before it"
	case h.Workspace == system && e.Envelope == nil:
		return "lacks its payload, which is never erased in the workspace system"
	case h.Workspace == system && h.Kind == chain.RedactKind && !redacts:
		return "is a redaction that names no earlier entry"
	case e.Withheld && !e.Lacks():
		return "is marked as withheld, but lacks nothing"
	case e.Explains && !redacts && !sweepOrLoss && !counts && !provesExpiry:
		return "is marked as an explanation, but is no redaction, sweep or loss"
	case !e.Explains && filter != "":
		return fmt.Sprintf("contradicts the claimed filter %s %.100q", filter, r.Selection.Filter[filter])
	case r.head.Size > 0 && r.views != (shown != nil):
		return "or the one before it has lost its readable form"
	case shown == nil:
		return ""
	}
	if want, err := View(&e.Entry); err != nil || !bytes.Equal(shown, want) {
		return "has a readable form that differs from its bytes"
	}
	return ""
}

// skip adds the gap before a leaf to the tree.
func (r *Reader) skip(hashes Hashes, seq uint64) ([]Subtree, error) {
	if seq < r.head.Size || seq > math.MaxInt64 {
		return nil, fmt.Errorf("%w: line %d is out of order", ErrFormat, r.lines.number)
	}
	gap := cover(r.head.Size, seq)
	if len(gap) != len(hashes) {
		return nil, fmt.Errorf("%w: the hashes in line %d do not cover the sequences %d to %d: a line was removed or added",
			chain.ErrProof, r.lines.number, r.head.Size, seq)
	}
	for i := range gap {
		gap[i].Root = hashes[i]
		r.tree.add(gap[i])
	}
	return gap, nil
}

// finish checks the lines after the entries, of which it takes the first.
func (r *Reader) finish(line []byte) error {
	appendix, line, err := r.readAppendix(line)
	if err != nil {
		return err
	}
	var l lastLine
	if err := r.decode(line, &l); err != nil {
		return err
	}
	end := &End{Previous: l.Previous, Appendix: appendix}
	if end.Note, err = checkpoint.ParseNote([]byte(l.Checkpoint)); err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	c := &end.Note.Checkpoint
	if s := &r.Selection; l.Size != c.Size || s.From > s.To || s.To > c.Size {
		return fmt.Errorf("%w: its size or range does not fit its checkpoint of %d entries", ErrFormat, c.Size)
	}
	if end.Gap, err = r.skip(l.Gap, c.Size); err != nil {
		return err
	}
	if r.tree.root() != c.Root {
		return fmt.Errorf("%w: the entries do not lead to the checkpoint's root, so an entry or a hash was changed", chain.ErrProof)
	}
	if p := l.Previous; p != nil {
		if err := chain.VerifyConsistency(p.Size, c.Size, p.Root, c.Root, p.Proof); err != nil {
			return err
		}
	}
	if end.Genesis != nil {
		if end.genesis, err = end.Genesis.verify(r.Chain, c); err != nil {
			return err
		}
	}
	switch _, err := r.lines.next(); {
	case err == nil:
		return fmt.Errorf("%w: line %d follows its last line", ErrFormat, r.lines.number)
	case !errors.Is(err, io.EOF):
		return err
	}
	r.End = end
	return nil
}

var errCut = fmt.Errorf("%w: it was cut off before its end", ErrFormat)

// line returns the next line that isn't empty.
func (r *Reader) line() ([]byte, error) {
	line, err := r.lines.next()
	switch {
	case errors.Is(err, io.EOF):
		return nil, errCut
	case bytes.HasPrefix(line, []byte(`{"error":`)):
		return nil, &ExporterError{bytes.Clone(line)}
	}
	return line, err
}

// decode reads a line, which must be exactly what a Writer would write. Otherwise, two programs could read it differently.
func (r *Reader) decode(line []byte, v any) error {
	number := r.lines.number
	if err := json.Unmarshal(line, v); err != nil {
		syntax, ok := errors.AsType[*json.SyntaxError](err)
		if ok && syntax.Offset == int64(len(line)) {
			// The line ends too early. If it is the last one, the file was cut off.
			if _, err := r.line(); err != nil {
				return err
			}
		}
		return fmt.Errorf("%w: line %d is damaged or was reformatted: %w", ErrFormat, number, err)
	}
	if again, err := encode(v); err != nil || !bytes.Equal(again, line) {
		return fmt.Errorf("%w: line %d was edited or reformatted; use the file as it was exported", ErrFormat, number)
	}
	return nil
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
)

// File contains one part, or several in a row.
type File struct {
	// Name identifies the file in errors.
	Name string
	// Open returns the content from its first byte. It is called once per pass.
	Open func() (io.ReadCloser, error)
}

// Series is a backup whose parts are undamaged and continue each other. It implements chain.Source,
// and reads the files again for each range. Its memory grows only with the number of redactions.
type Series struct {
	// From is the first entry's sequence. It isn't 0 if the first parts were left out.
	From uint64
	// End is the point of the chain after the last entry.
	End chain.Start
	// Checkpoint is the newest checkpoint beside the entries, or nil. It matches them, but its
	// signatures aren't verified.
	Checkpoint *checkpoint.Note

	files    []File
	redacted map[uint64]bool
	expiry   *chain.Expiry
	// sectionEnd is the end of the section that Scan is reading.
	sectionEnd uint64
}

var _ chain.Source = (*Series)(nil)

// Scan reads all files once, in order. Errors in their content wrap ErrDamaged or ErrSeries, and name the file and the place.
// It passes each record to each, for the duration of the call.
// Unlike Series.Records, it includes a payload that a later entry redacts or lets expire.
func Scan(ctx context.Context, files []File, each func(*chain.Record)) (*Series, error) {
	s := &Series{files: files, redacted: make(map[uint64]bool)}
	var h chain.Header
	p := pass{begin: s.begin, end: s.end, entry: func(r *chain.Record) error {
		if err := h.UnmarshalBinary(r.Header); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		var hash chain.Hash // only that of a section's last entry is compared
		if r.Sequence+1 == s.sectionEnd {
			hash = chain.HeaderHash(r.Header)
		}
		s.End.Epoch = h.Epoch
		s.End.Head = chain.Head{Size: s.End.Head.Size + 1, Hash: hash, Time: h.Time}
		s.End.Tree.Append(r.Header, nil)
		if h.Workspace == systemWorkspace {
			if e, err := r.Decode(); err == nil { // otherwise, chain.Verify rejects the entry
				if target, ok := e.Redacts(); ok {
					s.redacted[target] = true
				}
				if sweep, _ := e.Sweep(); sweep != nil {
					s.expiry = s.expiry.With(sweep)
				}
			}
		}
		each(r)
		return nil
	}}
	if err := p.run(ctx, files); err != nil {
		return nil, err
	}
	if s.End.Head.Size == 0 {
		return nil, fmt.Errorf("%w: it has no entries", ErrDamaged)
	}
	return s, nil
}

// begin checks that a section continues the previous one.
func (s *Series) begin(info export.Info) error {
	s.sectionEnd = info.To
	start := chain.Start{ChainID: info.ChainID, Tree: new(chain.Tree)}
	if info.Start != nil {
		start = *info.Start
	}
	switch size := s.End.Head.Size; {
	case s.End.Tree == nil:
		s.From = info.From
		s.End = start
	case info.ChainID != s.End.ChainID:
		return fmt.Errorf("%w: this one belongs to chain %v, the previous one to %v", ErrSeries, info.ChainID, s.End.ChainID)
	case info.From > size:
		return fmt.Errorf("%w: entries %d to %d are missing before this one", ErrSeries, size, info.From-1)
	case info.From < size:
		return fmt.Errorf("%w: this one begins at entry %d, but the previous one ends with entry %d", ErrSeries, info.From, size-1)
	case start.Head != s.End.Head:
		return fmt.Errorf("%w: this one continues another history of the chain", ErrSeries)
	}
	return nil
}

// end compares the end of a section with its entries.
func (s *Series) end(t export.Trailer, note []byte) (err error) {
	if t.Head != s.End.Head || t.Root != s.End.Tree.Root() {
		return fmt.Errorf("%w: the entries do not lead to the recorded head and root", ErrDamaged)
	}
	if len(note) == 0 {
		return nil
	}
	if s.Checkpoint, err = checkpoint.ParseNote(append([]byte(nil), note...)); err == nil {
		err = covers(s.Checkpoint, &s.End)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// Size implements chain.Source.
func (s *Series) Size() uint64 { return s.End.Head.Size }

// Foresee returns what has expired by the end of the series. The sweeps aren't verified. The error is always nil.
func (s *Series) Foresee(context.Context) (*chain.Expiry, error) { return s.expiry, nil }

// errEnough ends a pass early.
var errEnough = errors.New("enough entries were read")

// Records implements chain.Source. It omits each payload that the series redacts or lets expire, even if
// an earlier part still contains it.
func (s *Series) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		p := pass{entry: func(r *chain.Record) error {
			if r.Sequence < from {
				return nil
			}
			if s.redacted[r.Sequence] || s.expiry.CoversRecord(r) {
				redact(r)
			}
			if r.Sequence >= to || !yield(*r, nil) {
				return errEnough
			}
			return nil
		}}
		if err := p.run(ctx, s.files); err != nil && !errors.Is(err, errEnough) {
			yield(chain.Record{}, err)
		}
	}
}

// redact removes a record's payload. In workspace system, that is only the event beside a request.
func redact(r *chain.Record) {
	r.Beside = nil
	if h, err := chain.DecodeHeader(r.Header); err == nil && h.Workspace != systemWorkspace {
		r.Envelope = nil
	}
}

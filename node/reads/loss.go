package reads

import (
	"errors"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger"
)

// ScanAround is like r.Scan, but leaves out the entries that can't be read because of a recorded loss. It is for the
// node's own duties, which would otherwise retry them for ever. It tells skipped of each gap, unless that is nil.
func ScanAround(
	r ledger.Reader, f chain.Filter, from, to uint64, reverse bool, skipped func(*chain.LostError),
) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		stack := []unreadSpan{{from, to}} // the last span is read next
		for len(stack) > 0 {
			s := stack[len(stack)-1]
			stack = stack[:len(stack)-1]
			for rec, err := range r.Scan(f, s.from, s.to, reverse) {
				lost, isLost := errors.AsType[*chain.LostError](err)
				if isLost && s.contains(lost.Sequence) {
					// A scan reads ahead, so the entries on both sides of the gap may be left.
					before, after := s.around(lost)
					if reverse {
						stack = append(stack, before, after)
					} else {
						stack = append(stack, after, before)
					}
					if skipped != nil {
						skipped(lost)
					}
					continue
				}
				if !yield(rec, err) || err != nil {
					return
				}
				if reverse {
					s.to = rec.Sequence
				} else {
					s.from = rec.Sequence + 1
				}
			}
		}
	}
}

// unreadSpan has the sequences [from, to), which ScanAround still has to read.
type unreadSpan struct{ from, to uint64 }

func (s unreadSpan) contains(seq uint64) bool { return s.from <= seq && seq < s.to }

// around returns the parts of the span before and after a gap. If headers are lost, the gap is the whole loss.
// Otherwise, it is one entry.
func (s unreadSpan) around(lost *chain.LostError) (before, after unreadSpan) {
	before = unreadSpan{s.from, lost.Sequence}
	after = unreadSpan{lost.Sequence + 1, s.to}
	if lost.Loss.Headers {
		before.to = max(s.from, lost.Loss.First)
		after.from = min(s.to, lost.Loss.Last+1)
	}
	return before, after
}

package node

import (
	"iter"
	"sort"
	"sync"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

// maxRecent limits the bytes that recent keeps.
const maxRecent = 4 << 20

// recent wraps the ledger that the state machine commits to. It keeps the newest entries in memory
// for the checkpoints' replayer: reading an entry back costs more than replaying it. It keeps only
// the envelopes of workspace system, which are never redacted.
type recent struct {
	fsm.Store

	mu sync.Mutex // guards the fields below
	// updates are those of the last commits, oldest first, without a gap in between.
	updates [][]chain.Record
	bytes   int
}

// Commit implements fsm.Store.
func (r *recent) Commit(u *chain.Update) error {
	if err := r.Store.Commit(u); err != nil || len(u.Entries) == 0 {
		return err
	}
	kept := make([]chain.Record, len(u.Entries))
	for i := range u.Entries {
		e := &u.Entries[i]
		kept[i] = chain.Record{Sequence: e.Sequence, Header: e.Header}
		if e.Key.Workspace == catalog.SystemWorkspace {
			kept[i].Envelope, kept[i].Beside = e.Envelope, e.Beside
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.updates); n > 0 && end(r.updates[n-1]) != kept[0].Sequence {
		r.updates, r.bytes = nil, 0 // an install came between
	}
	r.updates, r.bytes = append(r.updates, kept), r.bytes+size(kept)
	for r.bytes > maxRecent && len(r.updates) > 1 {
		r.bytes -= size(r.updates[0])
		r.updates[0], r.updates = nil, r.updates[1:]
	}
	return nil
}

// end is the sequence after an update's.
func end(update []chain.Record) uint64 { return update[len(update)-1].Sequence + 1 }

func size(update []chain.Record) int {
	n := 0
	for i := range update {
		n += len(update[i].Header) + len(update[i].Envelope) + len(update[i].Beside)
	}
	return n
}

// since returns the entries from seq to the end of their commit, or nil if they aren't kept.
func (r *recent) since(seq uint64) []chain.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := sort.Search(len(r.updates), func(i int) bool { return end(r.updates[i]) > seq })
	if i == len(r.updates) || r.updates[i][0].Sequence > seq {
		return nil
	}
	return r.updates[i][seq-r.updates[i][0].Sequence:]
}

// records yields the entries of [from, to), from memory if they are kept there, and otherwise
// from the store.
func (r *recent) records(from, to uint64, stored func(from, to uint64) iter.Seq2[chain.Record, error]) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for from < to {
			update := r.since(from)
			if update == nil {
				stored(from, to)(yield)
				return
			}
			for _, rec := range update[:min(to-from, uint64(len(update)))] {
				if !yield(rec, nil) {
					return
				}
				from++
			}
		}
	}
}

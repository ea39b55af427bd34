package node

import (
	"sort"
	"sync"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints"
)

// maxRecent limits the bytes that recent keeps.
const maxRecent = 4 << 20

// recent wraps the ledger that the state machine commits to. It keeps the newest entries in memory
// for the checkpoints' replayer: reading an entry back costs more than replaying it. It keeps only
// the envelopes that a replay reads.
type recent struct {
	fsm.Store

	mu sync.Mutex // guards the fields below
	// updates are those of the last commits, oldest first, without a gap in between.
	updates [][]checkpoints.Recent
	bytes   int
}

// Commit implements fsm.Store.
func (r *recent) Commit(u *chain.Update) error {
	if err := r.Store.Commit(u); err != nil || len(u.Entries) == 0 {
		return err
	}
	kept := make([]checkpoints.Recent, len(u.Entries))
	for i := range u.Entries {
		e := &u.Entries[i]
		kept[i] = checkpoints.Recent{Record: chain.Record{Sequence: e.Sequence, Header: e.Header}, Layout: e.Layout}
		if e.Key.Workspace == catalog.SystemWorkspace || e.Layout.NeedsEnvelope() {
			kept[i].Envelope = e.Envelope
			kept[i].Beside = e.Beside
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.updates); n > 0 && end(r.updates[n-1]) != kept[0].Sequence {
		// An install came between.
		r.updates = nil
		r.bytes = 0
	}
	r.updates = append(r.updates, kept)
	r.bytes += size(kept)
	for r.bytes > maxRecent && len(r.updates) > 1 {
		r.bytes -= size(r.updates[0])
		r.updates[0] = nil
		r.updates = r.updates[1:]
	}
	return nil
}

// end is the sequence after an update's.
func end(update []checkpoints.Recent) uint64 { return update[len(update)-1].Sequence + 1 }

func size(update []checkpoints.Recent) int {
	n := 0
	for i := range update {
		n += len(update[i].Header) + len(update[i].Envelope) + len(update[i].Beside)
	}
	return n
}

// since returns the entries from seq to the end of their commit, or nil if they aren't kept.
func (r *recent) since(seq uint64) []checkpoints.Recent {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := sort.Search(len(r.updates), func(i int) bool { return end(r.updates[i]) > seq })
	if i == len(r.updates) || r.updates[i][0].Sequence > seq {
		return nil
	}
	return r.updates[i][seq-r.updates[i][0].Sequence:]
}

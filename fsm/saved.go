package fsm

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/cbor"
)

// The state follows from the entries, so the store's copy of it may lag behind. The copy says how
// many entries are folded into it, and New folds the rest.
//
// Writing the whole state for each change would cost as much as everything that is registered,
// pending or granted. It is written only when the entries since the last copy are several times as
// large. The cost of a change therefore depends on the size of its entry.
//
// Before the chain has started, no entry records raft's configurations, so the state is written
// with each of them.
//
// The store keeps [entries, state]. Version 0.1 sometimes kept only the state.

// The state is written once the entries since the last copy reach both saveAfter bytes and
// saveTimes times the size of that copy.
const (
	saveAfter = 4 << 20
	saveTimes = 4
)

// saved describes the store's copy of the state.
type saved struct {
	size  int // of the copy, in bytes
	since int // bytes of entries that aren't folded into it
}

func (s *saved) due() bool { return s.since >= max(saveAfter, saveTimes*s.size) }

// save encodes a state for the store. entries is how many entries are folded into it.
func (f *FSM) save(s *state, entries uint64) ([]byte, error) {
	encoded, err := s.encode()
	if err != nil {
		return nil, err
	}
	f.saved = saved{size: len(encoded)}
	b := make([]byte, 0, len(encoded)+24)
	return cbor.AppendBytes(cbor.AppendUint(cbor.AppendArray(b, 2), entries), encoded), nil
}

// decodeSaved decodes what save returned: the state, and how many of the store's entries are folded
// into it. It returns errUpgrade if an older build wrote the copy.
func decodeSaved(data []byte, size uint64) (state, uint64, error) {
	r := cbor.NewReader(data)
	if r.Peek() == cbor.Map {
		return state{}, 0, errUpgrade
	}
	if n := r.Array(); n != 2 {
		r.Fail(0, fmt.Sprintf("%d items, want 2", n))
	}
	at := r.Offset()
	entries := r.Uint()
	if entries > size {
		r.Fail(at, fmt.Sprintf("the state covers %d entries, the store has %d", entries, size))
	}
	encoded := r.Bytes()
	if err := r.Done(); err != nil {
		return state{}, 0, fmt.Errorf("%w: %w", ErrState, err)
	}
	s, err := decodeState(encoded)
	return s, entries, err
}

// loadState returns the state after all entries of the store. If an older build saved it, possibly
// by other rules, loadState folds all entries again.
func (f *FSM) loadState(saved []byte, size uint64) (state, error) {
	s, entries, err := decodeSaved(saved, size)
	if errors.Is(err, errUpgrade) && size > 0 { // without entries, raft's configurations would be lost
		f.cfg.Logger.Info("rebuilding the state that an older build saved", "entries", size)
		f.older = true
		s, entries, err = newState(), 0, nil
	}
	if err != nil {
		return state{}, err
	}
	f.saved.size = len(saved)
	return foldOn(s, func(yield func(chain.Record, error) bool) {
		for seq := entries; seq < size; seq++ {
			if seq > entries && (seq-entries)%foldEvery == 0 {
				f.cfg.Logger.Info("rebuilding the state", "entries", size, "folded", seq)
			}
			r, err := f.cfg.Store.Record(seq)
			f.saved.since += bytesOf(&r)
			if !yield(r, err) || err != nil {
				return
			}
		}
	})
}

// foldEvery is the number of entries between progress messages of loadState.
const foldEvery = 1 << 20

func bytesOf(r *chain.Record) int { return len(r.Header) + len(r.Envelope) + len(r.Beside) }

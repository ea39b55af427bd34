package ledger

import (
	"errors"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
)

// applyReadTimeout is how long the state machine waits for a peer's copy of an entry.
const applyReadTimeout = 2 * time.Minute

// Patient is a store for the state machine, which can't skip a read. If no peer supplies a damaged
// entry, the reads below ask again for two minutes, or until the store has no healer. Their error then
// wraps a *damage.Error. They don't wait for the archive, which only a catch-up needs.
type Patient struct{ *Store }

// Patient returns the store with reads that wait for repairs.
func (s *Store) Patient() Patient { return Patient{s} }

// StagedHeader is like Store.StagedHeader.
func (p Patient) StagedHeader(seq uint64) ([]byte, error) {
	return patiently(p.Store, func() ([]byte, error) { return p.Store.StagedHeader(seq) })
}

// Record is like Store.Record.
func (p Patient) Record(seq uint64) (chain.Record, error) {
	return patiently(p.Store, func() (chain.Record, error) { return p.Store.Record(seq) })
}

// FindAll is like Store.FindAll.
func (p Patient) FindAll(keys []chain.Key, slots []chain.Slot) error {
	_, err := patiently(p.Store, func() (struct{}, error) { return struct{}{}, p.Store.FindAll(keys, slots) })
	return err
}

// lackingTimeout is how long the state machine waits for an envelope that the peers no longer have.
const lackingTimeout = 10 * time.Second

func patiently[T any](s *Store, read func() (T, error)) (T, error) {
	result, err := read()
	if err == nil {
		return result, nil
	}
	began := time.Now()
	for IsEntryDamage(err) && !IsArchiveFailure(err) {
		path := s.fs.PathJoin(s.path(entriesDir), damagedFile(err))
		if errors.Is(err, errLacking) && time.Since(began) > lackingTimeout {
			// The peers have redacted the envelope since, so this node can't apply its own log.
			return result, &damage.Error{Path: path, Remedy: damage.Rejoin, Err: err}
		}
		h := s.damage.healer.Load()
		if h == nil || len(h.Peers()) == 0 || time.Since(began) > applyReadTimeout {
			return result, &damage.Error{Path: path, Remedy: damage.Fetch, Err: err}
		}
		wait.For(h.ctx, firstRepairPause)
		result, err = read()
	}
	return result, err
}

package ledger

import (
	"github.com/exonode/exonode/chain"
)

// TinyFilter replaces the filter by one that a few dozen keys fill.
func (s *Store) TinyFilter() {
	s.mu.Lock()
	s.growFilter(newFilter(tinyFilter))
	s.mu.Unlock()
	s.awaitBackground()
}

const tinyFilter = 64

// FilterFull waits for the filter to be complete and returns how many keys it is
// made for.
func (s *Store) FilterFull() uint64 {
	s.awaitBackground()
	f := s.filter.Load()
	if !f.complete.Load() {
		return 0
	}
	return f.capacity
}

// MayHold asks the filter alone.
func (s *Store) MayHold(key chain.Key) bool {
	d := s.keys.digest(key)
	return s.mayHold(&d)
}

// TinyGenerations makes slots wait in generations of ten.
func (s *Store) TinyGenerations() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unwritten.generation = 10
}

// Waiting returns the number of slots that have no row yet.
func (s *Store) Waiting() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unwritten.newer) + len(s.unwritten.rows)
}

// UsesPrepared runs a commit, and reports whether it has continued the prepared tree.
func (s *Store) UsesPrepared(commit func()) bool {
	tree := s.prepared.tree
	commit()
	return s.tree == tree
}

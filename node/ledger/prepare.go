package ledger

import (
	"github.com/exonode/exonode/chain"
)

// prepared is the hashing that is already done for the first entries of the next commit. No read sees it, so it can
// be dropped at any time.
type prepared struct {
	// head is what the entries continue. tree is a copy of the store's, with their leaves.
	head    chain.Head
	tree    *chain.Tree
	entries []preparedEntry
}

type preparedEntry struct {
	hash chain.Hash
	key  keyDigest
	// tiles are those that the entry completes.
	tiles []byte
}

// Prepare does a part of the next Commit's work, and changes nothing that a read can see. Pass it the first entries of
// that commit in order, group by group, while another goroutine links the later ones. If the commit has other
// entries, it ignores the work.
func (s *Store) Prepare(entries []chain.Sealing) {
	if len(entries) == 0 {
		return
	}
	_ = s.locked("prepare a commit", func() error { // an error has failed the store, so Commit returns it
		s.hashAhead(entries)
		return s.writeSlotsAhead(len(entries))
	})
}

// hashAhead adds entries to s.prepared. Callers hold mu.
func (s *Store) hashAhead(entries []chain.Sealing) {
	p := &s.prepared
	if head := s.view.Load().meta.Head; p.tree == nil || entries[0].Sequence == head.Size {
		*p = prepared{head: head, tree: s.tree.Clone(), entries: p.entries[:0]}
	}
	for i, key := range s.keys.ofEntries(entries) {
		tiles := addLeaf(p.tree, entries[i].Header)
		p.entries = append(p.entries, preparedEntry{entries[i].Hash, key, tiles})
	}
}

// takePrepared returns the work that is done for the first of a commit's entries, and adds their leaves to the tree.
// Callers hold mu.
func (s *Store) takePrepared(head chain.Head, entries []chain.Sealing) []preparedEntry {
	p := s.prepared
	s.prepared = prepared{entries: p.entries[:0]}
	if p.tree == nil || p.head != head || len(p.entries) > len(entries) {
		return nil
	}
	for i := range p.entries {
		if p.entries[i].hash != entries[i].Hash {
			return nil
		}
	}
	s.tree = p.tree
	return p.entries
}

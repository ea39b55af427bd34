package ledger

import (
	"context"
	"iter"

	"github.com/exonode/exonode/chain"
)

// The reads in this file have no deadline, and may return an expired payload until it is erased. They are for the state
// machine, and for tools that read a stopped node's directory. A running node uses Store.Reader; test/arch checks that.

// unbounded returns the reader behind them.
func (s *Store) unbounded() Reader { return s.Reader(context.Background(), ReachPeers).Stored() }

// Header is like Reader.Header, without a deadline.
func (s *Store) Header(seq uint64) ([]byte, error) { return s.unbounded().Header(seq) }

// Record is like Reader.Record, without a deadline. It may return an expired payload.
func (s *Store) Record(seq uint64) (chain.Record, error) { return s.unbounded().Record(seq) }

// Find is like Reader.Find, without a deadline.
func (s *Store) Find(key chain.Key) (chain.Slot, bool, error) { return s.unbounded().Find(key) }

// Scan is like Reader.Scan, without a deadline. It may return expired payloads.
func (s *Store) Scan(f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return s.unbounded().Scan(f, from, to, reverse)
}

// ScanContext is like Reader.ScanUntil. ctx doesn't end a wait for the archive or a peer. It may return expired payloads.
func (s *Store) ScanContext(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return s.unbounded().ScanUntil(ctx, f, from, to, reverse)
}

// ReadTile is like Reader.ReadTile, without a deadline.
func (s *Store) ReadTile(level int, index uint64, width int) ([]byte, error) {
	return s.unbounded().ReadTile(level, index, width)
}

// RootAt is like Reader.RootAt, without a deadline.
func (s *Store) RootAt(size uint64) (chain.Hash, error) { return s.unbounded().RootAt(size) }

// InclusionProof is like Reader.InclusionProof, without a deadline.
func (s *Store) InclusionProof(seq, size uint64) ([]chain.Hash, error) {
	return s.unbounded().InclusionProof(seq, size)
}

// ConsistencyProof is like Reader.ConsistencyProof, without a deadline.
func (s *Store) ConsistencyProof(from, to uint64) ([]chain.Hash, error) {
	return s.unbounded().ConsistencyProof(from, to)
}

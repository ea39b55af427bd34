// Package unguarded reads a node's entries without regard to the caller. Ask package visibility before showing what it
// finds. Only the server and package guarded may import it, since only they hold the node.
package unguarded

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
)

// Node is the part of nodeapi.Reader that this package uses.
type Node interface {
	View() *fsm.View
	Now() time.Time
	Record(ctx context.Context, seq uint64) (chain.Record, error)
	Lookup(ctx context.Context, key chain.Key) (nodeapi.Lookup, error)
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
}

// FirstMatch returns the sequence of the first entry that a query selects, and spares the archive if it can.
func FirstMatch(ctx context.Context, node nodeapi.Searcher, q seek.Query) (seq uint64, found bool, _ error) {
	q.Enough = func() bool { return true }
	for r, err := range node.Search(ctx, q) {
		stopped, ok := errors.AsType[*nodeapi.Interrupted](err)
		if !ok || !errors.Is(stopped.Err, seek.ErrEnough) {
			return r.Sequence, err == nil, err
		}
		if q.Reverse {
			return stopped.Next - 1, true, nil
		}
		return stopped.Next, true, nil
	}
	return 0, false, nil
}

// HeaderAt returns the header of an entry.
func HeaderAt(ctx context.Context, node Node, seq uint64) (chain.Header, error) {
	r, err := node.Record(ctx, seq)
	if err != nil {
		return chain.Header{}, err
	}
	return chain.DecodeHeader(r.Header)
}

// Entries is a calls.Reader.
type Entries struct{ Node }

// EntryAt returns an entry, whether or not the caller may see it.
func (n Entries) EntryAt(ctx context.Context, seq uint64) (*chain.Entry, error) {
	record, err := n.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	e, err := record.Decode()
	return &e, err
}

// EntryWith implements calls.Reader.
func (n Entries) EntryWith(ctx context.Context, key chain.Key) (*chain.Entry, error) {
	found, err := n.Lookup(ctx, key)
	if api.CodeOf(err) == api.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return n.EntryAt(ctx, found.Sequence)
}

package verifier

import (
	"context"

	"github.com/exonode/exonode/chain"
)

// Require returns nil if a source has a valid chain from entry 0 up to a head. Otherwise, it returns
// what [Result.Err] does. It doesn't read a source from [Result.Source] again.
func Require(ctx context.Context, source chain.Source, head chain.Head) error {
	if v, ok := source.(verified); ok && v.head == head {
		return nil
	}
	r, _ := Verify(ctx, Chain{Source: prefix{source, min(head.Size, source.Size())}, Head: &head}, Observer{})
	return r.Err()
}

// Source returns the source that was verified. If the chain is valid and begins with entry 0, Require
// recognises it. The source's entries must not change.
func (r *Result) Source() chain.Source {
	if r.Err() != nil || !r.Replayed() {
		return r.source
	}
	return verified{r.source, r.Head}
}

// verified is a source with a valid chain up to a head.
type verified struct {
	chain.Source
	head chain.Head
}

// Foresee passes on the sweeps of a source that knows them in advance, which saves an import memory.
func (v verified) Foresee(ctx context.Context) (*chain.Expiry, error) {
	if s, ok := v.Source.(interface {
		Foresee(context.Context) (*chain.Expiry, error)
	}); ok {
		return s.Foresee(ctx)
	}
	return nil, nil
}

// prefix is the first entries of a source.
type prefix struct {
	chain.Source
	size uint64
}

// Size implements chain.Source.
func (p prefix) Size() uint64 { return p.size }

package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/segments"
)

// refillFor is the time after which a refill from the disk begins no further pack, so that its caller sees progress.
const refillFor = 10 * time.Second

// Refill is an operator's request to replace the wrong objects. Unlike the rounds, it works on any node.
type Refill struct {
	// Current reports whether this node has applied everything that was committed before the call.
	Current func(context.Context) bool
	// Elsewhere reports whether another node finds packs in the archive. It may be nil.
	Elsewhere func(context.Context) bool
	// Suspects has the entries in which other nodes have found faults.
	Suspects []segments.Range
	// Erased allows putting back payloads that an intact object lacks, and that another history may have erased.
	Erased bool
	// Supply returns copies of the entries in Supplied, in order. Without it, only this node's disk is used.
	Supplied segments.Range
	Supply   func(seq uint64) (chain.Record, error)
}

// Refilled is the result of a refill.
type Refilled struct {
	// Entries is the number of entries in the packs that were replaced.
	Entries uint64
	// Faults has the faults that remain. Failure says why the first attempt that failed did so, or is nil.
	Faults  []Fault
	Failure error
}

// Refill replaces wrong objects. Each entry is checked against the chain, and envelopes that are gone are left out.
// It may run beside the rounds, which wait for it.
func (a *Archiver) Refill(ctx context.Context, request Refill) (result Refilled, err error) {
	if !a.lock(ctx) {
		return result, ctx.Err()
	}
	defer func() {
		a.unlock()
		a.Round(ctx) // brings the status up to date
		a.Erasures.Archive.Wake()
	}()
	r, err := a.beginRefill(ctx, request)
	if err != nil {
		return result, err
	}
	began := time.Now()
	for _, p := range r.packs {
		if p.doubtful() {
			if err := r.verify(ctx, p); err != nil {
				if time.Since(began) > requestTimeout && result.Entries == 0 {
					return result, err // the archive is probably down
				}
				result.Failure = cmp.Or(result.Failure, err)
				continue
			}
		}
		staysErased := p.erasedElsewhere() && !request.Erased
		if p.state != wrong || p.To > r.head || staysErased {
			continue
		}
		source := r.Store.Source(ctx)
		outOfTime := result.Entries > 0 && time.Since(began) > refillFor
		supplied := request.Supply != nil && p.Overlaps(request.Supplied)
		if supplied {
			source = r.Files.Mended(source, p.faults, request.Supply)
		} else if !r.hasLocally(p.Range) || outOfTime {
			continue
		}
		err := r.replace(ctx, p, source, request.Erased)
		// The leader aborts uploads after an erasure, which the next draft must include. Supplied entries come only once.
		if errors.Is(err, bucket.ErrAborted) && !supplied && request.Current(ctx) {
			err = r.replace(ctx, p, r.Store.Source(ctx), request.Erased)
		}
		if isInterruption(err) || ctx.Err() != nil {
			return result, errors.Join(err, ctx.Err())
		}
		if err != nil && result.Failure == nil {
			result.Failure = fmt.Errorf("entries %d to %d: %w", p.From, p.To-1, err)
		} else if p.state != wrong {
			result.Entries += p.To - p.From
		}
	}
	for _, p := range r.packs {
		if p.state == wrong {
			result.Faults = r.appendFaults(result.Faults, p)
		}
	}
	return result, nil
}

// beginRefill surveys an archive that this history may change. The leader renews a claim that is lost.
func (a *Archiver) beginRefill(ctx context.Context, request Refill) (r *round, err error) {
	r = &round{Archiver: a, entitled: request.Current}
	a.suspects.add(request.Suspects...)
	claimed := false
	for {
		if !request.Current(ctx) {
			return nil, errors.New("this node has no leader, or is catching up")
		}
		a.ForgetListing()
		r.snapshot, err = a.survey(ctx)
		switch {
		case err != nil:
			return nil, err
		case r.foreign != nil:
			return nil, r.foreign
		case r.owns():
			return r, nil
		case r.owner != r.epoch || claimed:
			return nil, r.otherOwner()
		case !r.leads || r.seemsUnmounted(ctx, request):
			return nil, fmt.Errorf("%s has no owner as this node sees it: if it is a share, mount it", r.location)
		}
		if _, err := r.apply(ctx, action{kind: claim}); err != nil {
			return nil, err
		}
		claimed = true
	}
}

// seemsUnmounted reports whether this node finds the archive empty, although another node finds packs in it.
func (r *round) seemsUnmounted(ctx context.Context, request Refill) bool {
	return r.emptied() && request.Elsewhere != nil && request.Elsewhere(ctx)
}

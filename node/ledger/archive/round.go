package archive

import (
	"context"
	"slices"
	"time"
)

// roundPacks is the number of packs that a round verifies, uploads or evicts, so that the other work keeps up with it.
const roundPacks = 4

// round is the state of one round.
type round struct {
	*Archiver
	*snapshot
	// entitled reports whether this node may still write.
	entitled func(context.Context) bool
	// tried has the actions that the round has attempted. It attempts none twice.
	tried map[action]bool
	// counted has the number of actions of each kind that count towards roundPacks.
	counted [actionKinds]int
	// failures has the error that has ended each kind of transfer.
	failures [actionKinds]error
	// wasted is the time that failed corrections have taken.
	wasted time.Duration
	// behind is set if work is left for the next round.
	behind bool
}

// run plans and acts until the plan has nothing new, and returns that plan. An error ends the round early.
func (r *round) run(ctx context.Context) (plan, error) {
	for {
		p := r.plan()
		actions := slices.DeleteFunc(p.corrections, r.skips)
		if len(actions) == 0 {
			actions = slices.DeleteFunc(p.transfers, r.skips)
		}
		if len(actions) == 0 {
			return p, nil
		}
		for _, a := range actions {
			if r.skips(a) {
				continue
			}
			if err := r.attempt(ctx, a); err != nil {
				return r.plan(), err
			}
		}
	}
}

// skips reports whether the round has tried an action, or takes no more of its kind.
func (r *round) skips(a action) bool {
	if !r.tried[a] && r.counted[a.kind] == roundPacks {
		r.behind = true
		return true
	}
	return r.tried[a] || r.failures[a.kind] != nil
}

// attempt applies an action, and notes its failure.
//
// If a correction fails, perhaps because its pack is in cold storage, the other packs still get their turn. But if the
// failures take long, the bucket is probably down, and attempt returns the error.
func (r *round) attempt(ctx context.Context, a action) error {
	r.tried[a] = true
	began := time.Now()
	counts, err := r.apply(ctx, a)
	if counts {
		r.counted[a.kind]++
	}
	if a.pack == nil {
		r.failures[a.kind] = err
		return ctx.Err()
	}
	a.pack.retries[a.kind] = a.pack.retries[a.kind].after(err, time.Now())
	if err != nil && a.kind != dropVersions { // old versions often wait
		r.wasted += time.Since(began)
	}
	if r.wasted >= requestTimeout || isInterruption(err) {
		return err
	}
	return ctx.Err()
}

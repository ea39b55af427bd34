package tokenuse

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// This file records uses more finely as a token's end comes near, and once it has a successor, to tell whether it has
// been replaced.

// flushEvery is the shortest time between two changes of the shared record by repeated uses.
const flushEvery = time.Second

// unrecorded returns how long further uses go unrecorded after one at a time.
func (r Record) unrecorded(token *gates.Token, at int64) time.Duration {
	gap := resolution
	if token.Expires != 0 {
		gap = min(gap, time.Duration(token.Expires-at)/64)
	}
	if c, known := r.Certificates[token.ID]; known {
		gap = min(gap, c.Until.Sub(time.Unix(0, at))/64)
	}
	return max(gap, time.Second)
}

// gapAfter is like unrecorded, but shorter for a while after the first use of a later token of the same principal.
func (r Record) gapAfter(token *gates.Token, at int64) time.Duration {
	gap := r.unrecorded(token, at)
	if succeeded := r.Tokens[token.ID].Succeeded; succeeded != 0 {
		gap = min(gap, time.Duration(at-succeeded)/64)
	}
	return max(gap, time.Second)
}

// idle returns how long a token has gone unused since a later token of its principal was first used.
func (r Record) idle(token *gates.Token, now time.Time) time.Duration {
	last := r.last(token)
	succeeded := r.Tokens[token.ID].Succeeded
	if last == 0 || succeeded == 0 {
		return 0
	}
	unusedFrom := max(succeeded, last+int64(r.gapAfter(token, last)))
	return max(0, time.Duration(now.UnixNano()-unusedFrom))
}

// noteSuccessors sets Succeeded for the tokens that have been used. It changes the record's map.
func (r Record) noteSuccessors(tokens []gates.Token) {
	var used []*gates.Token
	for i := range tokens {
		if r.last(&tokens[i]) != 0 {
			used = append(used, &tokens[i])
		}
	}
	slices.SortFunc(used, func(a, b *gates.Token) int { return cmp.Compare(b.Sequence, a.Sequence) })
	latest := make(map[string]int64) // by principal, of the tokens after this one
	for _, token := range used {
		u := r.Tokens[token.ID]
		u.Succeeded = max(u.Succeeded, latest[token.Principal])
		r.Tokens[token.ID] = u
		latest[token.Principal] = max(u.Succeeded, u.first())
	}
}

// repeats queues the repeated uses that the shared record lacks. Each change of that record copies it, so many uses share one.
type repeats struct {
	noted chan struct{}

	mu      sync.Mutex // guards pending
	pending map[string]use
}

func (r *repeats) note(token *gates.Token, at int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending[token.ID] = use{Issued: token.Sequence, At: at}
	wait.Wake(r.noted, struct{}{})
}

func (r *repeats) take() map[string]use {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.pending
	r.pending = make(map[string]use)
	return taken
}

func (t *Tracker) flush() {
	if pending := t.again.take(); len(pending) > 0 {
		t.Add(Record{Tokens: pending})
	}
}

// Run saves the uses and passes them on, until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	// The record stops last, so that it saves the last flush.
	defer wait.Spawn(context.WithoutCancel(ctx), func(ctx context.Context) { _ = t.Value.Run(ctx) })() // it returns no error
	defer t.flush()
	for wait.On(ctx, t.again.noted) {
		t.flush()
		wait.For(ctx, flushEvery)
	}
	return nil
}

// Uses returns a function that says what this node knows of each token's use.
func (t *Tracker) Uses() func(*gates.Token) runout.Use {
	t.flush()
	record := t.Get()
	return func(token *gates.Token) runout.Use {
		out := runout.Use{Certificate: record.Certificates[token.ID].Period}
		if last := record.last(token); last != 0 {
			out.First = time.Unix(0, record.Tokens[token.ID].first())
			out.Last = time.Unix(0, last)
			// A use right after the gap is recorded, but a sender may pause for as long again.
			out.Unrecorded = out.Last.Add(2 * record.unrecorded(token, last))
		}
		if at := record.Tokens[token.ID].Succeeded; at != 0 {
			out.Succeeded = time.Unix(0, at)
		}
		return out
	}
}

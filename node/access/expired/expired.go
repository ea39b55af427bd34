// Package expired remembers the tokens that the folded state has dropped because they had expired. A node can then
// still tell their senders from strangers. Nothing here may let a caller in. Package node calls it.
package expired

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/sharedfile"
)

const (
	// triedEvery is how long further attempts with a token go unrecorded.
	triedEvery = time.Minute
	// readAgain is the delay before a failed read is repeated.
	readAgain = 5 * time.Second
	// sharePause is the time between exchanges with the peers, who mostly see the same for themselves.
	sharePause = 10 * time.Second
)

// Chain is the part of the chain that a Keeper reads. It must be safe for concurrent use.
type Chain interface {
	// Now returns the chain's time.
	Now() time.Time
	// Tokens returns the tokens that exist after the first size entries, for the current size. They are sorted by ID.
	Tokens() (tokens []gates.Token, size uint64)
	// Covered returns the time up to which deadlines have passed.
	Covered() int64
	// TokensChanged receives a value after the tokens have changed.
	TokensChanged() <-chan struct{}
	// Revoked returns the IDs of the tokens that the entries of [from, to) revoke.
	Revoked(ctx context.Context, from, to uint64) ([]string, error)
}

// Keeper is safe for concurrent use.
type Keeper struct {
	*sharedfile.Value[Record]
	chain Chain
	// followed has the tokens with which the next change is compared.
	followed atomic.Pointer[snapshot]
}

type snapshot struct {
	tokens []gates.Token
	size   uint64
}

// Open reads what this node has recorded. The caller then calls Run and Follow.
func Open(cfg sharedfile.Config[Record], chain Chain) *Keeper {
	k := &Keeper{chain: chain}
	cfg.Pause = func() time.Duration { return sharePause }
	k.Value = sharedfile.Open(cfg, func(a, b Record) Record { return merge(a, b, chain.Now().UnixNano()) })
	k.followed.Store(k.current())
	return k
}

func (k *Keeper) current() *snapshot {
	tokens, size := k.chain.Tokens()
	return &snapshot{tokens, size}
}

// Follow notes the tokens that the folded state drops, until ctx ends.
func (k *Keeper) Follow(ctx context.Context) error {
	for {
		if k.step(ctx) != nil { // the archive may be down, which the status reports
			if !wait.For(ctx, readAgain) {
				return nil
			}
			continue
		}
		if !wait.On(ctx, k.chain.TokensChanged()) {
			return nil
		}
	}
}

func (k *Keeper) step(ctx context.Context) error {
	before := k.followed.Load()
	after := k.current()
	now := k.chain.Now().UnixNano()
	covered := k.chain.Covered()
	gone := make(Record)
	for i := range before.tokens {
		t := &before.tokens[i]
		if after.has(t) {
			continue
		}
		e := newEntry(t, now)
		// A sign-in drops expired sessions. Other tokens go once deadlines have passed, unless someone has ended them.
		lapsed := t.Expires != 0 && t.Expires <= covered || t.IsSession() && t.Expires <= now
		e.Revoked = !lapsed
		// A revoked token matters only if an earlier registration of its certificate is on record.
		if _, known := k.Get()[t.ID]; known || !e.Revoked {
			gone[t.ID] = e
		}
	}
	if len(gone) > 0 {
		revoked, err := k.chain.Revoked(ctx, before.size, after.size)
		if err != nil {
			return err
		}
		for _, id := range revoked {
			if e, ok := gone[id]; ok {
				e.Revoked = true
				gone[id] = e
			}
		}
		k.Add(gone)
	}
	k.followed.Store(after)
	return nil
}

func (s *snapshot) has(t *gates.Token) bool {
	i, found := slices.BinarySearchFunc(s.tokens, t.ID, compareID)
	return found && s.tokens[i].Sequence == t.Sequence
}

// lapsed reports whether a folded state may drop a token because it has expired. Follow notes that a moment later, so
// until then, the followed tokens stand in for the record. Load them before the record, to which Follow adds first.
func (k *Keeper) lapsed(t *gates.Token) bool {
	return t.Expires != 0 && t.Expires <= min(k.chain.Covered(), k.chain.Now().UnixNano())
}

// Lookup returns the token with an ID, unless it is unknown or revoked. It may have expired.
func (k *Keeper) Lookup(state gates.State, id string) (gates.Token, bool) {
	t, listed := state.Token(id)
	followed := k.followed.Load().tokens
	e, remembered := k.Get()[id]
	if listed && !(remembered && e.Issued == t.Sequence && t.Expires <= state.Covered()) {
		return t, true
	}
	if i, found := slices.BinarySearchFunc(followed, id, compareID); found && !remembered && k.lapsed(&followed[i]) {
		return followed[i], true
	}
	// This node's clock must not revive a token that the chain has dropped.
	if !remembered || e.Revoked || e.Expires > k.chain.Now().UnixNano() {
		return gates.Token{}, false
	}
	return e.token(id), true
}

// Tried notes that a caller has shown an expired token, which keeps it on record.
func (k *Keeper) Tried(t gates.Token, now time.Time) {
	e, remembered := k.Get()[t.ID]
	if remembered && e.Issued == t.Sequence && now.UnixNano()-e.Seen >= int64(triedEvery) {
		k.Add(Record{t.ID: newEntry(&t, now.UnixNano())})
	}
}

// Revoke makes an expired token unknown, here and on the members that respond. The others learn of it later.
func (k *Keeper) Revoke(ctx context.Context, t gates.Token) error {
	e := newEntry(&t, k.chain.Now().UnixNano())
	e.Revoked = true
	if _, err := k.Keep(Record{t.ID: e}); err != nil {
		return err
	}
	k.Sync(ctx)
	return nil
}

// Tokens returns the tokens that exist or have expired lately, after the first size entries. It may lag behind the
// chain for a moment, but never misses a token that is being dropped.
func (k *Keeper) Tokens() (tokens []gates.Token, size uint64) {
	followed := k.followed.Load()
	return k.With(followed.tokens), followed.size
}

// With adds the remembered tokens to those of a folded state, and takes out those that Revoke has ended.
func (k *Keeper) With(listed []gates.Token) []gates.Token {
	followed := k.followed.Load().tokens
	record := k.Get()
	isListed := func(id string) bool {
		_, found := slices.BinarySearchFunc(listed, id, compareID)
		return found
	}
	tokens := slices.DeleteFunc(slices.Clone(listed), func(t gates.Token) bool {
		return record[t.ID].Revoked && record[t.ID].Issued == t.Sequence
	})
	for _, id := range slices.Sorted(maps.Keys(record)) {
		e := record[id]
		if !isListed(id) && !e.Revoked {
			tokens = append(tokens, e.token(id))
		}
	}
	for i := range followed {
		t := &followed[i]
		_, remembered := record[t.ID]
		if !remembered && !isListed(t.ID) && k.lapsed(t) {
			tokens = append(tokens, *t)
		}
	}
	return tokens
}

func compareID(t gates.Token, id string) int { return strings.Compare(t.ID, id) }

// Package tokenuse tracks when tokens were last used, on any node. Reads count as use, so the times
// are kept outside the chain. They inform operators, and must not decide access. Package node calls it.
package tokenuse

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/sharedfile"
)

const (
	// resolution is how long further uses of a token go unrecorded, unless its end is near. That keeps writes rare.
	resolution = time.Hour
	// forgottenAfter is how long a token without expiry may go unused before the status names it.
	forgottenAfter = 90 * 24 * time.Hour
)

// Record is what the members share. Times are the chain's, in Unix nanoseconds.
type Record struct {
	// Since is when recording began, or 0. Earlier uses are unknown.
	Since int64 `json:"since"`
	// Tokens has the last uses by token ID.
	Tokens map[string]use `json:"tokens"`
	// Certificates has the validity of client certificates by token ID.
	Certificates map[string]certificate `json:"certificates,omitempty"`
}

type use struct {
	// Issued is the entry that issued the token. A certificate keeps its ID if it is registered again.
	Issued uint64 `json:"issued"`
	At     int64  `json:"at"`
	// First is the first use. It is 0 if that is At, or if an earlier release has written the record.
	First int64 `json:"first,omitempty"`
	// Succeeded is the latest first use of a later token of the same principal. It outlasts that token.
	Succeeded int64 `json:"succeeded,omitempty"`
}

func (u use) first() int64 { return cmp.Or(u.First, u.At) }

// with merges two records of a token's uses. Those of a later registration replace the others.
func (u use) with(other use) use {
	switch {
	case u.At == 0 || other.Issued > u.Issued:
		return other
	case other.Issued < u.Issued:
		return u
	}
	merged := use{Issued: u.Issued, At: max(u.At, other.At), Succeeded: max(u.Succeeded, other.Succeeded)}
	if first := min(u.first(), other.first()); first < merged.At {
		merged.First = first
	}
	return merged
}

// Chain is the part of the chain that a Tracker reads. It must be safe for concurrent use.
type Chain interface {
	// Now returns the chain's time.
	Now() time.Time
	// Tokens returns the tokens that exist after the first size entries, for the current size.
	Tokens() (tokens []gates.Token, size uint64)
	// TimeOf returns the time of an entry, in Unix nanoseconds. It waits only until ctx ends.
	TimeOf(ctx context.Context, sequence uint64) (int64, error)
}

// Tracker records the use of tokens. It is safe for concurrent use.
type Tracker struct {
	*sharedfile.Value[Record]
	chain Chain
	again *repeats
}

// Open reads what this node has recorded. The caller then calls Run and Begin.
func Open(cfg sharedfile.Config[Record], chain Chain) *Tracker {
	t := &Tracker{chain: chain, again: &repeats{noted: make(chan struct{}, 1), pending: make(map[string]use)}}
	t.Value = sharedfile.Open(cfg, t.merge)
	return t
}

// merge keeps the earliest start, and the latest use of each token that isn't revoked.
func (t *Tracker) merge(a, b Record) Record {
	m := Record{Since: cmp.Or(min(a.Since, b.Since), a.Since, b.Since), Tokens: make(map[string]use)}
	tokens, size := t.chain.Tokens()
	for _, r := range []Record{a, b} {
		for id, u := range r.Tokens {
			m.Tokens[id] = m.Tokens[id].with(u)
		}
	}
	valid := make(map[string]bool, len(tokens))
	for i := range tokens {
		valid[tokens[i].ID] = true
	}
	// A node that lags keeps the uses of tokens that it doesn't know yet.
	maps.DeleteFunc(m.Tokens, func(id string, u use) bool { return u.Issued < size && !valid[id] })
	m.noteSuccessors(tokens)
	m.Certificates = mergeCertificates(a.Certificates, b.Certificates, valid, t.chain.Now())
	return m
}

// Begin notes that this node has been recording for a while. Call it once the node has caught up, since
// the chain's time may be wrong until then.
func (t *Tracker) Begin(uptime time.Duration) {
	t.Add(Record{Since: t.chain.Now().Add(-uptime).UnixNano()})
}

// Note records a use of a token. Most calls only look up a map.
func (t *Tracker) Note(token gates.Token, now time.Time) {
	record := t.Get()
	at := now.UnixNano()
	last := record.last(&token)
	switch {
	case at-last >= int64(resolution):
		t.Add(Record{Tokens: map[string]use{token.ID: {Issued: token.Sequence, At: at}}})
	case at-last >= int64(record.gapAfter(&token, last)):
		t.again.note(&token, at)
	}
}

// last returns the last use of a token, or 0.
func (r Record) last(token *gates.Token) int64 {
	if u := r.Tokens[token.ID]; u.Issued == token.Sequence {
		return u.At
	}
	return 0
}

// readTimeout is how long a call waits for the entries of all tokens together. They may be in an archive that hangs.
const readTimeout = 500 * time.Millisecond

// TokenUse implements nodeapi.Tokens.
func (t *Tracker) TokenUse(ctx context.Context) (map[string]nodeapi.TokenUse, error) {
	t.flush()
	t.Sync(ctx)
	record := t.Get()
	all := make(map[string]nodeapi.TokenUse)
	since := cmp.Or(record.Since, t.chain.Now().UnixNano())
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	tokens, _ := t.chain.Tokens()
	for _, token := range tokens {
		u := nodeapi.TokenUse{Last: record.last(&token), Idle: record.idle(&token, t.chain.Now())}
		u.CertificateExpires = record.Certificates[token.ID].Until
		if u.Last == 0 {
			// Operators must be able to list and revoke tokens even if an entry can't be read.
			if issued, err := t.chain.TimeOf(ctx, token.Sequence); err != nil || issued < since {
				u.UnknownBefore = since
			}
		}
		all[token.ID] = u
	}
	return all, nil
}

// Forgotten returns the tokens that never expire and were not used for 90 days.
func (t *Tracker) Forgotten(ctx context.Context) (found []gates.Token) {
	t.flush()
	t.Sync(ctx)
	record := t.Get()
	limit := t.chain.Now().Add(-forgottenAfter).UnixNano()
	if record.Since == 0 || record.Since > limit {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	tokens, _ := t.chain.Tokens()
	for _, token := range tokens {
		if token.Expires != 0 || record.last(&token) > limit {
			continue
		}
		// The status must work even if an entry can't be read.
		if issued, err := t.chain.TimeOf(ctx, token.Sequence); err == nil && issued <= limit {
			found = append(found, token)
		}
	}
	return found
}

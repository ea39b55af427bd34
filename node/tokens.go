package node

import (
	"context"
	"crypto/x509"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/access/expired"
	"github.com/exonode/exonode/node/access/tokenuse"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// tokens is what the members know of tokens beyond the folded state: their use, and those that have expired lately.
// It implements access.Tokens.
type tokens struct {
	chain   *tokenChain
	use     *tokenuse.Tracker
	expired *expired.Keeper
}

func openTokens(net *network, store *storage) *tokens {
	t := &tokens{chain: &tokenChain{store: store}}
	lately := sharing(net, "expired", datadir.ExpiredFile, func(r expired.Record) expired.Record { return t.expired.Add(r) })
	t.expired = expired.Open(lately, t.chain)
	uses := sharing(net, "tokens", datadir.TokensFile, func(r tokenuse.Record) tokenuse.Record { return t.use.Add(r) })
	t.use = tokenuse.Open(uses, withExpired{t.chain, t.expired})
	return t
}

// Lookup implements access.Tokens.
func (t *tokens) Lookup(state gates.State, id string) (gates.Token, bool) {
	return t.expired.Lookup(state, id)
}

// Presented implements access.Tokens.
func (t *tokens) Presented(token gates.Token, cert *x509.Certificate, valid bool, now time.Time) {
	if cert != nil {
		t.use.NoteCertificate(token.ID, runout.Validity(cert), now)
	}
	if !valid {
		t.expired.Tried(token, now)
		return
	}
	// Use is recorded more finely near a token's end. The end of a grant needs that too.
	lapse := t.chain.store.view().Gates().NextLapse(token.Principal, now.UnixNano())
	if lapse != 0 && (token.Expires == 0 || lapse < token.Expires) {
		token.Expires = lapse
	}
	t.use.Note(token, now)
}

// withExpired is a tokenuse.Chain in which expired tokens keep their record of use.
type withExpired struct {
	*tokenChain
	expired *expired.Keeper
}

func (c withExpired) Tokens() ([]gates.Token, uint64) { return c.expired.Tokens() }

// tokenChain implements tokenuse.Chain and expired.Chain.
type tokenChain struct {
	store *storage

	mu sync.Mutex // guards times
	// times has the results of TimeOf by sequence. Each could cost a download.
	times map[uint64]int64
}

// Now is never before the newest entry of a view, which the clock follows only a moment later.
func (c *tokenChain) Now() time.Time {
	return time.Unix(0, max(c.store.head().Time, c.store.clock.Now().UnixNano()))
}

func (c *tokenChain) Covered() int64 { return c.store.view().Gates().Covered() }

func (c *tokenChain) Tokens() ([]gates.Token, uint64) {
	view := c.store.view()
	return view.Gates().Tokens(), view.Head().Size
}

func (c *tokenChain) TokensChanged() <-chan struct{} { return c.store.tokensChanged }

// Revoked passes over lost entries, which nobody can read.
func (c *tokenChain) Revoked(ctx context.Context, from, to uint64) (ids []string, _ error) {
	revocations := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindAuthTokenRevoke}
	for record, err := range reads.ScanAround(c.store.read(ctx), revocations, from, to, false, func(*chain.LostError) {}) {
		if err != nil {
			return nil, err
		}
		h, err := chain.DecodeHeader(record.Header)
		if err != nil {
			return nil, err
		}
		ids = append(ids, strings.TrimPrefix(h.Subject, gates.TokenSubject("")))
	}
	return ids, nil
}

func (c *tokenChain) TimeOf(ctx context.Context, sequence uint64) (int64, error) {
	c.mu.Lock()
	known, ok := c.times[sequence]
	c.mu.Unlock()
	if ok {
		return known, nil
	}
	h, err := c.store.header(ctx, sequence)
	if err != nil {
		return 0, err
	}
	state := c.store.view().Gates()
	c.mu.Lock()
	defer c.mu.Unlock()
	// Most of the times are then those of tokens and grants that have ended.
	outgrown := len(c.times) > 2*(len(state.Tokens())+len(state.Grants()))+2048
	if c.times == nil || outgrown {
		c.times = make(map[uint64]int64)
	}
	c.times[sequence] = h.Time
	return h.Time, nil
}

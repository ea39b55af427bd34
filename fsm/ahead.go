package fsm

import (
	"crypto/ed25519"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// sharedState is the part of an audit's state against which Prepare checks later entries, on other goroutines. The
// audit goes on changing the meter in it, so Prepare must not evaluate gates. Nothing else in it changes.
type sharedState struct {
	gates gates.State
	epoch uint64
}

// passedAhead has the checks that an entry has passed ahead of the replay. They count only if the replay would make the
// same checks. It repeats all others, and so finds every error itself.
type passedAhead struct {
	// admitted is the state in which the payload passed, or nil. fits is the result of content.check.
	admitted *gates.State
	fits     bool
	// signer is the key that signed the event in epoch, or nil.
	signer *[ed25519.PublicKeySize]byte
	epoch  uint64
}

// Prepare checks the payloads and signatures of entries that Check will get soon, so that Check has less to do. Use
// it as chain.VerifyOptions.Prepare. It is safe for concurrent use, also with Check.
func (a *Audit) Prepare(entries []chain.Entry) {
	shared := a.shared.Load()
	if shared == nil {
		return
	}
	all := make([]passedAhead, len(entries))
	for i := range entries {
		e := &entries[i]
		if e.Header.Workspace == catalog.SystemWorkspace || e.Envelope == nil {
			continue
		}
		passed := &all[i]
		passed.checkPayload(e, shared)
		passed.checkSignature(e, shared)
		e.Prepared = passed
	}
}

func (p *passedAhead) checkPayload(e *chain.Entry, shared *sharedState) {
	c := contentOf(e)
	fits, err := c.check(&shared.gates)
	p.fits = fits
	if err == nil {
		p.admitted = &shared.gates
	}
}

func (p *passedAhead) checkSignature(e *chain.Entry, shared *sharedState) {
	h := &e.Header
	if h.ClientKeyID == "" {
		return
	}
	key, _ := shared.gates.Key(h.ClientKeyID)
	event, _ := eventIn(e, subject{state: Sealed}) // it fails only for a request
	if _, err := signedDigest(&key, h.ChainID, shared.epoch, &event); err != nil {
		return
	}
	p.signer = &key.Public
	p.epoch = shared.epoch
}

// admittedAhead reports whether Prepare has admitted an entry under the rules of a state, and whether its payload fits a schema.
func admittedAhead(e *chain.Entry, now *gates.State) (fits, ok bool) {
	p, _ := e.Prepared.(*passedAhead)
	if p == nil || p.admitted == nil {
		return false, false
	}
	return p.fits, sameKinds(p.admitted, now)
}

// sameKinds reports whether all kinds are sure to have the same schemas and gates in two states.
func sameKinds(a, b *gates.State) bool {
	return a.Policy() == b.Policy() && a.Rules() == b.Rules() && a.Catalog().Same(b.Catalog())
}

// ungatedCache remembers the workspaces and kinds whose events pass no gate in a state.
type ungatedCache struct {
	state gates.State
	// known has a workspace, a space and a kind. Neither name can contain a space. key is a buffer for that.
	known map[string]struct{}
	key   []byte
}

const maxUngated = 1 << 14

// has reports whether a kind has no gate in a workspace other than system.
func (u *ungatedCache) has(s *gates.State, workspace, kind string) bool {
	if u.known == nil || len(u.known) == maxUngated || !sameKinds(&u.state, s) {
		u.state = *s
		u.known = make(map[string]struct{})
	}
	u.key = append(u.key[:0], workspace...)
	u.key = append(u.key, ' ')
	u.key = append(u.key, kind...)
	if _, found := u.known[string(u.key)]; found {
		return true
	}
	if s.GateIn(workspace, kind) != "" {
		return false
	}
	u.known[string(u.key)] = struct{}{}
	return true
}

// signedAhead reports whether Prepare has verified an entry's signature with a key, in an epoch.
func signedAhead(e *chain.Entry, key *gates.Key, epoch uint64) bool {
	p, _ := e.Prepared.(*passedAhead)
	return p != nil && p.signer != nil && *p.signer == key.Public && p.epoch == epoch
}

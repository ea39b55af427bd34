package gates

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	tallies "github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/internal/statecodec"
)

// stateVersion is the first byte of an encoded State, and never changes. If the encoding of an
// existing state changes, or what entries fold to, add a rules version instead (see NewestRules).
const stateVersion = 1

// ErrState means that the data is not an encoded State of this version.
var ErrState = errors.New("invalid governance state")

// AppendBinary implements encoding.BinaryAppender. Equal states have equal encodings. The error is
// always nil.
func (s State) AppendBinary(b []byte) ([]byte, error) {
	return statecodec.Encode(b, statecodec.Compact, s.code), nil
}

// DecodeState accepts only what AppendBinary writes. It keeps no reference to data. The error wraps
// ErrState.
func DecodeState(data []byte, hash Hasher) (State, error) {
	s := NewState(hash)
	if err := statecodec.Decode(data, statecodec.Compact, s.code); err != nil {
		return State{}, fmt.Errorf("gates: %w: %w", ErrState, err)
	}
	return s, nil
}

// code defines the encoding of a State. The fields and their order are frozen, here and in the
// methods that it calls.
//
// To give a new governance act its own state, add a field to State, write a method that lists its
// values, and append a Section with the next tag. The section must be absent while the field is
// empty, so that chains without the act keep their encodings and digests.
func (s *State) code(c *statecodec.Coder) {
	version := uint64(stateVersion)
	c.Uint(&version)
	c.Require(version == stateVersion, "unknown version")
	c.Uint(&s.revision)
	s.codePolicy(c)
	s.codeCatalog(c)
	c.Section(1, !s.docket.empty(), s.docket.code)
	c.Section(2, len(s.people.grants) > 0, s.people.code)
	c.Section(3, !s.meter.empty(), s.meter.code)
	c.Section(4, s.amendments.count > 0, s.amendments.code)
	c.Section(5, len(s.legalHolds) > 0, s.codeHolds)
	c.Section(6, s.docket.hasFacts(), s.docket.codeFacts)
	c.Section(7, slices.ContainsFunc(s.people.grants, Grant.temporary), s.people.codeExpiries)
	c.Section(8, slices.ContainsFunc(s.people.keys, func(k Key) bool { return k.Vouched }), s.people.codeVouched)
	c.Section(9, len(s.sessions) > 0, s.codeSessions)
	c.Section(10, s.raised > FirstRules, s.codeRules)
	c.Section(11, s.results, func(c *statecodec.Coder) { c.Bool(&s.results) })
	c.Section(12, s.retention != retention{} && !s.retention.listed, s.retention.code)
	c.Section(13, s.docket.hasCalls(), s.docket.codeCalls)
	c.Section(14, len(s.losses) > 0 && !s.retention.listed, s.codeLosses)
	c.Section(15, len(s.erasures) > 0, s.codeErasures)
	c.Section(16, s.private, func(c *statecodec.Coder) { c.Bool(&s.private) })
	c.Section(17, len(s.heldLists) > 0, s.codeHeldLists)
	// Once a hold has listed entries, these replace sections 12 and 14.
	c.Section(18, s.retention.listed, s.retention.codeListed)
	c.Section(19, len(s.losses) > 0 && s.retention.listed, s.codeLosses)
	c.Section(20, s.hadErasableNames, s.codeErasableNames)
	c.Section(21, s.countsPerWorkspace, func(c *statecodec.Coder) { c.Bool(&s.countsPerWorkspace) })
	c.Section(22, s.tallied != tallies.Progress{}, s.codeTallied)
}

// codePolicy codes the policy's canonical form, which is empty if there is no policy.
func (s *State) codePolicy(c *statecodec.Coder) {
	var text []byte
	if s.policy != nil {
		text = s.policy.Encode()
	}
	c.Bytes(&text)
	if len(text) == 0 {
		return
	}
	c.Check(func() error {
		p, err := DecodePolicy(text)
		if err == nil {
			s.enact(&p, s.hash(text))
		}
		return err
	})
}

func (s *State) codeCatalog(c *statecodec.Coder) {
	additions := s.catalog.Additions()
	statecodec.List(c, &additions, catalog.MaxAdditions, func(a *catalog.Addition, c *statecodec.Coder) {
		c.Text(&a.Kind, &a.Gate)
		c.Uint(&a.Version)
		c.Bool(&a.Retired)
		c.Bytes(&a.Schema)
	})
	c.Check(func() (err error) {
		s.catalog, err = catalog.NewSet(additions)
		return err
	})
}

func (d *docket) empty() bool {
	return d.mark == mark{} && len(d.requests)+len(d.permits)+len(d.reviews) == 0
}

func (d *docket) code(c *statecodec.Coder) {
	c.Int(&d.covered, &d.mark.time)
	c.Uint63(&d.mark.sequence)
	codePending(c, &d.requests, requestSequence, (*Request).code)
	codePending(c, &d.permits, permitSequence, (*OpenPermit).code)
	codePending(c, &d.reviews, reviewSequence, (*Review).code)
}

func (d *docket) hasFacts() bool {
	return slices.ContainsFunc(d.requests, func(r *Request) bool { return r.Facts != "" }) ||
		slices.ContainsFunc(d.permits, func(p *OpenPermit) bool { return p.Facts != "" })
}

// codeFacts codes the facts of each request and permit.
func (d *docket) codeFacts(c *statecodec.Coder) {
	for _, r := range d.requests {
		c.Text((*string)(&r.Facts))
	}
	for _, p := range d.permits {
		c.Text((*string)(&p.Facts))
	}
}

// codePending codes one of the docket's lists, which are sorted by sequence.
func codePending[E any](c *statecodec.Coder, list *[]*E, sequence func(*E) uint64, code func(*E, *statecodec.Coder)) {
	compare := func(a, b *E) int { return cmp.Compare(sequence(a), sequence(b)) }
	statecodec.Sorted(c, list, int(rooms)*MaxOpen, compare, statecodec.Pointer(code))
}

func (r *Request) code(c *statecodec.Coder) {
	c.Uint63(&r.Sequence)
	c.Int(&r.Opened, &r.Expires, &r.Since)
	c.Fixed(r.Hash[:])
	c.Text(&r.Workspace, &r.Source, &r.ID, &r.Kind, &r.Subject, &r.Digest, &r.Gate, &r.Actor)
	c.Text(new(string)) // reserved, always empty
	statecodec.List(c, &r.Vetoes, MaxVetoes, statecodec.String)
	statecodec.List(c, &r.Approvals, maxGiven+1, (*Given).code) // one may be void
}

func (a *Given) code(c *statecodec.Coder) {
	c.Uint63(&a.Sequence)
	c.Text(&a.Principal, &a.Key, (*string)(&a.Branch))
	c.Fixed(a.Policy[:])
}

func (p *OpenPermit) code(c *statecodec.Coder) {
	c.Uint63(&p.Sequence)
	c.Int(&p.Expires)
	c.Bool(&p.Emergency)
	c.Text(&p.Principal, &p.Workspace, &p.Kind, &p.Subject, &p.Args, &p.Source, &p.ID)
	for i := range p.Effect {
		statecodec.Bounded(c, &p.Effect[i], Scale)
	}
}

func (r *Review) code(c *statecodec.Coder) {
	c.Uint63(&r.Sequence)
	c.Int(&r.Deadline)
	c.Bool(&r.Overdue)
	c.Text(&r.ID, &r.Principal, &r.Operation)
}

func (p *people) code(c *statecodec.Coder) {
	statecodec.Sorted(c, &p.grants, MaxGrants, compareGrants, (*Grant).code)
	statecodec.Sorted(c, &p.keys, MaxKeys, func(a, b Key) int { return compareKey(a, b.ID) }, (*Key).code)
	statecodec.Sorted(c, &p.tokens, MaxTokens, func(a, b Token) int { return compareToken(a, b.ID) }, (*Token).code)
	statecodec.Sorted(c, &p.suspensions, MaxSuspensions, compareSuspensions, (*Suspension).code)
}

// codeVouched codes for each key whether a judge vouched for it.
func (p *people) codeVouched(c *statecodec.Coder) {
	for i := range p.keys {
		c.Bool(&p.keys[i].Vouched)
	}
}

// codeExpiries codes the expiry of each grant.
func (p *people) codeExpiries(c *statecodec.Coder) {
	for i := range p.grants {
		c.Int(&p.grants[i].Expires)
	}
}

func (g *Grant) code(c *statecodec.Coder) {
	scope := g.Scope.String()
	c.Uint63(&g.Sequence)
	c.Text(&g.Principal, (*string)(&g.Role), &scope, &g.By)
	c.Check(func() error { return g.read(scope) })
}

func (k *Key) code(c *statecodec.Coder) {
	c.Uint63(&k.Sequence)
	c.Bool(&k.Revoked)
	c.Text(&k.Principal)
	c.Fixed(k.Public[:])
	c.Check(func() error {
		if !ValidPrincipal(k.Principal) {
			return fmt.Errorf("bad principal %.80q", k.Principal)
		}
		k.ID = KeyID(k.Public)
		return nil
	})
}

func (t *Token) code(c *statecodec.Coder) {
	c.Uint63(&t.Sequence)
	c.Int(&t.Expires)
	c.Text(&t.ID, &t.Principal, &t.Name, &t.By)
	c.Fixed(t.Hash[:])
	c.Check(t.check)
}

func (x *Suspension) code(c *statecodec.Coder) {
	scope := x.Scope()
	c.Uint63(&x.Sequence)
	c.Int(&x.Until)
	c.Text(&x.Principal, &scope, &x.Rule)
	c.Check(func() error { return x.read(scope) })
}

func (a *amendments) code(c *statecodec.Coder) { c.Uint63(&a.count, &a.last) }

func (s *State) codeHolds(c *statecodec.Coder) {
	statecodec.Sorted(c, &s.legalHolds, MaxHolds, func(a, b Hold) int { return cmp.Compare(a.ID, b.ID) }, (*Hold).code)
}

func (h *Hold) code(c *statecodec.Coder) {
	c.Text(&h.ID, &h.Workspace, &h.Source, &h.Kind, &h.Reason)
	c.Int(&h.From, &h.To)
	c.Check(h.check)
}

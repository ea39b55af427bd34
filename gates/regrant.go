package gates

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
)

// Regrant is what a recovery gives a principal: roles without a scope, a token and a key.
type Regrant struct {
	Principal string `json:"principal"`
	Roles     []Role `json:"roles"`
	TokenID   string `json:"token_id,omitempty"`
	TokenHash string `json:"token_hash,omitempty"` // hexadecimal
	PublicKey string `json:"public_key,omitempty"` // hexadecimal
}

// Regranted returns the state after the recovery with the given sequence has applied a grant. The
// principal keeps its other roles. Its earlier tokens and keys end, since they may be lost or
// stolen, and so do its suspensions. Nobody approves this, but static separation still applies.
func (s State) Regranted(g Regrant, sequence uint64) (State, error) {
	if err := s.regrant(g, sequence); err != nil {
		return State{}, fmt.Errorf("principal %.80s: %w", g.Principal, err)
	}
	return s, nil
}

func (s *State) regrant(g Regrant, sequence uint64) error {
	if s.Open() {
		return ErrOpen
	}
	hash, hashOK := parseBytes32(g.TokenHash)
	public, publicOK := parseBytes32(g.PublicKey)
	if !hashOK || !publicOK {
		return errors.New("the token's hash and the key must be 32 bytes in lower-case hexadecimal")
	}
	s.revision++
	p := &s.people
	for _, role := range g.Roles {
		if _, err := ParseRole(string(role)); err != nil {
			return err
		}
		err := p.addGrant(Grant{Principal: g.Principal, Role: role, By: ClusterPrincipal, Sequence: sequence})
		if err != nil && !errors.Is(err, ErrExists) {
			return err
		}
	}
	if s.separation() == StaticSeparation {
		if err := s.Separated(); err != nil {
			return err
		}
	}
	p.suspensions = slices.DeleteFunc(slices.Clone(p.suspensions), func(x Suspension) bool { return x.Principal == g.Principal })
	p.tokens = slices.DeleteFunc(slices.Clone(p.tokens), func(t Token) bool { return t.Principal == g.Principal })
	p.keys = slices.Clone(p.keys)
	for i, k := range p.keys {
		p.keys[i].Revoked = k.Revoked || k.Principal == g.Principal
	}
	s.endSessions()
	s.voidApprovals(g.Principal)
	// The token has no issuer, as in a genesis document, so it doesn't stand in the way of later grants.
	if err := p.addToken(Token{ID: g.TokenID, Principal: g.Principal, Name: "recovery", Hash: hash, Sequence: sequence}); err != nil {
		return err
	}
	return p.addKey(Key{ID: KeyID(public), Principal: g.Principal, Public: public, Sequence: sequence})
}

func parseBytes32(text string) (v [32]byte, ok bool) {
	b, _ := hex.DecodeString(text) // the comparison detects errors
	copy(v[:], b)
	return v, hex.EncodeToString(v[:]) == text
}

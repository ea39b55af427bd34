package gates

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/crypto/eddsa"
)

func init() {
	define(Act{
		Kind: catalog.KindAuthKeyRegister, By: Caller, Bumps: true, People: true,
		subject: field("principal"), fold: foldKeyRegister, check: checkKnown,
	})
	define(Act{Kind: catalog.KindAuthKeyRevoke, By: Caller, Bumps: true, People: true, subject: field("principal"), fold: foldKeyRevoke})
}

// KeyMessage is the message that the key with ID signer signs to register a public key for a
// principal. The new key signs it to prove that the principal has it. An older key of the
// principal, or a judge's key, signs it to vouch for the new one.
func KeyMessage(chain, principal string, public [32]byte, signer string) []byte {
	return fmt.Appendf(nil, "exonode/key/1\nchain %s\nprincipal %s\nkey %x\nsigned by %s\n", chain, principal, public, signer)
}

func foldKeyRegister(s *State, f *Fact) error {
	k := Key{ID: f.Text("key_id"), Principal: f.Text("principal"), Public: f.Hex32("public_key"), Sequence: f.Sequence}
	proof := f.Hex("proof")
	voucher := f.Text("voucher_id")
	voucherProof := f.Hex("voucher_proof")
	if f.Err != nil {
		return f.Err
	}
	if k.ID != KeyID(k.Public) {
		return fmt.Errorf("key_id is %.80q, the key's is %s", k.ID, KeyID(k.Public))
	}
	if f.Principal != k.Principal && !s.Has(f.Principal, Judge) {
		return fmt.Errorf("%w: %.80s cannot register a key for %.80s", ErrNotAllowed, f.Principal, k.Principal)
	}
	if n := len(s.people.keys); n >= MaxKeysAlone && !s.judges(f.Principal, f.Kind) {
		return fmt.Errorf("%w: %d keys; ask a judge to register more", ErrFull, n)
	}
	if err := s.people.addKey(k); err != nil {
		return err
	}
	if !ed25519.Verify(k.Public[:], KeyMessage(f.ChainID, k.Principal, k.Public, k.ID), proof) {
		return fmt.Errorf("%w: the key's own signature is invalid", ErrKeyProof)
	}
	// A revoked key counts. Otherwise a stolen token could revoke the key and start over.
	first := !slices.ContainsFunc(s.people.keys, func(o Key) bool { return o.Principal == k.Principal && o.ID != k.ID })
	if first && f.Principal == k.Principal && !s.lent(f.Credential) {
		return nil
	}
	v, _ := s.Key(voucher)
	switch {
	case voucher == "" && first && f.Principal == k.Principal:
		return fmt.Errorf("%w: the token was issued by someone who could not grant every role of %s, so a judge's key must vouch for the new key", ErrKeyProof, k.Principal)
	case voucher == "":
		return fmt.Errorf("%w: an older key of %s, or a judge's key, must vouch for the new key", ErrKeyProof, k.Principal)
	case v.ID == "" || v.ID == k.ID || v.Revoked || v.Principal != k.Principal && !s.judges(v.Principal, f.Kind):
		return fmt.Errorf("%w: key %.80q cannot vouch for the new key", ErrKeyProof, voucher)
	case !ed25519.Verify(v.Public[:], KeyMessage(f.ChainID, k.Principal, k.Public, v.ID), voucherProof):
		return fmt.Errorf("%w: the signature by key %s is invalid", ErrKeyProof, v.ID)
	}
	i, _ := slices.BinarySearchFunc(s.people.keys, k.ID, compareKey) // addKey has copied the keys
	if v.Principal == k.Principal {
		s.people.keys[i].Vouched = v.Vouched
		return nil
	}
	s.people.keys[i].Vouched = len(s.guards.items) > 0
	return s.vouchable(k.Principal)
}

// lent reports whether a token's issuer, who may have kept a copy, lacks the authority to grant
// all of its principal's rights. A token that is no longer in the state counts as lent.
func (s *State) lent(credential string) bool {
	_, id, shown := strings.Cut(credential, ":")
	t, ok := s.Token(id)
	return shown && (!ok || t.By != "" && (!s.gives(t.By, Scope{}) || len(s.beyond(t.By, t.Principal)) > 0))
}

func (p *people) addKey(k Key) error {
	i, found := slices.BinarySearchFunc(p.keys, k.ID, compareKey)
	switch {
	case !ValidPrincipal(k.Principal):
		return fmt.Errorf("bad principal %.80q", k.Principal)
	case eddsa.Keyless(k.Public[:]):
		return fmt.Errorf("%w: key %s has a small order, so anyone could sign with it", ErrKeyProof, k.ID)
	case found:
		return fmt.Errorf("%w: key %s", ErrKeyTaken, k.ID)
	case len(p.keys) >= MaxKeys, count(p.keys, func(o *Key) bool { return o.Principal == k.Principal }) >= MaxKeysEach:
		return fmt.Errorf("%w: %d keys, at most %d per principal", ErrFull, len(p.keys), MaxKeysEach)
	}
	p.keys = slices.Insert(slices.Clone(p.keys), i, k)
	return nil
}

func foldKeyRevoke(s *State, f *Fact) error {
	principal := f.Text("principal")
	id := f.Text("key_id")
	if f.Err != nil {
		return f.Err
	}
	i, found := slices.BinarySearchFunc(s.people.keys, id, compareKey)
	switch {
	case !found || s.people.keys[i].Principal != principal || s.people.keys[i].Revoked:
		return fmt.Errorf("%w: key %.80q of %.80q", ErrUnknown, id, principal)
	case f.Principal != principal && !s.judges(f.Principal, f.Kind):
		return fmt.Errorf("%w: %.80s cannot revoke a key of %s", ErrNotAllowed, f.Principal, principal)
	}
	s.people.keys = slices.Clone(s.people.keys)
	s.people.keys[i].Revoked = true
	return nil
}

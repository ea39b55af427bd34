package gates

import (
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/eddsa"
)

// clusterPrincipal is the principal of the entries that the state machine writes itself, such
// as the suspension by a critical rule.
const clusterPrincipal = "cluster"

// foldPeople applies the entries that change principals' rights. It checks each one here, not
// only when it is requested, so that the chain itself shows that every change was allowed.
func (s *State) foldPeople(f *Fact, members map[string][]byte) error {
	if s.Open() {
		return ErrOpen
	}
	s.dropEnded()
	before := *s
	if err := s.changePeople(f, &memberReader{members: members}); err != nil || !f.New {
		return err
	}
	return before.heard(f) // last, so that nobody is asked to approve an invalid entry
}

func (s *State) changePeople(f *Fact, r *memberReader) error {
	switch f.Kind {
	case catalog.KindAuthGrant:
		return s.foldGrant(f, r)
	case catalog.KindAuthRevoke:
		return s.foldRevoke(f, r)
	case catalog.KindAuthTokenIssue:
		return s.foldTokenIssue(f, r)
	case catalog.KindAuthTokenRevoke:
		return s.foldTokenRevoke(f, r)
	case catalog.KindAuthKeyRegister:
		return s.foldKeyRegister(f, r)
	case catalog.KindAuthKeyRevoke:
		return s.foldKeyRevoke(f, r)
	case catalog.KindAuthSuspend:
		return s.foldSuspend(f, r)
	case catalog.KindAuthRestore:
		return s.foldRestore(f, r)
	}
	return errors.New("unknown change")
}

// readGrant reads the payload of auth.grant or auth.revoke. by is the field that names the
// acting principal.
func readGrant(f *Fact, r *memberReader, by string) (Grant, error) {
	g := Grant{Sequence: f.Sequence, Principal: r.text("principal"), Role: Role(r.text("role")), By: r.text(by)}
	scope := r.text("scope")
	if r.err != nil {
		return g, r.err
	}
	if g.By != f.Principal {
		return g, fmt.Errorf("%s is %.80q, the entry's principal is %.80q", by, g.By, f.Principal)
	}
	return g, g.read(scope)
}

func (g *Grant) read(scope string) (err error) {
	if !ValidPrincipal(g.Principal) {
		return fmt.Errorf("bad principal %.80q", g.Principal)
	}
	if _, err := ParseRole(string(g.Role)); err != nil {
		return err
	}
	g.Scope, err = ParseScope(scope)
	return err
}

// operates returns an error unless a principal is an operator for a scope and isn't
// suspended at the gate.
func (s *State) operates(by string, gate string, scope Scope) error {
	if s.Suspended(by, catalog.SystemWorkspace, gate) {
		return fmt.Errorf("%w: %.80s is suspended", ErrNotAllowed, by)
	}
	if !s.gives(by, scope) {
		return fmt.Errorf("%w: %.80s is not an operator for scope %q", ErrNotAllowed, by, scope)
	}
	return nil
}

// gives reports whether a principal is an operator for everything that a scope covers.
func (s *State) gives(by string, scope Scope) bool {
	return slices.ContainsFunc(s.grantsOf(by), func(g Grant) bool { return g.Role == Operator && g.Scope.Covers(scope) })
}

// givesAll reports whether a principal is an operator for everything that another
// one's grants cover.
func (s *State) givesAll(by, principal string) bool {
	return s.Has(by, Operator) && !slices.ContainsFunc(s.grantsOf(principal), func(g Grant) bool { return !s.gives(by, g.Scope) })
}

// leavesRoom returns an error if a restricted operator has reached its own limit of grants or
// tokens. It must not use up the room of all operators.
func (s *State) leavesRoom(by string, given int) error {
	if given >= MaxScoped && !s.gives(by, Scope{}) {
		return fmt.Errorf("%w: %d were created by %s", ErrFull, given, by)
	}
	return nil
}

func (s *State) foldGrant(f *Fact, r *memberReader) error {
	g, err := readGrant(f, r, "granted_by")
	if err != nil {
		return err
	}
	if err := s.operates(g.By, catalog.GateAuthGrant, g.Scope); err != nil {
		return err
	}
	if f.Subject != RevokeSubject(g.Role, g.Principal) {
		return fmt.Errorf("subject is %.140q, want %q", f.Subject, RevokeSubject(g.Role, g.Principal))
	}
	if g.By == g.Principal && s.separation() != NoSeparation {
		return fmt.Errorf("%w: %s cannot grant a role to itself", ErrNotAllowed, g.By)
	}
	if err := s.leavesRoom(g.By, count(s.people.grants, func(o *Grant) bool { return o.By == g.By })); err != nil {
		return err
	}
	if f.New {
		if err := s.reaches(&g, f.Time); err != nil {
			return err
		}
	}
	needs := s.grantNeeds(g.By, g.Role)
	if err := s.people.addGrant(g); err != nil {
		return err
	}
	if g.Role.Branch() != "" && s.separation() == StaticSeparation {
		if err := s.Separated(); err != nil {
			return err
		}
	}
	if needs != "" && !slices.Contains(f.approved, needs) {
		return fmt.Errorf("%w: %s", ErrBranch, needs)
	}
	return nil
}

// reaches returns an error if a grant would give someone rights through a token that they
// issued to its principal, although they could not grant these rights alone. Rights within a
// scope that the principal already has are fine: speaksFor checked them. Tokens of principals
// that act for a branch are fine too: that branch approved them.
func (s *State) reaches(g *Grant, at int64) error {
	within := slices.ContainsFunc(s.grantsOf(g.Principal), func(has Grant) bool { return has.Scope.Covers(g.Scope) })
	acts := s.Acts(g.Principal, g.Role.Branch())
	for _, t := range s.people.tokens {
		if t.Principal == g.Principal && t.By != "" && t.good(at) && (!within && !s.gives(t.By, g.Scope) || !acts && s.grantNeeds(t.By, g.Role) != "") {
			return fmt.Errorf("%w: token %s of %s, issued by %s", ErrTokenKept, t.ID, t.Principal, t.By)
		}
	}
	return nil
}

func (p *people) addGrant(g Grant) error {
	i, found := slices.BinarySearchFunc(p.grants, g, compareGrants)
	switch {
	case found:
		return fmt.Errorf("%w: %s has role %s for scope %q", ErrExists, g.Principal, g.Role, g.Scope)
	case len(p.grants) >= MaxGrants:
		return fmt.Errorf("%w: %d grants", ErrFull, MaxGrants)
	}
	p.grants = slices.Insert(slices.Clone(p.grants), i, g)
	return nil
}

func (s *State) foldRevoke(f *Fact, r *memberReader) error {
	g, err := readGrant(f, r, "revoked_by")
	if err != nil {
		return err
	}
	i, found := slices.BinarySearchFunc(s.people.grants, g, compareGrants)
	if !found {
		return fmt.Errorf("%w: %s does not have role %s for scope %q", ErrUnknown, g.Principal, g.Role, g.Scope)
	}
	if g.By != g.Principal {
		if err := s.operates(g.By, catalog.GateAuthRevoke, g.Scope); err != nil {
			return err
		}
	}
	if f.Subject != RevokeSubject(g.Role, g.Principal) {
		return fmt.Errorf("subject is %.140q, want %q", f.Subject, RevokeSubject(g.Role, g.Principal))
	}
	needs := s.revokeNeeds(g.By, g.Role, g.Principal)
	s.people.grants = slices.Delete(slices.Clone(s.people.grants), i, i+1)
	s.askAgain(catalog.KindAuthGrant, f.Subject)
	s.voidApprovals(g.Principal)
	if err := s.people.governed(); err != nil {
		return err
	}
	if !f.New && needs != "" && !slices.Contains(f.approved, needs) { // for a new entry, foldPeople checks this at the end
		return fmt.Errorf("%w: %s", ErrBranch, needs)
	}
	return nil
}

// governed returns an error if no unrestricted operator is left.
func (p *people) governed() error {
	if !slices.ContainsFunc(p.grants, Grant.governs) {
		return fmt.Errorf("%w: at least one unrestricted operator must remain", ErrLastHolder)
	}
	return nil
}

func (s *State) foldTokenIssue(f *Fact, r *memberReader) error {
	t := Token{
		ID: r.text("token_id"), Principal: r.text("agent_id"), Name: r.text("credential_name"),
		Hash: r.bytes32("token_hash"), Sequence: f.Sequence, By: f.Principal,
	}
	ttl := r.integer("ttl_secs", math.MaxInt64/int64(time.Second)/2)
	if r.err != nil {
		return r.err
	}
	if ttl > 0 {
		if f.Time < 0 || f.Time > math.MaxInt64/2 {
			return fmt.Errorf("the entry's time is %d", f.Time)
		}
		t.Expires = f.Time + ttl*int64(time.Second)
	}
	if f.New && f.Subject != TokenSubject(t.Principal) {
		return fmt.Errorf("subject is %.140q, want %q", f.Subject, TokenSubject(t.Principal))
	}
	before, replaces := *s, s.replaces(f, t.Principal)
	if replaces {
		s.people.tokens = slices.DeleteFunc(slices.Clone(s.people.tokens), func(o Token) bool { return o.Principal == t.Principal })
	} else if err := s.speaksFor(f.Principal, catalog.GateAuthGrant, t.Principal); err != nil {
		return err
	}
	if err := s.leavesRoom(t.By, count(s.people.tokens, func(o *Token) bool { return o.By == t.By })); err != nil {
		return err
	}
	if err := s.people.addToken(t); err != nil || !replaces {
		return err
	}
	if len(f.approved) == 0 {
		return fmt.Errorf("%w: a judge must issue this token", ErrBranch)
	}
	return before.heard(f)
}

// replaces reports whether a judge replaces all tokens of another principal that acts for a
// branch, which requires approval by that branch. A thief of an old token is locked out by the
// same entry, and can't act first. An operator of everything that the principal may do acts as
// an operator instead. A smaller scope is not enough: a thief could otherwise make the judges
// operators of something to prevent this.
func (s *State) replaces(f *Fact, principal string) bool {
	return f.Principal != principal && !s.givesAll(f.Principal, principal) && s.judges(f.Principal, f.Kind) && len(s.beyond("", principal)) > 0
}

// speaksFor returns an error unless an operator may issue and revoke credentials of a
// principal. The operator must cover all of the principal's grants, or it would gain rights
// through them.
func (s *State) speaksFor(by, gate, principal string) error {
	if !s.Has(by, Operator) || s.Suspended(by, catalog.SystemWorkspace, gate) {
		return fmt.Errorf("%w: %.80s is not an operator, or is suspended", ErrNotAllowed, by)
	}
	for _, g := range s.grantsOf(principal) {
		if err := s.operates(by, gate, g.Scope); err != nil {
			return err
		}
	}
	return nil
}

func (p *people) addToken(t Token) error {
	if err := t.check(); err != nil {
		return err
	}
	i, found := slices.BinarySearchFunc(p.tokens, t.ID, compareToken)
	switch {
	case found:
		return fmt.Errorf("%w: token %s", ErrExists, t.ID)
	case len(p.tokens) >= MaxTokens:
		return fmt.Errorf("%w: %d tokens", ErrFull, MaxTokens)
	}
	p.tokens = slices.Insert(slices.Clone(p.tokens), i, t)
	return nil
}

func (t *Token) check() error {
	switch {
	case !ValidTokenID(t.ID):
		return fmt.Errorf("bad token id %.80q", t.ID)
	case !ValidPrincipal(t.Principal):
		return fmt.Errorf("bad principal %.80q", t.Principal)
	case !validLabel(t.Name):
		return fmt.Errorf("bad name %.140q", t.Name)
	}
	return nil
}

// ValidTokenID reports whether id can be the ID of a token: 8 to 26 characters of a-z and 0-9.
// An entry's credential has room for 32 characters, and begins with "token:".
func ValidTokenID(id string) bool {
	return len(id) >= 8 && len(id) <= 26 && !strings.ContainsFunc(id, func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') })
}

func (s *State) foldTokenRevoke(f *Fact, r *memberReader) error {
	id := r.text("token_id")
	if r.err != nil {
		return r.err
	}
	i, found := slices.BinarySearchFunc(s.people.tokens, id, compareToken)
	switch {
	case !ValidTokenID(id):
		return fmt.Errorf("%w: the given value is not a token id", ErrUnknown) // don't show it, since it may be the secret
	case !found:
		return fmt.Errorf("%w: token %s", ErrUnknown, id)
	case f.New && f.Subject != TokenSubject(id):
		return fmt.Errorf("subject is %.140q, want %q", f.Subject, TokenSubject(id))
	}
	judge := s.judges(f.Principal, f.Kind) || !f.New && s.Has(f.Principal, Judge)
	if p := s.people.tokens[i].Principal; p != f.Principal && !judge {
		if err := s.speaksFor(f.Principal, catalog.GateAuthRevoke, p); err != nil {
			return err
		}
	}
	s.people.tokens = slices.Delete(slices.Clone(s.people.tokens), i, i+1)
	return nil
}

func (s *State) foldKeyRegister(f *Fact, r *memberReader) error {
	k := Key{ID: r.text("key_id"), Principal: r.text("principal"), Public: r.bytes32("public_key"), Sequence: f.Sequence}
	proof, voucher, voucherProof := r.hex("proof"), r.text("voucher_id"), r.hex("voucher_proof")
	if r.err != nil {
		return r.err
	}
	if k.ID != KeyID(k.Public) {
		return fmt.Errorf("key_id is %.80q, the key's is %s", k.ID, KeyID(k.Public))
	}
	if f.Principal != k.Principal && !s.Has(f.Principal, Judge) {
		return fmt.Errorf("%w: %.80s cannot register a key for %.80s", ErrNotAllowed, f.Principal, k.Principal)
	}
	if n := len(s.people.keys); f.New && n >= MaxKeysAlone && !s.judges(f.Principal, f.Kind) {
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
	if first && f.Principal == k.Principal && !(f.New && s.lent(f.Credential)) {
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
	return nil
}

// lent reports whether someone who could not grant all rights of a credential's principal may
// have a copy of the credential. For a token that has just been revoked, this is unknown.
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

func (s *State) foldKeyRevoke(f *Fact, r *memberReader) error {
	principal, id := r.text("principal"), r.text("key_id")
	if r.err != nil {
		return r.err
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

func readSuspension(f *Fact, r *memberReader) (Suspension, error) {
	x := Suspension{Principal: r.text("principal"), Rule: r.text("rule"), Until: r.integer("until", math.MaxInt64), Sequence: f.Sequence}
	scope := r.text("scope")
	if r.err != nil {
		return x, r.err
	}
	return x, x.read(scope)
}

func (x *Suspension) read(scope string) error {
	v, err := parseSelector(suspensionParts, scope)
	if err != nil {
		return err
	}
	x.Workspace, x.Gate = v[0], v[1]
	return x.check()
}

func (x *Suspension) check() error {
	switch {
	case !ValidPrincipal(x.Principal):
		return fmt.Errorf("bad principal %.80q", x.Principal)
	case x.Workspace != "" && !ValidWorkspace(x.Workspace):
		return fmt.Errorf("bad workspace name %.80q", x.Workspace)
	case x.Gate != "" && !catalog.ValidName(x.Gate):
		return fmt.Errorf("bad gate name %.140q", x.Gate)
	case !validLabel(x.Rule):
		return fmt.Errorf("bad rule %.140q", x.Rule)
	}
	return nil
}

// Scope returns the scope of a suspension as text, as in auth.suspend:
// "workspace=prod gate=tool.execute".
func (x Suspension) Scope() string {
	return selector(suspensionParts, []string{x.Workspace, x.Gate})
}

func (s *State) foldSuspend(f *Fact, r *memberReader) error {
	x, err := readSuspension(f, r)
	if err != nil {
		return err
	}
	return s.suspend(f, x)
}

// suspend applies a suspension that readSuspension returned.
func (s *State) suspend(f *Fact, x Suspension) error {
	switch byRule := f.Principal == clusterPrincipal && x.Rule != ""; {
	case !byRule && (f.Principal == x.Principal || !s.judges(f.Principal, f.Kind)):
		return fmt.Errorf("%w: %.80s cannot suspend %s", ErrNotAllowed, f.Principal, x.Principal)
	case x.Until != 0 && x.Until <= f.Time:
		return fmt.Errorf("the suspension would end in the past: until is %d, the entry's time %d", x.Until, f.Time)
	}
	if x.Rule != "" {
		if err := s.leavesBranches(&x); err != nil {
			return err
		}
	}
	if err := s.prolongs(&x); err != nil {
		return err
	}
	list := &s.people.suspensions
	if i, found := slices.BinarySearchFunc(*list, x, compareSuspensions); found {
		*list = slices.Clone(*list)
		(*list)[i] = x
	} else {
		*list = slices.Insert(slices.Clone(*list), i, x)
	}
	s.voidApprovals(x.Principal)
	s.cancelPermits(&x)
	return nil
}

// leavesBranches returns an error if a rule's suspension would leave a branch without anyone for
// what it covers. Verifiers expect exactly the suspensions that pass, so this must not change.
func (s *State) leavesBranches(x *Suspension) error {
	for _, b := range Branches() {
		others := s.holders(func(g Grant) bool {
			return g.Role.Branch() == b && g.Principal != x.Principal && !s.Suspended(g.Principal, x.Workspace, x.Gate)
		})
		if len(others) == 0 && s.Acts(x.Principal, b) {
			return fmt.Errorf("%w: only %s acts for branch %s", ErrLastHolder, x.Principal, b)
		}
	}
	return nil
}

// prolongs returns an error if a suspension would change nothing, or if the limit is reached.
func (s *State) prolongs(x *Suspension) error {
	i, found := slices.BinarySearchFunc(s.people.suspensions, *x, compareSuspensions)
	if !found && len(s.people.suspensions) >= MaxSuspensions {
		return fmt.Errorf("%w: %d suspensions", ErrFull, MaxSuspensions)
	}
	if found {
		if until := s.people.suspensions[i].Until; until == 0 || x.Until != 0 && x.Until <= until {
			return fmt.Errorf("%w: %s is already suspended for longer", ErrExists, x.Principal)
		}
	}
	return nil
}

func (s *State) foldRestore(f *Fact, r *memberReader) error {
	x, err := readSuspension(f, r)
	if err != nil {
		return err
	}
	if judge := r.text("judge"); r.err != nil || judge != f.Principal {
		return fmt.Errorf("judge is %.80q, the entry's principal is %.80q", judge, f.Principal)
	}
	if f.Principal == x.Principal || !s.judges(f.Principal, f.Kind) {
		return fmt.Errorf("%w: %.80s cannot lift the suspension of %s", ErrNotAllowed, f.Principal, x.Principal)
	}
	i, found := slices.BinarySearchFunc(s.people.suspensions, x, compareSuspensions)
	if !found {
		return fmt.Errorf("%w: %s is not suspended from %s", ErrUnknown, x.Principal, cmp.Or(x.Scope(), "everything"))
	}
	s.people.suspensions = slices.Delete(slices.Clone(s.people.suspensions), i, i+1)
	return nil
}

// dropEnded removes the suspensions and tokens that have ended.
func (s *State) dropEnded() {
	ended := func(x Suspension) bool { return s.past(x.Until) }
	expired := func(t Token) bool { return s.past(t.Expires) }
	if slices.ContainsFunc(s.people.suspensions, ended) {
		s.people.suspensions = slices.DeleteFunc(slices.Clone(s.people.suspensions), ended)
	}
	if slices.ContainsFunc(s.people.tokens, expired) {
		s.people.tokens = slices.DeleteFunc(slices.Clone(s.people.tokens), expired)
	}
}

// hex reads bytes in lower-case hexadecimal. It returns none if the member is absent.
func (r *memberReader) hex(name string) []byte {
	text := r.text(name)
	b, err := hex.DecodeString(text)
	if err == nil && hex.EncodeToString(b) != text {
		err = errors.New("not in lower case")
	}
	r.fail(name, err)
	return b
}

func (r *memberReader) bytes32(name string) (v [32]byte) {
	b := r.hex(name)
	if len(b) != len(v) {
		r.fail(name, fmt.Errorf("%d bytes, want %d", len(b), len(v)))
	}
	copy(v[:], b)
	return v
}

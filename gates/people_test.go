package gates_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/kit/property"
)

const town = "00112233445566778899aabbccddeeff"

// private returns the private key that a name stands for.
func private(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func public(name string) [32]byte { return [32]byte(private(name).Public().(ed25519.PublicKey)) }

func keyID(name string) string { return gates.KeyID(public(name)) }

func texts[T any](t testing.TB, list ...T) [][]byte {
	var all [][]byte
	for _, e := range list {
		all = append(all, marshal(t, e))
	}
	return all
}

func firstGrants() []gates.FirstGrant {
	return []gates.FirstGrant{
		{Principal: "olga", Role: gates.Operator},
		{Principal: "omar", Role: gates.Operator, Scope: "workspace=prod"},
		{Principal: "anna", Role: gates.Approver},
		{Principal: "abel", Role: gates.Approver},
		{Principal: "lena", Role: gates.Legislator},
		{Principal: "luis", Role: gates.Legislator},
		{Principal: "jane", Role: gates.Judge},
		{Principal: "joel", Role: gates.Judge},
		{Principal: "sven", Role: gates.Submitter, Scope: "workspace=prod kind=agent source=ci"},
		{Principal: "rosa", Role: gates.Reader, Scope: "workspace=prod"},
	}
}

// founded returns the state of a chain with principals, under an environment's policy.
func founded(t testing.TB, env gates.Environment, more ...gates.FirstGrant) gates.State {
	t.Helper()
	p := builtIn(t, env)
	s, err := gates.NewState(hash).Found(p, texts(t, append(firstGrants(), more...)...),
		texts(t, gates.FirstKey{Principal: "anna", PublicKey: hexOf(public("anna"))}, gates.FirstKey{Principal: "abel", PublicKey: hexOf(public("abel"))}, gates.FirstKey{Principal: "jane", PublicKey: hexOf(public("jane"))}),
		texts(t, gates.FirstToken{ID: "olgatoken", Principal: "olga", Hash: hexOf(gates.TokenHash("olgatoken", "secret"))}))
	if err != nil {
		t.Fatal(err)
	}
	return fold(t, s, "system", catalog.KindGovernanceGenesis, gates.GenesisPayload(p, hash))
}

func hexOf(b [32]byte) string { return hex.EncodeToString(b[:]) }

// now is the time of the tests' entries.
var now = time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC).UnixNano()

type act struct {
	by      string
	kind    string
	payload any
	subject string
	asked   bool
}

func (a act) on(t testing.TB, s gates.State) (gates.State, error) {
	return s.Fold(gates.Fact{
		ChainID: town, Sequence: 7, Time: now, Workspace: "system", Kind: a.kind, Subject: a.subject, Principal: a.by, Payload: marshal(t, a.payload), Asked: a.asked,
	})
}

func grant(by, to string, role gates.Role, scope string) act {
	return act{by: by, kind: catalog.KindAuthGrant, subject: gates.RoleSubject(role, to), payload: catalog.AuthGrant{Principal: to, Role: string(role), Scope: scope, GrantedBy: by}}
}

func revoke(by, from string, role gates.Role, scope string) act {
	return act{by: by, kind: catalog.KindAuthRevoke, subject: gates.RoleSubject(role, from), payload: catalog.AuthRevoke{Principal: from, Role: string(role), Scope: scope, RevokedBy: by}}
}

func issue(by, id, to string, ttl int64) act {
	return act{by: by, kind: catalog.KindAuthTokenIssue, subject: gates.TokenSubject(to), payload: catalog.AuthTokenIssue{
		TokenID: id, AgentID: to, CredentialName: "ci of " + to, TTLSecs: ttl, TokenHash: hexOf(gates.TokenHash(id, "s")),
	}}
}

func end(by, id string) act {
	return act{by: by, kind: catalog.KindAuthTokenRevoke, subject: gates.TokenSubject(id), payload: catalog.AuthTokenRevoke{TokenID: id}}
}

// register registers a key, which signs its own proof. The key voucher vouches for it,
// unless voucher is "".
func register(by, of, key, voucher string) act {
	p := catalog.AuthKeyRegister{
		Principal: of, KeyID: keyID(key), PublicKey: hexOf(public(key)),
		Proof: hex.EncodeToString(ed25519.Sign(private(key), gates.KeyMessage(town, of, public(key), keyID(key)))),
	}
	if voucher != "" {
		p.VoucherID = keyID(voucher)
		p.VoucherProof = hex.EncodeToString(ed25519.Sign(private(voucher), gates.KeyMessage(town, of, public(key), p.VoucherID)))
	}
	return act{by: by, kind: catalog.KindAuthKeyRegister, payload: p}
}

func disown(by, of, key string) act {
	return act{by: by, kind: catalog.KindAuthKeyRevoke, payload: catalog.AuthKeyRevoke{Principal: of, KeyID: keyID(key)}}
}

func suspend(by, who, scope, rule string, until int64) act {
	return act{by: by, kind: catalog.KindAuthSuspend, payload: catalog.AuthSuspend{Principal: who, Scope: scope, Rule: rule, Until: until}}
}

func restore(by, who, scope string) act {
	return act{by: by, kind: catalog.KindAuthRestore, payload: catalog.AuthRestore{Principal: who, Scope: scope, Judge: by}}
}

// after folds acts that must succeed.
func after(t testing.TB, s gates.State, acts ...act) gates.State {
	t.Helper()
	for _, a := range acts {
		next, err := a.on(t, s)
		if err != nil {
			t.Fatal(err)
		}
		if next.Revision() != s.Revision()+1 {
			t.Fatalf("%s does not move the revision", a.kind)
		}
		s = next
	}
	return s
}

func TestOpenChain(t *testing.T) {
	s := genesis(t, gates.Production)
	if !s.Open() || !s.Holds("local", gates.Operator, "prod", "a.b", "") || !s.Has("x", gates.Judge) || len(s.Grants()) != 0 {
		t.Error("a chain without grants does not let everybody do everything")
	}
	if _, err := grant("local", "anna", gates.Reader, "").on(t, s); !errors.Is(err, gates.ErrOpen) {
		t.Errorf("a grant in an open chain: %v", err)
	}
	if s := founded(t, gates.Production); s.Open() || s.Holds("local", gates.Reader, "prod", "", "") || s.Has("local", gates.Reader) {
		t.Error("a chain with grants lets local in")
	}
}

func TestHolds(t *testing.T) {
	s := founded(t, gates.Production)
	for _, test := range []struct {
		who                     string
		role                    gates.Role
		workspace, kind, source string
		want                    bool
	}{
		{"sven", gates.Submitter, "prod", "agent.spawn", "ci", true},
		{"sven", gates.Submitter, "prod", "agent", "ci", true},
		{"sven", gates.Submitter, "prod", "agents.spawn", "ci", false},
		{"sven", gates.Submitter, "prod", "tool.execute", "ci", false},
		{"sven", gates.Submitter, "prod", "", "ci", false},
		{"sven", gates.Submitter, "prod", "agent.spawn", "laptop", false},
		{"sven", gates.Submitter, "test", "agent.spawn", "ci", false},
		{"sven", gates.Submitter, "", "agent.spawn", "ci", false},
		{"sven", gates.Reader, "prod", "agent.spawn", "ci", false},
		{"rosa", gates.Reader, "prod", "any.thing", "any", true},
		{"olga", gates.Operator, "", "", "", true},
		{"nobody", gates.Reader, "prod", "", "", false},
		{"", gates.Reader, "", "", "", false},
	} {
		if got := s.Holds(test.who, test.role, test.workspace, test.kind, test.source); got != test.want {
			t.Errorf("%+v: %t", test, got)
		}
	}
}

// TestPeopleRefuses checks that everything that is forbidden has its own error.
func TestPeopleRefuses(t *testing.T) {
	static, dynamic := founded(t, gates.Production), founded(t, gates.Staging)
	forged := register("sven", "sven", "sven", "")
	forged.payload = func() any {
		p := forged.payload.(catalog.AuthKeyRegister)
		p.Proof = hex.EncodeToString(ed25519.Sign(private("anna"), gates.KeyMessage(town, "sven", public("sven"), keyID("sven"))))
		return p
	}()
	elsewhere := register("sven", "sven", "sven", "")
	elsewhere.payload = func() any {
		p := elsewhere.payload.(catalog.AuthKeyRegister)
		p.Proof = hex.EncodeToString(ed25519.Sign(private("sven"), gates.KeyMessage("another chain", "sven", public("sven"), keyID("sven"))))
		return p
	}()
	posed := grant("rosa", "rosa", gates.Operator, "")
	posed.payload = catalog.AuthGrant{Principal: "rosa", Role: "operator", GrantedBy: "olga"}
	everybodys := register("sven", "sven", "sven", "")
	everybodys.payload = catalog.AuthKeyRegister{
		Principal: "sven", KeyID: gates.KeyID([32]byte{1}), PublicKey: hexOf([32]byte{1}), Proof: "01" + strings.Repeat("00", 63), // this signature is valid for any message
	}
	soon := now + int64(time.Hour)
	for _, test := range []struct {
		name  string
		state gates.State
		act   act
		want  error
	}{
		{"beyond the granter's scope", dynamic, grant("omar", "rosa", gates.Submitter, ""), gates.ErrNotAllowed},
		{"into another workspace", dynamic, grant("omar", "rosa", gates.Submitter, "workspace=test"), gates.ErrNotAllowed},
		{"by no operator", dynamic, grant("anna", "rosa", gates.Reader, "workspace=prod"), gates.ErrNotAllowed},
		{"in another's name", dynamic, posed, gates.ErrFold},
		{"to oneself", dynamic, grant("olga", "olga", gates.Judge, ""), gates.ErrNotAllowed},
		{"a judge's role to a legislator", static, grant("olga", "lena", gates.Judge, ""), gates.ErrSeparation},
		{"twice", dynamic, grant("olga", "rosa", gates.Reader, "workspace=prod"), gates.ErrExists},
		{"an unknown role", dynamic, grant("olga", "rosa", "king", ""), gates.ErrFold},
		{"a scope in another form", dynamic, grant("olga", "rosa", gates.Reader, "kind=a workspace=b"), gates.ErrFold},
		{"to a node", dynamic, grant("olga", "node:x", gates.Reader, ""), gates.ErrFold},

		{"revoke by another branch", dynamic, revoke("olga", "jane", gates.Judge, ""), gates.ErrBranch},
		{"the last operator of everything", founded(t, gates.Development), revoke("olga", "olga", gates.Operator, ""), gates.ErrLastHolder},
		{"revoke what is not there", dynamic, revoke("olga", "rosa", gates.Reader, ""), gates.ErrUnknown},
		{"revoke beyond scope", dynamic, revoke("omar", "anna", gates.Approver, ""), gates.ErrNotAllowed},

		{"a token by no operator", dynamic, issue("anna", "token001", "anna", 0), gates.ErrNotAllowed},
		{"a token of more than one has", dynamic, issue("omar", "token001", "olga", 0), gates.ErrNotAllowed},
		{"a token's id twice", dynamic, issue("olga", "olgatoken", "rosa", 0), gates.ErrExists},
		{"a token's bad id", dynamic, issue("olga", "Token 1", "rosa", 0), gates.ErrFold},
		{"revoke another's token", dynamic, end("rosa", "olgatoken"), gates.ErrNotAllowed},
		{"revoke no token", dynamic, end("olga", "token001"), gates.ErrUnknown},

		{"a key under another name", dynamic, register("sven", "sven", "anna", ""), gates.ErrKeyTaken},
		{"a revoked key under another name", after(t, dynamic, disown("anna", "anna", "anna")), register("sven", "sven", "anna", ""), gates.ErrKeyTaken},
		{"a key that one has not", dynamic, forged, gates.ErrKeyProof},
		{"a key of small order", dynamic, everybodys, gates.ErrKeyProof},
		{"a proof for another chain", dynamic, elsewhere, gates.ErrKeyProof},
		{"another's key", dynamic, register("olga", "sven", "sven", ""), gates.ErrNotAllowed},
		{"a second key without a word", dynamic, register("anna", "anna", "anna2", ""), gates.ErrKeyProof},
		{"a second key after the first was revoked", after(t, dynamic, disown("anna", "anna", "anna")), register("anna", "anna", "anna2", ""), gates.ErrKeyProof},
		{"a revoked key's word", after(t, dynamic, disown("anna", "anna", "anna")), register("anna", "anna", "anna2", "anna"), gates.ErrKeyProof},
		{"its own word", dynamic, register("anna", "anna", "anna2", "anna2"), gates.ErrKeyProof},
		{"a stranger's word", after(t, dynamic, register("sven", "sven", "sven", "")), register("anna", "anna", "anna2", "sven"), gates.ErrKeyProof},
		{"a judge's name without his key", dynamic, register("joel", "sven", "sven", ""), gates.ErrKeyProof},
		{"revoke another's key", dynamic, disown("olga", "anna", "anna"), gates.ErrNotAllowed},
		{"a judge by an operator alone", dynamic, grant("olga", "rosa", gates.Judge, ""), gates.ErrBranch},
		{"revoke a key by a suspended judge", after(t, dynamic, suspend("joel", "jane", "", "", 0)), disown("jane", "anna", "anna"), gates.ErrNotAllowed},
		{"revoke a key twice", after(t, dynamic, disown("jane", "anna", "anna")), disown("jane", "anna", "anna"), gates.ErrUnknown},

		{"suspend by no judge", dynamic, suspend("olga", "rosa", "", "", soon), gates.ErrNotAllowed},
		{"suspend by no rule", dynamic, suspend("cluster", "rosa", "", "", soon), gates.ErrNotAllowed},
		{"suspend the last of a branch", after(t, dynamic, suspend("jane", "joel", "", "", 0)), suspend("cluster", "jane", "", "r.s", soon), gates.ErrLastHolder},
		{"suspend until yesterday", dynamic, suspend("jane", "rosa", "", "", now-1), gates.ErrFold},
		{"suspend for less", after(t, dynamic, suspend("jane", "rosa", "", "", soon)), suspend("jane", "rosa", "", "", soon-1), gates.ErrExists},
		{"lift one's own suspension", after(t, dynamic, suspend("jane", "joel", "", "", 0)), restore("joel", "joel", ""), gates.ErrNotAllowed},
		{"lift by no judge", after(t, dynamic, suspend("jane", "rosa", "", "", 0)), restore("olga", "rosa", ""), gates.ErrNotAllowed},
		{"lift what is not there", dynamic, restore("jane", "rosa", ""), gates.ErrUnknown},
		{"grant while suspended", after(t, dynamic, suspend("jane", "olga", "workspace=system gate=auth.grant", "", soon)), grant("olga", "rosa", gates.Reader, ""), gates.ErrNotAllowed},
	} {
		before := encode(t, test.state)
		next, err := test.act.on(t, test.state)
		if !errors.Is(err, test.want) || !errors.Is(err, gates.ErrFold) {
			t.Errorf("%s: %v, want %v", test.name, err, test.want)
		}
		if !bytes.Equal(encode(t, next), before) {
			t.Errorf("%s: the state changed", test.name)
		}
	}
}

func TestPeopleChange(t *testing.T) {
	s := founded(t, gates.Staging)
	s = after(t, s,
		grant("omar", "nina", gates.Submitter, "workspace=prod kind=tool"),
		issue("omar", "token001", "nina", 3600),
		register("nina", "nina", "nina", ""),
		register("nina", "nina", "nina2", "nina"), // the old key vouches for it
		register("anna", "anna", "anna2", "jane"), // a judge's key vouches for it
		register("jane", "sven", "sven", "jane"),  // a judge also registers it
		disown("jane", "nina", "nina"),
		revoke("joel", "joel", gates.Judge, ""),
	)
	if !s.Holds("nina", gates.Submitter, "prod", "tool.execute", "x") || s.Has("joel", gates.Judge) {
		t.Errorf("grants %+v", s.Grants())
	}
	token, ok := s.Token("token001")
	if want := (gates.Token{
		ID: "token001", Principal: "nina", Name: "ci of nina", Hash: gates.TokenHash("token001", "s"),
		Expires: now + int64(time.Hour), Sequence: 7, By: "omar",
	}); !ok || token != want {
		t.Errorf("token %+v", token)
	}
	if k, ok := s.Key(keyID("nina")); !ok || !k.Revoked || k.Principal != "nina" || k.Public != public("nina") {
		t.Errorf("key %+v", k)
	}
	if k, ok := s.Key(keyID("nina2")); !ok || k.Revoked {
		t.Errorf("key %+v", k)
	}

	// A rule suspends a principal at one gate in one workspace.
	s = after(t, s, suspend("cluster", "nina", "workspace=prod gate=tool.execute", "rate.limit", now+1))
	if s.Holds("nina", gates.Submitter, "prod", "tool.execute", "x") || !s.Holds("nina", gates.Submitter, "prod", "tool.result", "x") ||
		!s.Suspended("nina", "prod", "tool.execute") || s.Suspended("nina", "test", "tool.execute") || s.Suspended("sven", "prod", "tool.execute") {
		t.Errorf("suspensions %+v", s.Suspensions())
	}
	s = after(t, s, restore("jane", "nina", "workspace=prod gate=tool.execute"), end("nina", "token001"))
	if !s.Holds("nina", gates.Submitter, "prod", "tool.execute", "x") {
		t.Error("the judge's word does not lift a suspension")
	}
	if _, ok := s.Token("token001"); ok {
		t.Error("a revoked token is there")
	}
	if err := s.Separated(); err != nil {
		t.Error(err)
	}
	s = founded(t, gates.Staging, gates.FirstGrant{Principal: "lena", Role: gates.Judge})
	if err := s.Separated(); !errors.Is(err, gates.ErrSeparation) {
		t.Errorf("under dynamic separation: %v", err)
	}
}

func TestFoundRefuses(t *testing.T) {
	all := firstGrants()
	without := func(role gates.Role) []gates.FirstGrant {
		return slices.DeleteFunc(slices.Clone(all), func(g gates.FirstGrant) bool { return g.Role == role })
	}
	key := marshal(t, gates.FirstKey{Principal: "anna", PublicKey: hexOf(public("anna"))})
	for name, test := range map[string]struct {
		grants [][]byte
		keys   [][]byte
		tokens [][]byte
	}{
		"no operator":       {grants: texts(t, without(gates.Operator)...)},
		"no judge":          {grants: texts(t, without(gates.Judge)...)},
		"two branches":      {grants: texts(t, append(slices.Clone(all), gates.FirstGrant{Principal: "jane", Role: gates.Approver})...)},
		"a grant twice":     {grants: texts(t, append(slices.Clone(all), all[0])...)},
		"keys alone":        {keys: [][]byte{key}},
		"a key twice":       {grants: texts(t, all...), keys: [][]byte{key, key}},
		"an unknown member": {grants: append(texts(t, all...), json.RawMessage(`{"principal":"a","role":"reader","until":1}`))},
		"everybody's key":   {grants: texts(t, all...), keys: texts(t, gates.FirstKey{Principal: "anna", PublicKey: hexOf([32]byte{1})})},
		"a short hash":      {grants: texts(t, all...), tokens: [][]byte{[]byte(`{"id":"token001","principal":"a","hash":"00"}`)}},
	} {
		p := builtIn(t, gates.Production)
		if s, err := gates.NewState(hash).Found(p, test.grants, test.keys, test.tokens); err == nil || !s.Open() {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestScope(t *testing.T) {
	for _, text := range []string{"", "workspace=prod", "kind=agent", "workspace=prod kind=agent.spawn source=https://ci/a=b"} {
		if s, err := gates.ParseScope(text); err != nil || s.String() != text {
			t.Errorf("%q: %+v, %v", text, s, err)
		}
	}
	for _, text := range []string{" ", "prod", "workspace=", "workspace=Prod", "kind=a.", "workspace=a  kind=b", "kind=a workspace=b", "workspace=a ", "source=a b"} {
		if s, err := gates.ParseScope(text); err == nil {
			t.Errorf("%q: %+v", text, s)
		}
	}
}

// TestPeopleEncoding folds random changes, many of which are rejected, and checks that the
// state can be decoded again.
func TestPeopleEncoding(t *testing.T) {
	names := []string{"olga", "omar", "anna", "lena", "jane", "joel", "sven"}
	first := founded(t, gates.Staging)
	property.Check(t, func(r *rapid.T) {
		s := first
		name := rapid.SampledFrom(names)
		scope := rapid.SampledFrom([]string{"", "workspace=prod", "workspace=prod kind=agent"})
		for i := range rapid.IntRange(0, 12).Draw(r, "changes") {
			by, who, role := name.Draw(r, "by"), name.Draw(r, "who"), rapid.SampledFrom(gates.Roles()).Draw(r, "role")
			changes := []act{
				grant(by, who, role, scope.Draw(r, "scope")), revoke(by, who, role, scope.Draw(r, "scope")),
				issue(by, "token00"+string(rune('0'+i%10)), who, int64(i)), end(by, "token001"),
				register(by, who, who+string(rune('0'+i%10)), by), disown(by, who, who),
				suspend(by, who, "", "", now+int64(i)+1), restore(by, who, ""),
			}
			if next, err := rapid.SampledFrom(changes).Draw(r, "change").on(t, s); err == nil {
				s = next
			}
		}
		b := encode(t, s)
		got, err := gates.DecodeState(slices.Clone(b), hash)
		if err != nil {
			r.Fatal(err)
		}
		if diff := gocmp.Diff(
			[]any{s.Grants(), s.Keys(), s.Tokens(), s.Suspensions()}, []any{got.Grants(), got.Keys(), got.Tokens(), got.Suspensions()},
			gocmp.Transformer("empty", func(l []gates.Suspension) int { return len(l) })); diff != "" || !bytes.Equal(encode(t, got), b) {
			r.Fatalf("it does not come back: %s", diff)
		}
		if !slices.ContainsFunc(s.Grants(), func(g gates.Grant) bool { return g.Role == gates.Operator && g.Scope == gates.Scope{} }) {
			r.Fatal("nobody is left who could grant")
		}
	})
	golden(t, "state_people.bin", encode(t, after(t, first, suspend("jane", "rosa", "workspace=prod", "", now+1), register("sven", "sven", "sven", ""))))
}

// FuzzFoldPeople checks that no payload breaks the fold, and that the state after an accepted
// one can be decoded.
func FuzzFoldPeople(f *testing.F) {
	s := founded(f, gates.Staging)
	kinds := []string{
		catalog.KindAuthGrant, catalog.KindAuthRevoke, catalog.KindAuthTokenIssue, catalog.KindAuthTokenRevoke,
		catalog.KindAuthKeyRegister, catalog.KindAuthKeyRevoke, catalog.KindAuthSuspend, catalog.KindAuthRestore,
	}
	for _, a := range []act{
		grant("olga", "nina", gates.Submitter, "workspace=prod"), revoke("olga", "sven", gates.Submitter, "workspace=prod kind=agent source=ci"),
		issue("olga", "token001", "nina", 1), end("olga", "olgatoken"), register("sven", "sven", "sven", ""), disown("jane", "anna", "anna"),
		suspend("jane", "rosa", "", "", 0), restore("jane", "rosa", ""),
	} {
		f.Add(uint8(slices.Index(kinds, a.kind)), a.by, marshal(f, a.payload))
	}
	f.Fuzz(func(t *testing.T, kind uint8, by string, payload []byte) {
		next, err := s.Fold(gates.Fact{ChainID: town, Time: now, Workspace: "system", Kind: kinds[int(kind)%len(kinds)], Principal: by, Payload: payload})
		if err != nil {
			return
		}
		if _, err := gates.DecodeState(encode(t, next), hash); err != nil {
			t.Fatalf("folded, and not decoded: %v", err)
		}
	})
}

// TestTokenID checks that an entry's credential has room for the longest token ID.
func TestTokenID(t *testing.T) {
	longest := strings.Repeat("a", chain.MaxCredential-len("token:"))
	if !gates.ValidTokenID(longest) || gates.ValidTokenID(longest+"a") || gates.ValidTokenID("A2345678") || gates.ValidTokenID("a234567") {
		t.Errorf("%d characters are the most, 8 the least", len(longest))
	}
}

// TestCertificateToken checks that the hash is plain SHA-256, as openssl prints it.
func TestCertificateToken(t *testing.T) {
	id, hash := gates.CertificateToken([]byte("abc"))
	if id != "certba7816bf8f01cfea" || !gates.ValidTokenID(id) || hexOf(hash) != "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" {
		t.Errorf("%s, %x", id, hash)
	}
}

// TestCheckChange checks that a change without any effect is an error that suggests the right name.
func TestCheckChange(t *testing.T) {
	suspension := func(who, scope string) act {
		return act{kind: catalog.KindAuthSuspend, payload: catalog.AuthSuspend{Principal: who, Scope: scope}}
	}
	for _, test := range []struct {
		env  gates.Environment
		act  act
		want string // "" means none
	}{
		{gates.Production, suspension("sven", "workspace=any gate=tool.execute"), ""},
		{gates.Production, suspension("sven", "gate=tool.exec"), "the nearest is tool.execute"},
		{gates.Production, suspension("swen", ""), "the nearest is sven"},
		{gates.Production, register("jane", "sven", "new", "jane"), ""},
		{gates.Production, register("jane", "swen", "new", "jane"), "the nearest is sven"},
		{gates.Production, grant("olga", "newcomer", gates.Reader, "kind=agent"), ""},
		{gates.Production, grant("olga", "newcomer", gates.Reader, "kind=agent.spawn"), ""},
		{gates.Production, grant("olga", "newcomer", gates.Reader, "kind=agnt"), "the nearest is agent"},
		{gates.Development, grant("olga", "newcomer", gates.Reader, "kind=agnt"), ""},
		{gates.Production, issue("olga", "newcomers1", "newcomer", 0), ""},
	} {
		err := founded(t, test.env).Check(test.act.kind, marshal(t, test.act.payload), now)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s %+v: %v, want %q", test.act.kind, test.act.payload, err, test.want)
		}
	}
}

// BenchmarkSubmitted measures what a voter checks for each event before it cosigns.
func BenchmarkSubmitted(b *testing.B) {
	for _, submitters := range []int{1, 1000} {
		b.Run(fmt.Sprintf("submitters=%d", submitters), func(b *testing.B) {
			var grants []gates.FirstGrant
			var events []gates.Event
			for i := range submitters {
				who := fmt.Sprint("ci-", i)
				grants = append(grants, gates.FirstGrant{Principal: who, Role: gates.Submitter, Scope: "workspace=prod"})
				events = append(events, gates.Event{Workspace: "prod", Source: "ci", Kind: catalog.KindToolExecute, Principal: who})
			}
			s := founded(b, gates.Production, grants...)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if err := s.Submitted(&events[i%submitters]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

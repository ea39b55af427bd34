package fsm_test

import (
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

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// keyOf returns the private key of a principal, derived from its name.
func keyOf(who string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(who))
	return ed25519.NewKeyFromSeed(seed[:])
}

// people adds principals for every role to a genesis document, and keys for those who decide
// requests.
func people(t tb, g *fsm.Genesis) {
	t.Helper()
	for _, grant := range []gates.FirstGrant{
		{Principal: "olga", Role: gates.Operator}, {Principal: "anna", Role: gates.Approver}, {Principal: "abel", Role: gates.Approver},
		{Principal: "lena", Role: gates.Legislator}, {Principal: "luis", Role: gates.Legislator},
		{Principal: "jane", Role: gates.Judge}, {Principal: "joel", Role: gates.Judge}, {Principal: "sven", Role: gates.Submitter},
		{Principal: "anna", Role: gates.Submitter}, {Principal: "jane", Role: gates.Submitter},
	} {
		b, err := json.Marshal(grant)
		if err != nil {
			t.Fatalf("%v", err)
		}
		g.Grants = append(g.Grants, b)
	}
	for _, who := range deciders {
		b, err := json.Marshal(gates.FirstKey{Principal: who, PublicKey: hex.EncodeToString(keyOf(who).Public().(ed25519.PublicKey))})
		if err != nil {
			t.Fatalf("%v", err)
		}
		g.Keys = append(g.Keys, b)
	}
}

// deciders lists the principals with keys.
var deciders = []string{"abel", "anna", "jane", "joel", "lena", "luis"}

// governed returns a replica whose chain names principals.
func governed(t tb, env gates.Environment, rules ...gates.Rule) (*replica, *history) {
	t.Helper()
	h := newHistory(t)
	h.rules, h.governed = rules, true
	return h.begin(env), h
}

// TestCriticalRuleSuspends checks that the state machine seals a suspension after the denial.
// Events that were evaluated before it are stale.
func TestCriticalRuleSuspends(t *testing.T) {
	r, h := governed(t, gates.Development, gates.Rule{ID: "no.bad", Branch: gates.Judicial, Severity: gates.Critical, When: `subject == "bad"`})
	v := r.View()
	event := func(id, subject string) fsm.Proposal {
		p := h.event(id, `{"tool":"t"}`)
		p.Kind, p.Subject, p.Principal = "tool.execute", subject, "sven"
		h.judge(v, &p)
		return p
	}
	rs := r.results(h.batch(v.Revision(), event("a", "bad"), event("b", "good")))
	if rs[0].Status != fsm.DeniedNow || rs[1].Status != fsm.Stale {
		t.Fatalf("%+v", rs)
	}
	state := r.View().Gates()
	if !state.Suspended("sven", "app", catalog.GateToolExecute) || state.Suspended("sven", "app", catalog.GateToolSign) || state.Suspended("sven", "other", catalog.GateToolExecute) {
		t.Errorf("suspensions: %+v", state.Suspensions())
	}
	rec, err := r.store.Record(rs[0].Sequence + 1)
	if err != nil {
		t.Fatal(err)
	}
	hdr, err := chain.DecodeHeader(rec.Header)
	if err != nil || hdr.Kind != catalog.KindAuthSuspend || hdr.Principal != "cluster" || len(hdr.Causes) != 1 || hdr.Causes[0] != rs[0].Sequence {
		t.Errorf("%+v, %v", hdr, err)
	}
	r.verify()
	// Nobody else can write such an entry.
	p := h.system(r.View(), "forged", catalog.KindAuthSuspend, `{"principal":"sven","scope":"","rule":"no.bad","until":0}`)
	p.Principal = "node:n1"
	if got := r.results(h.batch(r.View().Revision(), p))[0]; got.Status != fsm.Refused {
		t.Errorf("a leader's own suspension: %+v", got)
	}
	r.verify()
}

// TestGovernanceMovesBetween checks that an event is evaluated again if governance changes between
// its evaluation and its commit.
func TestGovernanceMovesBetween(t *testing.T) {
	stricter, err := gates.BuiltIn(gates.Staging)
	if err != nil {
		t.Fatal(err)
	}
	r, _ := governed(t, gates.Development)
	amendment, err := json.Marshal(r.View().Gates().AmendPayload(&stricter, "stricter"))
	if err != nil {
		t.Fatal(err)
	}
	for name, move := range map[string]struct{ by, kind, subject, payload string }{
		"amendment":  {"lena", catalog.KindGovernanceAmend, "", string(amendment)},
		"revocation": {"olga", catalog.KindAuthRevoke, "approver anna", `{"principal":"anna","role":"approver","scope":"","revoked_by":"olga"}`},
		"suspension": {"jane", catalog.KindAuthSuspend, "", `{"principal":"sven","scope":"","rule":"","until":0}`},
	} {
		r, h := governed(t, gates.Development)
		v := r.View()
		late := h.gated(v, "late", 0)
		p := h.system(v, "move", move.kind, move.payload)
		p.Principal, p.Subject = move.by, move.subject
		if got := r.results(h.batch(v.Revision(), p))[0]; got.Status != fsm.Appended {
			t.Fatalf("%s: %+v", name, got)
		}
		if got := r.results(h.batch(v.Revision(), late))[0]; got.Status != fsm.Stale {
			t.Errorf("%s: %+v", name, got)
		}
		r.verify()
	}
}

// change is a governance change. The state machine must refuse it with the error want, if there is
// one.
type change struct {
	by, credential, kind, subject, payload string
	want                                   error
}

// changes applies governance changes to a replica, and checks that a leader can predict each
// outcome.
func (h *history) changes(r *replica, changes ...change) {
	h.t.Helper()
	for i, c := range changes {
		v := r.View()
		p := h.system(v, fmt.Sprintf("%d-%d", v.Head().Size, i), c.kind, c.payload)
		p.Principal, p.Credential, p.Subject = c.by, c.credential, c.subject
		if _, err := v.After(&p, h.stamp); !errors.Is(err, c.want) {
			h.t.Errorf("change %d is foreseen to end in %v, want %v", i, err, c.want)
		}
		if errors.Is(c.want, gates.ErrLastHolder) {
			continue // the leader doesn't propose it
		}
		if got := r.results(h.batch(v.Revision(), p))[0]; !errors.Is(got.Err, c.want) || (got.Status == fsm.Appended) != (c.want == nil) {
			h.t.Errorf("change %d: %+v, want %v", i, got, c.want)
		}
	}
	r.verify()
}

func issued(by, id, to string, ttl int) change {
	return change{by: by, kind: catalog.KindAuthTokenIssue, subject: gates.TokenSubject(to), payload: fmt.Sprintf(
		`{"token_id":%q,"credential_name":"","agent_id":%q,"ttl_secs":%d,"token_hash":%q}`, id, to, ttl, strings.Repeat("00", 32))}
}

func ended(by, id string) change {
	return change{by: by, kind: catalog.KindAuthTokenRevoke, subject: gates.TokenSubject(id), payload: fmt.Sprintf(`{"token_id":%q}`, id)}
}

func granted(by, to, role, scope string) change {
	return change{by: by, kind: catalog.KindAuthGrant, subject: role + " " + to, payload: fmt.Sprintf(
		`{"principal":%q,"role":%q,"scope":%q,"granted_by":%q}`, to, role, scope, by)}
}

func revoked(by, from, role, scope string) change {
	return change{by: by, kind: catalog.KindAuthRevoke, subject: role + " " + from, payload: fmt.Sprintf(
		`{"principal":%q,"role":%q,"scope":%q,"revoked_by":%q}`, from, role, scope, by)}
}

// but returns a change that must be refused with the given error.
func (c change) but(want error) change {
	c.want = want
	return c
}

// TestLastWayIn checks that at least one principal who can grant everything can always
// authenticate.
func TestLastWayIn(t *testing.T) {
	r, h := governed(t, gates.Development)
	h.changes(r,
		issued("olga", "olgatoken", "olga", 0),
		issued("olga", "sventoken", "sven", 0),
		ended("olga", "olgatoken").but(gates.ErrLastHolder),
		granted("olga", "olgs", "operator", ""),
		revoked("olga", "olga", "operator", "").but(gates.ErrLastHolder),
		ended("olga", "sventoken"),
		issued("olga", "forawhile", "olgs", 3600),
		ended("olga", "olgatoken"),
		ended("olga", "forawhile").but(gates.ErrLastHolder),
		revoked("olga", "olga", "operator", ""),
	)
}

// TestTokensGiveNoMore covers issuers who keep a copy of a token. While the token is valid, its
// principal can't get a role that the issuer could not grant, and can't register a key with it.
func TestTokensGiveNoMore(t *testing.T) {
	r, h := governed(t, gates.Development)
	register := func(credential string) change {
		key := keyOf("nina")
		public := [32]byte(key.Public().(ed25519.PublicKey))
		id := gates.KeyID(public)
		proof := ed25519.Sign(key, gates.KeyMessage(r.View().Genesis().ChainID.String(), "nina", public, id))
		return change{by: "nina", credential: credential, kind: catalog.KindAuthKeyRegister, payload: fmt.Sprintf(
			`{"principal":"nina","key_id":%q,"public_key":"%x","proof":"%x"}`, id, public, proof)}
	}
	h.changes(r,
		granted("olga", "omar", "operator", "workspace=app"),
		issued("omar", "ninatoken", "nina", 0),
		granted("olga", "nina", "judge", "").but(gates.ErrTokenKept),
		granted("olga", "nina", "reader", "workspace=prod").but(gates.ErrTokenKept),
		granted("olga", "nina", "reader", "workspace=app"), // omar could grant this, too
		register("token:ninatoken").but(gates.ErrKeyProof),
		register("token:notthere1").but(gates.ErrKeyProof), // as if it had just been revoked
		// What matters is what the issuer could grant at the time.
		revoked("olga", "omar", "operator", "workspace=app"),
		granted("olga", "nina", "submitter", "workspace=app kind=agent"),
		granted("olga", "nina", "judge", "").but(gates.ErrTokenKept),
		issued("olga", "another01", "nina", 0),
		ended("olga", "ninatoken"),
		granted("olga", "nina", "judge", ""),
		register("token:another01"),
	)
	// A token that has expired by then doesn't matter.
	h.changes(r,
		granted("olga", "omar", "operator", "workspace=app"),
		issued("omar", "forawhile", "rosa", 1),
		granted("olga", "rosa", "reader", "").but(gates.ErrTokenKept),
	)
	h.stamp += int64(2 * time.Second)
	h.changes(r, granted("olga", "rosa", "reader", ""))
}

// TestScopedJudge checks that a judge of one workspace can't revoke tokens, which are valid
// everywhere.
func TestScopedJudge(t *testing.T) {
	r, h := governed(t, gates.Development)
	h.changes(r,
		granted("olga", "jack", "judge", "workspace=app"),
		issued("olga", "sventoken", "sven", 0),
		ended("jack", "sventoken").but(gates.ErrNotAllowed),
		ended("jane", "sventoken"),
	)
}

// approve returns anna's approval of a request.
func (h *history) approve(v *fsm.View, request uint64) fsm.Proposal {
	h.t.Helper()
	return h.approveAs(v, request, "anna", gates.Executive)
}

func (h *history) approveAs(v *fsm.View, request uint64, who string, branch gates.Branch) fsm.Proposal {
	h.t.Helper()
	q, ok := v.Gates().Request(request)
	if !ok {
		h.t.Fatalf("no request %d waits", request)
	}
	key, policy := keyOf(who), v.Gates().PolicyHash()
	b, err := json.Marshal(catalog.GovernanceApprove{
		RequestID: fmt.Sprint(request), Approver: who, Branch: string(branch), RequestSeq: int64(request), RequestHash: hex.EncodeToString(q.Hash[:]),
		Digest: q.Digest, PolicyHash: hex.EncodeToString(policy[:]), Decision: gates.Approve, ExpiresAt: q.Expires,
		KeyID: gates.KeyID([32]byte(key.Public().(ed25519.PublicKey))), Signature: hex.EncodeToString(ed25519.Sign(key, v.DecisionMessage(&q, gates.Approve))),
	})
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	p := h.system(v, fmt.Sprintf("approve-%d-%s-%d", request, who, v.Head().Size), catalog.KindGovernanceApprove, string(b))
	p.Principal = who
	return p
}

// granted returns the event of an approved request, as a leader proposes it.
func (h *history) granted(r *replica, request uint64) fsm.Proposal {
	h.t.Helper()
	rec, err := r.store.Record(request)
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	p, err := fsm.Requested(&rec)
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	if p.Verdict, err = r.View().Grant(&p, request, h.next()); err != nil {
		h.t.Fatalf("%v", err)
	}
	return p
}

// TestLeaderAsApproved checks that a leader can't pretend that an approved event failed, or use its
// request to let in another event.
func TestLeaderAsApproved(t *testing.T) {
	r, h := governed(t, gates.Production)
	p := h.gated(r.View(), "deploy", 6000)
	p.Principal = "sven"
	h.judge(r.View(), &p)
	request := r.results(h.batch(r.View().Revision(), p))[0].Sequence
	r.results(h.batch(r.View().Revision(), h.approve(r.View(), request)))
	honest, forged := h.granted(r, request), h.granted(r, request)
	forged.Verdict.Decision, forged.Verdict.Reasons = chain.Deny, append(forged.Verdict.Reasons, "refused")
	slices.Sort(forged.Verdict.Reasons)
	if got := r.results(h.batch(r.View().Revision(), forged))[0]; got.Status != fsm.Refused || !errors.Is(got.Err, fsm.ErrSealedHere) {
		t.Errorf("made up: %+v", got)
	}
	other := h.granted(r, request)
	other.ID = "other"
	if got := r.results(h.batch(r.View().Revision(), other))[0]; got.Status != fsm.Refused || !errors.Is(got.Err, gates.ErrNoRequest) {
		t.Errorf("another event: %+v", got)
	}
	if got := r.results(h.batch(r.View().Revision(), honest))[0]; got.Status != fsm.Appended {
		t.Errorf("as approved: %+v", got)
	}
	r.verify()
}

// TestApprovedOnceOrNever checks that an approved event takes effect at once. If something prevents
// that, the event is denied on record, and doesn't return when the obstacle is gone.
func TestApprovedOnceOrNever(t *testing.T) {
	const grant = `{"principal":"carl","role":"auditor","scope":"","granted_by":"olga"}`
	act := func(h *history, v *fsm.View, id, by, kind, subject, payload string) fsm.Proposal {
		p := h.system(v, id, kind, payload)
		p.Principal, p.Subject = by, subject
		h.judge(v, &p)
		return p
	}
	granting := func(h *history, v *fsm.View, id string) fsm.Proposal {
		return act(h, v, id, "olga", catalog.KindAuthGrant, "auditor carl", grant)
	}
	deploying := func(h *history, v *fsm.View, _ string) fsm.Proposal {
		p := h.gated(v, "deploy", 6000)
		p.Principal = "sven"
		h.judge(v, &p)
		return p
	}
	for name, test := range map[string]struct {
		ask func(*history, *fsm.View, string) fsm.Proposal
		// before creates the obstacle, and after removes it.
		before, after func(*history, *fsm.View) fsm.Proposal
		want          error
	}{
		"granted already": {
			granting,
			nil, // another request for the same grant
			func(h *history, v *fsm.View) fsm.Proposal {
				return act(h, v, "revoke", "olga", catalog.KindAuthRevoke, "auditor carl", `{"principal":"carl","role":"auditor","scope":"","revoked_by":"olga"}`)
			},
			gates.ErrExists,
		},
		"suspended": {
			deploying,
			func(h *history, v *fsm.View) fsm.Proposal {
				return act(h, v, "suspend", "jane", catalog.KindAuthSuspend, "", `{"principal":"sven","scope":"","rule":"","until":0}`)
			},
			func(h *history, v *fsm.View) fsm.Proposal {
				return act(h, v, "restore", "jane", catalog.KindAuthRestore, "", `{"principal":"sven","scope":"","judge":"jane","rule":"","until":0}`)
			},
			gates.ErrNotSubmitter,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, h := governed(t, gates.Production)
			do := func(p fsm.Proposal, want fsm.Status) fsm.Result {
				t.Helper()
				got := r.results(h.batch(r.View().Revision(), p))[0]
				if got.Status != want {
					t.Fatalf("%s: %+v, want %d", p.Kind, got, want)
				}
				return got
			}
			// ends approves a request and proposes its event.
			ends := func(request uint64, want fsm.Status) fsm.Result {
				t.Helper()
				do(h.approve(r.View(), request), fsm.Appended)
				return do(h.granted(r, request), want)
			}
			request := do(test.ask(h, r.View(), "one"), fsm.Escalated).Sequence
			if test.before != nil {
				do(test.before(h, r.View()), fsm.Appended)
			} else {
				other := do(test.ask(h, r.View(), "two"), fsm.Escalated).Sequence
				ends(other, fsm.Appended)
			}
			got := ends(request, fsm.DeniedNow)
			if !errors.Is(got.Err, test.want) || got.Verdict.Request != request || !slices.Contains(got.Verdict.Reasons, "refused") {
				t.Errorf("%+v, %+v", got, got.Verdict)
			}
			do(test.after(h, r.View()), fsm.Appended)
			if left := r.View().Gates().Requests(); len(left) != 0 {
				t.Errorf("it waits still: %+v", left)
			}
			r.verify()
			if err := r.vote(); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestClientSignatures checks that verifiers and voters check client signatures again, and detect a
// leader that did not.
func TestClientSignatures(t *testing.T) {
	r, h := governed(t, gates.Development)
	key := keyOf("anna")
	signed := func(id string) fsm.Proposal {
		p := h.event(id, `{}`)
		p.Principal, p.ClientKeyID = "anna", gates.KeyID([32]byte(key.Public().(ed25519.PublicKey)))
		digest, err := chain.EventDigest(testID, 0, &p.Event)
		if err != nil {
			t.Fatal(err)
		}
		p.ClientSignature = ed25519.Sign(key, digest[:])
		return p
	}
	good, bad := signed("good"), signed("bad")
	if err := r.View().CheckSignature(&good, false); err != nil {
		t.Error(err)
	}
	r.results(h.batch(1, good))
	if n := r.verify().Signatures; n != 1 {
		t.Errorf("%d signatures were checked", n)
	}
	bad.Payload = []byte(`{"a":1}`)
	if err := r.View().CheckSignature(&bad, false); !errors.Is(err, fsm.ErrClientSignature) {
		t.Errorf("another payload: %v", err)
	}
	r.results(h.batch(1, bad))
	for name, check := range map[string]func(*fsm.Replay, *chain.Record) error{
		"verifier": func(replay *fsm.Replay, rec *chain.Record) error {
			e, err := rec.Check()
			if err != nil {
				return err
			}
			return replay.Check(&e)
		},
		"voter": func(replay *fsm.Replay, rec *chain.Record) error { return replay.CheckSealed(rec, new(chain.Layout)) },
	} {
		replay := fsm.NewReplay()
		var err error
		for seq := uint64(0); seq < r.store.Meta().Head.Size && err == nil; seq++ {
			var rec chain.Record
			if rec, err = r.store.Record(seq); err == nil {
				err = check(replay, &rec)
			}
		}
		if !errors.Is(err, fsm.ErrReplay) || !errors.Is(err, fsm.ErrClientSignature) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestSignedByPolicy checks that the policy can require signatures for a kind, even without a gate.
// A leader that lets in an unsigned event is detected.
func TestSignedByPolicy(t *testing.T) {
	r, h := governed(t, gates.Development)
	policy, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	// The policy can't require signatures for what the cluster and its nodes write.
	policy.Overrides = []gates.Override{{Kind: catalog.KindClusterConfig, Signed: true}, {Kind: catalog.KindGovernanceAmend, Signed: true}, {Kind: "test.note", Signed: true}}
	b, err := json.Marshal(r.View().Gates().AmendPayload(&policy, "signed"))
	if err != nil {
		t.Fatal(err)
	}
	amend := h.system(r.View(), "amend", catalog.KindGovernanceAmend, string(b))
	amend.Principal, amend.Subject = "lena", gates.AmendSubject(1)
	if got := r.results(h.batch(r.View().Revision(), amend))[0]; got.Status != fsm.Appended {
		t.Fatalf("%+v", got)
	}
	r.apply(h.servers("n1", "-n2"))
	if again := h.system(r.View(), "again", catalog.KindGovernanceAmend, `{}`); r.View().CheckSignature(&again, false) != nil {
		t.Error("the policy can't be amended any more")
	}
	r.verify()
	p := h.event("unsigned", `{}`)
	p.Kind, p.Principal = "test.note", "sven"
	if err := r.View().CheckSignature(&p, false); !errors.Is(err, fsm.ErrUnsigned) {
		t.Errorf("a leader is told %v", err)
	}
	permit := h.system(r.View(), "permit", catalog.KindGovernancePermit, `{}`)
	permit.Principal, permit.Subject = "sven", gates.PermitSubject("w", "test.note", "s", "")
	if err := r.View().CheckSignature(&permit, false); !errors.Is(err, fsm.ErrUnsigned) {
		t.Errorf("of a permit a leader is told %v", err)
	}
	r.results(h.batch(r.View().Revision(), p))
	if err := r.vote(); !errors.Is(err, fsm.ErrUnsigned) {
		t.Errorf("a voter finds %v", err)
	}
}

// TestForgedSignatures checks that a leader is detected if it seals an event in the name of a key
// that didn't sign it, whatever the event's outcome.
func TestForgedSignatures(t *testing.T) {
	for outcome, risk := range map[string]uint16{"sealed": 0, "asked for": 6000, "denied": 0} {
		for name, test := range map[string]struct {
			forge func(*fsm.Proposal)
			good  bool
		}{
			"signed":             {func(*fsm.Proposal) {}, true},
			"unsigned":           {func(p *fsm.Proposal) { p.ClientSignature = nil }, false},
			"zeros":              {func(p *fsm.Proposal) { p.ClientSignature = make([]byte, 64) }, false},
			"somebody else's":    {func(p *fsm.Proposal) { p.Principal = "sven" }, false},
			"of a key of nobody": {func(p *fsm.Proposal) { p.ClientKeyID = "nobody's" }, false},
		} {
			r, h := governed(t, gates.Production, gates.Rule{ID: "no.bad", Branch: gates.Judicial, Severity: gates.Blocking, When: `subject == "denied"`})
			p := h.gated(r.View(), "event", risk)
			p.Subject, p.Principal, p.ClientKeyID = outcome, "jane", gates.KeyID([32]byte(keyOf("jane").Public().(ed25519.PublicKey)))
			digest, err := chain.EventDigest(testID, 0, &p.Event)
			if err != nil {
				t.Fatal(err)
			}
			p.ClientSignature = ed25519.Sign(keyOf("jane"), digest[:])
			test.forge(&p)
			if err := r.View().CheckSignature(&p, false); (err == nil) != test.good {
				t.Errorf("%s, %s: a leader is told %v", name, outcome, err)
			}
			h.judge(r.View(), &p)
			got := r.results(h.batch(r.View().Revision(), p))[0]
			if want := map[string]fsm.Status{"sealed": fsm.Appended, "asked for": fsm.Escalated, "denied": fsm.DeniedNow}[outcome]; got.Status != want {
				t.Fatalf("%s, %s: %+v, %+v", name, outcome, got, got.Verdict)
			}
			if err := r.vote(); test.good != (err == nil) {
				t.Errorf("%s, %s: a voter finds %v", name, outcome, err)
			}
			if test.good && r.verify().Signatures != 1 {
				t.Errorf("%s: the signature was not checked", outcome)
			}
		}
	}
}

// vote returns the error that would keep a voter from cosigning the chain, or nil.
func (r *replica) vote() (err error) {
	replay := fsm.NewReplay()
	replay.Target, replay.Request = r.target, r.request
	for seq := uint64(0); seq < r.store.Meta().Head.Size && err == nil; seq++ {
		var rec chain.Record
		if rec, err = r.store.Record(seq); err == nil {
			err = replay.CheckSealed(&rec, new(chain.Layout))
		}
	}
	return err
}

// TestMislabelledPermit checks that a leader is detected if it hides or invents a permit's warning.
// The permit's kind shows whether there is one.
func TestMislabelledPermit(t *testing.T) {
	for kind, at := range map[string]chain.Decision{catalog.KindGovernancePermit: chain.Warn, catalog.KindGovernanceWarn: chain.Permit} {
		r, h := begun(t, gates.Development, gates.Rule{ID: "any.tool", Branch: gates.Executive, Severity: gates.Warning, When: fmt.Sprint(at == chain.Warn)})
		payload, err := json.Marshal(catalog.GovernanceWarn{Workspace: "app", Kind: "tool.execute", Effect: []byte(`{}`), ExpiresAt: h.stamp * 2})
		if err != nil {
			t.Fatal(err)
		}
		p := h.event("permit", string(payload))
		p.Workspace, p.Source, p.Kind, p.Subject = "system", "exonode:test", kind, gates.PermitSubject("app", "tool.execute", "", "")
		h.judge(r.View(), &p)
		if got := r.results(h.batch(r.View().Revision(), p))[0]; got.Status != fsm.Appended || got.Verdict.Decision != chain.Decision(at) {
			t.Fatalf("%+v", got)
		}
		if err := r.vote(); !errors.Is(err, fsm.ErrReplay) || !strings.Contains(err.Error(), "its verdict requires") {
			t.Errorf("a %s with decision %v: %v", kind, at, err)
		}
	}
}

package fsm_test

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// TestHeldIsNotRedacted checks that a hold prevents redactions until it is released, even if raft
// delivers both in one batch.
func TestHeldIsNotRedacted(t *testing.T) {
	r, h := begun(t, gates.Development)
	v := r.View()
	other := h.event("b", `{}`)
	other.Workspace = "other"
	r.results(h.batch(1, h.event("a", `{}`), other))

	hold := h.batch(1, h.system(v, "hold", "chain.hold", `{"hold_id":"case","scope":"workspace app","reason":"r","workspace":"app"}`))
	// The leader evaluates the redactions at the hold's revision.
	redact := func(revision, target uint64) *raft.Log {
		p := h.redact(r.View(), target)
		p.Verdict = r.View().Evaluate(&p, h.next()) // not by h.judge, because rules don't count a refused redaction
		p.Verdict.Revision = revision
		return h.batch(revision, p)
	}
	responses := r.ApplyBatch([]*raft.Log{hold, redact(2, 3), redact(2, 4)})
	if got := responses[1].(*fsm.BatchResult).Results[0]; got.Status != fsm.Refused || !errors.Is(got.Err, fsm.ErrHeld) {
		t.Errorf("redaction in the hold's batch: %+v", got)
	}
	if got := responses[2].(*fsm.BatchResult).Results[0]; got.Status != fsm.Appended {
		t.Errorf("redaction of what is not held: %+v", got)
	}
	if got := r.results(redact(2, 3))[0]; got.Status != fsm.Refused || !errors.Is(got.Err, fsm.ErrHeld) {
		t.Errorf("redaction after the hold: %+v", got)
	}
	if rec, err := r.store.Record(3); err != nil || rec.Envelope == nil {
		t.Errorf("the held entry lost its envelope (%v)", err)
	}
	r.results(h.batch(2, h.system(r.View(), "release", "chain.release", `{"hold_id":"case","reason":"over"}`)))
	if got := r.results(redact(3, 3))[0]; got.Status != fsm.Appended {
		t.Errorf("redaction after the release: %+v", got)
	}
	r.verify()
}

// TestHeldEscalationIsNotRedacted checks that any hold for its time covers the event beside an
// escalation, and that the error says so.
func TestHeldEscalationIsNotRedacted(t *testing.T) {
	r, h := begun(t, gates.Production)
	r.results(h.batch(1, h.gated(r.View(), "a", 6_000)))
	r.results(h.batch(1, h.system(r.View(), "hold", "chain.hold", `{"hold_id":"case","scope":"workspace other","reason":"r","workspace":"other"}`)))
	if got := r.results(h.batch(2, h.redact(r.View(), 3)))[0]; got.Status != fsm.Refused || !errors.Is(got.Err, fsm.ErrRequestHeld) {
		t.Errorf("%+v", got)
	}
}

// TestUnderReviewIsNotRedacted checks that an event that an emergency let in can't be redacted
// before a judge has reviewed it. Otherwise, the principal who declared the emergency could remove
// it first.
func TestUnderReviewIsNotRedacted(t *testing.T) {
	r, h := begun(t, gates.Production)
	p := h.urgently(r, "site")
	event := r.results(h.batch(r.View().Revision(), p))[0]
	if event.Status != fsm.Appended {
		t.Fatalf("%+v", event)
	}
	redact := func() fsm.Result {
		return r.results(h.batch(r.View().Revision(), h.redact(r.View(), event.Sequence)))[0]
	}
	header := r.header(event.Sequence)
	if got, err := redact(), r.View().Erasable(&chain.Entry{Header: header}); got.Status != fsm.Refused || !errors.Is(got.Err, fsm.ErrUnderReview) || !errors.Is(err, fsm.ErrUnderReview) {
		t.Errorf("before its review: %+v, %v", got, err)
	}
	h.act(r, catalog.KindGovernanceReviewClose, "review", []byte(`{"review_id":"review","verdict":"justified","reviewer":"local","reason":"r"}`), nil)
	if got := redact(); got.Status != fsm.Appended {
		t.Errorf("after its review: %+v", got)
	}
	r.verify()
}

// TestRequestIsHeldLikeItsEvent checks that the leader, Apply, voters, the verifier and catch-up agree about each hold,
// and that a sweep spares what they refuse to redact.
func TestRequestIsHeldLikeItsEvent(t *testing.T) {
	for _, test := range []struct {
		hold   string
		rules  uint64
		unread bool // the leader can't read the request's own payload
		want   error
	}{
		{`"workspace":"other"`, gates.HoldRules, false, nil},
		{`"workspace":"app","source":"other"`, gates.HoldRules, false, nil},
		{`"workspace":"app","kind":"agent.*"`, gates.HoldRules, false, nil},
		{`"workspace":"app","to":1`, gates.HoldRules, true, nil},
		{`"workspace":"app","kind":"tool.*"`, gates.HoldRules, false, fsm.ErrHeld},
		{`"workspace":"system"`, gates.HoldRules, false, fsm.ErrHeld},
		{`"kind":"governance.escalate"`, gates.HoldRules, false, fsm.ErrHeld},
		{`"workspace":"other"`, gates.HoldRules, true, fsm.ErrRequestHeld},
		{`"workspace":"other"`, gates.HoldRules - 1, false, fsm.ErrRequestHeld},
	} {
		r, h, record := heldRequest(t, test.rules, test.hold)
		if test.unread {
			record.Envelope = nil
		}
		entry, _ := record.Decode()
		p := h.carrying(r, record.Sequence, nil)
		if test.rules >= gates.HoldRules {
			p.Request = record.Envelope
		}
		if err, got := r.View().Erasable(&entry), h.one(r, p); !errors.Is(err, test.want) || !errors.Is(got.Err, test.want) {
			t.Errorf("%+v: Erasable returns %v, and Apply %+v", test, err, got)
		}
		if errs := checkers(t, r); errors.Join(errs...) != nil {
			t.Errorf("%+v: %v", test, errs)
		}
		state := r.View().Gates()
		if e, _, _ := chain.ErasableOf(&record); test.want == fsm.ErrHeld && state.SweepAt(state.Policy(), 0, 0).HoldOf(e) == nil {
			t.Errorf("%+v: a sweep doesn't spare it", test)
		}
	}
}

// TestForgedRequest has a leader lie about the event of a held request.
func TestForgedRequest(t *testing.T) {
	r, h, record := heldRequest(t, gates.HoldRules, `"workspace":"app"`)
	forged := chain.Envelope{Payload: []byte(`{"workspace":"free","source":"s","kind":"a.b"}`)}
	envelope, _ := forged.MarshalBinary()
	p := h.carrying(r, record.Sequence, nil)
	p.Request = envelope
	if !errors.Is(h.one(r, p).Err, fsm.ErrTarget) {
		t.Error("Apply takes a payload that the header contradicts")
	}
	if _, err := (&fsm.Command{Batch: &fsm.Batch{Rules: gates.HoldRules - 1, Events: []fsm.Proposal{p}}}).MarshalBinary(); err == nil {
		t.Error("it was encoded under earlier rules")
	}
	p = h.carrying(r, record.Sequence, func(x *chain.Header) {
		x.Envelope.Hash, x.Envelope.Size = chain.EnvelopeHash(envelope), uint64(len(forged.Payload))
	})
	p.Request = envelope
	if got := h.one(r, p); got.Status != fsm.Appended {
		t.Fatalf("with a forged header: %+v", got)
	}
	for i, err := range checkers(t, r) {
		if !errors.Is(err, fsm.ErrHeld) {
			t.Errorf("checker %d: %v", i, err)
		}
	}
}

// heldRequest returns a chain with a request and a hold.
func heldRequest(t *testing.T, rules uint64, hold string) (*replica, *history, chain.Record) {
	h := newHistory(t)
	h.version = rules
	r := h.begin(gates.Production)
	record, err := r.store.Record(h.one(r, h.gated(r.View(), "a", 6_000)).Sequence)
	got := h.one(r, h.system(r.View(), "hold", "chain.hold", `{"hold_id":"case","scope":"s","reason":"r",`+hold+`}`))
	if err != nil || got.Status != fsm.Appended {
		t.Fatalf("%+v, %v", got, err)
	}
	return r, h, record
}

// checkers returns what a voter, the verifier and a node that catches up say about a chain.
func checkers(t *testing.T, r *replica) []error {
	result, err := verifier.Verify(t.Context(), verifier.Chain{Source: source{r.store}}, verifier.Observer{})
	for _, p := range result.Problems {
		if errors.Is(p.Err, fsm.ErrHeld) { // the payloads of these tests lack required fields
			err = p.Err
		}
	}
	late := newReplica(t, ledgertest.NewMemory())
	late.fetcher.peer = r.store
	_ = late.Restore(receive(r.snapshot())) // starts catch-up
	return []error{r.vote(), err, late.catchup.Attempt(testContext)}
}

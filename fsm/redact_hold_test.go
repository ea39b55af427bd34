package fsm_test

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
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
	if got, err := redact(), r.View().Redactable(&header); got.Status != fsm.Refused || !errors.Is(got.Err, fsm.ErrUnderReview) || !errors.Is(err, fsm.ErrUnderReview) {
		t.Errorf("before its review: %+v, %v", got, err)
	}
	h.act(r, catalog.KindGovernanceReviewClose, "review", []byte(`{"review_id":"review","verdict":"justified","reviewer":"local","reason":"r"}`), nil)
	if got := redact(); got.Status != fsm.Appended {
		t.Errorf("after its review: %+v", got)
	}
	r.verify()
}

package gates_test

import (
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// withPermit opens permit 10 for an event.
func withPermit(t *testing.T, s gates.State, e gates.Event) (gates.State, error) {
	t.Helper()
	return s.Fold(gates.Fact{
		Sequence: 10, Time: now, Workspace: "system", Kind: catalog.KindGovernancePermit, Principal: e.Principal, Facts: e.Facts,
		Subject: gates.PermitSubject(e.Workspace, e.Kind, e.Source, e.Subject),
		Payload: marshal(t, catalog.GovernancePermit{Workspace: e.Workspace, Source: e.Source, Kind: e.Kind, ExpiresAt: now + int64(time.Hour)}),
	})
}

// TestPermitUnderAnAmendment gets a permit for a small payment, and then changes the protect list.
func TestPermitUnderAnAmendment(t *testing.T) {
	s := withCalls(t, teams+"protect: [{what: payment.send, by: finance}]")
	s, err := withPermit(t, s, submitted(s, "sven", "prod/payment.send", `{"amount":5}`))
	if err != nil {
		t.Fatal(err)
	}
	for item, survives := range map[string]bool{
		"{what: payment.send, by: finance, ttl: 2h}":      true,
		"{what: payment.send, by: [finance, sre]}":        true,
		"{what: payment.send, by: sre}":                   false,
		"{what: payment.send, by: finance, approvals: 2}": false,
		"{what: payment.send, deny: never}":               false,
	} {
		amended := after(t, s, enact(s, parsed(t, teams+"protect: ["+item+"]")))
		if got := amended.Permit(10) != nil; got != survives {
			t.Errorf("%s: the permit survives: %t", item, got)
		}
	}
}

// TestPermitAdmitsOnlyItsFacts reports a larger payment than was permitted, also after an amendment.
func TestPermitAdmitsOnlyItsFacts(t *testing.T) {
	s := withCalls(t, teams+"protect: [{what: payment.send, if: amount > 1000, by: finance}]")
	s, err := withPermit(t, s, submitted(s, "sven", "prod/payment.send", `{"amount":5}`))
	if err != nil {
		t.Fatal(err)
	}
	amended := after(t, s, enact(s, parsed(t, teams+"protect: [{what: payment.send, if: amount > 1000, by: finance}, {what: app.deploy}]")))
	for name, s := range map[string]gates.State{"at first": s, "amended": amended} {
		for payload, want := range map[string]chain.Decision{`{"amount":5}`: chain.Permit, `{"amount":5000}`: chain.Escalate} {
			if v, _, err := judge(s, submitted(s, "sven", "prod/payment.send", payload), 10); err != nil || v.Decision != want {
				t.Errorf("%s, %s: got %+v, %v; want %v", name, payload, v, err, want)
			}
		}
	}
}

// TestNoPermitForActs checks that an approval for an act can't be saved for later.
func TestNoPermitForActs(t *testing.T) {
	s := founded(t, gates.Staging)
	for _, a := range gates.Acts() {
		if _, err := withPermit(t, s, gates.Event{Workspace: "system", Kind: a.Kind, Principal: "olga"}); err == nil {
			t.Errorf("%s has a permit", a.Kind)
		}
	}
}

// TestEmergencyIsForOneEvent also checks that an amendment doesn't cancel an emergency.
func TestEmergencyIsForOneEvent(t *testing.T) {
	s, err := after(t, protected(t, guards), grant("olga", "rosa", gates.Responder, "")).Fold(gates.Fact{
		Sequence: 10, Time: now, Workspace: "system", Kind: catalog.KindChainEmergency, Subject: "shell.exec", Principal: "rosa",
		Payload: marshal(t, catalog.ChainEmergency{
			Operation: "shell.exec", Reason: "fire", ReviewID: "fire", ReviewDeadline: now + int64(time.Hour),
			Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec", Digest: "aa",
		}),
	})
	if err != nil {
		t.Fatal(err)
	}
	s = after(t, s, enact(s, parsed(t, teams+"protect: [{what: shell.exec, by: sre}]")))
	for id, want := range map[string]bool{"1": true, "2": false} {
		event := gates.Event{Workspace: "prod", Source: "ci", ID: id, Kind: "shell.exec", Principal: "rosa"}
		if got := s.PermitOf(10, &event) != nil; got != want {
			t.Errorf("event %s may use the emergency: %t", id, got)
		}
	}
}

// TestPermitFollowsTheNewFacts amends a policy so that verdicts keep the result of a condition in place of the amount.
// The permit must get that result too, or it has nothing in common with a report, and admits any amount.
func TestPermitFollowsTheNewFacts(t *testing.T) {
	s := withCalls(t, teams+`kinds: {payment.send: {facts: [amount]}}
protect: [{what: payment.send, if: amount > 1000, by: finance}]`)
	s, err := withPermit(t, s, submitted(s, "sven", "prod/payment.send", `{"amount":5}`))
	if err != nil {
		t.Fatal(err)
	}
	s = after(t, s, enact(s, parsed(t, teams+"protect: [{what: payment.send, if: amount > 2000, by: finance}]")))
	for payload, want := range map[string]chain.Decision{`{"amount":5}`: chain.Permit, `{"amount":5000}`: chain.Escalate} {
		if v, _, err := judge(s, submitted(s, "sven", "prod/payment.send", payload), 10); err != nil || v.Decision != want {
			t.Errorf("%s: got %+v, %v; want %v", payload, v, err, want)
		}
	}
}

package fsm_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// protectedChain returns a chain in which events with a above 1 need an approval.
func protectedChain(t *testing.T, env gates.Environment) (*replica, *history) {
	h := newHistory(t)
	h.governed, h.protected, h.who = true, true, "sven"
	return h.begin(env), h
}

// TestFactsOutlastRedaction checks that verdicts which depend on a payload replay without it.
func TestFactsOutlastRedaction(t *testing.T) {
	r, h := protectedChain(t, gates.Staging)
	small, large := h.event("small", `{"a":1}`), h.event("large", `{"a":2}`)
	h.judge(r.View(), &small)
	h.judge(r.View(), &large)
	got := r.results(h.batch(r.View().Revision(), small, large))
	if got[0].Status != fsm.Appended || got[1].Status != fsm.Escalated {
		t.Fatalf("%+v", got)
	}
	r.results(h.batch(r.View().Revision(), h.approveAs(r.View(), got[1].Sequence, "luis", "")))
	approved := h.seal(r, h.granted(r, got[1].Sequence))
	before := r.verify()
	for _, seq := range []uint64{got[0].Sequence, approved} {
		h.seal(r, h.does(r.View(), "olga", "chain.redact", "", map[string]uint64{"target_seq": seq})[0])
	}
	if after := r.verify(); after.Verdicts+after.Unknown != before.Verdicts+2 {
		t.Errorf("%+v before two redactions, %+v after", before, after)
	}
}

// TestLeaderMisstatesFacts checks that voters detect a verdict whose facts aren't the payload's.
func TestLeaderMisstatesFacts(t *testing.T) {
	for _, env := range []gates.Environment{gates.Development, gates.Production} { // without and with rules
		for name, lie := range map[string]func(*chain.Verdict){
			"another value": func(*chain.Verdict) {},
			"no facts":      func(v *chain.Verdict) { v.Counts = nil },
			"unknown":       func(v *chain.Verdict) { v.Counts[0].Name = "a=" },
		} {
			r, h := protectedChain(t, env)
			honest, p := h.event("honest", `{"a":1}`), h.event("large", `{"a":1}`)
			h.judge(r.View(), &honest)
			h.seal(r, honest)
			h.judge(r.View(), &p)
			p.Payload = []byte(`{"a":2}`)
			lie(p.Verdict)
			h.seal(r, p)
			if err := r.vote(); err == nil || !strings.Contains(err.Error(), "does not follow from the policy") {
				t.Errorf("%s, %s: a voter finds %v", env, name, err)
			}
		}
	}
}

// TestPermitBindsFacts checks that a permit for a small value doesn't let in a large one.
func TestPermitBindsFacts(t *testing.T) {
	r, h := protectedChain(t, gates.Production)
	payload, err := json.Marshal(catalog.GovernancePermit{
		Workspace: "app", Source: "test:source", Kind: "agent.exit", Data: `{"a":1}`, ArgsHash: "aa", ExpiresAt: h.stamp * 2,
	})
	if err != nil {
		t.Fatal(err)
	}
	asked := h.acting(r, catalog.KindGovernancePermit, gates.PermitSubject("app", "agent.exit", "test:source", ""), payload, nil)
	if err := r.View().Permit(&asked); err != nil {
		t.Fatal(err)
	}
	permit := h.seal(r, asked)
	for _, value := range []string{"2", "null", "1"} {
		p := h.event(value, `{"args_hash":"aa","a":`+value+`}`)
		p.Causes = []uint64{permit}
		h.judge(r.View(), &p)
		got := r.results(h.batch(r.View().Revision(), p))[0]
		if used := got.Verdict.Permit == permit; used != (value == "1") || used != (got.Status == fsm.Appended) {
			t.Errorf("a is %s: %+v, %+v", value, got, got.Verdict)
		}
	}
	r.verify()
}

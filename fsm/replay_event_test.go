package fsm_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// TestAlteredDecision checks that the payload of a denial or request must agree with its header and
// the policy, and that the error names the difference.
func TestAlteredDecision(t *testing.T) {
	r, h := begun(t, gates.Production)
	v := r.View()
	refused, asked := h.gated(v, "denied", 9_000), h.gated(v, "escalated", 6_000)
	asked.Subject = "sub"
	r.results(h.batch(1, refused, asked))
	const denied, escalated = 3, 4
	both := [][2]string{
		{`"gate":"tool.execute`, `"gate":"tool.sign`}, {`"action":"tool.execute`, `"action":"tool.sign`}, {`"actor":"`, `"actor":"x`},
		{`"effect":{"risk":0.`, `"effect":{"risk":0.0`}, {`"policy_revision":`, `"policy_revision":1`}, {`"reasons":[`, `"reasons":["because",`},
	}
	for seq, changes := range map[int][][2]string{
		denied: both,
		escalated: append(both, [][2]string{
			{`"request_id":"`, `"request_id":"1`}, {`"needs":["approvals=1"`, `"needs":["approvals=0"`}, {`"expires_at":`, `"expires_at":1`},
			{`"subject":"sub"`, `"subject":"other"`}, {`"declared_effect":{"risk":0.`, `"declared_effect":{"risk":0.0`},
		}...),
	} {
		for _, change := range changes {
			list, replay := entries(r), fsm.NewReplay()
			e := list[seq].Envelope
			altered := strings.Replace(string(e.Payload), change[0], change[1], 1)
			if altered == string(e.Payload) {
				t.Fatalf("entry %d has no %s: %s", seq, change[0], altered)
			}
			e.Payload = []byte(altered)
			var err error
			for i := range list[:seq+1] {
				err = errors.Join(err, replay.Check(&list[i]))
			}
			name := strings.Split(change[0], `"`)[1]
			if !errors.Is(err, fsm.ErrReplay) || !strings.Contains(err.Error(), name) {
				t.Errorf("entry %d with another %s: %v", seq, name, err)
			}
		}
	}
}

// TestReplayGoesOn checks that Wrong is called for every verdict that doesn't follow.
func TestReplayGoesOn(t *testing.T) {
	r, h := begun(t, gates.Production)
	v := r.View()
	r.results(h.batch(1, h.gated(v, "a", 0), h.gated(v, "b", 0), h.gated(v, "c", 9_000), h.gated(v, "d", 6_000), h.gated(v, "e", 0)))
	list := entries(r)
	list[3].Header.Verdict.Effective[0]++
	list[5].Header.Verdict.Reasons = nil
	list[6].Header.Verdict.Declared = nil
	replay := fsm.NewReplay()
	var wrong []uint64
	replay.Wrong = func(seq uint64, err error) {
		wrong = append(wrong, seq)
		if !errors.Is(err, fsm.ErrReplay) {
			t.Errorf("entry %d: %v", seq, err)
		}
	}
	for i := range list {
		if err := replay.Check(&list[i]); err != nil {
			t.Fatal(err)
		}
	}
	if want := []uint64{3, 5, 6}; !slices.Equal(wrong, want) {
		t.Errorf("entries %v, want %v", wrong, want)
	}
	if got, want := replay.Report(), (fsm.ReplayReport{Entries: 8, Verdicts: 2}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	// What can't be folded ends it.
	last := list[len(list)-1]
	last.Header.Workspace, last.Header.Kind, last.Header.Verdict = "system", "governance.approve", nil
	if err := replay.Check(&last); err == nil {
		t.Error("an approval of nothing is folded")
	}
}

// TestVerdictsCompared checks that an error names the parts of a verdict that differ, with both
// values.
func TestVerdictsCompared(t *testing.T) {
	r, h := begun(t, gates.Production)
	r.results(h.batch(1, h.gated(r.View(), "a", 3_000)))
	for want, change := range map[string]func(*chain.Verdict){
		`decision is "warn", want "permit"`:   func(v *chain.Verdict) { v.Decision = chain.Warn },
		`effective.risk is 0.9, want 0.3`:     func(v *chain.Verdict) { v.Effective[0] = 9_000 },
		`counts.rate(1) is 2, want `:          func(v *chain.Verdict) { v.Counts[0].Value = 2 },
		`reasons is ["risk>deny"], want none`: func(v *chain.Verdict) { v.Reasons = []string{"risk>deny"} },
	} {
		list, replay := entries(r), fsm.NewReplay()
		change(list[3].Header.Verdict)
		var err error
		for i := range list {
			err = errors.Join(err, replay.Check(&list[i]))
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v\nwant %s", err, want)
		}
	}
}

// TestNeedsReplay checks that a request must list exactly what it needs, including the branches.
func TestNeedsReplay(t *testing.T) {
	r, h := governed(t, gates.Production)
	p := h.event("grant", `{"principal":"bob","role":"judge","scope":""}`)
	p.Workspace, p.Source, p.Kind, p.Subject, p.Principal = "system", "exonode:api", catalog.KindAuthGrant, "judge bob", "olga"
	h.judge(r.View(), &p)
	if got := r.results(h.batch(r.View().Revision(), p))[0]; got.Status != fsm.Escalated {
		t.Fatalf("%+v", got)
	}
	const needs = `"needs":["approvals=1","role=approver","role=judge","branch=judicial"]`
	for other, follows := range map[string]bool{
		needs: true, `"needs":["approvals=1","role=approver"]`: false, `"needs":["approvals=1","role=judge"]`: false,
	} {
		list, replay := entries(r), fsm.NewReplay()
		e := list[len(list)-1].Envelope
		if !strings.Contains(string(e.Payload), needs) {
			t.Fatalf("%s", e.Payload)
		}
		e.Payload = []byte(strings.Replace(string(e.Payload), needs, other, 1))
		var err error
		for i := range list {
			err = errors.Join(err, replay.Check(&list[i]))
		}
		if follows != (err == nil) {
			t.Errorf("%s: %v", other, err)
		}
	}
}

package fsm_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/property"
)

// TestReportsReplay checks that voters and verifiers reach the leader's decision on an event that
// names a permit, whatever its payload says, and also after a redaction.
func TestReportsReplay(t *testing.T) {
	level.RaceNightly(t)
	for _, args := range []string{"", "aa"} {
		for payload, has := range map[string]string{
			`{"args_hash":"aa"}`:                  "aa",
			`{"args_hash":"\u0061a"}`:             "aa",
			`{"args_hash":"AA"}`:                  "AA",
			`{"args_hash":""}`:                    "",
			`{"args_hash":17}`:                    "",
			`{"args_hash":null}`:                  "",
			`{"args_hash":["aa"]}`:                "",
			`{"args_hash":"aa","args_hash":"aa"}`: "",
			`{"args_hash":"aa"`:                   "",
			`{"other":"aa"}`:                      "",
			`["args_hash","aa"]`:                  "",
			"\xff\x00":                            "",
			"":                                    "",
		} {
			if testing.Short() && payload != `{"args_hash":"aa"}` && payload != `{"args_hash":"aa","args_hash":"aa"}` {
				continue
			}
			for risk, otherwise := range map[uint16]fsm.Status{0: fsm.Appended, 6_000: fsm.Escalated} {
				t.Run(fmt.Sprintf("%q %q %d", args, payload, risk), func(t *testing.T) {
					r, h := begun(t, gates.Production)
					permit := h.permit(r, args, risk)
					report := h.event("report", payload)
					report.Kind, report.Causes, report.DeclaredEffect = "tool.execute", []uint64{1, permit}, &chain.Effect{risk}
					h.judge(r.View(), &report)
					want, basis := otherwise, uint64(0)
					if has == args {
						want, basis = fsm.Appended, permit
					}
					got := r.results(h.batch(r.View().Revision(), report))[0]
					if got.Status != want || got.Verdict.Permit != basis {
						t.Fatalf("%+v, %+v", got, got.Verdict)
					}
					r.verify()
					if want == fsm.Escalated {
						approve(r, h, got.Sequence)
						r.verify()
						got.Sequence = r.store.Meta().Head.Size - 1
					}
					if redaction := r.results(h.batch(r.View().Revision(), h.redact(r.View(), got.Sequence)))[0]; redaction.Status != fsm.Appended {
						t.Fatalf("%+v", redaction)
					}
					r.verify()
				})
			}
		}
	}
}

// TestPermitForOthers checks that a leader is detected if it uses a permit for an event that the
// permit doesn't cover.
func TestPermitForOthers(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*chain.Entry)
		good   bool
	}{
		"as it was":       {func(*chain.Entry) {}, true},
		"redacted":        {func(e *chain.Entry) { e.Envelope = nil }, true},
		"other arguments": {func(e *chain.Entry) { e.Envelope.Payload = []byte(`{"args_hash":"bb"}`) }, false},
		"no payload":      {func(e *chain.Entry) { e.Envelope.Payload = nil }, false},
		"another subject": {func(e *chain.Entry) { e.Header.Subject = "other" }, false},
		"not named":       {func(e *chain.Entry) { e.Header.Causes = nil }, false},
		"another entry":   {func(e *chain.Entry) { e.Header.Verdict.Permit = 1 }, false},
	} {
		r, h := begun(t, gates.Production)
		report := h.event("report", `{"args_hash":"aa"}`)
		report.Kind, report.Causes = "tool.execute", []uint64{1, h.permit(r, "aa", 0)}
		h.judge(r.View(), &report)
		r.results(h.batch(r.View().Revision(), report))
		list := entries(r)
		last := len(list) - 1
		test.change(&list[last])
		replay := fsm.NewReplay()
		for i := range list {
			if err := replay.Check(&list[i]); (err == nil) != (test.good || i < last) || err != nil && !errors.Is(err, fsm.ErrReplay) {
				t.Errorf("%s: entry %d: %v", name, i, err)
			}
		}
	}
}

// TestEmergencyForOneEvent checks that an emergency lets in only the event that it was declared
// for, and no other event with the same ID.
func TestEmergencyForOneEvent(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*fsm.Proposal)
		good   bool
	}{
		"as declared":       {func(*fsm.Proposal) {}, true},
		"sent another way":  {func(p *fsm.Proposal) { p.Traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01" }, true},
		"one more cause":    {func(p *fsm.Proposal) { p.Causes = append([]uint64{0}, p.Causes...) }, false},
		"another payload":   {func(p *fsm.Proposal) { p.Payload = []byte(`{"tool":"u"}`) }, false},
		"another subject":   {func(p *fsm.Proposal) { p.Subject = "other" }, false},
		"more at stake":     {func(p *fsm.Proposal) { p.DeclaredEffect = &chain.Effect{7_000} }, false},
		"another salt":      {func(p *fsm.Proposal) { p.Salt = &[chain.SaltSize]byte{9} }, false},
		"another extension": {func(p *fsm.Proposal) { p.Extensions = []chain.Extension{{Name: "a", Value: "b"}} }, false},
	} {
		r, h := begun(t, gates.Production)
		p := h.gated(r.View(), "site", 6_000)
		p.Causes = []uint64{1}
		digest, err := r.View().EmergencyDigest(&p.Event)
		if err != nil {
			t.Fatal(err)
		}
		emergency := h.emergency(r, p.ID, digest.String())
		p.Causes = append(p.Causes, emergency)
		test.change(&p)
		h.judge(r.View(), &p)
		want, basis := fsm.Escalated, uint64(0)
		if test.good {
			want, basis = fsm.Appended, emergency
		}
		got := r.results(h.batch(r.View().Revision(), p))[0]
		if got.Status != want || got.Verdict.Emergency != basis {
			t.Errorf("%s: %+v, %+v", name, got, got.Verdict)
		}
		r.verify()
		if !test.good {
			continue
		}
		// A leader that lets in another event is detected.
		list, replay := entries(r), fsm.NewReplay()
		last := len(list) - 1
		list[last].Envelope.Payload = []byte(`{"tool":"u"}`)
		for i := range list {
			if err := replay.Check(&list[i]); (err == nil) != (i < last) || err != nil && !errors.Is(err, fsm.ErrReplay) {
				t.Errorf("%s: entry %d: %v", name, i, err)
			}
		}
		r.results(h.batch(r.View().Revision(), h.redact(r.View(), got.Sequence)))
		r.verify()
	}
}

// emergency declares an emergency for a tool.execute event, and returns the declaration's sequence.
func (h *history) emergency(r *replica, id, digest string) uint64 {
	h.t.Helper()
	return h.seal(r, h.declared(r, "review", id, digest))
}

// declared returns the declaration of an emergency, which opens the given review.
func (h *history) declared(r *replica, review, id, digest string) fsm.Proposal {
	h.t.Helper()
	payload, err := json.Marshal(catalog.ChainEmergency{
		Operation: "tool.execute", Reason: "fire", ReviewID: review, ReviewDeadline: h.stamp + int64(time.Hour),
		Workspace: "app", Source: "test:source", ID: id, Kind: "tool.execute", Digest: digest,
	})
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	p := h.acting(r, catalog.KindChainEmergency, "tool.execute", payload, nil)
	p.ID = review
	return p
}

// urgently declares an emergency for an event that the policy would hold for approval. It returns
// the event with its verdict.
func (h *history) urgently(r *replica, id string) fsm.Proposal {
	h.t.Helper()
	p := h.gated(r.View(), id, 6_000)
	digest, err := r.View().EmergencyDigest(&p.Event)
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	p.Causes = []uint64{h.emergency(r, p.ID, digest.String())}
	h.judge(r.View(), &p)
	return p
}

// TestPermitIsAsJudged checks that a permit covers only the effect that its gate evaluated, and
// lasts no longer than MaxPermitTime, whatever the node that requested it says.
func TestPermitIsAsJudged(t *testing.T) {
	r, h := begun(t, gates.Production)
	payload := `{"workspace":"app","source":"test:source","kind":"tool.execute","effect":{"risk":1,"security":1},"expires_at":9000000000000000000}`
	permit := h.act(r, catalog.KindGovernancePermit, gates.PermitSubject("app", "tool.execute", "test:source", ""), []byte(payload), nil)
	gate, _ := catalog.LookupGate(catalog.GateToolExecute)
	open := r.View().Gates().Permits()[0]
	if last := h.stamp + int64(gates.MaxPermitTime); open.Effect != gate.Effect || open.Expires > last {
		t.Errorf("a permit for %v until %d, want %v and at most %d", open.Effect, open.Expires, gate.Effect, last)
	}
	report := h.event("report", `{}`)
	report.Kind, report.Causes, report.DeclaredEffect = "tool.execute", []uint64{permit}, &chain.Effect{gates.Scale}
	h.judge(r.View(), &report)
	if got := r.results(h.batch(r.View().Revision(), report))[0]; got.Status != fsm.DeniedNow {
		t.Errorf("more at stake than was judged: %+v", got)
	}
	r.verify()
}

// permit seals a permit for tool.execute with the given hash of the arguments, and returns its
// sequence.
func (h *history) permit(r *replica, args string, risk uint16) uint64 {
	h.t.Helper()
	payload, err := json.Marshal(catalog.GovernancePermit{
		Workspace: "app", Source: "test:source", Kind: "tool.execute", ArgsHash: args, ExpiresAt: h.stamp * 2,
	})
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	return h.act(r, catalog.KindGovernancePermit, gates.PermitSubject("app", "tool.execute", "test:source", ""), payload, &chain.Effect{risk})
}

// act seals the event that acting returns, and returns its sequence.
func (h *history) act(r *replica, kind, subject string, payload []byte, effect *chain.Effect) uint64 {
	h.t.Helper()
	return h.seal(r, h.acting(r, kind, subject, payload, effect))
}

// acting returns an event in workspace system in a client's name. effect is the declared effect, or
// nil.
func (h *history) acting(r *replica, kind, subject string, payload []byte, effect *chain.Effect) fsm.Proposal {
	p := h.event(kind, string(payload))
	p.Workspace, p.Source, p.Kind, p.Subject, p.DeclaredEffect = "system", "exonode:test", kind, subject, effect
	h.judge(r.View(), &p)
	return p
}

// seal seals an event, with approval if that is required, and returns the entry's sequence.
func (h *history) seal(r *replica, p fsm.Proposal) uint64 {
	h.t.Helper()
	got := r.results(h.batch(r.View().Revision(), p))[0]
	switch got.Status {
	case fsm.Appended:
		return got.Sequence
	case fsm.Escalated:
		approve(r, h, got.Sequence)
		return r.store.Meta().Head.Size - 1
	}
	h.t.Fatalf("%s: %+v", p.Kind, got)
	return 0
}

// TestReportsReplayAnyway checks that verifiers and voters reach the leader's decisions on random
// histories of permits, emergencies, reports and redactions. Some of these are evaluated together.
func TestReportsReplayAnyway(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		r, h := begun(t, rapid.SampledFrom([]gates.Environment{gates.Development, gates.Production}).Draw(t, "environment"))
		for step := range rapid.IntRange(2, 12).Draw(t, "steps") {
			v := r.View()
			var events []fsm.Proposal
			for i := range rapid.IntRange(1, 3).Draw(t, "events") {
				id := fmt.Sprint(step, ".", i)
				switch rapid.IntRange(0, 5).Draw(t, "event") {
				case 0, 1:
					events = append(events, h.asks(t, v, id))
				case 2:
					events = append(events, h.redact(v, rapid.Uint64Range(3, v.Head().Size).Draw(t, "target")))
				default:
					events = append(events, h.report(t, v, id))
				}
			}
			r.results(h.batch(v.Revision(), events...))
			if open := r.View().Gates().Requests(); len(open) > 0 && rapid.Bool().Draw(t, "approved") {
				approve(r, h, open[0].Sequence)
			}
		}
		r.verify()
	})
}

// asks returns a permit, or an emergency for a later event.
func (h *history) asks(t *rapid.T, v *fsm.View, id string) fsm.Proposal {
	expires := h.stamp + rapid.SampledFrom([]int64{0, 1e9, 1e12}).Draw(t, "lasts")
	kind, subject := catalog.KindGovernancePermit, gates.PermitSubject("app", "tool.execute", "test:source", "")
	effect := &chain.Effect{rapid.SampledFrom([]uint16{0, 6_000}).Draw(t, "at stake")}
	var payload any = catalog.GovernancePermit{
		Workspace: "app", Source: "test:source", Kind: "tool.execute", ExpiresAt: expires,
		ArgsHash: rapid.SampledFrom([]string{"", "aa"}).Draw(t, "authorized"),
	}
	if rapid.Bool().Draw(t, "emergency") {
		h.urgent = h.event("urgent "+id, `{"tool":"t"}`)
		h.urgent.Kind, h.urgent.DeclaredEffect = "tool.execute", &chain.Effect{6_000}
		digest, err := v.EmergencyDigest(&h.urgent.Event)
		if err != nil {
			t.Fatal(err)
		}
		kind, subject, effect = catalog.KindChainEmergency, "tool.execute", nil
		payload = catalog.ChainEmergency{
			Operation: subject, ReviewID: id, ReviewDeadline: h.stamp + 1e14,
			Workspace: "app", Source: "test:source", ID: h.urgent.ID, Kind: subject, Digest: digest.String(),
		}
	}
	b, err := json.Marshal(payload)
	if err != nil {
		t.Fatal(err)
	}
	p := h.event(id, string(b))
	p.Workspace, p.Source, p.Kind, p.Subject, p.DeclaredEffect = "system", "exonode:test", kind, subject, effect
	h.judge(v, &p)
	if err := v.Permit(&p); err != nil {
		t.Fatal(err)
	}
	return p
}

// report returns an event that names open permits or emergencies, whether or not they cover it.
func (h *history) report(t *rapid.T, v *fsm.View, id string) fsm.Proposal {
	p := h.event(id, "{}")
	p.Kind, p.DeclaredEffect = "tool.execute", &chain.Effect{uint16(rapid.SampledFrom([]int{0, 6_000, 9_000}).Draw(t, "risk"))}
	if h.urgent.ID != "" && rapid.Bool().Draw(t, "urgent") {
		p = h.urgent
	}
	if rapid.Bool().Draw(t, "another payload") {
		p.Payload = []byte(rapid.SampledFrom([]string{
			"", `{"args_hash":"aa"}`, `{"args_hash":"bb"}`, `{"args_hash":1}`, `{"args_hash":"aa","args_hash":"aa"}`, `{"args_hash":`, "[]",
		}).Draw(t, "reported"))
	}
	for _, permit := range v.Gates().Permits() {
		if len(p.Causes) < chain.MaxCauses && permit.Emergency == (p.ID == h.urgent.ID) {
			p.Causes = append(p.Causes, permit.Sequence)
		}
	}
	h.judge(v, &p)
	return p
}

// TestCriticalPermitAnywhere checks a permit that trips a critical rule and names an invalid
// workspace. It is denied, and no node halts.
func TestCriticalPermitAnywhere(t *testing.T) {
	r, h := governed(t, gates.Production, gates.Rule{ID: "no.tools", Branch: gates.Judicial, Severity: gates.Critical, When: `subject == "x"`})
	for _, workspace := range []string{"Prod", "app"} {
		p := h.event("permit/"+workspace, fmt.Sprintf(`{"workspace":%q,"source":"ci","kind":"tool.execute","subject":"x","expires_at":%d}`, workspace, h.stamp*2))
		p.Workspace, p.Source, p.Kind, p.Principal = "system", "exonode:api", catalog.KindGovernancePermit, "sven"
		p.Subject = gates.PermitSubject(workspace, "tool.execute", "ci", "x")
		h.judge(r.View(), &p)
		if got := r.results(h.batch(r.View().Revision(), p))[0]; got.Status != fsm.DeniedNow {
			t.Fatalf("in %s: %+v", workspace, got)
		}
		if suspended := r.View().Gates().Suspended("sven", "app", "tool.execute"); suspended != (workspace == "app") {
			t.Errorf("by a permit for %s: suspended %t", workspace, suspended)
		}
	}
	r.verify()
}

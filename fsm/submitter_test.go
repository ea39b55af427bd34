package fsm_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// submitted returns events of a principal: of an ungated and a gated kind, some that staging denies
// and escalates, and a permit.
func (h *history) submitted(by, id string) []fsm.Proposal {
	events := []fsm.Proposal{h.event(id+"/plain", "{}")}
	for name, effect := range map[string]*chain.Effect{"/gated": nil, "/denied": {9_900}, "/escalated": {8_000}} {
		p := h.event(id+name, `{"tool":"t"}`)
		p.Kind, p.DeclaredEffect = "tool.execute", effect
		events = append(events, p)
	}
	permit := h.event(id+"/permit", `{"workspace":"app","source":"ci","kind":"tool.execute","subject":"s","expires_at":9000000000000000000}`)
	permit.Workspace, permit.Source, permit.Kind = "system", "exonode:api", catalog.KindGovernancePermit
	permit.Subject = gates.PermitSubject("app", "tool.execute", "ci", "s")
	events = append(events, permit)
	for i := range events {
		events[i].Principal = by
	}
	return events
}

// TestSubmitters: no leader seals anything of somebody who may not submit it, and whoever replays
// the chain finds it where one did.
func TestSubmitters(t *testing.T) {
	for _, environment := range []gates.Environment{gates.Development, gates.Staging} { // without rules, and with some
		r, h := governed(t, environment)
		seal := func(p fsm.Proposal) fsm.Result {
			h.judge(r.View(), &p)
			return r.results(h.batch(r.View().Revision(), p))[0]
		}
		refused := func(by, why string) {
			t.Helper()
			for _, p := range h.submitted(by, why) {
				if got := seal(p); got.Status != fsm.Refused || !errors.Is(got.Err, gates.ErrNotSubmitter) {
					t.Errorf("%s: %s: %+v", why, p.ID, got)
				}
			}
		}
		first := r.store.Meta().Head.Size
		for _, id := range []string{"a", "b"} { // those of the second time are like the first
			for _, p := range h.submitted("sven", id) {
				if got := seal(p); got.Err != nil || got.Status == fsm.Stale {
					t.Fatalf("%s of a submitter: %+v", p.ID, got)
				}
			}
		}
		last := r.store.Meta().Head.Size
		refused("nobody", "no role")
		refused("abel", "another role")

		revision, late := r.View().Revision(), h.submitted("sven", "late")
		for i := range late {
			h.judge(r.View(), &late[i])
		}
		suspension := h.system(r.View(), "suspend", catalog.KindAuthSuspend, `{"principal":"sven","scope":"","rule":"","until":0}`)
		suspension.Principal = "jane"
		if got := seal(suspension); got.Status != fsm.Appended {
			t.Fatalf("%+v", got)
		}
		for i, got := range r.results(h.batch(revision, late...)) {
			if got.Status != fsm.Stale {
				t.Errorf("%s, evaluated before the suspension: %+v", late[i].ID, got)
			}
		}
		refused("sven", "suspended")
		r.verify()

		for seq := first; seq < last; seq++ {
			err := r.replayed(seq, func(h *chain.Header) { h.Principal = "nobody" })
			if !errors.Is(err, gates.ErrNotSubmitter) || !errors.Is(err, fsm.ErrReplay) {
				t.Errorf("entry %d, %s, in the name of nobody: %v", seq, r.header(seq).Kind, err)
			}
		}
	}
}

// TestNobodySubmitsForAnother: who is named as the one for whom something is done need not know of it.
func TestNobodySubmitsForAnother(t *testing.T) {
	for _, governs := range []bool{false, true} {
		r, h := begun(t, gates.Staging)
		who := h.who
		if governs {
			r, h = governed(t, gates.Staging)
			who = "sven"
		}
		first := r.store.Meta().Head.Size
		events := append(h.submitted(who, "for itself"), h.system(r.View(), "seen", catalog.KindMeshDisconnect, `{"node_id":"n2","address":"","reason":""}`))
		events[len(events)-1].Principal = "node:n1"
		for _, p := range events {
			h.judge(r.View(), &p)
			behalf := p
			behalf.OnBehalfOf = "anna"
			if got := r.results(h.batch(r.View().Revision(), behalf))[0]; got.Status != fsm.Refused || !errors.Is(got.Err, gates.ErrNotSubmitter) {
				t.Errorf("%s for another: %+v", p.ID, got)
			}
			if got := r.results(h.batch(r.View().Revision(), p))[0]; got.Err != nil || got.Status == fsm.Stale {
				t.Errorf("%s: %+v", p.ID, got)
			}
		}
		for seq := first; seq < r.store.Meta().Head.Size; seq++ {
			err := r.replayed(seq, func(h *chain.Header) { h.OnBehalfOf = "anna" })
			if !errors.Is(err, gates.ErrNotSubmitter) || !errors.Is(err, fsm.ErrReplay) {
				t.Errorf("entry %d, %s, for another: %v", seq, r.header(seq).Kind, err)
			}
		}
	}
}

// replayed replays a chain, record by record, up to an entry whose header is changed, and returns
// what is said of that.
func (r *replica) replayed(last uint64, change func(*chain.Header)) (err error) {
	r.t.Helper()
	replay := fsm.NewReplay()
	for seq := range last + 1 {
		rec, missing := r.store.Record(seq)
		if err != nil || missing != nil {
			r.t.Fatalf("entry %d: %v, %v", seq, err, missing)
		}
		if seq == last {
			h := r.header(seq)
			change(&h)
			if rec.Header, err = h.MarshalBinary(); err != nil {
				r.t.Fatalf("entry %d: %v", seq, err)
			}
		}
		err = replay.CheckSealed(&rec, new(chain.Layout))
	}
	return err
}

package fsm_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

func TestReplayCounts(t *testing.T) {
	r, h := begun(t, gates.Production)
	v := r.View()
	r.results(h.batch(1, h.event("a", "{}"), h.gated(v, "b", 0), h.gated(v, "c", 6_000), h.gated(v, "d", 9_000)))
	if got, want := r.verify(), (fsm.ReplayReport{Entries: 7, Verdicts: 3}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// TestReplayAlike: that verdicts like it were right before lets no other one through.
func TestReplayAlike(t *testing.T) {
	r, h := begun(t, gates.Production)
	v := r.View()
	r.results(h.batch(1, h.gated(v, "a", 0), h.gated(v, "b", 0), h.gated(v, "c", 0), h.event("d", "{}"), h.event("e", "{}")))
	last := int(r.store.Meta().Head.Size) - 1
	const gated, plain = 5, 7
	for name, test := range map[string]struct {
		seq    int
		change func(*chain.Header)
	}{
		"nothing":               {last + 1, func(*chain.Header) {}},
		"another effect":        {gated, func(h *chain.Header) { h.Verdict.Effective[1]++ }},
		"another revision":      {gated, func(h *chain.Header) { h.Verdict.Revision++ }},
		"another count":         {gated, func(h *chain.Header) { h.Verdict.Counts[0].Value++ }},
		"no verdict":            {gated, func(h *chain.Header) { h.Verdict = nil }},
		"another kind":          {gated, func(h *chain.Header) { h.Kind = "tool.sign" }},
		"a gated kind":          {plain, func(h *chain.Header) { h.Kind = "tool.execute" }},
		"a cause in the future": {plain, func(h *chain.Header) { h.Causes = []uint64{plain} }},
	} {
		replay := fsm.NewReplay()
		for seq := range last + 1 {
			rec, err := r.store.Record(uint64(seq))
			if err != nil {
				t.Fatal(err)
			}
			if seq == test.seq {
				h, err := chain.DecodeHeader(rec.Header)
				if err != nil {
					t.Fatal(err)
				}
				test.change(&h)
				if rec.Header, err = h.MarshalBinary(); err != nil {
					t.Fatal(err)
				}
			}
			err = replay.CheckSealed(&rec, new(chain.Layout))
			if seq < test.seq && err != nil || seq == test.seq && !errors.Is(err, fsm.ErrReplay) {
				t.Errorf("%s: entry %d: %v", name, seq, err)
			}
			if seq == test.seq {
				break
			}
		}
	}
}

// entries decodes a replica's chain.
func entries(r *replica) []chain.Entry {
	r.t.Helper()
	var list []chain.Entry
	for seq := range r.store.Meta().Head.Size {
		rec, err := r.store.Record(seq)
		if err != nil {
			r.t.Fatalf("entry %d: %v", seq, err)
		}
		e, err := chain.DecodeEnvelope(rec.Envelope)
		if err != nil {
			r.t.Fatalf("entry %d: %v", seq, err)
		}
		list = append(list, chain.Entry{Record: rec, Header: r.header(seq), Envelope: &e})
	}
	return list
}

// What a leader may have sealed that does not follow. Links are not what Replay
// looks at.
func TestReplayRefuses(t *testing.T) {
	const permitted, denied, escalated, config, plain = 3, 4, 5, 6, 7
	tests := map[string]struct {
		seq    int
		change func(*chain.Entry)
		lookup bool
		want   error
	}{
		"another decision":             {permitted, func(e *chain.Entry) { e.Header.Verdict.Decision = chain.Warn }, false, fsm.ErrReplay},
		"a lower effect":               {permitted, func(e *chain.Entry) { e.Header.Verdict.Effective[0]-- }, false, fsm.ErrReplay},
		"another effect":               {permitted, func(e *chain.Entry) { e.Header.Verdict.Declared = &chain.Effect{9_000} }, false, fsm.ErrReplay},
		"another policy":               {permitted, func(e *chain.Entry) { e.Header.Verdict.PolicyHash[0]++ }, false, fsm.ErrReplay},
		"another revision":             {permitted, func(e *chain.Entry) { e.Header.Verdict.Revision++ }, false, fsm.ErrReplay},
		"another gate":                 {permitted, func(e *chain.Entry) { e.Header.Verdict.Gate = "tool.sign" }, false, fsm.ErrReplay},
		"other reasons":                {permitted, func(e *chain.Entry) { e.Header.Verdict.Reasons = []string{"because"} }, false, fsm.ErrReplay},
		"an unknown profile":           {permitted, func(e *chain.Entry) { e.Header.Verdict.Profile = "cel/9" }, false, fsm.ErrReplay},
		"another profile":              {permitted, func(e *chain.Entry) { e.Header.Verdict.Profile = gates.Profile }, false, fsm.ErrReplay},
		"a rule that is not":           {permitted, func(e *chain.Entry) { e.Header.Verdict.Rules = []chain.RuleOutcome{{ID: "a.b", Severity: "advisory"}} }, false, fsm.ErrReplay},
		"no verdict":                   {permitted, func(e *chain.Entry) { e.Header.Verdict = nil }, false, fsm.ErrReplay},
		"no verdict, and a raft index": {permitted, func(e *chain.Entry) { e.Header.Verdict, e.Header.RaftIndex = nil, 7 }, false, fsm.ErrReplay},
		"an ungated hold, as the cluster's": {plain, func(e *chain.Entry) {
			e.Header.Workspace, e.Header.Kind, e.Header.Principal, e.Header.RaftIndex = catalog.SystemWorkspace, catalog.KindChainHold, "cluster", 7
			e.Envelope.Payload = []byte(`{"hold_id":"h","reason":"r"}`)
		}, false, fsm.ErrReplay},
		"an event from the cluster's source": {plain, func(e *chain.Entry) {
			e.Header.Workspace, e.Header.Kind, e.Header.Source = catalog.SystemWorkspace, "cluster.leader", "exonode:cluster"
		}, false, fsm.ErrReplay},
		"a suspension in the cluster's name, by no rule": {plain, func(e *chain.Entry) {
			e.Header.Workspace, e.Header.Kind, e.Header.Principal = catalog.SystemWorkspace, catalog.KindAuthSuspend, "cluster"
			e.Envelope.Payload = []byte(`{"principal":"ann","scope":"","rule":"a.b","until":0}`)
		}, false, fsm.ErrReplay},
		"a denial from a client's source": {denied, func(e *chain.Entry) { e.Header.Source = "test:source" }, false, fsm.ErrReplay},
		"a denied event's entry":          {permitted, func(e *chain.Entry) { e.Header.Verdict.Decision = chain.Deny }, false, fsm.ErrReplay},
		"a denial of what is permitted": {denied, func(e *chain.Entry) {
			e.Header.Verdict.Declared, e.Header.Verdict.Effective = nil, chain.Effect{3000, 0, 1000}
			e.Header.Verdict.Reasons = nil
		}, false, fsm.ErrReplay},
		"a denial that permits":      {denied, func(e *chain.Entry) { e.Header.Verdict.Decision = chain.Permit }, false, fsm.ErrReplay},
		"a denial without a verdict": {denied, func(e *chain.Entry) { e.Header.Verdict = nil }, false, fsm.ErrReplay},
		"a request that denies":      {escalated, func(e *chain.Entry) { e.Header.Verdict.Decision = chain.Deny }, false, fsm.ErrReplay},
		"a verdict of no gate": {plain, func(e *chain.Entry) {
			e.Header.Verdict = &chain.Verdict{Decision: chain.Permit, Profile: gates.Profile}
		}, false, fsm.ErrReplay},
		"a cause in the future":     {plain, func(e *chain.Entry) { e.Header.Causes = []uint64{plain} }, false, fsm.ErrReplay},
		"a submitted configuration": {config, func(e *chain.Entry) { e.Header.SealingNode = "n1" }, false, fsm.ErrReplay},
		"a late configuration":      {config, func(e *chain.Entry) { e.Header.Time++ }, false, fsm.ErrReplay},
		"another reason":            {config, func(e *chain.Entry) { e.Header.Causes = []uint64{3} }, false, fsm.ErrReplay},
		"another raft index":        {config, func(e *chain.Entry) { e.Header.RaftIndex++ }, false, fsm.ErrFold},
		"another first entry":       {1, func(e *chain.Entry) { e.Header.Kind = "cluster.leader" }, false, fsm.ErrReplay},
		"no genesis":                {0, func(e *chain.Entry) { e.Header.Workspace = "app" }, false, fsm.ErrReplay},
		"an id used twice":          {plain, func(e *chain.Entry) { e.Header.ID = "permitted" }, true, fsm.ErrReplay},
		"an entry of a denied id":   {plain, func(e *chain.Entry) { e.Header.ID = "denied" }, true, fsm.ErrReplay},
		"an unknown id":             {plain, func(e *chain.Entry) { e.Header.ID = "z" }, true, fsm.ErrReplay},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r, h := begun(t, gates.Production)
			v := r.View()
			p := h.event("plain", "{}")
			p.Source = "test:source"
			r.results(h.batch(1, h.gated(v, "permitted", 0), h.gated(v, "denied", 9_000), h.gated(v, "escalated", 6_000)))
			r.apply(h.servers("n1", "-n2"))
			r.results(h.batch(1, p))
			list := entries(r)
			test.change(&list[test.seq])
			replay := fsm.NewReplay()
			if test.lookup {
				replay.Lookup = r.store.Find
			}
			for i := range list {
				err := replay.Check(&list[i])
				if i < test.seq && err != nil {
					t.Fatalf("entry %d: %v", i, err)
				}
				if i == test.seq {
					if !errors.Is(err, test.want) {
						t.Errorf("entry %d: %v, want %v", i, err, test.want)
					}
					return
				}
			}
		})
	}
}

// relinked is a copy of a chain in which one header was changed and all that follows was
// linked anew: every hash holds.
type relinked struct {
	source
	seq    uint64
	change func(*chain.Header)
}

func (c relinked) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		var previous chain.Hash
		for rec, err := range c.source.Records(ctx, from, to) {
			var h chain.Header
			if err == nil {
				h, err = chain.DecodeHeader(rec.Header)
			}
			if err == nil {
				h.Previous = previous
				if rec.Sequence == c.seq {
					c.change(&h)
				}
				rec.Header, err = h.MarshalBinary()
				previous = chain.HeaderHash(rec.Header)
			}
			if !yield(rec, err) || err != nil {
				return
			}
		}
	}
}

// approve has the one principal of an open chain approve a request, and seals its event.
func approve(r *replica, h *history, seq uint64) {
	r.t.Helper()
	state := r.View().Gates()
	request, ok := state.Request(seq)
	if !ok {
		r.t.Fatalf("no request %d waits", seq)
	}
	payload, err := json.Marshal(catalog.GovernanceApprove{
		RequestID: fmt.Sprint(seq), Approver: "local", RequestSeq: int64(seq), RequestHash: hex.EncodeToString(request.Hash[:]),
		Digest: request.Digest, PolicyHash: fmt.Sprintf("%x", state.PolicyHash()), Decision: gates.Approve, ExpiresAt: request.Expires,
	})
	if err != nil {
		r.t.Fatalf("%v", err)
	}
	approval := h.system(r.View(), fmt.Sprint("approve/", seq), catalog.KindGovernanceApprove, string(payload))
	approval.Principal = "local"
	if got := r.results(h.batch(r.View().Revision(), approval))[0]; got.Status != fsm.Appended {
		r.t.Fatalf("approval: %+v", got)
	}
	rec, err := r.store.Record(seq)
	if err != nil {
		r.t.Fatalf("%v", err)
	}
	p, err := fsm.Requested(&rec)
	if err != nil {
		r.t.Fatalf("%v", err)
	}
	if p.Verdict, err = r.View().Grant(&p, seq, 0); err != nil {
		r.t.Fatalf("%v", err)
	}
	if got := r.results(h.batch(r.View().Revision(), p))[0]; got.Status != fsm.Appended {
		r.t.Fatalf("the approved event: %+v", got)
	}
}

// TestAlteredVerdict: in a copy whose hashes hold, replay alone finds the verdict that was
// altered, or the event that was put in an approved one's place, and names its entry.
func TestAlteredVerdict(t *testing.T) {
	r, h := begun(t, gates.Production)
	v := r.View()
	r.results(h.batch(1, h.gated(v, "permitted", 0), h.gated(v, "denied", 9_000), h.gated(v, "escalated", 6_000), h.event("plain", "{}")))
	const permitted, denied, escalated, approved = 3, 4, 5, 8
	approve(r, h, escalated)
	r.verify()
	verdict := func(change func(*chain.Verdict)) func(*chain.Header) {
		return func(h *chain.Header) { change(h.Verdict) }
	}
	for name, test := range map[string]struct {
		seq    uint64
		change func(*chain.Header)
	}{
		"a permit of what is denied": {permitted, verdict(func(v *chain.Verdict) {
			v.Declared, v.Effective[0] = &chain.Effect{9_000}, 9_000
		})},
		"a permit by a request that nobody approved": {permitted, verdict(func(v *chain.Verdict) { v.Request = escalated })},
		"a denial for another reason":                {denied, verdict(func(v *chain.Verdict) { v.Reasons = v.Reasons[:1] })},
		"a request for less": {escalated, verdict(func(v *chain.Verdict) {
			v.Declared, v.Effective[0] = &chain.Effect{5_600}, 5_600
		})},
		"a permit without its request":        {approved, verdict(func(v *chain.Verdict) { v.Request = 0 })},
		"another subject than was approved":   {approved, func(h *chain.Header) { h.Subject = "other" }},
		"another principal than was approved": {approved, func(h *chain.Header) { h.Principal = "other" }},
		"more than was approved": {approved, verdict(func(v *chain.Verdict) {
			v.Declared, v.Effective[0] = &chain.Effect{7_000}, 7_000
		})},
	} {
		altered := relinked{source{r.store}, test.seq, test.change}
		if _, err := chain.Verify(t.Context(), altered, chain.VerifyOptions{}); err != nil {
			t.Errorf("%s: the copy's hashes do not hold: %v", name, err)
		}
		var bad *chain.BadEntryError
		_, err := chain.Verify(t.Context(), altered, chain.VerifyOptions{Check: fsm.NewReplay().Check})
		if !errors.As(err, &bad) || bad.Sequence != test.seq || bad.Part != chain.PartCheck || !errors.Is(err, fsm.ErrReplay) {
			t.Errorf("%s: %v, want entry %d", name, err, test.seq)
		}
	}
	if _, err := chain.Verify(t.Context(), relinked{source{r.store}, permitted, func(*chain.Header) {}}, chain.VerifyOptions{Check: fsm.NewReplay().Check}); err != nil {
		t.Errorf("the copy as it was: %v", err)
	}
}

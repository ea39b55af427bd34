package stories

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/sim"
)

// This file tests which entries an erasure takes, and what it says about the others.

// erasing is a client with the steps of these stories.
type erasing struct {
	*client.Client
	t *sim.T
}

// add appends an event in workspace shop, and returns its sequence.
func (s erasing) add(e chain.Event) uint64 {
	s.t.Helper()
	e.Workspace = "shop"
	e.Source = "till"
	e.ContentType = "application/json"
	e.Payload = []byte(`{"customer":"Ann Lee"}`)
	if e.ID == "" {
		e.ID = rand.Text()
	}
	ack, err := s.Append(s.t.Context(), e)
	s.t.Must(err)
	return ack.Sequence
}

// keeps checks which of some entries still have their payloads.
func (s erasing) keeps(all []uint64, want ...uint64) {
	s.t.Helper()
	got := slices.DeleteFunc(slices.Clone(all), func(seq uint64) bool {
		e, err := s.Get(s.t.Context(), seq)
		s.t.Must(err)
		return e.Envelope == nil
	})
	if !slices.Equal(got, want) {
		s.t.Errorf("of the entries %v, %v keep their payloads, want %v", all, got, want)
	}
}

func (s erasing) hold(id, kind string) {
	s.t.Helper()
	_, _, err := s.AddHold(s.t.Context(), client.Hold{ID: id, Kind: kind, Reason: "case 1"})
	s.t.Must(err)
}

func (s erasing) release(id string) {
	s.t.Helper()
	s.t.Must(only(s.ReleaseHold(s.t.Context(), id, "case closed")))
}

func (s erasing) erase(r api.ErasureRequest) (api.Erasure, error) {
	r.Reason = "ticket 7"
	return s.Erase(s.t.Context(), r)
}

func wholeShop() api.ErasureRequest {
	return api.ErasureRequest{Selection: map[string]string{"workspace": "shop"}}
}

// TestErasureLeavesHeldEntries follows an erasure from its first refusal to its rest.
func TestErasureLeavesHeldEntries(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := t.StartCluster(1)[0]
		s := erasing{clientOf(t, n), t}
		free := s.add(chain.Event{Kind: "app.view"})
		order := s.add(chain.Event{Kind: "app.order"})
		refund := s.add(chain.Event{Kind: "app.refund"})
		all := []uint64{free, order, refund}
		s.hold("orders", "app.order")
		s.hold("refunds", "app.refund")
		s.hold("unused", "app.other")

		if _, err := s.erase(api.ErasureRequest{Sequences: all}); api.CodeOf(err) != api.Held {
			t.Errorf("a list with held entries: %v", err)
		}
		if _, err := s.erase(api.ErasureRequest{Selection: map[string]string{"kind": "app.order"}}); api.CodeOf(err) != api.Held {
			t.Errorf("a selection of held entries: %v", err)
		}
		s.keeps(all, all...)

		first, err := s.erase(wholeShop())
		t.Must(err)
		s.keeps(all, order, refund)
		if v := awaitVerdict(t, n, first.Sequence); v.Outcome != api.OutcomeSomethingLeft || !strings.Contains(v.Summary, "1 of 3 entries") {
			t.Errorf("the verdict is %+v", v)
		}
		for hold, offers := range map[string]int{"orders": 1, "unused": 0} {
			d, err := s.PreviewDeletion(t.Context(), api.DeletionRequest{Release: hold})
			if err != nil || len(d.Offers) != offers {
				t.Errorf("the release of %s offers %+v, %v; want %d", hold, d.Offers, err, offers)
			}
		}

		s.release("orders")
		s.keeps(all, order, refund)
		reports := func(rest, later, remaining int) {
			t.Helper()
			e, err := s.Erasure(t.Context(), first.Sequence)
			if err != nil || e.Rest != rest || e.Later != later || e.ToErase != 0 {
				t.Errorf("got %+v, %v; want a rest of %d, and %d erased later", e, err, rest, later)
			}
			_, body, err := request(t, n, "GET "+api.ErasuresPath)
			t.Must(err)
			var list api.ErasureList
			t.Must(json.Unmarshal([]byte(body), &list))
			oldest := list.Erasures[len(list.Erasures)-1]
			if oldest.State != api.ErasureDone || oldest.Remaining != remaining || oldest.Verdict == nil {
				t.Errorf("the list has %+v, want a verdict and %d remaining", oldest, remaining)
			}
		}
		reports(1, 0, 2)

		rest := api.ErasureRequest{RestOf: first.Sequence, AtMost: new(1)}
		s.release("refunds") // after the caller has counted the rest
		if _, err := s.erase(rest); api.CodeOf(err) != api.Conflict {
			t.Errorf("more entries than the caller has confirmed: %v", err)
		}
		s.keeps(all, order, refund)
		rest.AtMost = new(2)
		t.Must(only(s.erase(rest)))
		s.keeps(all)
		reports(0, 2, 0)
	})
}

// TestApprovalCoversOnlyItsErasure changes the chain while erasures wait.
func TestApprovalCoversOnlyItsErasure(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, plainPolicy+"protect: [{what: chain.redact, by: security}]"))
		s := erasing{p.as(olga), t}
		waits := func(r api.ErasureRequest) uint64 { return p.waits(only(s.erase(r))) }
		approve := func(request uint64, erased int) {
			t.Helper()
			t.Must(p.decide(anna, request, true))
			if e, err := s.Erasure(t.Context(), request); err != nil || e.State != api.ErasureDone || e.Erased != erased {
				t.Errorf("got %+v, %v; want %d erased", e, err, erased)
			}
		}
		order := s.add(chain.Event{Kind: "app.order"})
		refund := s.add(chain.Event{Kind: "app.refund"})
		s.hold("refunds", "app.refund")
		request := waits(wholeShop())
		s.release("refunds")
		if e, err := s.Erasure(t.Context(), request); err != nil || e.ToErase != 1 {
			t.Errorf("its approvers see %+v, %v; want one entry to erase", e, err)
		}
		if again := waits(api.ErasureRequest{Sequences: []uint64{order}}); again != request {
			t.Errorf("request %d repeats request %d", again, request)
		}
		if _, err := s.erase(api.ErasureRequest{RestOf: request}); api.CodeOf(err) != api.Precondition {
			t.Errorf("the rest of a request: %v", err)
		}
		late := s.add(chain.Event{Kind: "app.view"})
		all := []uint64{order, refund, late}
		other := waits(api.ErasureRequest{Sequences: []uint64{late}})
		approve(request, 1)
		s.keeps(all, refund, late)

		s.hold("views", "app.view")
		approve(other, 0)
		s.keeps(all, refund, late)
		if d, err := s.PreviewDeletion(t.Context(), api.DeletionRequest{Release: "views"}); err != nil || len(d.Offers) != 1 {
			t.Errorf("the release offers %+v, %v; want the rest of request %d", d.Offers, err, other)
		}
		s.release("views")
		again := waits(api.ErasureRequest{Sequences: []uint64{late}}) // the first approval is spent
		s.keeps(all, refund, late)
		approve(again, 1)
		s.keeps(all, refund)
	})
}

// TestErasureAdmitsWhatStays checks that no erasure is called done while the chain still names the person.
func TestErasureAdmitsWhatStays(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := t.StartCluster(1)[0]
		s := erasing{clientOf(t, n), t}
		for i, test := range []struct {
			event        chain.Event
			reason, want string
		}{
			{chain.Event{ID: "order-1"}, "ticket 7", ""},
			{chain.Event{ID: "order-2", Subject: "Ann Lee"}, "ticket 7", "names"},
			{chain.Event{ID: "order-3", Extensions: []chain.Extension{{Name: chain.ActorExtension, Value: "Ann Lee"}}}, "ticket 7", "names"},
			{chain.Event{ID: "lee-4"}, "ticket 7", "in_headers"},
			{chain.Event{ID: "web/3f2b8c1d9e7a0b60a1c2d3e4f5061728/2"}, "ticket 7", "derived_id"},
			{chain.Event{ID: "3f2b8c1d9e7a4b60a1c2d3e4f5061728"}, "ticket 7", "derived_id"}, // it could be random, but its neighbour isn't
			{chain.Event{ID: "order-7"}, "letter of Mrs Lee", "reason"},
		} {
			test.event.Kind = fmt.Sprintf("app.step%d", i)
			s.add(test.event)
			selection := map[string]string{"kind": test.event.Kind, "person": "Ann Lee"}
			e, err := s.Erase(t.Context(), api.ErasureRequest{Selection: selection, Reason: test.reason})
			t.Must(err)
			v := awaitVerdict(t, n, e.Sequence)
			var codes []string
			for _, r := range e.Remainders {
				codes = append(codes, r.Code)
			}
			if strings.Join(codes, " ") != test.want || (v.Outcome == api.OutcomeDone) != (test.want == "") {
				t.Errorf("event %s: %q remain, with the verdict %+v; want %q", test.event.ID, codes, v, test.want)
			}
		}
	})
}

// TestConditionAppliesToEachRedaction has a condition that the gate can't evaluate for a whole erasure. Only the redactions
// that it selects need approval.
func TestConditionAppliesToEachRedaction(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, plainPolicy+`protect: [{what: chain.redact, if: "reason == 'dispute'", by: security}]`))
		s := erasing{p.as(olga), t}
		var all []uint64
		for range 4 {
			all = append(all, s.add(chain.Event{Kind: "app.order"}))
		}
		t.Must(only(s.Redact(t.Context(), "ticket 7", all[:2]...)))
		request := p.waits(only(s.Redact(t.Context(), "dispute", all[2:]...)))
		s.keeps(all, all[2:]...)
		t.Must(p.decide(anna, request, true))
		t.Must(only(s.Erasure(t.Context(), request)))
		s.keeps(all)
	})
}

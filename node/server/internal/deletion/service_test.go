package deletion_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/deletion"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/staleness"
)

// readyNode is a node that is never stale.
type readyNode struct{ *guardedtest.Node }

func (readyNode) Ready() error { return nil }

// serviceOf returns a service that can read and count. A test sets the other interfaces that it needs.
func serviceOf(t *testing.T, node *guardedtest.Node, access *guardedtest.Access) *deletion.Service {
	noProbes := func(func()) error { return nil }
	return &deletion.Service{
		Reader:      access.Reader(node),
		Monitor:     staleness.NewMonitor(t.Context(), readyNode{node}, noProbes),
		Forecasting: make(limit.Turn, 1),
		Counter:     node,
	}
}

// previewer is an Eraser that keeps the targets of a preview.
type previewer struct {
	deletion.Eraser
	targets *nodeapi.Targets
}

func (p *previewer) PreviewErasure(_ context.Context, _ nodeapi.Caller, of nodeapi.Targets, _ string) (api.Erasure, error) {
	p.targets = &of
	return api.Erasure{State: api.ErasurePreview}, nil
}

func TestErasureSelectsEventsAndTheirRequests(t *testing.T) {
	node := guardedtest.NewNode(t)
	event := node.Append("shop", "order.placed", `{"customer":"Ann Lee"}`)
	node.Append("shop", "order.placed", `{"customer":"Bob Ray"}`)
	node.Append("clinic", "visit.ended", `{"patient":"Ann Lee"}`)
	request := node.Append("shop", guardedtest.Protected, `{"customer":"Ann Lee"}`)
	eraser := new(previewer)
	s := serviceOf(t, node, guardedtest.With("", gates.Auditor))
	s.Eraser = eraser
	if _, err := s.PreviewErasure(t.Context(), api.ErasureRequest{Selection: map[string]string{"workspace": "shop", "person": "Ann Lee"}}); err != nil {
		t.Fatal(err)
	}
	if got, want := eraser.targets.Sequences, []uint64{event, request}; !slices.Equal(got, want) {
		t.Errorf("selected %v, want %v", got, want)
	}
}

func TestRefusedErasuresReachNoNode(t *testing.T) {
	node := guardedtest.NewNode(t)
	ann := map[string]string{"person": "Ann Lee"}
	for name, test := range map[string]struct {
		access *guardedtest.Access
		req    api.ErasureRequest
		want   api.Code
	}{
		"a caller who would miss entries": {guardedtest.With("shop", gates.Reader), api.ErasureRequest{Selection: ann}, api.Unauthorized},
		"a reason that names the person":  {new(guardedtest.Access), api.ErasureRequest{Selection: ann, Reason: "Ann Lee asked"}, api.BadField},
		"a blank filter":                  {new(guardedtest.Access), api.ErasureRequest{Selection: map[string]string{"subject": " "}}, api.BadField},
		"the rest, with a selection":      {new(guardedtest.Access), api.ErasureRequest{RestOf: 1, Selection: ann}, api.BadField},
	} {
		eraser := new(previewer)
		s := serviceOf(t, node, test.access)
		s.Eraser = eraser
		_, err := s.PreviewErasure(t.Context(), test.req)
		if api.CodeOf(err) != test.want || eraser.targets != nil {
			t.Errorf("%s: got %v and the targets %v, want %s", name, err, eraser.targets, test.want)
		}
	}
}

func TestHoldCountsOnlyVisibleEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // so that the count can't run out of time
		node := guardedtest.NewNode(t)
		node.Append("shop", "order.placed", `{}`)
		node.Append("shop", guardedtest.Protected, `{}`)
		node.Append("clinic", "order.placed", `{}`)
		for _, test := range []struct {
			access  *guardedtest.Access
			entries uint64
			exact   bool
		}{
			{guardedtest.With("", gates.Auditor), 3, true},
			{guardedtest.With("shop", gates.Reader), 2, false},
		} {
			req := &exonodev1.PlaceHoldRequest{Selection: map[string]string{"source": "test"}, Preview: true}
			res, err := serviceOf(t, node, test.access).PlaceHold(t.Context(), req)
			if c := res.GetCoverage(); err != nil || c.GetEntries() != test.entries || c.GetExact() != test.exact {
				t.Errorf("got %v, %v; want %d entries, exact %t", c, err, test.entries, test.exact)
			}
			if reads := test.access.Reads(); reads != nil {
				t.Errorf("a count reported the reads %v", reads)
			}
		}
	})
}

// lister remembers the last hold.
type lister struct{ asked nodeapi.ListedHold }

func (l *lister) HoldEntries(_ context.Context, _ nodeapi.Caller, h nodeapi.ListedHold) (nodeapi.HeldEntries, error) {
	l.asked = h
	return nodeapi.HeldEntries{Sequence: 99, Listed: len(h.Sequences), Added: len(h.Sequences)}, nil
}

func TestHoldKeepsItsSelectionUnlessThatEnds(t *testing.T) {
	node := guardedtest.NewNode(t)
	event := node.Append("shop", "order.placed", `{"customer":"Ann Lee"}`)
	size := event + 1
	for end, lasts := range map[[2]string]bool{
		{"workspace", "shop"}:               true,
		{"to", fmt.Sprint(size)}:            false,
		{"to", fmt.Sprint(size + 1)}:        true,
		{"time_to", "1999-01-01T00:00:00Z"}: false,
		{"time_to", "2200-01-01T00:00:00Z"}: true,
		// An import can bring such events later.
		{"event_time_to", "2199-01-01T00:00:00Z"}: true,
	} {
		l := new(lister)
		s := serviceOf(t, node, new(guardedtest.Access))
		s.Lister = l
		selection := map[string]string{"person": "Ann Lee", end[0]: end[1]}
		if _, err := s.PlaceHold(t.Context(), &exonodev1.PlaceHoldRequest{Selection: selection, Preview: true}); err != nil {
			t.Fatal(err)
		}
		kept := l.asked.Selection != nil
		if kept != lasts || lasts && (l.asked.Searched != size || !slices.Equal(l.asked.Anchors, []uint64{event})) {
			t.Errorf("with %v, the hold is %+v", end, l.asked)
		}
	}
}

func TestHiddenHoldIsNotListed(t *testing.T) {
	node := guardedtest.NewNode(t)
	node.Act(catalog.ChainHold{HoldID: "audit", Workspace: "shop", Reason: "r"})
	node.Act(catalog.ChainHold{HoldID: "lawsuit", Workspace: "clinic", Reason: "r"})
	s := serviceOf(t, node, guardedtest.With("shop", gates.Reader))
	res, err := s.ListHolds(t.Context(), &exonodev1.ListHoldsRequest{SkipCoverage: true})
	if holds := res.GetHolds(); err != nil || len(holds) != 1 || holds[0].GetId() != "audit" || !res.GetPartial() {
		t.Errorf("got %v, %v; want a partial list with only the shop's hold", res, err)
	}
}

func TestPreviewOfChangeNeedsRights(t *testing.T) {
	node := guardedtest.NewNode(t)
	loss := api.DeletionRequest{Loss: chain.Losses{{First: 1, Last: 1}}}
	node.Append("clinic", "visit.ended", `{}`)
	if _, err := serviceOf(t, node, guardedtest.With("", gates.Auditor)).PreviewChange(t.Context(), loss); err != nil {
		t.Errorf("an auditor: %v", err)
	}
	if _, err := serviceOf(t, node, guardedtest.With("shop", gates.Reader)).PreviewChange(t.Context(), loss); api.CodeOf(err) != api.Unauthorized {
		t.Errorf("the shop's reader: got %v, want a refusal", err)
	}
}

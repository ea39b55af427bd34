package deletion_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/internal/deletion"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// amend changes the policy of a node.
func amend(node *guardedtest.Node, change func(*gates.Policy)) uint64 {
	state := node.View().Gates()
	next := *state.Policy()
	change(&next)
	return node.Act(state.AmendPayload(&next, "test"))
}

// override makes the policy decide about a kind at least so strictly.
func override(node *guardedtest.Node, kind string, decision chain.Decision) {
	amend(node, func(p *gates.Policy) {
		p.Overrides = append(slices.Clone(p.Overrides), gates.Override{Kind: kind, AtLeast: decision})
		slices.SortFunc(p.Overrides, gates.CompareOverrides)
	})
}

// selectedBy returns the entries that an erasure selects, and checks that a hold would list the same.
func selectedBy(t *testing.T, node *guardedtest.Node, selection map[string]string) []uint64 {
	t.Helper()
	eraser := new(previewer)
	lister := new(lister)
	s := serviceOf(t, node, guardedtest.With("", gates.Auditor))
	s.Eraser = eraser
	s.Lister = lister
	if _, err := s.PreviewErasure(t.Context(), api.ErasureRequest{Selection: selection}); err != nil {
		t.Fatalf("%v: %v", selection, err)
	}
	listing := map[string]string{"from": "0"} // with this filter, a hold lists its entries
	maps.Copy(listing, selection)
	if _, err := s.PlaceHold(t.Context(), &exonodev1.PlaceHoldRequest{Selection: listing, Preview: true}); err != nil {
		t.Fatalf("%v: %v", listing, err)
	}
	if !slices.Equal(lister.asked.Sequences, eraser.targets.Sequences) {
		t.Errorf("%v: a hold lists %v, but an erasure selects %v", selection, lister.asked.Sequences, eraser.targets.Sequences)
	}
	checkMatcher(t, node, selection, eraser.targets.Sequences)
	return eraser.targets.Sequences
}

// checkMatcher checks that a hold would take the same payloads if they came later.
func checkMatcher(t *testing.T, node *guardedtest.Node, selection map[string]string, selected []uint64) {
	t.Helper()
	m, err := deletion.NewMatcher(selection)
	if err != nil {
		t.Fatal(err)
	}
	for r, err := range node.Scan(t.Context(), chain.Filter{}, 0, node.View().Head().Size, false) {
		if err != nil {
			t.Fatal(err)
		}
		if _, erasable, _ := chain.ErasableOf(&r); !erasable {
			continue
		}
		if got, err := m.MayMatch(t.Context(), &r); err != nil || got != slices.Contains(selected, r.Sequence) {
			t.Errorf("%v selects %v, but entry %d as a later match gives %v, %v", selection, selected, r.Sequence, got, err)
		}
	}
}

// TestRangeLimitsEverySortOfEntry tries each range of sequences on events, requests and denials.
func TestRangeLimitsEverySortOfEntry(t *testing.T) {
	const denied = "agent.spawn"
	node := guardedtest.NewNode(t)
	override(node, denied, chain.Deny)
	var all []uint64
	for range 2 {
		for _, kind := range []string{guardedtest.Protected, denied, "order.placed"} {
			all = append(all, node.Append("shop", kind, `{}`))
		}
	}
	end := all[len(all)-1] + 2 // beyond the chain
	for from := all[0]; from < end; from++ {
		for to := from + 1; to <= end; to++ {
			want := slices.DeleteFunc(slices.Clone(all), func(seq uint64) bool { return seq < from || seq >= to })
			got := selectedBy(t, node, map[string]string{"workspace": "shop", "from": fmt.Sprint(from), "to": fmt.Sprint(to)})
			if !slices.Equal(got, want) {
				t.Errorf("from %d to %d: selected %v, want %v", from, to, got, want)
			}
		}
	}
}

// TestFiltersApplyToTheEventsOfRequests checks that an erasure takes a request if it would take its event, and only then.
func TestFiltersApplyToTheEventsOfRequests(t *testing.T) {
	node := guardedtest.NewNode(t)
	override(node, catalog.KindChainHold, chain.Escalate)
	event := node.Append("shop", "order.placed", `{"customer":"Ann Lee"}`)
	shop := node.Append("shop", guardedtest.Protected, `{"customer":"Bob Ray"}`)
	clinic := node.Append("clinic", guardedtest.Protected, `{"customer":"Ann Lee"}`)
	request, _ := node.View().Gates().Request(clinic)
	for _, test := range []struct {
		filter, value string
		want          []uint64
	}{
		{"workspace", "shop", []uint64{event, shop}},
		{"workspace", "bank", nil},
		{"kind", guardedtest.Protected, []uint64{shop, clinic}},
		{"kind", "order.*", []uint64{event}},
		{"source", "other", nil},
		{"id_prefix", request.ID, []uint64{clinic}},
		{"actor", "ann", nil},
		{"text", "Ann Lee", []uint64{event, clinic}},
	} {
		selection := map[string]string{test.filter: test.value, "from": fmt.Sprint(event)}
		if got := selectedBy(t, node, selection); !slices.Equal(got, test.want) {
			t.Errorf("%v: selected %v, want %v", selection, got, test.want)
		}
	}

	node.Act(catalog.ChainHold{HoldID: "audit", Workspace: "shop", Reason: "r"}) // this request is the cluster's own
	selection := map[string]string{"source": "test", "from": fmt.Sprint(event)}
	if got, want := selectedBy(t, node, selection), []uint64{event, shop, clinic}; !slices.Equal(got, want) {
		t.Errorf("%v: selected %v, want %v", selection, got, want)
	}
}

// TestAmbiguousErasuresAreRefused has requests that could otherwise erase more, or less, than their caller means.
func TestAmbiguousErasuresAreRefused(t *testing.T) {
	node := guardedtest.NewNode(t)
	shop := map[string]string{"workspace": "shop"}
	for name, req := range map[string]api.ErasureRequest{
		"no filter":                 {},
		"a selection and sequences": {Selection: shop, Sequences: []uint64{1}},
		"a rest and a selection":    {RestOf: 1, Selection: shop},
		"a rest and sequences":      {RestOf: 1, Sequences: []uint64{1}},
		"an end at 0":               {Selection: map[string]string{"workspace": "shop", "to": "0"}},
		"an unknown filter":         {Selection: map[string]string{"workspace": "shop", "subjects": "ann"}},
	} {
		eraser := new(previewer)
		s := serviceOf(t, node, new(guardedtest.Access))
		s.Eraser = eraser
		if _, err := s.PreviewErasure(t.Context(), req); api.CodeOf(err) != api.BadField || eraser.targets != nil {
			t.Errorf("%s: got %v and the targets %v, want %s", name, err, eraser.targets, api.BadField)
		}
	}
}

// TestSelectionNeedsAllRequests checks that a caller who reads only the events can't erase or hold a part in silence.
func TestSelectionNeedsAllRequests(t *testing.T) {
	s := serviceOf(t, guardedtest.NewNode(t), guardedtest.With("shop", gates.Reader))
	s.Eraser = new(previewer)
	s.Lister = new(lister)
	selection := map[string]string{"workspace": "shop", "subject": "ann"}
	if _, err := s.PreviewErasure(t.Context(), api.ErasureRequest{Selection: selection}); api.CodeOf(err) != api.Unauthorized {
		t.Errorf("an erasure: got %v, want a refusal", err)
	}
	if _, err := s.PlaceHold(t.Context(), &exonodev1.PlaceHoldRequest{Id: "h", Reason: "r", Selection: selection}); api.CodeOf(err) != api.Unauthorized {
		t.Errorf("a hold: got %v, want a refusal", err)
	}
}

// TestHoldKeepsNoSearchedName checks both texts of a hold, which the chain keeps for ever.
func TestHoldKeepsNoSearchedName(t *testing.T) {
	s := serviceOf(t, guardedtest.NewNode(t), new(guardedtest.Access))
	s.Lister = new(lister)
	ann := map[string]string{"person": "Ann Lee"}
	for field, req := range map[string]*exonodev1.PlaceHoldRequest{
		"id":     {Id: "case of Ann Lee", Reason: "r", Selection: ann},
		"reason": {Id: "h", Reason: "Ann Lee has sued", Selection: ann},
	} {
		if _, err := s.PlaceHold(t.Context(), req); err == nil || api.AsError(err).Field != field {
			t.Errorf("got %v, want an error about the %s", err, field)
		}
	}
}

// TestHoldKeepsWhatIsInDoubt has an event whose payload a condition can't read.
func TestHoldKeepsWhatIsInDoubt(t *testing.T) {
	node := guardedtest.NewNode(t)
	node.Append("shop", "order.placed", `{"total":20}`)
	node.Append("shop", "order.placed", `{"total":"much"}`)
	node.Append("shop", guardedtest.Protected, `{"total":"much"}`)
	s := serviceOf(t, node, new(guardedtest.Access))
	s.Lister = new(lister)
	selection := map[string]string{"workspace": "shop", "where": "total > 10"}
	got, err := s.PlaceHold(t.Context(), &exonodev1.PlaceHoldRequest{Selection: selection, Preview: true})
	if err != nil {
		t.Fatal(err)
	}
	notes := strings.Join(got.GetNotes(), "\n")
	if got.GetSequence() != 0 || got.GetAdded() != 3 || got.GetUndecided() != 2 || !strings.Contains(notes, "includes 2 entries") {
		t.Errorf("got %v, want a preview with three entries listed, two of them undecided", got)
	}
}

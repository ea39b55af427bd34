package search_test

import (
	"context"
	"net/http/httptest"
	"slices"
	"testing"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
	"github.com/exonode/exonode/node/server/internal/search"
)

// visits returns a node with three rounds of one event in the shop and one in the clinic, and the shop's sequences.
func visits(t *testing.T) (node *guardedtest.Node, shop []uint64) {
	node = guardedtest.NewNode(t)
	for range 3 {
		shop = append(shop, node.Append("shop", "order.placed", `{"customer":"Ann Lee"}`))
		node.Append("clinic", "visit.ended", `{"patient":"Ann Lee"}`)
	}
	return node, shop
}

func TestPagesHaveOnlyVisibleMatches(t *testing.T) {
	node, want := visits(t)
	node.Append("shop", "order.placed", `{"customer":"Bob"}`)
	s := search.NewService(guardedtest.With("shop", gates.Reader).Reader(node), nil)
	req := &exonodev1.ListRequest{Filter: &exonodev1.Filter{Text: "Ann Lee"}, PageSize: 2}
	var got []uint64
	for more := true; more; more = req.PageToken != "" {
		page, err := s.List(t.Context(), req, false)
		if err != nil {
			t.Fatal(err)
		}
		if !page.GetPartial() || len(page.GetEntries()) > 2 {
			t.Errorf("the page isn't partial, or is too long: %v", page)
		}
		for _, e := range page.GetEntries() {
			got = append(got, e.GetSequence())
		}
		req.PageToken = page.GetNextPageToken()
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestHistogramCountsOnlyVisibleEntries(t *testing.T) {
	node, shop := visits(t)
	s := search.NewService(guardedtest.With("shop", gates.Reader).Reader(node), nil)
	answer, err := s.Histogram(httptest.NewRequestWithContext(t.Context(), "GET", "/", nil))
	if err != nil {
		t.Fatal(err)
	}
	h := answer.(search.HistogramJSON)
	if len(h.Buckets) != 1 || h.Buckets[0].Count != uint64(len(shop)) || !h.Partial {
		t.Errorf("got %+v, want a partial count of %d", h, len(shop))
	}
}

// ledgerNames is the index of a node's ledger.
type ledgerNames struct{ node *guardedtest.Node }

func (n ledgerNames) WorkspaceNames(ctx context.Context, prefix string) ([]string, error) {
	return n.node.Ledger(ctx).Workspaces(prefix)
}

func (n ledgerNames) KindNames(ctx context.Context, prefix string) ([]string, error) {
	return n.node.Ledger(ctx).Kinds(prefix)
}

func TestSuggestsOnlyVisibleNames(t *testing.T) {
	node, _ := visits(t)
	s := search.NewService(guardedtest.With("shop", gates.Reader).Reader(node), ledgerNames{node})
	for of, want := range map[string]string{"workspace": "shop", "kind": "order.placed"} {
		answer, err := s.Names(httptest.NewRequestWithContext(t.Context(), "GET", "/?of="+of, nil))
		if list, _ := answer.(search.NameList); err != nil || !slices.Equal(list.Names, []string{want}) {
			t.Errorf("%s: got %v, %v; want only %s", of, answer, err, want)
		}
	}
}

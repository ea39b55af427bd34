package extracts_test

import (
	"context"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/extracts"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// ledgerTiles is the tree of a node's ledger.
type ledgerTiles struct{ node *guardedtest.Node }

func (l ledgerTiles) ReadTile(ctx context.Context, level int, index uint64, width int) ([]byte, error) {
	return l.node.Ledger(ctx).ReadTile(level, index, width)
}

// serve asks for an extract. The node has no tallies, so the request must not reach them.
func serve(t *testing.T, node *guardedtest.Node, access *guardedtest.Access, parameters string) (*httptest.ResponseRecorder, error) {
	s := &extracts.Service{
		Reader:     access.Reader(node),
		Tiles:      ledgerTiles{node},
		Prover:     func(ctx context.Context) nodeapi.Prover { return node.Ledger(ctx) },
		Timeout:    time.Minute,
		Steps:      node,
		Redactions: node,
		Cause:      func(_ context.Context, err error) error { return err },
	}
	w := httptest.NewRecorder()
	err := s.Serve(w, httptest.NewRequestWithContext(t.Context(), "GET", "/?"+parameters, nil))
	return w, err
}

func TestExtractHasOnlyVisibleMatches(t *testing.T) {
	node := guardedtest.NewNode(t)
	want := []uint64{node.Append("shop", "order.placed", `{"customer":"Ann Lee"}`)}
	node.Append("clinic", "visit.ended", `{"patient":"Ann Lee"}`)
	node.Append("shop", "order.placed", `{"customer":"Bob Ray"}`)
	want = append(want, node.Append("shop", "order.paid", `{"customer":"Ann Lee"}`))
	w, err := serve(t, node, guardedtest.With("shop", gates.Reader), "text=Ann&previous_size=2")
	if err != nil {
		t.Fatal(err)
	}
	file, err := extract.NewReader(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	var got []uint64
	for e, err := range file.Entries() {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, e.Header.Sequence)
	}
	if partial := w.Header().Get("Exonode-Partial"); !slices.Equal(got, want) || partial != "true" {
		t.Errorf("got %v, partial %q; want a partial extract of %v", got, partial, want)
	}
}

// The test's genesis has no tokens, so its header would confirm a guess of the first policy.
func TestGuessableGenesisIsWithheld(t *testing.T) {
	node := guardedtest.NewNode(t)
	for _, c := range []struct {
		access     *guardedtest.Access
		parameters string
		want       bool
	}{
		{guardedtest.With("shop", gates.Reader), "steps", false},
		{guardedtest.With("shop", gates.Reader), "workspace=shop&complete=false", false},
		{guardedtest.With("", gates.Auditor), "workspace=shop&complete=false", false},
		{guardedtest.With("", gates.Auditor), "steps", true},
	} {
		w, err := serve(t, node, c.access, c.parameters)
		if err != nil {
			t.Fatal(err)
		}
		r, err := extract.Verify(w.Body, extract.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if got := r.End.Genesis != nil; got != c.want {
			t.Errorf("%s: the extract has the genesis: %t, want %t", c.parameters, got, c.want)
		}
	}
}

func TestRefusalsWriteNothing(t *testing.T) {
	node := guardedtest.NewNode(t)
	node.Append("clinic", "visit.ended", `{}`)
	for parameters, want := range map[string]api.Code{
		"workspace=clinic":                 api.Unauthorized,
		"workspace=":                       api.BadField,
		"to=99":                            api.BadField,
		"previous_size=99":                 api.Precondition,
		"complete&workspace=shop&kind=a.b": api.BadField,
	} {
		w, err := serve(t, node, guardedtest.With("shop", gates.Reader), parameters)
		if api.CodeOf(err) != want || w.Body.Len() > 0 {
			t.Errorf("%s: got %v and %q, want %s", parameters, err, w.Body, want)
		}
	}
}

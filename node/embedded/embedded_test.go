//level:full
//race:nightly

package embedded

import (
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// submit submits an event and returns the code of its refusal, or "".
func submit(t *testing.T, n *Node, kind, id string) api.Code {
	t.Helper()
	p, err := n.node.Submit(t.Context(), nodeapi.Caller{Principal: "local"}, []chain.Event{
		{Workspace: "default", Source: "test", ID: id, Kind: kind, Payload: []byte(`{"id":"1"}`)},
	})
	if err != nil {
		t.Fatal(err)
	}
	acks, err := p.Wait(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return api.CodeOf(acks[0].Err)
}

// TestPolicy refuses and accepts events in turn. A kind can have a gate, have none, be one that the
// cluster writes as well, or be unknown.
func TestPolicy(t *testing.T) {
	n, err := New(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	kinds := []string{"hnsw.insert", "shop.sell", "auth.attempt"}
	steps := []struct {
		name string
		do   func() error
		want [3]api.Code
	}{
		{"at first", func() error { return nil }, [3]api.Code{"", "", api.PayloadInvalid}},
		{"refuse one", func() error { return n.Refuse(t.Context(), "shop.sell") }, [3]api.Code{"", api.GateDenied, api.PayloadInvalid}},
		{"refuse all", func() error { return n.RefuseAll(t.Context()) }, [3]api.Code{api.GateDenied, api.UnknownKind, api.PayloadInvalid}},
		{"allow", func() error { return n.Allow(t.Context()) }, [3]api.Code{"", "", api.PayloadInvalid}},
	}
	for _, s := range steps {
		if err := s.do(); err != nil {
			t.Fatalf("%s: %v", s.name, err)
		}
		for i, kind := range kinds {
			if got := submit(t, n, kind, s.name+kind); got != s.want[i] {
				t.Errorf("%s: %s gets %q, want %q", s.name, kind, got, s.want[i])
			}
		}
	}
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Kinds(t.Context()); err == nil {
		t.Error("a stopped node answers")
	}
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, err := n.Kinds(t.Context()); err != nil || len(got) != 3 || got["hnsw.insert"] != 3 || got["shop.sell"] != 2 || got[catalog.KindGovernanceDeny] != 2 {
		t.Errorf("the ledger has %v, %v", got, err)
	}
}

package visibility_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// with returns the visibility of ana, who has one role in a workspace.
func with(role gates.Role, workspace string) visibility.Visibility {
	grant := gates.Grant{Principal: "ana", Role: role, Scope: gates.Scope{Workspace: workspace}}
	return visibility.New("ana", gates.Sketch(new(gates.Policy), catalog.Set{}, []gates.Grant{grant}))
}

func TestSees(t *testing.T) {
	order := gates.Scope{Workspace: "shop", Kind: "order.refund", Source: "till"}
	request := visibility.Act(catalog.KindGovernanceEscalate, gates.SourceGovernance)
	ended := chain.Key{Workspace: "shop", Source: "till", ID: "1"}
	callers := map[string]visibility.Visibility{
		"open":    visibility.New("ana", nil),
		"shop":    with(gates.Reader, "shop"),
		"clinic":  with(gates.Reader, "clinic"),
		"auditor": with(gates.Auditor, ""),
		"judge":   with(gates.Judge, ""),
	}
	for _, test := range []struct {
		name   string
		item   visibility.Item
		seenBy string
	}{
		{"an event", visibility.Item{Entry: order}, "open shop auditor"},
		{"a request", visibility.Item{Entry: request, Event: order}, "open shop auditor judge"},
		{"an ended request", visibility.Item{Entry: request, Event: order, Ended: ended}, "open shop auditor"},
		{"a decided request", visibility.Item{Entry: request, Event: order, Ended: ended, Deciders: []string{"ana"}}, "open shop clinic auditor judge"},
		{"a permit", visibility.Item{Entry: visibility.Act(catalog.KindGovernancePermit, ""), Operation: order}, "open auditor judge"},
		{"an own permit", visibility.Item{Operation: order, Owner: "ana"}, "open shop clinic auditor judge"},
	} {
		for caller, v := range callers {
			want := slices.Contains(strings.Fields(test.seenBy), caller)
			if got := v.Sees(test.item); got != want {
				t.Errorf("%s sees %s: got %t, want %t", caller, test.name, got, want)
			}
		}
	}
}

func TestShrunk(t *testing.T) {
	shop := with(gates.Reader, "shop")
	before := shop.Describe(chain.Filter{})
	if err := with(gates.Auditor, "").Shrunk(before, chain.Filter{}); err != nil {
		t.Errorf("wider rights: %v", err)
	}
	if err := with(gates.Reader, "clinic").Shrunk(before, chain.Filter{}); api.CodeOf(err) != api.Unauthorized {
		t.Errorf("other rights: got %v, want a refusal", err)
	}
}

func TestHideKinds(t *testing.T) {
	own := api.ErasureKind{Workspace: "shop", Kind: "order.placed", Count: 1}
	e := api.Erasure{Kinds: []api.ErasureKind{{Workspace: "clinic", Kind: "a.b", Count: 2}, own, {Workspace: "bank", Kind: "c.d", Count: 3}}}
	with(gates.Reader, "shop").HideKinds(&e)
	if want := []api.ErasureKind{own, {Count: 5}}; !reflect.DeepEqual(e.Kinds, want) {
		t.Errorf("got %v, want %v", e.Kinds, want)
	}
}

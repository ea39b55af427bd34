package deletion

import (
	"reflect"
	"slices"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// TestWrappers checks that an erasure by any filter looks for the requests of matching events. A rejected request keeps
// its event's payload, so an erasure that missed it would leave a copy.
func TestWrappers(t *testing.T) {
	// The header of a request has the event's value of these fields, or the filter is about the entry itself. Its payload has
	// the event's actor, so person finds that too.
	inHeader := []string{"principal", "subject", "verdict", "cause", "text", "person", "others", "time_from", "time_to", "event_time_from", "event_time_to"}
	// For these, about.AsOperation supplies the event's value.
	supplied := []string{"workspace", "kind", "source", "id_prefix", "actor", "where"}

	for _, field := range api.FilterFields() {
		if slices.Contains(inHeader, field.Name) {
			continue
		}
		if !slices.Contains(supplied, field.Name) {
			t.Errorf("add %s to one of this test's lists; applier.governance in fsm/seal.go shows what a request's header has", field.Name)
			continue
		}
		var f chain.Filter
		reflect.ValueOf(field.Value(&f)).Elem().SetString("some.text")
		want := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceEscalate, Where: f.Where}
		if got := wrapperFilters(f); !slices.Contains(got, want) {
			t.Errorf("for a filter by %s, wrapperFilters must select all requests, but returns %+v", field.Name, got)
		}
	}
}

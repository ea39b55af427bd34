package holds_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/holds"
)

// withHolds returns a state with some active holds.
func withHolds(t *testing.T, list ...catalog.ChainHold) gates.State {
	t.Helper()
	state, err := gates.Sketch(new(gates.Policy), catalog.Set{}, nil).Raise(gates.NewestRules)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range list {
		payload, err := json.Marshal(h)
		if err != nil {
			t.Fatal(err)
		}
		state, err = state.Fold(gates.Fact{Sequence: 100, Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainHold, Payload: payload})
		if err != nil {
			t.Fatal(err)
		}
	}
	return state
}

func TestCovering(t *testing.T) {
	state := withHolds(t,
		catalog.ChainHold{HoldID: "clinic", Workspace: "clinic"},
		catalog.ChainHold{HoldID: "list", To: gates.ListedHoldTo, Entries: "7"},
		catalog.ChainHold{HoldID: "refunds", Kind: "order.refund"},
		catalog.ChainHold{HoldID: "shop", Workspace: "shop"},
		catalog.ChainHold{HoldID: "system", Workspace: "system"},
	)
	request := chain.Header{Workspace: "system", Source: gates.SourceGovernance, Kind: catalog.KindGovernanceEscalate}
	permitRequest := request
	permitRequest.Subject = gates.PermitSubject("shop", "order.refund", "till", "")
	for name, test := range map[string]struct {
		header  chain.Header
		payload string
		want    string
	}{
		"an event":               {chain.Header{Workspace: "shop", Kind: "order.placed"}, "", "shop"},
		"an event elsewhere":     {chain.Header{Workspace: "bank", Kind: "order.placed"}, "", ""},
		"a listed event":         {chain.Header{Sequence: 7, Workspace: "bank", Kind: "order.placed"}, "", "list"},
		"a call":                 {chain.Header{Workspace: "shop", Kind: catalog.KindGovernanceCall, Subject: "order.refund 12"}, "", "refunds shop"},
		"a permanent entry":      {chain.Header{Sequence: 7, Workspace: "system", Kind: catalog.KindAuthGrant}, "", ""},
		"a request":              {request, `{"workspace":"clinic","kind":"visit.ended"}`, "clinic system"},
		"a request for a permit": {permitRequest, `{"workspace":"system","kind":"governance.permit"}`, "refunds shop system"},
		"an unreadable request":  {request, "", "clinic refunds shop system"},
	} {
		test.header.Time = 1000
		var ids []string
		for _, h := range holds.Covering(state, &test.header, []byte(test.payload)) {
			ids = append(ids, h.ID)
		}
		if got := strings.Join(ids, " "); got != test.want {
			t.Errorf("%s is held by %q, want %q", name, got, test.want)
		}
	}
}

func TestStanding(t *testing.T) {
	for filters, want := range map[string]bool{
		"workspace source kind time_from time_to": true,
		"workspace person":                        false,
		"subject":                                 false,
		"kind from":                               false,
	} {
		selection := make(map[string]string)
		for name := range strings.FieldsSeq(filters) {
			selection[name] = "1"
		}
		if got := holds.Standing(selection); got != want {
			t.Errorf("%s: got %t, want %t", filters, got, want)
		}
	}
}

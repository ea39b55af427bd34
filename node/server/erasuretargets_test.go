package server_test

import (
	"net/url"
	"reflect"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server"
)

// TestSelectionKeepsEveryFilter checks that a node reads a selection as the client meant it. If a filter got lost on the
// way, an erasure or an extract would cover too much.
func TestSelectionKeepsEveryFilter(t *testing.T) {
	want := chain.Filter{
		Workspace: "shop", Kind: "app.*", Source: "s", Principal: "ci", TimeFrom: 1e18 + 1, TimeTo: 1e18 + 2, Subject: "customer/7",
		Verdict: chain.Warn, IDPrefix: "e", EventTimeFrom: 1e18 + 3, EventTimeTo: 1e18 + 4, Cause: 5, HasCause: true,
		Actor: "user 7", Text: "a&b c", Where: "data.n == 1", Person: "patient/1\nAnn Lee", Others: "omit",
	}
	for v, i := reflect.ValueOf(want), 0; i < v.NumField(); i++ {
		if v.Field(i).IsZero() {
			t.Errorf("set the filter's %s in this test", v.Type().Field(i).Name)
		}
	}
	parameters := url.Values{}
	for name, value := range api.Selection(want, 0, 0) {
		parameters.Set(name, value)
	}
	s, err := server.Select(parameters)
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Filter(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

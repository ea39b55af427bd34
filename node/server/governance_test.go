package server_test

import (
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
)

// TestAuthorizeBindsWhatItShows: a permit is bound to the command and the data that who
// approves it is shown.
func TestAuthorizeBindsWhatItShows(t *testing.T) {
	r := start(t, nil)
	c := exonodev1connect.NewGovernanceServiceClient(r.http, r.url, connect.WithGRPC())
	for _, req := range []*exonodev1.AuthorizeRequest{
		{Command: []string{"true"}},
		{Data: "{}"},
		{Command: []string{"true"}, Data: "{}", ArgsHash: "c0ffee"},
	} {
		req.Source, req.Kind = "test", "tool.execute"
		_, err := c.Authorize(t.Context(), req)
		wantCode(t, err, api.BadField)
		if e := api.FromConnect(err); e.Field != "args_hash" {
			t.Errorf("%v: the field is %q", req, e.Field)
		}
	}
}

// TestLongCall: what is sealed of who asks is bounded.
func TestLongCall(t *testing.T) {
	r := start(t, nil)
	c := exonodev1connect.NewGovernanceServiceClient(r.http, r.url, connect.WithGRPC())
	_, err := c.Authorize(t.Context(), &exonodev1.AuthorizeRequest{Source: "test", Kind: "tool.execute", Call: strings.Repeat("x", 129)})
	wantCode(t, err, api.BadField)
}

// TestEmergencyNeedsSalt: without one the emergency could not be bound to its event.
func TestEmergencyNeedsSalt(t *testing.T) {
	r := start(t, nil)
	c := exonodev1connect.NewGovernanceServiceClient(r.http, r.url, connect.WithGRPC())
	_, err := c.DeclareEmergency(t.Context(), &exonodev1.DeclareEmergencyRequest{
		Event: &exonodev1.Event{Source: "test", Id: "1", Kind: "tool.execute", Data: []byte("{}")}, Reason: "fire",
	})
	wantCode(t, err, api.BadField)
	if e := api.FromConnect(err); e.Field != "salt" {
		t.Errorf("%v", err)
	}
}

package server_test

import (
	"testing"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
)

func TestPolicy(t *testing.T) {
	r := start(t, nil)
	l := r.ledger()
	for i := range 25 {
		if _, err := l.Append(t.Context(), &exonodev1.AppendRequest{Event: event(i)}); err != nil {
			t.Fatal(err)
		}
	}
	c := exonodev1connect.NewPolicyServiceClient(r.http, r.url, connect.WithGRPC())
	at := func(seq uint64) *uint64 { return &seq }
	for _, test := range []struct {
		at       *uint64
		revision uint64
	}{{nil, 3}, {at(0), 1}, {at(9), 1}, {at(10), 2}} {
		p, err := c.GetPolicy(t.Context(), &exonodev1.GetPolicyRequest{At: test.at})
		if err != nil || p.GetRevision() != test.revision || len(p.GetHash()) != 32 || p.GetPolicy() == "" {
			t.Errorf("at %v: %v, %v, want revision %d", test.at, p, err, test.revision)
		}
	}
	_, err := c.GetPolicy(t.Context(), &exonodev1.GetPolicyRequest{At: at(1000)})
	wantCode(t, err, api.NotFound)

	amend := func(change func(*exonodev1.AmendRequest)) error {
		req := &exonodev1.AmendRequest{Id: "a", Policy: "{}", FromRevision: 7, Reason: "why"}
		change(req)
		_, err := c.Amend(t.Context(), req)
		return err
	}
	for name, change := range map[string]func(*exonodev1.AmendRequest){
		"id":            func(a *exonodev1.AmendRequest) { a.Id = "" },
		"policy":        func(a *exonodev1.AmendRequest) { a.Policy = "" },
		"from_revision": func(a *exonodev1.AmendRequest) { a.FromRevision = 0 },
		"reason":        func(a *exonodev1.AmendRequest) { a.Reason = "" },
	} {
		err := amend(change)
		wantCode(t, err, api.BadField)
		if e := api.FromConnect(err); e.Field != name {
			t.Errorf("without %s: the field is %q", name, e.Field)
		}
	}
	err = amend(func(*exonodev1.AmendRequest) {})
	wantCode(t, err, api.Escalated)
	if e := api.FromConnect(err); e.Sequence != 7 {
		t.Errorf("request %d", e.Sequence)
	}
}

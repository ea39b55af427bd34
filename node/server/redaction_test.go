package server_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
)

func (r *rig) redaction() exonodev1connect.RedactionServiceClient {
	return exonodev1connect.NewRedactionServiceClient(r.http, r.url)
}

func TestRedaction(t *testing.T) {
	r := start(t, nil)
	c, ctx := r.redaction(), t.Context()
	done, err := c.Redact(ctx, &exonodev1.RedactRequest{Sequences: []uint64{0}, Reason: "r"})
	if err != nil || len(done.GetRedactions()) != 1 || done.GetRedactions()[0].GetSequence() != 1000 {
		t.Fatalf("%v, %v", done, err)
	}
	got, err := c.GetPurge(ctx, &exonodev1.GetPurgeRequest{Sequence: 1000})
	want := &exonodev1.GetPurgeResponse{Members: []*exonodev1.MemberPurge{
		{NodeId: "n1", Name: "one", Answers: true, Gone: &timestamppb.Timestamp{Seconds: 1_700_000_000}},
		{NodeId: "n2", Name: "two", Answers: true, Problem: "it is at it"},
		{NodeId: "n3", Name: "three"},
	}}
	if diff := cmp.Diff(want, got, protocmp.Transform()); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestHolds(t *testing.T) {
	r, _ := startFolding(t, nil)
	c, ctx := r.redaction(), t.Context()
	hold := &exonodev1.Hold{
		Id: "h", Workspace: "w", Source: "s", Kind: "k.k", Reason: "r",
		From: timestamppb.New(time.Unix(10, 5)), To: timestamppb.New(time.Unix(20, 0)),
	}
	if _, err := c.AddHold(ctx, &exonodev1.AddHoldRequest{Hold: hold}); err != nil {
		t.Fatal(err)
	}
	got, err := c.ListHolds(ctx, &exonodev1.ListHoldsRequest{})
	if diff := cmp.Diff([]*exonodev1.Hold{hold}, got.GetHolds(), protocmp.Transform()); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	if _, err := c.ReleaseHold(ctx, &exonodev1.ReleaseHoldRequest{Id: "h", Reason: "r"}); err != nil {
		t.Fatal(err)
	}
	if got, err := c.ListHolds(ctx, &exonodev1.ListHoldsRequest{}); err != nil || len(got.GetHolds()) != 0 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestRedactionRefusals(t *testing.T) {
	r := start(t, nil)
	c, ctx := r.redaction(), t.Context()
	redact := func(reason string, seqs ...uint64) error {
		_, err := c.Redact(ctx, &exonodev1.RedactRequest{Sequences: seqs, Reason: reason})
		return err
	}
	add := func(h *exonodev1.Hold) error {
		_, err := c.AddHold(ctx, &exonodev1.AddHoldRequest{Hold: h})
		return err
	}
	release := func(id, reason string) error {
		_, err := c.ReleaseHold(ctx, &exonodev1.ReleaseHoldRequest{Id: id, Reason: reason})
		return err
	}
	for name, test := range map[string]struct {
		err   error
		code  api.Code
		field string
	}{
		"nothing":           {redact("r"), api.BadField, "sequences"},
		"too much":          {redact("r", make([]uint64, 1001)...), api.TooLarge, "sequences"},
		"no reason":         {redact("", 1), api.BadField, "reason"},
		"hold, no id":       {add(&exonodev1.Hold{Reason: "r"}), api.BadField, "hold.id"},
		"hold, no reason":   {add(&exonodev1.Hold{Id: "h"}), api.BadField, "reason"},
		"hold, one word":    {add(&exonodev1.Hold{Id: "h", Reason: "r", Kind: "agent"}), api.BadField, "kind"},
		"hold, too early":   {add(&exonodev1.Hold{Id: "h", Reason: "r", From: timestamppb.New(time.Unix(-1, 0))}), api.BadField, "hold.from"},
		"hold, too late":    {add(&exonodev1.Hold{Id: "h", Reason: "r", To: timestamppb.New(time.Date(2262, 1, 1, 0, 0, 0, 0, time.UTC))}), api.BadField, "hold.to"},
		"hold, ends before": {add(&exonodev1.Hold{Id: "h", Reason: "r", From: timestamppb.New(time.Unix(2, 0)), To: timestamppb.New(time.Unix(1, 0))}), api.BadField, "hold.to"},
		"release, no id":    {release("", "r"), api.BadField, "id"},
		"release of no why": {release("h", ""), api.BadField, "reason"},
	} {
		if e := api.AsError(test.err); e == nil || e.Code != test.code || e.Field != test.field {
			t.Errorf("%s: %v, want %s of %s", name, test.err, test.code, test.field)
		}
	}
}

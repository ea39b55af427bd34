package ingest_test

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
	"github.com/exonode/exonode/node/server/internal/ingest"
)

// submitter notes the kinds of the events that it gets, and refuses one kind.
type submitter struct {
	refusedKind string
	refusal     api.Code
	// later is the error of each call but the first.
	later error

	kinds    []string
	rated    []bool // per call of Submit
	answered int
}

func (s *submitter) Submit(_ context.Context, events []chain.Event, rated bool) ([]nodeapi.Ack, error) {
	s.rated = append(s.rated, rated)
	if len(s.rated) > 1 && s.later != nil {
		return nil, s.later
	}
	acks := make([]nodeapi.Ack, len(events))
	for i, ev := range events {
		s.kinds = append(s.kinds, ev.Kind)
		if ev.Kind == s.refusedKind {
			acks[i].Err = &api.Error{Code: s.refusal, Message: "refused"}
		}
	}
	return acks, nil
}

func (*submitter) Repeats(_ context.Context, from *intake.Source, it *intake.Item, _ uint64) []chain.Event {
	return from.Repeats(it, func() []byte { return nil })
}

func (*submitter) Taken(context.Context, chain.Key) (bool, error) { return false, nil }

func (s *submitter) Answered(_ context.Context, _ []*intake.Item, acks []nodeapi.Ack) {
	s.answered += len(acks)
}

// callers are those of an open cluster.
type callers struct{ guardedtest.Access }

func (*callers) RecordDroppedLogs(nodeapi.Caller, string, api.Code, int) {}

func recorderOf(t *testing.T, s *submitter) *ingest.Recorder {
	return &ingest.Recorder{
		Node:        guardedtest.NewNode(t),
		Submitter:   s,
		Callers:     new(callers),
		HookMapping: func(string) (*mapping.Mapping, bool) { return nil, false },
		MaxDelivery: 1 << 20,
		Log:         slog.New(slog.DiscardHandler),
	}
}

func TestDeliveries(t *testing.T) {
	for name, test := range map[string]struct {
		kind    string
		refusal api.Code // of that kind
		kinds   []string // that are submitted
		want    api.Code
	}{
		"a good record":               {kind: "order.placed", kinds: []string{"order.placed"}},
		"an invalid one is kept":      {kind: "order.placed", refusal: api.PayloadInvalid, kinds: []string{"order.placed", "order.unreadable"}},
		"a denied one is not":         {kind: "order.placed", refusal: api.GateDenied, kinds: []string{"order.placed"}, want: api.GateDenied},
		"nor one that needs approval": {kind: guardedtest.Protected, refusal: api.PayloadInvalid, kinds: []string{guardedtest.Protected}, want: api.PayloadInvalid},
	} {
		m, err := mapping.New(mapping.Spec{Kind: test.kind, IDFrom: ".id"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		s := &submitter{refusal: test.refusal}
		if test.refusal != "" {
			s.refusedKind = test.kind
		}
		hook := ingest.Hook{Mapping: m, Workspace: "shop", Source: "till"}
		outcomes, err := recorderOf(t, s).Deliver(t.Context(), hook, http.Header{}, []byte(`{"id":1}`))
		if err != nil || len(outcomes) != 1 {
			t.Fatalf("%s: got %v, %v", name, outcomes, err)
		}
		var got api.Code
		if refusal := outcomes[0].Refusal(); refusal != nil {
			got = refusal.Code
		}
		if got != test.want || !slices.Equal(s.kinds, test.kinds) {
			t.Errorf("%s: submitted %v with the result %q, want %v and %q", name, s.kinds, got, test.kinds, test.want)
		}
		if slices.Contains(s.rated, true) || s.answered != 1 {
			t.Errorf("%s: rated %v and counted %d; want no rate, and one result", name, s.rated, s.answered)
		}
	}
}

func TestLogsCountTowardsTheRateOnce(t *testing.T) {
	req := new(otlp.Request)
	body := `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"eventName":"order.placed","timeUnixNano":"1","body":{"stringValue":"a"}}]}]}]}`
	if err := otlp.Decode(otlp.JSON, []byte(body), req); err != nil {
		t.Fatal(err)
	}
	s := &submitter{refusedKind: "order.placed", refusal: api.PayloadInvalid}
	if _, err := recorderOf(t, s).ExportLogs(t.Context(), req, "shop", http.Header{}); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(s.rated, []bool{true, false}) {
		t.Errorf("submitted %v with the rate %v; want the rate only for the first round", s.kinds, s.rated)
	}
}

func TestFailureOfALaterRoundClaimsNothing(t *testing.T) {
	m, err := mapping.New(mapping.Spec{Kind: "order.placed", IDFrom: ".id"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	hook := ingest.Hook{Mapping: m, Workspace: "shop", Source: "till"}
	for code, want := range map[api.Code]api.Code{api.QueueFull: api.QueueFull, api.NotReady: api.UnknownOutcome} {
		later := &api.Error{Code: code, Message: "busy; nothing in this request was written"}
		s := &submitter{refusedKind: "order.placed", refusal: api.PayloadInvalid, later: later}
		_, err := recorderOf(t, s).Deliver(t.Context(), hook, http.Header{}, []byte(`{"id":1}`))
		if api.CodeOf(err) != want || strings.Contains(err.Error(), "nothing") {
			t.Errorf("%s: got %v", code, err)
		}
	}
}

func TestUnknownMappingSubmitsNothing(t *testing.T) {
	s := new(submitter)
	results := []cloudevents.Result{{Event: chain.Event{Source: "till", ID: "1", Kind: "order.placed"}}}
	_, _, err := recorderOf(t, s).CloudEvents(t.Context(), http.Header{"X-Exonode-Mapping": {"unknown"}}, results, 1)
	if api.CodeOf(err) != api.BadField || s.kinds != nil {
		t.Errorf("got %v, and submitted %v", err, s.kinds)
	}
}

func TestSendersNameMostlyUnreadableSources(t *testing.T) {
	now := time.Unix(1e9, 0)
	var senders ingest.Senders
	senders.Count("ana", []chain.Event{
		{Source: "broken", Kind: "order.unreadable"},
		{Source: "sound", Kind: "order.unreadable"},
		{Source: "sound", Kind: "order.placed"},
	}, now)
	if got := senders.Unreadable(now); len(got) != 1 || got[0].GetSource() != "broken" {
		t.Errorf("got %v, want only the source broken", got)
	}
	if got := senders.Unreadable(now.Add(24 * time.Hour)); len(got) != 0 {
		t.Errorf("a day later: got %v", got)
	}
}

package about_test

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/holds"
	"github.com/exonode/exonode/node/ledger/seek"
)

// named is an event in testdata/cases.json.
type named struct{ Workspace, Source, Kind, Subject string }

func (n *named) scope() gates.Scope {
	return gates.Scope{Workspace: n.Workspace, Kind: n.Kind, Source: n.Source}
}

// example is a case of testdata/cases.json. TestConcerns in test/console gives the same cases to the console.
type example struct {
	Name  string
	Entry named
	// Payload is nil if the entry lacks it.
	Payload *string
	// Event and Operation are the answers. They are nil if the event is unknown.
	Event, Operation *named
	// HeaderSubject is what a search by subject finds the entry by, if that isn't the operation's subject. A search sees
	// only the header, so it goes by the form of the subject.
	HeaderSubject *string
}

func (c *example) is(kind string) bool { return c.Entry.Workspace == "system" && c.Entry.Kind == kind }

func (c *example) header() *chain.Header {
	return &chain.Header{
		Version: 1, Sequence: 7, Time: 1, ID: "e-1", Principal: "ana",
		Workspace: c.Entry.Workspace, Source: c.Entry.Source, Kind: c.Entry.Kind, Subject: c.Entry.Subject,
	}
}

func (c *example) payload() []byte {
	if c.Payload == nil {
		return nil
	}
	return []byte(*c.Payload)
}

func (c *example) record(t *testing.T) *chain.Record {
	t.Helper()
	header, err := c.header().MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	r := &chain.Record{Sequence: 7, Header: header}
	if c.Payload != nil {
		envelope := chain.Envelope{Payload: c.payload()}
		if r.Envelope, err = envelope.MarshalBinary(); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

func eachCase(t *testing.T, test func(*testing.T, *example)) {
	text, err := os.ReadFile("testdata/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []*example
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) < 20 {
		t.Fatalf("read %d cases: %v", len(cases), err)
	}
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) { test(t, c) })
	}
}

// Package chain has decoders of its own, since verifiers import nothing else.

func TestErasableOf(t *testing.T) {
	eachCase(t, func(t *testing.T, c *example) {
		want := c.Operation
		if c.is("governance.escalate") {
			want = c.Event
		}
		e, ok, err := chain.ErasableOf(c.record(t))
		switch got := (gates.Scope{Workspace: e.Workspace, Kind: e.Kind, Source: e.Source}); {
		case c.Entry.Workspace == "system" && !c.is("governance.escalate"):
			if ok || err != nil {
				t.Errorf("a permanent entry is erasable: %+v, %v", e, err)
			}
		case want == nil:
			if ok || err == nil {
				t.Errorf("got %+v, want an error", e)
			}
		case !ok || got != want.scope():
			t.Errorf("got %+v and %v, want %+v", got, err, want)
		}
	})
}

func TestOperationSubject(t *testing.T) {
	eachCase(t, func(t *testing.T, c *example) {
		want := c.HeaderSubject
		if want == nil {
			want = &c.Operation.Subject
		}
		if got := c.header().OperationSubject(); got != *want {
			t.Errorf("got %q, want %q", got, *want)
		}
	})
}

// Gates and holds are replayed, and topics are stored. So their results must never change.

func TestOperationOfGates(t *testing.T) {
	eachCase(t, func(t *testing.T, c *example) {
		if c.Event == nil {
			return
		}
		e := gates.Event{Workspace: c.Event.Workspace, Source: c.Event.Source, Kind: c.Event.Kind, Subject: c.Event.Subject}
		o := e.Operation()
		if got := (named{o.Workspace, o.Source, o.Kind, o.Subject}); got != *c.Operation {
			t.Errorf("got %+v, want %+v", got, c.Operation)
		}
	})
}

func TestNamesOfHolds(t *testing.T) {
	eachCase(t, func(t *testing.T, c *example) {
		var want []gates.Scope
		switch {
		case c.Entry.Workspace == "system" && !c.is("governance.escalate"):
		case c.Event == nil:
			want = []gates.Scope{c.Entry.scope(), holds.Any}
		default:
			want = slices.Compact([]gates.Scope{c.Entry.scope(), c.Event.scope(), c.Operation.scope()})
		}
		if got := holds.Names(gates.HoldRules, c.header(), c.payload()); !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestTopicOf(t *testing.T) {
	eachCase(t, func(t *testing.T, c *example) {
		want := seek.Topic{Sequence: 7, Entry: c.Entry.scope()}
		permit := gates.IsPermit(c.Entry.Workspace, c.Entry.Kind)
		unknown := c.Event == nil || permit && c.Payload == nil
		switch {
		case unknown:
		case permit:
			want.Operation = c.Operation.scope()
		case c.Entry.Kind == "governance.call":
			want.Event = c.Operation.scope()
		case *c.Event != c.Entry:
			want.Event = c.Event.scope()
			if *c.Operation != *c.Event {
				want.Operation = c.Operation.scope()
			}
		}
		got, err := seek.TopicOf(c.header(), func() ([]byte, error) { return c.record(t).Envelope, nil })
		if got != want || (err != nil) != unknown {
			t.Errorf("got %+v and %v, want %+v", got, err, want)
		}
	})
}

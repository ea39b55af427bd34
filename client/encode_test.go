package client

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"
	"pgregory.net/rapid"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/test/kit/property"
)

// TestNotUTF8 checks that text which isn't UTF-8 is refused with the name of its field. The error
// must be final, since retrying can't help.
func TestNotUTF8(t *testing.T) {
	_, err := codec{}.Marshal(&exonodev1.RegisterKindRequest{Kind: &exonodev1.Kind{Name: "a.b", Schema: "Gr\xf6\xdfe"}})
	var refused *api.Error
	if !errors.As(err, &refused) || refused.Code != api.Malformed || refused.Field != "kind.schema" {
		t.Fatalf("got %v", err)
	}
	if got := repeatable.classify(fromConnect(err)); got != determinate {
		t.Errorf("it is retried: class %d", got)
	}
}

func TestEventNotUTF8(t *testing.T) {
	for want, ev := range map[string]chain.Event{
		"subject":     {Kind: "a.b", Subject: "Gr\xf6\xdfe"},
		"extension a": {Kind: "a.b", Extensions: []chain.Extension{{Name: "a", Value: "Gr\xf6\xdfe"}}},
		"":            {Kind: "a.b", Payload: []byte("Gr\xf6\xdfe"), Extensions: []chain.Extension{{Name: "a", Value: true}}},
	} {
		_, _, err := appendFrame(nil, &ev)
		var refused *api.Error
		errors.As(err, &refused)
		if (want == "") != (err == nil) || want != "" && (refused == nil || refused.Field != want) {
			t.Errorf("%s: got %v", want, err)
		}
	}
}

// TestFrameDecodes checks that the concatenated frames of events are the AppendStreamRequest that
// the generated code would write.
func TestFrameDecodes(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		text := rapid.String()
		event := rapid.Custom(func(t *rapid.T) chain.Event {
			ev := chain.Event{
				Workspace: text.Draw(t, "workspace"), Source: text.Draw(t, "source"), ID: text.Draw(t, "id"),
				Kind: text.Draw(t, "kind"), Subject: text.Draw(t, "subject"),
				SchemaVersion: rapid.Uint64().Draw(t, "schema version"),
				Payload:       rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "payload"),
				ContentType:   text.Draw(t, "content type"), DataSchema: text.Draw(t, "data schema"),
				Causes:     rapid.SliceOfN(rapid.Uint64(), 0, 5).Draw(t, "causes"),
				Priority:   rapid.Uint64Range(0, 1).Draw(t, "priority"),
				ClientTime: rapid.Int64().Draw(t, "client time"), Traceparent: text.Draw(t, "traceparent"),
				ClientKeyID: text.Draw(t, "client key"), ClientSignature: rapid.SliceOfN(rapid.Byte(), 0, 64).Draw(t, "signature"),
			}
			if rapid.Bool().Draw(t, "has effect") {
				ev.DeclaredEffect = new(chain.Effect)
				for i := range ev.DeclaredEffect {
					ev.DeclaredEffect[i] = rapid.Uint16().Draw(t, "effect")
				}
			}
			if rapid.Bool().Draw(t, "has salt") {
				ev.Salt = &[chain.SaltSize]byte{1, 2, 3}
			}
			for _, name := range rapid.SliceOfNDistinct(text, 0, 4, rapid.ID).Draw(t, "extensions") {
				value := rapid.OneOf(text.AsAny(), rapid.Map(rapid.Int32(), func(n int32) any { return int64(n) }), rapid.Bool().AsAny())
				ev.Extensions = append(ev.Extensions, chain.Extension{Name: name, Value: value.Draw(t, "value")})
			}
			return ev
		})
		want := new(exonodev1.AppendStreamRequest)
		var message, memory []byte
		for _, ev := range rapid.SliceOfN(event, 1, 4).Draw(t, "events") {
			var frame []byte
			var err error
			if frame, memory, err = appendFrame(memory, &ev); err != nil {
				t.Fatal(err)
			}
			message = append(message, frame...)
			want.Events = append(want.Events, api.EventToProto(&ev))
		}
		got := new(exonodev1.AppendStreamRequest)
		if err := proto.Unmarshal(message, got); err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(want, got, protocmp.Transform(), protocmp.IgnoreEmptyMessages()); d != "" {
			t.Fatal(d)
		}
	})
}

// TestNewIDs checks that ids are unique and have the same length.
func TestNewIDs(t *testing.T) {
	seen := make(map[string]bool)
	for range 10_000 {
		id := newID(rand.Uint64)
		if len(id) != 26 || seen[id] {
			t.Fatalf("id %q", id)
		}
		seen[id] = true
	}
}

// TestBackoff checks for full jitter below a bound that doubles up to its maximum.
func TestBackoff(t *testing.T) {
	for i := range 200 {
		bound := min(backoffBase<<min(i, 20), backoffMax)
		draws := []uint64{0, uint64(bound), uint64(bound) + 1}
		for j, want := range []int64{0, int64(bound), 0} {
			b := pacer{rand: func() uint64 { return draws[j] }, attempt: i}
			if d := b.next(); int64(d) != want {
				t.Fatalf("attempt %d: %v, want %v", i, d, want)
			}
		}
	}
}

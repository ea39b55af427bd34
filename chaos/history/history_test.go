//level:full

package history_test

import (
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
)

// An entry has the content of the event that its client made, whatever it says; a redacted
// one has none.
func TestContent(t *testing.T) {
	sent := chain.Event{
		Workspace: "w", Source: "s", ID: "1", Kind: "agent.spawn", Subject: "a", Payload: []byte(`{"pid":1}`), DataSchema: "urn:x",
		DeclaredEffect: &chain.Effect{1, 2, 3, 4, 5}, Causes: []uint64{3, 4}, Priority: 1, ClientTime: 7,
		Extensions: []chain.Extension{{Name: "a", Value: int64(1)}},
	}
	sealed := func(change func(*chain.Event)) history.Entry {
		e := sent
		e.SetDefaults()
		e.SchemaVersion, e.Salt, e.Traceparent = 1, &[chain.SaltSize]byte{9}, "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01" // not the client's to say
		change(&e)
		s, err := chain.Seal(&chain.SealInput{
			Prev: chain.Head{Size: 9, Hash: chain.Hash{1}, Time: 1}, Stamp: 2, Event: &e, Principal: "p", SealingNode: "n1",
			Verdict: &chain.Verdict{Gate: "agent.spawn", Decision: chain.Permit, Declared: e.DeclaredEffect, Profile: "thresholds/1"},
		})
		if err != nil {
			t.Fatal(err)
		}
		h, err := chain.DecodeHeader(s.Header)
		if err != nil {
			t.Fatal(err)
		}
		return history.EntryOf(&s.Record, &h, s.Head.Hash, e.Payload)
	}
	if got := sealed(func(*chain.Event) {}); got.Content != history.ContentOf(sent) {
		t.Error("what was sealed as it was sent has other content")
	}
	for name, change := range map[string]func(*chain.Event){
		"payload": func(e *chain.Event) { e.Payload = []byte(`{"pid":2}`) },
		"kind":    func(e *chain.Event) { e.Kind = "agent.exit" },
		"subject": func(e *chain.Event) { e.Subject = "" },
		"effect":  func(e *chain.Event) { e.DeclaredEffect = nil },
		"causes":  func(e *chain.Event) { e.Causes = nil },
	} {
		if got := sealed(change); got.Content == history.ContentOf(sent) {
			t.Errorf("another %s has the same content", name)
		}
	}
	h := chain.Header{Workspace: "w", Kind: "note"}
	if got := history.EntryOf(new(chain.Record), &h, chain.Hash{}, nil); !got.Redacted || !got.Content.IsZero() {
		t.Errorf("redacted: %+v", got)
	}
}

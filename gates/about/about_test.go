//level:full

package about_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
)

func TestSubmitted(t *testing.T) {
	eachCase(t, func(t *testing.T, c *example) {
		event, err := about.Submitted(c.header(), c.payload())
		if c.Event == nil {
			if !errors.Is(err, about.ErrUnknown) || event != (about.Event{Subject: c.Entry.Subject}) {
				t.Errorf("got %+v and %v, want only the subject and ErrUnknown", event, err)
			}
			return
		}
		if err != nil || named(event) != *c.Event {
			t.Errorf("got %+v and %v, want %+v", event, err, c.Event)
		}
		if got := event.Operation(); named(got) != *c.Operation {
			t.Errorf("the operation is %+v, want %+v", got, c.Operation)
		}
	})
}

func TestAsOperation(t *testing.T) {
	eachCase(t, func(t *testing.T, c *example) {
		e := &chain.Entry{Header: *c.header()}
		if c.Payload != nil {
			e.Envelope = &chain.Envelope{Payload: c.payload()}
		}
		h, err := about.AsOperation(e)
		if c.Event == nil {
			if !errors.Is(err, about.ErrUnknown) {
				t.Errorf("got %+v and %v, want ErrUnknown", h, err)
			}
			return
		}
		if got := about.Own(&h); err != nil || named(got) != *c.Operation {
			t.Errorf("got %+v and %v, want %+v", got, err, c.Operation)
		}
	})
}

func TestAsOperationHasIDAndActor(t *testing.T) {
	payload := `{"workspace": "shop", "source": "till", "kind": "order.refund", "id": "r-7", "extensions": {"authid": 12345678}}`
	h, err := about.AsOperation(&chain.Entry{
		Header:   chain.Header{Workspace: "system", Kind: "governance.escalate", ID: "request-1"},
		Envelope: &chain.Envelope{Payload: []byte(payload)},
	})
	if err != nil || h.ID != "r-7" || h.Actor() != "12345678" {
		t.Errorf("got ID %q, actor %q and %v", h.ID, h.Actor(), err)
	}
}

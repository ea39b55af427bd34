package about

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/chain"
)

// details has the members of a request's or denial's payload that filters test, besides those of a Scope.
type details struct {
	ID         string
	Extensions map[string]any
}

func detailsOf(payload []byte) (d details, _ error) {
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber() // an actor may be a number
	if err := decoder.Decode(&d); err != nil {
		return d, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return d, nil
}

// SubmittedID returns the ID of the event that the payload of a request or denial names.
func SubmittedID(payload []byte) (string, error) {
	d, err := detailsOf(payload)
	return d.ID, err
}

// AsOperation returns the header of a request, denial, permit or call, with the names, ID and actor of the event that it stands
// for. So a filter that selects an event also selects the entries that wrap it. The error is ErrUnknown.
func AsOperation(e *chain.Entry) (chain.Header, error) {
	h := e.Header
	event, err := SubmittedIn(e)
	if err != nil {
		return h, err
	}
	call := Own(&h).IsCall()
	if !call && e.Envelope != nil { // a call's payload has its arguments, and its header has the actor
		d, err := detailsOf(e.Envelope.Payload)
		if err != nil {
			return h, err
		}
		h.ID = d.ID
		if actor, ok := d.Extensions[chain.ActorExtension]; ok {
			h.Extensions = []chain.Extension{{Name: chain.ActorExtension, Value: fmt.Sprint(actor)}}
		}
	}
	if call || event.IsPermit() {
		event = event.Operation()
	}
	h.Workspace = event.Workspace
	h.Source = event.Source
	h.Kind = event.Kind
	h.Subject = event.Subject
	return h, nil
}

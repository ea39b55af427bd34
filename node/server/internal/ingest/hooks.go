package ingest

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
)

// Hook says how the records of a hook become events.
type Hook struct {
	Mapping           *mapping.Mapping
	Workspace, Source string
	// Secret keys the IDs that derive from a record's content. It must be the same on all nodes, and unknown to readers.
	Secret []byte
	// Signed is nil if the hook has no signature.
	Signed *Signed
}

// Deliver records the body of a delivery.
func (s *Recorder) Deliver(ctx context.Context, hook Hook, h http.Header, body []byte) ([]outcome, error) {
	from := &intake.Source{Mapping: hook.Mapping, Origin: mapping.Origin{Header: h.Get, Written: s.Node.Now()}, TextRoom: s.MaxDelivery}
	text, err := from.Text(unwrapped(body))
	if err != nil {
		return nil, err
	} else if len(bytes.TrimSpace(text)) == 0 {
		return nil, &api.Error{Code: api.Malformed, Message: "the body is empty", Hint: "send JSON objects in UTF-8"}
	}
	end, err := s.inTurn(ctx, len(text))
	if err != nil {
		return nil, err
	}
	defer end()
	items, err := from.Delivery(chain.Event{Workspace: hook.Workspace, Source: hook.Source}, intake.NameFor(h.Get("Content-Type")), text, new(maxRecords))
	if err != nil {
		return nil, err
	}
	how := handling{keep: true, idKey: newIDKey(hook.Secret), delivery: identify(h, hook.Signed, items)}
	return s.record(ctx, from, items, how) // without the rate, since some senders never retry
}

// unwrapped returns the JSON of a body. By default, GitHub sends it as a field of a form. A form whose field is blank
// stays as it is, and becomes an unreadable record.
func unwrapped(body []byte) []byte {
	if field, ok := bytes.CutPrefix(body, []byte("payload=")); ok {
		if text, err := url.QueryUnescape(string(field)); err == nil && strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")) != "" {
			return []byte(text)
		}
	}
	return body
}

package ingest

import (
	"context"
	"net/http"

	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/api/intake"
)

// CloudEvents submits the CloudEvents of a request. A mapping can split an event, so it returns the items that it has
// made, with the outcome of each. It refuses a request with more than room items.
func (s *Recorder) CloudEvents(ctx context.Context, h http.Header, results []cloudevents.Result, room int) ([]*intake.Item, []outcome, error) {
	from, err := s.source(h)
	if err != nil {
		return nil, nil, err
	}
	var items []*intake.Item
	for _, result := range results {
		var invalid error
		if result.Err != nil {
			invalid = result.Err
		}
		more, err := from.Message(result.Event, invalid, &room)
		if err != nil {
			return nil, nil, err
		}
		items = append(items, more...)
	}
	s.warnOfMapping(ctx, from)
	outcomes, err := s.record(ctx, from, items, handling{rated: true})
	return items, outcomes, err
}

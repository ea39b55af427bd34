package ingest

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/api/otlp"
)

// kindHeader has the kind of OTLP records without an event name.
const kindHeader = "X-Exonode-Kind"

// ExportLogs submits the records of a request. If any of them may succeed later, the whole request
// fails, since exporters never retry after a partial success. The retry finds the others as duplicates.
func (s *Recorder) ExportLogs(ctx context.Context, req *otlp.Request, workspace string, h http.Header) (*otlp.Response, error) {
	from, err := s.source(h)
	if err != nil {
		return nil, err
	}
	end, err := s.inTurn(ctx, proto.Size(req))
	if err != nil {
		return nil, err
	}
	defer end()
	unnamed := cmp.Or(h.Get(kindHeader), otlp.Unnamed)
	from.Family = mapping.FamilyOf(unnamed)
	from.Origin.Inner = otlp.Body
	from.Unwrap = otlp.Unwrap
	records, err := otlp.Convert(req, workspace, unnamed)
	if err != nil {
		return nil, err
	}
	items := make([]*intake.Item, 0, len(records))
	room := maxRecords
	for _, r := range records {
		more, err := from.Message(r.Event, r.Err, &room)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		items = append(items, more...)
	}
	outcomes, err := s.record(ctx, from, items, handling{keep: true, rated: true})
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(records, func(r otlp.Result) bool { return r.HashedID }) && !mapsIDs(from) {
		s.warnOfHashedIDs(ctx, "give each OTLP record a random log.record.uid")
	}
	s.warnOfMapping(ctx, from)
	var first *api.Error
	var warning string
	rejected := 0
	byCode := make(map[api.Code]int)
	for i, o := range outcomes {
		switch e := o.Refusal(); {
		case e == nil && o.Unreadable != nil:
			warning = cmp.Or(warning, fmt.Sprintf("record %d was recorded as unreadable: %s", i+1, otlp.Text(o.Unreadable)))
		case e == nil:
		case otlp.Temporary(e):
			return nil, e
		case e.Code == api.Escalated: // the cluster keeps the event until it is decided
			warning = cmp.Or(warning, fmt.Sprintf("record %d: %s", i+1, otlp.Text(e)))
		default:
			e.Message = fmt.Sprintf("record %d: %s", i+1, e.Message)
			first = cmp.Or(first, e)
			rejected++
			byCode[e.Code]++
		}
	}
	for code, count := range byCode {
		s.Callers.RecordDroppedLogs(s.Callers.Caller(ctx), "otlp", code, count)
	}
	switch rejected {
	case 0:
		return otlp.Partial(0, warning), nil
	case len(outcomes): // many exporters ignore a partial success
		return nil, first
	}
	return otlp.Partial(rejected, otlp.Text(first)), nil
}

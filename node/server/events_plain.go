package server

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server/internal/ingest"
)

// plainSource is the source of plain events that name none. It is part of an event's key, so it must not depend on
// the node, the relay or the token that a retry uses.
const plainSource = "exonode-http"

// The media types of plain events.
var (
	// linesTypes say that the body is a batch, even if it has only one line.
	linesTypes = []string{"application/x-ndjson", "application/ndjson", "application/jsonl", "application/jsonlines", "application/x-jsonlines"}
	// defaultTypes are what programs send if their user sets no type. A web page can send them to any site.
	defaultTypes = []string{"", "application/x-www-form-urlencoded", "text/plain"}
)

// isPlain reports whether a request has plain events. If it has any sign of the binary mode, its body is data, and must
// not pass for an event.
func isPlain(h http.Header) bool {
	media, _ := mediaType(h.Get("Content-Type"))
	fits := media == "application/json" || slices.Contains(linesTypes, media) || slices.Contains(defaultTypes, media)
	return fits && !cloudevents.HasAttributes(h) && !ingest.NamesMapping(h)
}

// fromBrowser reports whether a browser has sent a POST. No page can remove these headers.
func fromBrowser(h http.Header) bool { return h.Get("Origin") != "" || h.Get("Sec-Fetch-Site") != "" }

// decodePlain reads a body as `exonode submit` reads a file: one object, an array, or JSON lines. It also reports
// whether the events came as a batch.
func (s *service) decodePlain(h http.Header, body []byte, workspace string) (results []cloudevents.Result, batched bool, err error) {
	media, _ := mediaType(h.Get("Content-Type"))
	if slices.Contains(defaultTypes, media) && fromBrowser(h) {
		// A browser or a proxy may have added its user's credentials to another site's form.
		return nil, false, unsupported("a browser must declare the type of plain events", "set the header Content-Type: application/json")
	}
	options := cloudevents.LineOptions{Workspace: workspace, Source: plainSource}
	from := intake.Source{
		TextRoom: s.cfg.MaxRequest,
		Decode:   func(text []byte) (chain.Event, error) { return cloudevents.DecodeLine(text, options) },
	}
	if body, err = from.Text(body); err != nil {
		return nil, false, err
	}
	isArray := bytes.HasPrefix(bytes.TrimSpace(body), []byte("["))
	isLines := slices.Contains(linesTypes, media)
	split := csvjson.Split{Format: csvjson.JSON, Max: len(body), Whole: true, Certain: true}
	for item, err := range from.Records(chain.Event{}, bytes.NewReader(body), split) {
		if err != nil {
			return nil, false, &api.Error{Code: api.Malformed, Message: err.Error()}
		}
		if len(results) == maxEvents {
			return nil, false, &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("the batch has more than %d events", maxEvents), Hint: "send several batches"}
		}
		result := plainResult(item)
		if result.Err != nil && result.Err.Code == api.Malformed && !isLines {
			// After a misplaced bracket, the text before it may look like a whole event.
			result.Err.Message = fmt.Sprintf("line %d: %s; nothing was submitted", item.At.Line, result.Err.Message)
			return nil, false, result.Err
		}
		results = append(results, result)
	}
	if len(results) == 0 && !isArray {
		return nil, false, &api.Error{Code: api.Malformed, Message: "the request has no event", Hint: plainExample}
	}
	return results, isArray || len(results) > 1 || isLines, nil
}

const plainExample = `send JSON such as {"kind":"order.placed","id":"1","data":{"total":59}}`

// plainResult gives an event the defaults that a client would give it.
func plainResult(item *intake.Item) cloudevents.Result {
	if item.Err != nil {
		e := *api.AsError(item.Err)
		if e.Code == api.Malformed && e.Hint == "" {
			e.Hint = plainExample
		}
		return cloudevents.Result{Err: &e}
	}
	ev := item.Event
	if ev.Workspace == "" {
		ev.Workspace = api.DefaultWorkspace
	}
	if ev.ID == "" {
		ev.ID = rand.Text()
	}
	if ev.ContentType == "" && len(ev.Payload) > 0 {
		ev.ContentType = api.DefaultContentType
	}
	return cloudevents.Result{Event: ev}
}

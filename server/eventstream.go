package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// watchRoute is the pattern of Watch over plain HTTP.
const watchRoute = "GET /v1/watch"

// getWatch follows the chain as server-sent events (HTML Living Standard, section 9.2). Errors before the first
// message get an ordinary response.
func (s *service) getWatch(w http.ResponseWriter, r *http.Request) error {
	q := newQuery(r)
	req := &exonodev1.WatchRequest{Filter: q.filter(), Form: exonodev1.EntryForm_ENTRY_FORM_RAW, NewOnly: true}
	if from := q.sequence("from"); from != nil {
		req.SequenceFrom, req.NewOnly = *from, false
	}
	if err := q.done(); err != nil {
		return err
	}
	// A client that reconnects repeats its URL, so the header wins over from.
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		last, err := strconv.ParseUint(id, 10, 63)
		if err != nil {
			return &api.Error{Code: api.BadField, Field: "Last-Event-ID", Message: fmt.Sprintf("the header Last-Event-ID is %.40q, not a sequence", id), Hint: "send the id of the last event that arrived"}
		}
		req.SequenceFrom, req.NewOnly = last+1, false
	}
	stream := eventStream{w: w, head: r.Method == http.MethodHead}
	err := s.watch(r.Context(), req, stream.send)
	if !stream.started {
		return err
	}
	var text bytes.Buffer
	text.WriteString("event: error\n")
	if writeData(&text, api.AsError(err).JSON()) == nil {
		_ = stream.write(text.Bytes()) // fails only if the client is gone
	}
	return nil
}

// eventStream writes the messages of a watch as server-sent events.
type eventStream struct {
	w       http.ResponseWriter
	head    bool // the response has no body
	started bool
}

func (s *eventStream) send(m *exonodev1.WatchResponse) error {
	var text bytes.Buffer
	for _, p := range m.GetEntries() {
		e, err := entryJSON(p)
		if err != nil {
			return err
		}
		fmt.Fprintf(&text, "id: %d\n", p.GetSequence())
		if err := writeData(&text, e); err != nil {
			return err
		}
	}
	if text.Len() == 0 {
		// An id without data isn't an event, but it moves the client's Last-Event-ID. A client that loses its
		// connection before the first match then resumes without a gap.
		text.WriteString(": watching\n")
		if next := m.GetNextSequence(); next > 0 {
			fmt.Fprintf(&text, "id: %d\n", next-1)
		}
		text.WriteString("\n")
	}
	return s.write(text.Bytes())
}

func (s *eventStream) write(text []byte) error {
	if !s.started {
		s.started = true
		setHeaders(s.w, map[string]string{
			"Content-Type": "text/event-stream", "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff",
			"X-Accel-Buffering": "no", // or nginx would hold events back
		})
	}
	if s.head {
		return http.ErrBodyNotAllowed
	}
	if _, err := s.w.Write(text); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}

// writeData ends an event with v as its data. The encoder removes a payload's line breaks, so the data is one line.
func writeData(text *bytes.Buffer, v any) error {
	text.WriteString("data: ")
	e := json.NewEncoder(text)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	text.WriteString("\n")
	return err
}

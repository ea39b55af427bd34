package server

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/query"
)

// watchRoute is the pattern of Watch over plain HTTP.
const watchRoute = "GET /v1/watch"

// getWatch follows the chain as server-sent events (HTML Living Standard, section 9.2). Errors before the first
// message get an ordinary response.
func (s *service) getWatch(w http.ResponseWriter, r *http.Request) error {
	q := query.FromRequest(r)
	req := &exonodev1.WatchRequest{Filter: q.Filter(), Form: exonodev1.EntryForm_ENTRY_FORM_RAW, NewOnly: true}
	own := q.UserEvents()
	level := q.Text("consistency")
	req.Stale = level == "stale"
	if !req.Stale && level != "" && level != "linearizable" {
		q.Fail("consistency", fmt.Sprintf("is %q", level), "use linearizable or stale")
	}
	if from := q.Sequence("from"); from != nil {
		req.SequenceFrom = *from
		req.NewOnly = false
	}
	if err := q.Done(); err != nil {
		return err
	}
	// A client that reconnects repeats its URL, so the header wins over from.
	if id := r.Header.Get(lastEventID); id != "" {
		id, rights, _ := strings.Cut(id, rightsMark)
		at, err := parseEventID(id)
		if err == nil && rights != "" {
			req.Rights, err = parseRights(rights)
		}
		if err == nil && !at.Bare {
			req.Epoch = &at.Epoch
		} else if err == nil && at.Size != req.SequenceFrom { // from may lie in the future
			err = s.node.CheckPosition(r.Context(), lastEventID, at)
		}
		if err != nil {
			return err
		}
		req.SequenceFrom = at.Size
		req.NewOnly = false
	}
	stream := eventStream{w: w, head: r.Method == http.MethodHead, ids: eventIDs{ctx: r.Context(), node: s.node.Reader}}
	err := s.watch(r.Context(), req, own, stream.send)
	if err == nil || !stream.started {
		return err
	}
	var text bytes.Buffer
	text.WriteString("event: error\n")
	// EventSource reconnects by itself. With the lost rights in its ID, it is refused until they are back.
	if api.AsError(err).Field == "rights" && stream.next > 0 {
		id := strings.TrimSuffix(stream.ids.line(stream.next-1), "\n")
		fmt.Fprintf(&text, "%s%s%s\n", id, rightsMark, base64.RawURLEncoding.EncodeToString([]byte(strings.Join(stream.rights, "\n"))))
	}
	if writeData(&text, api.AsError(err).JSON()) == nil {
		_ = stream.write(text.Bytes()) // fails only if the client is gone
	}
	return nil
}

// lastEventID is the header with which a client resumes.
const lastEventID = "Last-Event-ID"

// rightsMark precedes the rights in the ID of an error.
const rightsMark = "~"

func parseRights(text string) ([]string, error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, &api.Error{Code: api.BadField, Field: lastEventID, Message: "the header Last-Event-ID is damaged after its " + rightsMark, Hint: "send the id of the last event that arrived"}
	}
	return strings.Split(string(b), "\n"), nil
}

// eventIDs makes the IDs of a stream's events. An ID is a sequence. Beyond BareLimit, a hyphen and the epoch follow.
type eventIDs struct {
	ctx  context.Context
	node *guarded.Reader
	// limit is the result of BareLimit for epoch and rules.
	limit, epoch, rules uint64
}

// update must be called after a message's entries were read.
func (ids *eventIDs) update() error {
	head, err := ids.node.Head(ids.ctx)
	if err != nil {
		return err
	}
	rules := ids.node.View().Rules()
	if head.Epoch == ids.epoch && rules == ids.rules {
		return nil
	}
	ids.epoch = head.Epoch
	ids.rules = rules
	ids.limit, err = ids.node.BareLimit(ids.ctx)
	if api.CodeOf(err) == api.NotReady {
		// An old entry can't be read, and an ID with an epoch is always valid.
		ids.limit = 0
		return nil
	}
	return err
}

// line returns the field with the ID of an entry.
func (ids *eventIDs) line(seq uint64) string {
	if seq < ids.limit {
		return fmt.Sprintf("id: %d\n", seq)
	}
	return fmt.Sprintf("id: %d-%d\n", seq, ids.epoch)
}

// parseEventID returns the position after the entry with an ID.
func parseEventID(id string) (guarded.Position, error) {
	sequence, epoch, named := strings.Cut(id, "-")
	last, err := strconv.ParseUint(sequence, 10, 63)
	at := guarded.Position{Size: last + 1, Bare: !named}
	if err == nil && named {
		at.Epoch, err = strconv.ParseUint(epoch, 10, 64)
	}
	if err != nil {
		return at, &api.Error{Code: api.BadField, Field: lastEventID, Message: fmt.Sprintf("the header Last-Event-ID is %.40q, not the id of an event", id), Hint: "send the id of the last event that arrived"}
	}
	return at, nil
}

// eventStream writes the messages of a watch as server-sent events.
type eventStream struct {
	w       http.ResponseWriter
	head    bool // the response has no body
	started bool
	ids     eventIDs
	// next and rights are the last ones that the watch reported.
	next   uint64
	rights []string
}

func (s *eventStream) send(m *exonodev1.WatchResponse) error {
	if err := s.ids.update(); err != nil {
		return err
	}
	s.next = m.GetNextSequence()
	if len(m.GetRights()) > 0 {
		s.rights = m.GetRights()
	}
	var text bytes.Buffer
	for _, p := range m.GetEntries() {
		e, err := entryJSON(p)
		if err != nil {
			return err
		}
		text.WriteString(s.ids.line(p.GetSequence()))
		if err := writeData(&text, e); err != nil {
			return err
		}
	}
	if len(m.GetEntries()) == 0 {
		// An id without data isn't an event, but it moves the client's Last-Event-ID. A client that loses its
		// connection before the first match then resumes without a gap.
		text.WriteString(": watching\n")
		if next := m.GetNextSequence(); next > 0 {
			text.WriteString(s.ids.line(next - 1))
		}
		if m.GetPartial() && !s.started { // not an event, since programs expect an entry in all data
			s.w.Header().Set("Exonode-Partial", "true")
			text.WriteString(": partial: entries that you may not read are left out\n")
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

package server

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/ingest"
)

// pollSeconds is how often a client should ask whether an event has been approved.
const pollSeconds = "60"

// ackJSON is the result of one event as plain JSON: either the entry or the error.
type ackJSON struct {
	Sequence  *uint64            `json:"sequence,omitempty"`
	Hash      *chain.Hash        `json:"hash,omitempty"`
	Time      string             `json:"time,omitempty"`
	Duplicate bool               `json:"duplicate,omitempty"`
	Verdict   *entryjson.Verdict `json:"verdict,omitempty"`
	Error     *api.ErrorJSON     `json:"error,omitempty"`
}

func newAckJSON(a *nodeapi.Ack) ackJSON {
	if a.Err != nil {
		e := nodeapi.AckError(a).JSON()
		return ackJSON{Error: &e, Verdict: entryjson.NewVerdict(a.Verdict)}
	}
	return ackJSON{
		Sequence:  &a.Sequence,
		Hash:      &a.Hash,
		Time:      entryjson.Time(a.Time),
		Duplicate: a.Duplicate,
		Verdict:   entryjson.NewVerdict(a.Verdict),
	}
}

// ackStatus returns the HTTP status of one event: 201 for a new entry, 200 for a duplicate, and the
// error's status otherwise. Clients that ask for it (RFC 7240) get 202 for an event that requires
// approval.
func ackStatus(a *nodeapi.Ack, async bool) int {
	switch {
	case a.Err != nil:
		if code := nodeapi.AckError(a).Code; code != api.Escalated || !async {
			return code.HTTPStatus()
		}
		return http.StatusAccepted
	case a.Duplicate:
		return http.StatusOK
	default:
		return http.StatusCreated
	}
}

// postEvents accepts plain events, and CloudEvents 1.0 in structured, batched and binary mode. The response to a
// single event is its entry or its error. The response to a batch has a result for each event.
func (s *service) postEvents(w http.ResponseWriter, r *http.Request) error {
	workspace, err := defaultWorkspace(r)
	if err != nil {
		return err
	}
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	decode := decodeCloudEvents
	if isPlain(r.Header) {
		decode = s.decodePlain
	}
	results, batched, err := decode(r.Header, body, workspace)
	if err != nil {
		return typeError(err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
	defer cancel()
	items, outcomes, err := s.ingest.CloudEvents(ctx, r.Header, results, maxEvents)
	if err != nil {
		return err
	}
	acks := ingest.AcksOf(outcomes)
	async := prefers(r, "respond-async")
	if batched && prefers(r, "return=minimal") {
		w.Header().Add("Preference-Applied", "return=minimal")
		dropPermits(acks)
	}
	if batched || len(acks) != 1 { // a mapping can split an event
		writeBatch(w, acks, async)
		return nil
	}
	ack := &acks[0]
	if ack.Err != nil {
		e := nodeapi.AckError(ack)
		if e.Code == api.Escalated {
			return awaitsApproval(e, &items[0].Event, async)
		}
		return e
	}
	w.Header().Set("Location", "/v1/entries/"+strconv.FormatUint(ack.Sequence, 10))
	writeJSON(w, ackStatus(ack, async), newAckJSON(ack))
	return nil
}

// decodeCloudEvents returns the CloudEvents of a request, and whether they came as a batch.
func decodeCloudEvents(h http.Header, body []byte, workspace string) (_ []cloudevents.Result, batched bool, _ error) {
	body, err := checkText(h, body)
	if err != nil {
		return nil, false, err
	}
	mode, results, err := cloudevents.FromHTTP(h, body, workspace)
	return results, mode == cloudevents.Batched, err
}

// optionsEvents answers senders that ask for consent before they deliver, such as Azure Event Grid
// (CloudEvents HTTP 1.1 Web Hooks, section 4). Browsers also send OPTIONS, but this response gives
// them no permission.
func (s *service) optionsEvents(w http.ResponseWriter, r *http.Request) error {
	w.Header().Set("Allow", http.MethodPost)
	if origin := r.Header.Get("WebHook-Request-Origin"); origin != "" {
		w.Header().Set("WebHook-Allowed-Origin", origin)
		w.Header().Set("WebHook-Allowed-Rate", "*")
	}
	return nil
}

// dropPermits removes the verdicts that only permit. They are most of a batch's response.
func dropPermits(acks []nodeapi.Ack) {
	for i := range acks {
		if a := &acks[i]; a.Err == nil && a.Verdict != nil && a.Verdict.Decision == chain.Permit {
			a.Verdict = nil
		}
	}
}

// prefers reports whether the client states a preference (RFC 7240).
func prefers(r *http.Request, want string) bool {
	for preference := range strings.SplitSeq(strings.Join(r.Header.Values("Prefer"), ","), ",") {
		name, _, _ := strings.Cut(preference, ";")
		if strings.EqualFold(strings.TrimSpace(name), want) {
			return true
		}
	}
	return false
}

// awaitsApproval returns the answer for an event that requires approval. A client that can wait
// gets a 202 and the URL at which it can look up the result.
func awaitsApproval(e *api.Error, event *chain.Event, async bool) error {
	s := &statusError{err: e, status: e.Code.HTTPStatus(), header: map[string]string{"Retry-After": pollSeconds}}
	if async {
		s.status = http.StatusAccepted
		s.header["Preference-Applied"] = "respond-async"
		s.header["Location"] = "/v1/lookup?" + url.Values{"workspace": {event.Workspace}, "source": {event.Source}, "id": {event.ID}}.Encode()
	}
	return s
}

// batchJSON is the response to a batch of events.
type batchJSON struct {
	Results []ackJSON `json:"results"`
}

// writeBatch answers a batch: with 200 if no event failed, with the common status if all events have
// the same one, and with 207 otherwise. Senders take 207 for success, so if all events were refused, the status is
// that of a refusal.
func writeBatch(w http.ResponseWriter, acks []nodeapi.Ack, async bool) {
	status := http.StatusOK
	results := make([]ackJSON, len(acks))
	failed := 0
	waiting := false
	var refusal api.Code
	for i := range acks {
		results[i] = newAckJSON(&acks[i])
		if acks[i].Err != nil {
			code := nodeapi.AckError(&acks[i]).Code
			failed++
			waiting = waiting || code == api.Escalated
			if refusal == "" || code.Retryable() {
				refusal = code
			}
		}
		switch one := ackStatus(&acks[i], async); {
		case i == 0:
			status = one
		case one != status:
			status = http.StatusMultiStatus
		}
	}
	switch {
	case failed == 0:
		status = http.StatusOK
	case failed == len(acks) && !waiting:
		status = refusal.HTTPStatus()
	case status == http.StatusAccepted:
		w.Header().Add("Preference-Applied", "respond-async")
	}
	writeJSON(w, status, batchJSON{results})
}

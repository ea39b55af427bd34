package server

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain/entrycsv"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/search"
)

// webRoute is a plain HTTP route, which accepts CloudEvents or returns JSON.
//
// It answers a request, or returns an error for the caller to write. A POST request has no
// deadline: the route sets one after it has read the body, which may take long.
type webRoute func(w http.ResponseWriter, r *http.Request) error

// extractRoute is the pattern of an extract. A POST request to its path has the same query, and a body.
const extractRoute = "GET /v1/extract"

// unhurriedRoutes are the GET routes without a deadline.
var unhurriedRoutes = []string{watchRoute, erasureRoute, confirmationRoute, extractRoute}

// plain returns the handler of a route.
func (s *service) plain(route webRoute) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost && !slices.Contains(unhurriedRoutes, r.Pattern) {
			ctx, cancel := context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
			defer cancel()
			r = r.WithContext(ctx)
		}
		if err := route(w, r); err != nil {
			Refuse(w, r, err)
		}
	})
}

// asJSON returns a route that answers with the result of get.
func asJSON(get func(*http.Request) (any, error)) webRoute {
	return func(w http.ResponseWriter, r *http.Request) error {
		v, err := get(r)
		if err == nil {
			writeJSON(w, http.StatusOK, v)
		}
		return err
	}
}

// pageJSON is the response of GET /v1/entries.
type pageJSON struct {
	Entries       []entryjson.Entry `json:"entries"`
	Columns       []string          `json:"columns,omitempty"`
	Rows          [][]string        `json:"rows,omitempty"`
	NextPageToken string            `json:"next_page_token,omitempty"`
	ChainSize     uint64            `json:"chain_size"`
	Scanned       uint64            `json:"scanned"`
	Total         uint64            `json:"total"`
	Partial       bool              `json:"partial,omitempty"`
	Notice        string            `json:"notice,omitempty"`
	Undecided     uint64            `json:"undecided,omitempty"`
	Hints         []string          `json:"hints,omitempty"`
}

func (s *service) getEntries(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	req := &exonodev1.ListRequest{
		Filter:      q.Filter(),
		Reverse:     q.Bool("reverse"),
		PageSize:    int32(q.Uint("limit", search.MaxPage)),
		PageToken:   q.Text("page_token"),
		Consistency: q.Consistency(),
		Form:        exonodev1.EntryForm_ENTRY_FORM_RAW,
	}
	req.SequenceFrom, req.SequenceTo = q.Sequences()
	usersOnly := q.UserEvents()
	asRows := q.Bool("rows")
	if err := q.Done(); err != nil {
		return nil, err
	}
	res, err := s.search.List(r.Context(), req, usersOnly)
	if err != nil {
		return nil, err
	}
	page := pageJSON{
		Entries: make([]entryjson.Entry, 0, len(res.Entries)), NextPageToken: res.NextPageToken, ChainSize: res.ChainSize,
		Scanned: res.Scanned, Total: res.Total, Partial: res.Partial, Notice: res.Notice, Undecided: res.Undecided, Hints: res.Hints,
	}
	for _, p := range res.Entries {
		e, err := entryJSON(p)
		if err != nil {
			return nil, err
		}
		if asRows {
			page.Rows = append(page.Rows, entrycsv.Row(&e))
		} else {
			page.Entries = append(page.Entries, e)
		}
	}
	if asRows {
		page.Columns = entrycsv.Columns()
	}
	return page, nil
}

func (s *service) getEntry(r *http.Request) (any, error) {
	seq, err := query.PathSequence(r)
	if err != nil {
		return nil, err
	}
	q := query.FromRequest(r)
	req := &exonodev1.GetRequest{Sequence: seq, Consistency: q.Consistency(), Form: exonodev1.EntryForm_ENTRY_FORM_RAW}
	if err := q.Done(); err != nil {
		return nil, err
	}
	res, err := s.Get(r.Context(), req)
	if err != nil {
		return nil, err
	}
	return entryJSON(res.Entry)
}

// lookupJSON is the response of GET /v1/lookup.
type lookupJSON struct {
	State string          `json:"state"`
	Entry entryjson.Entry `json:"entry"`
}

func (s *service) getLookup(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	req := &exonodev1.LookupRequest{
		Workspace:   q.NonEmpty("workspace"),
		Source:      q.NonEmpty("source"),
		Id:          q.Text("id"),
		Consistency: q.Consistency(),
		Form:        exonodev1.EntryForm_ENTRY_FORM_RAW,
	}
	if err := q.Done(); err != nil {
		return nil, err
	}
	res, err := s.Lookup(r.Context(), req)
	if err != nil {
		return nil, err
	}
	e, err := entryJSON(res.Entry)
	return lookupJSON{strings.ToLower(strings.TrimPrefix(res.State.String(), lookupPrefix)), e}, err
}

// entryJSON returns an entry in raw form as plain JSON.
func entryJSON(p *exonodev1.Entry) (entryjson.Entry, error) {
	record, err := api.RecordFromProto(p)
	if err != nil {
		return entryjson.Entry{}, err
	}
	d, err := api.DecodeRecord(record)
	if err != nil {
		return entryjson.Entry{}, err
	}
	v := d.JSON()
	v.Payload.Explain(p.GetExpired(), p.GetLost())
	return v, nil
}

func (s *service) getHead(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	c := q.Consistency()
	if err := q.Done(); err != nil {
		return nil, err
	}
	if _, err := s.node.AwaitConsistency(r.Context(), c); err != nil {
		return nil, err
	}
	return s.node.Head(r.Context())
}

func (s *service) getStatus(r *http.Request) (any, error) {
	if err := query.FromRequest(r).Done(); err != nil {
		return nil, err
	}
	status, err := s.status(r.Context(), false)
	if status.Members == nil {
		status.Members = []nodeapi.Member{} // not null
	}
	return status, err
}

// readJSON reads a request's body into v. Unknown fields are errors.
func (s *service) readJSON(w http.ResponseWriter, r *http.Request, v any) error {
	if err := query.FromRequest(r).Done(); err != nil {
		return err
	}
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	if body, err = checkText(r.Header, body); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return &api.Error{Code: api.BadField, Message: "invalid request: " + api.Blank(err.Error()), Hint: "/openapi.yaml lists the fields"}
	}
	if len(bytes.TrimSpace(body[d.InputOffset():])) > 0 {
		return &api.Error{Code: api.BadField, Message: "invalid request: more follows after the JSON object", Hint: "send one object per request"}
	}
	return nil
}

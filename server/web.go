package server

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/view"
)

// webService serves the plain HTTP routes: they accept CloudEvents and return JSON. They have no
// behaviour that the RPCs lack.
type webService struct {
	ledger  *ledgerService
	maxBody int64
	timeout time.Duration
}

// webRoute answers a request, or returns an error for the caller to write. A POST request has no
// deadline: the route sets one after it has read the body, which may take long.
type webRoute func(w http.ResponseWriter, r *http.Request) error

func (s *webService) serve(route webRoute) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			ctx, cancel := context.WithTimeout(r.Context(), s.timeout)
			defer cancel()
			r = r.WithContext(ctx)
		}
		if err := route(w, r); err != nil {
			refuse(w, r, err)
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

func (s *webService) getEntries(r *http.Request) (any, error) {
	q := newQuery(r)
	req := &exonodev1.ListRequest{
		Filter: &exonodev1.Filter{
			Workspace: q.text("workspace"),
			Kind:      q.text("kind"),
			Source:    q.text("source"),
			Principal: q.text("principal"),
			TimeFrom:  q.time("time_from"),
			TimeTo:    q.time("time_to"),
		},
		SequenceFrom: q.uint("from", maxUint64),
		SequenceTo:   q.uint("to", maxUint64),
		Reverse:      q.bool("reverse"),
		PageSize:     int32(q.uint("limit", maxPage)),
		PageToken:    q.text("page_token"),
		Consistency:  q.consistency(),
		Form:         exonodev1.EntryForm_ENTRY_FORM_RAW,
	}
	// The RPC accepts this, because programs compute their ranges from heads that can be stale.
	if req.SequenceTo != 0 && req.SequenceTo < req.SequenceFrom {
		q.fail("to", "is less than from: the range ends before it starts", "swap the sequences, or omit one of them")
	}
	if err := q.done(); err != nil {
		return nil, err
	}
	res, err := s.ledger.List(r.Context(), req)
	if err != nil {
		return nil, err
	}
	page := struct {
		Entries       []view.Entry `json:"entries"`
		NextPageToken string       `json:"next_page_token,omitempty"`
		ChainSize     uint64       `json:"chain_size"`
	}{Entries: make([]view.Entry, 0, len(res.Entries)), NextPageToken: res.NextPageToken, ChainSize: res.ChainSize}
	for _, p := range res.Entries {
		e, err := entryJSON(p)
		if err != nil {
			return nil, err
		}
		page.Entries = append(page.Entries, e)
	}
	return page, nil
}

func (s *webService) getEntry(r *http.Request) (any, error) {
	seq, err := strconv.ParseUint(r.PathValue("sequence"), 10, 64)
	if err != nil {
		return nil, &api.Error{Code: api.BadField, Field: "sequence", Message: fmt.Sprintf("%q is not a sequence", r.PathValue("sequence")), Hint: "use a whole number from 0"}
	}
	q := newQuery(r)
	req := &exonodev1.GetRequest{Sequence: seq, Consistency: q.consistency(), Form: exonodev1.EntryForm_ENTRY_FORM_RAW}
	if err := q.done(); err != nil {
		return nil, err
	}
	res, err := s.ledger.Get(r.Context(), req)
	if err != nil {
		return nil, err
	}
	return entryJSON(res.Entry)
}

func (s *webService) getLookup(r *http.Request) (any, error) {
	q := newQuery(r)
	req := &exonodev1.LookupRequest{
		Workspace:   q.text("workspace"),
		Source:      q.text("source"),
		Id:          q.text("id"),
		Consistency: q.consistency(),
		Form:        exonodev1.EntryForm_ENTRY_FORM_RAW,
	}
	if err := q.done(); err != nil {
		return nil, err
	}
	res, err := s.ledger.Lookup(r.Context(), req)
	if err != nil {
		return nil, err
	}
	e, err := entryJSON(res.Entry)
	return struct {
		State string     `json:"state"`
		Entry view.Entry `json:"entry"`
	}{strings.ToLower(strings.TrimPrefix(res.State.String(), lookupPrefix)), e}, err
}

// entryJSON returns an entry in raw form as plain JSON.
func entryJSON(p *exonodev1.Entry) (view.Entry, error) {
	record, err := api.RecordFromProto(p)
	if err != nil {
		return view.Entry{}, err
	}
	d, err := api.DecodeRecord(record)
	if err != nil {
		return view.Entry{}, err
	}
	return d.JSON(), nil
}

// headJSON is the plain JSON form of a head.
type headJSON struct {
	Size  uint64     `json:"size"`
	Hash  chain.Hash `json:"hash"`
	Time  string     `json:"time,omitempty"`
	Root  chain.Hash `json:"root"`
	Chain chain.ID   `json:"chain"`
	Epoch uint64     `json:"epoch"`
}

func newHeadJSON(h Head) headJSON {
	j := headJSON{Size: h.Size, Hash: h.Hash, Root: h.Root, Chain: h.Chain, Epoch: h.Epoch}
	if h.Size > 0 {
		j.Time = view.Time(h.Time)
	}
	return j
}

func (s *webService) getHead(r *http.Request) (any, error) {
	q := newQuery(r)
	c := q.consistency()
	if err := q.done(); err != nil {
		return nil, err
	}
	if _, err := await(r.Context(), s.ledger.node, c); err != nil {
		return nil, err
	}
	head, err := s.ledger.node.Head(r.Context())
	return newHeadJSON(head), err
}

// statusJSON is the plain JSON form of a node's status.
type statusJSON struct {
	NodeID       string       `json:"node_id"`
	Version      string       `json:"version"`
	Phase        string       `json:"phase"`
	Ready        bool         `json:"ready"`
	NotReady     string       `json:"not_ready,omitempty"`
	State        string       `json:"state"`
	Leader       string       `json:"leader,omitempty"`
	Term         uint64       `json:"term"`
	CommitIndex  uint64       `json:"commit_index"`
	AppliedIndex uint64       `json:"applied_index"`
	Head         headJSON     `json:"head"`
	QueueLength  int          `json:"queue_length"`
	Started      time.Time    `json:"started,omitzero"`
	Members      []memberJSON `json:"members"`
}

type memberJSON struct {
	NodeID   string `json:"node_id"`
	Name     string `json:"name,omitempty"`
	PeerAddr string `json:"peer_addr,omitempty"`
	APIAddr  string `json:"api_addr,omitempty"`
	Suffrage string `json:"suffrage"`
	Gossip   string `json:"gossip,omitempty"`
	Leader   bool   `json:"leader"`
	Version  string `json:"version,omitempty"`
}

func (s *webService) getStatus(r *http.Request) (any, error) {
	if err := newQuery(r).done(); err != nil {
		return nil, err
	}
	status, err := s.ledger.node.Status(r.Context())
	if err != nil {
		return nil, err
	}
	j := statusJSON{
		NodeID:       status.NodeID,
		Version:      status.Version,
		Phase:        status.Phase,
		Ready:        true,
		State:        status.State,
		Leader:       status.Leader,
		Term:         status.Term,
		CommitIndex:  status.CommitIndex,
		AppliedIndex: status.AppliedIndex,
		Head:         newHeadJSON(status.Head),
		QueueLength:  status.QueueLength,
		Started:      status.Started,
		Members:      make([]memberJSON, len(status.Members)),
	}
	if err := s.ledger.node.Ready(); err != nil {
		j.Ready, j.NotReady = false, api.AsError(err).Message
	}
	for i, m := range status.Members {
		j.Members[i] = memberJSON{
			NodeID: m.NodeID, Name: m.Name, PeerAddr: m.PeerAddr, APIAddr: m.APIAddr,
			Suffrage: m.Suffrage, Gossip: m.Gossip, Leader: m.Leader, Version: m.Version,
		}
	}
	return j, nil
}

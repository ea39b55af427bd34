package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/search"
	"github.com/exonode/exonode/node/server/internal/unguarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// A page of sessions ends after this many calls.
const sessionCalls = 5000

// callJSON is a guarded call with its history. The fields from Verdict on are left out if the caller may not see them.
type callJSON struct {
	Sequence  uint64 `json:"sequence"`
	Time      string `json:"time"`
	Principal string `json:"principal"`
	Session   string `json:"session,omitempty"`
	Workspace string `json:"workspace"`
	Source    string `json:"source"`
	Kind      string `json:"kind"`
	Subject   string `json:"subject,omitempty"`
	Summary   string `json:"summary"`
	Redacted  bool   `json:"redacted,omitempty"`
	Expired   bool   `json:"expired,omitempty"`
	Lost      uint64 `json:"lost,omitempty"`

	Verdict   *callVerdictJSON `json:"verdict,omitempty"`
	Decisions []decisionJSON   `json:"decisions,omitempty"`
	Outcome   *outcomeJSON     `json:"outcome,omitempty"`
}

// callVerdictJSON is the gate's first verdict on a call. If that is "escalate", Sequence is the request.
type callVerdictJSON struct {
	Sequence uint64   `json:"sequence"`
	Decision string   `json:"decision"`
	Reasons  []string `json:"reasons,omitempty"`
}

type decisionJSON struct {
	Sequence  uint64 `json:"sequence"`
	Time      string `json:"time"`
	Principal string `json:"principal"`
	Approved  bool   `json:"approved"`
	Reason    string `json:"reason,omitempty"`
}

type outcomeJSON struct {
	State    string `json:"state"`
	Text     string `json:"text"`
	Sequence uint64 `json:"sequence"`
	Time     string `json:"time"`
}

// sessionJSON counts a session's calls on one page. First and Last are the oldest and the newest of them.
type sessionJSON struct {
	Session   string `json:"session"`
	Principal string `json:"principal"`
	Workspace string `json:"workspace"`
	Source    string `json:"source"`
	Calls     int    `json:"calls"`
	Waiting   int    `json:"waiting"`
	First     uint64 `json:"first"`
	Last      uint64 `json:"last"`
	LastTime  string `json:"last_time"`
}

// callPage has the members that pages of calls and of sessions share.
type callPage struct {
	NextPageToken string `json:"next_page_token,omitempty"`
	ChainSize     uint64 `json:"chain_size"`
	Partial       bool   `json:"partial,omitempty"`
}

type callsJSON struct {
	Calls []callJSON `json:"calls"`
	callPage
}

type sessionsJSON struct {
	Sessions []sessionJSON `json:"sessions"`
	callPage
}

// getCalls lists guarded calls with their verdicts, approvers and outcomes.
func (s *service) getCalls(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	// Only the page token uses Text: scans ignore it.
	list := search.Listing{Filter: chain.Filter{Text: q.Text("session")}, From: q.Uint("from", math.MaxUint64), To: q.Uint("to", math.MaxUint64), Reverse: q.Bool("reverse")}
	limit := int(cmp.Or(q.Uint("limit", search.MaxPage), search.DefaultPage))
	calls := []callJSON{}
	policies := make(policies)
	full := func() bool { return len(calls) == limit }
	page, err := s.scanCalls(r.Context(), q, list, full, func(ctx context.Context, call *chain.Entry) (bool, error) {
		if full() {
			return false, nil
		}
		c, err := s.describeCall(ctx, call, policies)
		calls = append(calls, c)
		return true, err
	})
	return callsJSON{calls, page}, err
}

// getSessions lists the sessions of recent calls, the most recently active first.
func (s *service) getSessions(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	limit := int(cmp.Or(q.Uint("limit", search.MaxPage), search.DefaultPage))
	sessions := []sessionJSON{}
	calls := 0
	index := make(map[[2]string]int) // any caller can claim a session's name, so it counts together with the principal
	var waiting map[string]bool
	page, err := s.scanCalls(r.Context(), q, search.Listing{Reverse: true}, nil, func(ctx context.Context, call *chain.Entry) (bool, error) {
		h := &call.Header
		key := [2]string{h.Principal, describe.Session(h)}
		i, known := index[key]
		calls++
		if calls > sessionCalls || !known && len(sessions) == limit {
			return false, nil
		}
		if key[1] == "" {
			return true, nil
		}
		if !known {
			i = len(sessions)
			index[key] = len(sessions)
			sessions = append(sessions, sessionJSON{Session: key[1], Principal: h.Principal, Workspace: h.Workspace, Source: h.Source, Last: h.Sequence, LastTime: entryjson.Time(h.Time)})
		}
		if waiting == nil {
			waiting = make(map[string]bool)
			for _, r := range s.node.View().Gates().Requests() {
				waiting[r.ID] = waiting[r.ID] || gates.IsPermit(r.Workspace, r.Kind) && s.node.Visibility(ctx).Sees(visibility.RequestItem(r))
			}
		}
		sessions[i].Calls++
		sessions[i].First = h.Sequence
		if waiting[describe.PermitID(h)] {
			sessions[i].Waiting++
		}
		return true, nil
	})
	return sessionsJSON{sessions, page}, err
}

// scanCalls reads the remaining parameters of q, and passes the calls of one page to take, if the caller may see them.
// take returns false if the page is full without the call. full is as seek.Query.Enough.
// Pages end where those of entries do: see pager in package search.
func (s *service) scanCalls(ctx context.Context, q *query.Params, list search.Listing, full func() bool, take func(context.Context, *chain.Entry) (bool, error)) (out callPage, _ error) {
	f := &list.Filter
	f.Kind = catalog.KindGovernanceCall
	f.Workspace = q.Text("workspace")
	f.Principal = q.Text("principal")
	token := q.Text("page_token")
	c := q.Consistency()
	if err := q.Done(); err != nil {
		return out, err
	}
	head, err := s.node.Head(ctx)
	if err != nil {
		return out, err
	}
	list.Chain = head.Chain
	at, err := s.search.StartOfPage(ctx, list, token, c)
	if err != nil {
		return out, err
	}
	ctx, v := s.node.Fix(ctx)
	if err := v.Stopped(gates.Scope{Workspace: f.Workspace}); err != nil {
		return out, err
	}
	p := callPager{
		Cursor:  search.Cursor{Reverse: list.Reverse, Due: time.Now().Add(search.PageTime), Rest: list.Rest(at)},
		node:    s.node,
		filter:  *f,
		isFull:  full,
		addCall: take,
	}
	if err := p.fillWithCalls(ctx); err != nil {
		return out, err
	}
	seesAll := v.Covers(chain.Filter{Workspace: f.Workspace, Kind: f.Kind}) && v.Docket()
	out = callPage{ChainSize: at.Size, Partial: !seesAll}
	if p.Rest.Size() > 0 {
		at.Next = p.Position()
		out.NextPageToken = list.Token(at)
	}
	return out, nil
}

// callPager collects the calls of one page. Its functions are those of scanCalls.
type callPager struct {
	search.Cursor
	node *guardedNode
	// filter has the session in Text.
	filter  chain.Filter
	isFull  func() bool
	addCall func(context.Context, *chain.Entry) (bool, error)
}

// fillWithCalls scans one window after another, until the page is complete or its time is up.
func (p *callPager) fillWithCalls(ctx context.Context) error {
	limited, cancel := nodeapi.WithScanLimit(ctx, search.WindowTime)
	defer cancel()
	for p.Rest.Size() > 0 {
		complete, err := p.scanWindow(ctx, limited)
		if err != nil || complete || p.Late() {
			return err
		}
	}
	return nil
}

// scanWindow scans the next window, and reports whether the page is complete before its end.
func (p *callPager) scanWindow(ctx, limited context.Context) (complete bool, _ error) {
	window := p.Upcoming(search.ScanWindow)
	session := p.filter.Text
	q := seek.Query{Filter: p.filter, From: window.From, To: window.To, Reverse: p.Reverse, Call: seek.Call{Session: session}, Enough: p.isFull}
	p.Moved = false
	for record, err := range p.node.Node.Search(limited, q) {
		if interrupted, ok := errors.AsType[*nodeapi.Interrupted](err); ok && ctx.Err() == nil {
			if !errors.Is(interrupted.Err, seek.ErrEnough) { // otherwise it is at a call, which may be hidden
				p.MoveTo(interrupted.Next)
			}
			return true, nil
		}
		if err != nil {
			return false, err
		}
		call, err := p.node.visibleCall(ctx, &record, session)
		if err != nil {
			return false, err
		}
		if call == nil {
			continue
		}
		taken, err := p.offer(ctx, call)
		if err != nil {
			return false, err
		}
		if !taken {
			p.MoveBefore(record.Sequence)
			return true, nil
		}
		p.Moved = true
		p.MovePast(search.Range{From: record.Sequence, To: record.Sequence + 1})
		if err := p.node.Tell(ctx, record.Header); err != nil {
			return false, err
		}
	}
	p.MovePast(window)
	return false, nil
}

// offer adds a call to the page, unless that is full or its time is up.
func (p *callPager) offer(ctx context.Context, call *chain.Entry) (taken bool, _ error) {
	if p.Moved && p.Late() { // every page must make progress
		return false, nil
	}
	return p.addCall(ctx, call)
}

// visibleCall returns a call's entry if it belongs to a session, and the caller may see it or its request. The session ""
// stands for all.
func (g *guardedNode) visibleCall(ctx context.Context, record *chain.Record, session string) (*chain.Entry, error) {
	h, err := chain.DecodeHeader(record.Header)
	if _, _, ok := describe.Called(&h); err != nil || !ok || session != "" && describe.Session(&h) != session {
		return nil, err
	}
	it, err := g.ItemOf(ctx, record)
	if err != nil {
		return nil, err
	}
	if !g.Visibility(ctx).Sees(it) {
		c, err := g.historyOfCall(ctx, &h)
		if err != nil {
			return nil, err
		}
		if whole, err := g.seesHistory(ctx, &c); !whole {
			return nil, err
		}
	}
	call, err := record.Decode()
	return &call, err
}

// seesHistory reports whether a history has a request, and the caller may see that request's entry.
func (g *guardedNode) seesHistory(ctx context.Context, c *callHistory) (bool, error) {
	if c.Request == 0 {
		return false, nil
	}
	if r, pending := g.View().Gates().Request(c.Request); pending {
		return g.Visibility(ctx).Sees(visibility.RequestedItem(&r)), nil
	}
	it, err := g.RequestAt(ctx, c.Request)
	it.Deciders = c.Deciders()
	return err == nil && g.Visibility(ctx).Sees(it), err
}

// seesEntry reports whether the caller may see an entry.
func (g *guardedNode) seesEntry(ctx context.Context, seq uint64) (bool, error) {
	v := g.Visibility(ctx)
	if v.Covers(chain.Filter{}) {
		return true, nil
	}
	record, err := g.Node.Record(ctx, seq)
	if err != nil {
		return false, err
	}
	return g.SeesRecord(ctx, v, &record)
}

// describeCall returns a call that the caller may see, with as much of its history as the caller may see.
func (s *service) describeCall(ctx context.Context, call *chain.Entry, known policies) (callJSON, error) {
	g := s.node
	h := &call.Header
	out := callJSON{
		Sequence: h.Sequence, Time: entryjson.Time(h.Time), Principal: h.Principal, Session: describe.Session(h),
		Workspace: h.Workspace, Source: h.Source, Summary: g.callSummary(call),
		Expired: call.Envelope == nil && g.Expired(&call.Record), Lost: g.LostBy(&call.Record),
	}
	out.Redacted = call.Envelope == nil && out.Lost == 0
	out.Kind, out.Subject, _ = describe.Called(h)
	c, err := g.historyOfCall(ctx, h)
	if err != nil || c.Last == nil {
		return out, err
	}
	o, err := calls.OutcomeOf(ctx, unguarded.Entries{Node: g.Node}, calls.PermitKeyOf(h), &c.History)
	if err != nil {
		return out, err
	}
	whole, err := g.seesHistory(ctx, &c)
	if err != nil {
		return out, err
	}
	verdict := whole
	result := whole
	if !whole {
		var failed error
		verdict, err = g.seesEntry(ctx, c.first.Header.Sequence)
		result, failed = g.seesEntry(ctx, o.By.Sequence)
		if err = cmp.Or(err, failed); err != nil {
			return out, err
		}
	}
	if result {
		out.Outcome = &outcomeJSON{o.State, o.Text, o.By.Sequence, entryjson.Time(o.By.Time)}
	}
	if !verdict {
		return out, nil
	}
	for _, d := range c.Decisions {
		out.Decisions = append(out.Decisions, decisionJSON{d.Sequence, entryjson.Time(d.Time), d.Principal, d.Approved, d.Reason})
	}
	v := c.first.Header.Verdict
	if v == nil {
		return out, fmt.Errorf("entry %d has no verdict", c.first.Header.Sequence)
	}
	out.Verdict = &callVerdictJSON{Sequence: c.first.Header.Sequence, Decision: v.Decision.String()}
	if v.Decision != chain.Permit {
		of := visibility.Item{Owner: h.Principal, Deciders: c.Deciders()}
		if r, pending := g.View().Gates().Request(c.Request); pending {
			of = visibility.RequestItem(&r)
		}
		out.Verdict.Reasons, _, err = s.findings(ctx, known, of, c.first, call.Envelope)
		if len(out.Verdict.Reasons) == 0 {
			out.Verdict.Reasons = []string{gates.Explain(v.Reasons)}
		}
	}
	return out, err
}

package governance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/search"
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

// CallsJSON is the response of GET /v1/calls.
type CallsJSON struct {
	Calls []callJSON `json:"calls"`
	callPage
}

// SessionsJSON is the response of GET /v1/sessions.
type SessionsJSON struct {
	Sessions []sessionJSON `json:"sessions"`
	callPage
}

// GetCalls lists guarded calls with their verdicts, approvers and outcomes.
func (s *Service) GetCalls(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	// Only the page token uses Text: scans ignore it.
	list := search.Listing{Filter: chain.Filter{Text: q.NonEmpty("session")}, From: q.Position("from"), To: q.Position("to"), Reverse: q.Bool("reverse")}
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
	return CallsJSON{calls, page}, err
}

// GetSessions lists the sessions of recent calls, the most recently active first.
func (s *Service) GetSessions(r *http.Request) (any, error) {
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
			for _, r := range s.Reader.View().Gates().Requests() {
				waiting[r.ID] = waiting[r.ID] || gates.IsPermit(r.Workspace, r.Kind) && s.Reader.Visibility(ctx).Sees(visibility.RequestItem(r))
			}
		}
		sessions[i].Calls++
		sessions[i].First = h.Sequence
		if waiting[describe.PermitID(h)] {
			sessions[i].Waiting++
		}
		return true, nil
	})
	return SessionsJSON{sessions, page}, err
}

// scanCalls reads the remaining parameters of q, and passes the calls of one page to take, if the caller may see them.
// take returns false if the page is full without the call. full is as seek.Query.Enough.
// Pages end where those of entries do: see pager in package search.
func (s *Service) scanCalls(ctx context.Context, q *query.Params, list search.Listing, full func() bool, take func(context.Context, *chain.Entry) (bool, error)) (out callPage, _ error) {
	f := &list.Filter
	f.Kind = catalog.KindGovernanceCall
	f.Workspace = q.NonEmpty("workspace")
	f.Principal = q.NonEmpty("principal")
	token := q.Text("page_token")
	c := q.Consistency()
	if err := q.Done(); err != nil {
		return out, err
	}
	head, err := s.Reader.Head(ctx)
	if err != nil {
		return out, err
	}
	list.Chain = head.Chain
	at, err := search.StartOfPage(ctx, s.Reader, list, token, c)
	if err != nil {
		return out, err
	}
	ctx, v := s.Reader.Fix(ctx)
	if err := v.Stopped(gates.Scope{Workspace: f.Workspace}); err != nil {
		return out, err
	}
	p := callPager{
		Cursor:  search.Cursor{Reverse: list.Reverse, Due: time.Now().Add(search.PageTime), Rest: list.Rest(at)},
		reader:  s.Reader,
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
	reader *guarded.Reader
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
	q := seek.Query{Filter: p.filter, From: window.From, To: window.To, Reverse: p.Reverse, Call: seek.Call{Session: p.filter.Text}, Enough: p.isFull}
	p.Moved = false
	for call, err := range p.reader.Calls(limited, q) {
		if interrupted, ok := errors.AsType[*nodeapi.Interrupted](err); ok && ctx.Err() == nil {
			if !errors.Is(interrupted.Err, seek.ErrEnough) { // otherwise it is at a call, which may be hidden
				p.MoveTo(interrupted.Next)
			}
			return true, nil
		}
		if err != nil {
			return false, err
		}
		taken, err := p.offer(ctx, call)
		if err != nil {
			return false, err
		}
		if !taken {
			p.MoveBefore(call.Header.Sequence)
			return true, nil
		}
		p.Moved = true
		p.MovePast(search.Range{From: call.Header.Sequence, To: call.Header.Sequence + 1})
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

// describeCall returns a call that the caller may see, with as much of its history as the caller may see.
func (s *Service) describeCall(ctx context.Context, call *chain.Entry, known policies) (callJSON, error) {
	h := &call.Header
	out := callJSON{
		Sequence: h.Sequence, Time: entryjson.Time(h.Time), Principal: h.Principal, Session: describe.Session(h),
		Workspace: h.Workspace, Source: h.Source, Summary: s.Reader.CallSummary(call),
		Expired: call.Envelope == nil && s.Reader.Expired(&call.Record), Lost: s.Reader.LostBy(&call.Record),
	}
	out.Redacted = call.Envelope == nil && out.Lost == 0
	out.Kind, out.Subject, _ = describe.Called(h)
	c, err := s.Reader.CallHistory(ctx, h)
	if err != nil {
		return out, err
	}
	if o := c.Outcome; o != nil {
		out.Outcome = &outcomeJSON{o.State, o.Text, o.Sequence, entryjson.Time(o.Time)}
	}
	if c.Verdict == nil {
		return out, nil
	}
	for _, d := range c.Decisions {
		out.Decisions = append(out.Decisions, decisionJSON{d.Sequence, entryjson.Time(d.Time), d.Principal, d.Approved, d.Reason})
	}
	v := c.Verdict.Header.Verdict
	if v == nil {
		return out, fmt.Errorf("entry %d has no verdict", c.Verdict.Header.Sequence)
	}
	out.Verdict = &callVerdictJSON{Sequence: c.Verdict.Header.Sequence, Decision: v.Decision.String()}
	if v.Decision != chain.Permit {
		out.Verdict.Reasons, _, err = s.findings(ctx, known, c.Item, c.Verdict, call.Envelope)
		if len(out.Verdict.Reasons) == 0 {
			out.Verdict.Reasons = []string{gates.Explain(v.Reasons)}
		}
	}
	return out, err
}

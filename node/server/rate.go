package server

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// This file applies Config.WorkspaceRate. docs/decisions/0031-turns.md explains why senders are treated differently.

const (
	// requestLead is how far a workspace may be ahead of its rate before its requests are refused. Its streams wait at
	// streamLead already, which leaves room for those requests.
	requestLead = time.Second
	streamLead  = requestLead / 2
	// maxStreamWait is the longest wait of a stream. Its client would take a longer silence for a failure of the node.
	maxStreamWait = 3 * time.Second
	// piecesPerSecond is how often a sender at the rate makes progress.
	piecesPerSecond = 10
	// rateUpkeep is the time between two warnings about a workspace, and between removals of idle workspaces.
	rateUpkeep = time.Minute
)

// rates limits each workspace's events per second. It is safe for concurrent use. A nil *rates limits nothing.
type rates struct {
	perSecond int
	node      Node
	log       *slog.Logger

	mu       sync.Mutex // guards the fields below
	accounts map[string]*account
	prunedAt time.Time
}

// account is a workspace's use of the rate.
type account struct {
	workspace string
	// paidUntil is the time by which the rate allows all accepted events.
	paidUntil time.Time
	// booked is the part of that time for streams that still wait. Requests may go ahead of those.
	booked   time.Duration
	warnedAt time.Time
}

func newRates(cfg *Config) *rates {
	if cfg.WorkspaceRate == 0 {
		return nil
	}
	return &rates{perSecond: cfg.WorkspaceRate, node: cfg.Node, log: cfg.Log, accounts: make(map[string]*account)}
}

// admit counts the events of a request. If a workspace is above the rate, admit refuses the whole request. But if the
// caller takes partial results, it returns an error for each refused event, by index.
func (r *rates) admit(ctx context.Context, events []chain.Event) (refused map[int]error, _ error) {
	if r == nil {
		return nil, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	accounts := r.accountsOf(ctx, events, now)
	if takesPartial(ctx) {
		return r.admitEach(accounts, now), nil
	}
	for _, a := range accounts {
		if wait := r.requestDelay(a, now); wait > 0 {
			return nil, r.refusal(a, wait, "nothing in this request was written")
		}
	}
	for _, a := range accounts {
		r.charge(a, now)
	}
	return nil, nil
}

// admitEach accepts the first events of each workspace, as far as its rate allows. The caller holds r.mu.
func (r *rates) admitEach(accounts []*account, now time.Time) map[int]error {
	refused := make(map[int]error)
	for i, a := range accounts {
		if wait := r.requestDelay(a, now); wait > 0 {
			refused[i] = r.refusal(a, wait, "this event was not written")
			continue
		}
		r.charge(a, now)
	}
	return refused
}

// pace counts a piece of a stream, and calls sleep if that must wait. It refuses a piece that would wait too long.
func (r *rates) pace(ctx context.Context, events []chain.Event, sleep func(context.Context, time.Duration) error) error {
	if r == nil {
		return nil
	}
	accounts, wait, err := r.book(ctx, events)
	if wait > 0 {
		err = sleep(ctx, wait)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range accounts {
		a.booked -= r.interval()
	}
	return err
}

// book charges for events in advance, so that a stream gets its turn however eagerly others retry.
func (r *rates) book(ctx context.Context, events []chain.Event) (accounts []*account, wait time.Duration, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	accounts = slices.DeleteFunc(r.accountsOf(ctx, events, now), func(a *account) bool { return a == nil })
	for _, a := range accounts {
		wait = max(wait, r.delay(a, now, streamLead))
		if wait > maxStreamWait {
			return nil, 0, r.refusal(a, wait, "the stream's unanswered events were not written")
		}
	}
	for _, a := range accounts {
		r.charge(a, now)
		a.booked += r.interval()
	}
	return accounts, wait, nil
}

// pieceSize returns how many events of a stream to pace at once. Clients leave a node that answers nothing for long.
func (r *rates) pieceSize() int {
	if r == nil {
		return maxEvents
	}
	return max(r.perSecond/piecesPerSecond, 1)
}

// accountsOf returns each event's account. It is nil for an event that doesn't count. The caller holds r.mu.
func (r *rates) accountsOf(ctx context.Context, events []chain.Event, now time.Time) []*account {
	if now.Sub(r.prunedAt) > rateUpkeep {
		r.prunedAt = now
		maps.DeleteFunc(r.accounts, func(_ string, a *account) bool { return a.paidUntil.Before(now) })
	}
	view := r.node.View()
	principal := callerOf(ctx).Principal
	accounts := make([]*account, len(events))
	for i := range events {
		if !countsTowardsRate(view, &fsm.Proposal{Event: events[i], Principal: principal}) {
			continue
		}
		workspace := workspaceOf(&events[i])
		if r.accounts[workspace] == nil {
			name := strings.Clone(workspace) // it may share memory with its request
			r.accounts[name] = &account{workspace: name, paidUntil: now}
		}
		accounts[i] = r.accounts[workspace]
	}
	return accounts
}

// countsTowardsRate is false for the event of an emergency, and for a probe, which never becomes an entry. It is also false
// if the caller may not submit the event, or one customer could use up another's rate.
func countsTowardsRate(view *fsm.View, p *fsm.Proposal) bool {
	if slices.Contains(p.Causes, intake.ProbeCause) {
		return false
	}
	p.SetDefaults()
	e := gates.Event{Workspace: workspaceOf(&p.Event), Kind: p.Kind, Source: p.Source, Subject: p.Subject}
	allowed := view.Gates().Open() || view.Gates().Submits(p.Principal, e)
	return allowed && len(e.Workspace) <= chain.MaxWorkspace && !view.Urgent(p)
}

// requestDelay returns how long a request's event must wait.
func (r *rates) requestDelay(a *account, now time.Time) time.Duration {
	if a == nil {
		return 0
	}
	return r.delay(a, now, requestLead+a.booked)
}

// delay returns how long it takes until an account is at most lead ahead of its rate, and logs that now and then.
func (r *rates) delay(a *account, now time.Time, lead time.Duration) time.Duration {
	wait := a.paidUntil.Sub(now) - lead
	if wait > 0 && now.Sub(a.warnedAt) > rateUpkeep {
		a.warnedAt = now
		r.log.Warn("a workspace exceeds --workspace-rate, so its events wait", "workspace", a.workspace, "rate", r.perSecond)
	}
	return wait
}

// charge counts one event.
func (r *rates) charge(a *account, now time.Time) {
	if a == nil {
		return
	}
	if a.paidUntil.Before(now) {
		a.paidUntil = now
	}
	a.paidUntil = a.paidUntil.Add(r.interval())
}

// interval returns the time that one event takes at the rate.
func (r *rates) interval() time.Duration { return time.Second / time.Duration(r.perSecond) }

func (r *rates) refusal(a *account, wait time.Duration, outcome string) *api.Error {
	return &api.Error{
		Code:             api.QueueFull,
		Reason:           api.WorkspaceRate,
		Message:          fmt.Sprintf("workspace %q exceeds this node's rate of %d per second; %s", a.workspace, r.perSecond, outcome),
		Hint:             "retry after the given delay, or ask an operator to raise --workspace-rate",
		RetryAfterMillis: (wait + time.Second/piecesPerSecond).Milliseconds(),
	}
}

// partialKey is the context key that marks a request with api.PartialHeader.
type partialKey struct{}

// notingPartial marks the requests that have api.PartialHeader.
func notingPartial(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.PartialHeader) == "true" {
			r = r.WithContext(context.WithValue(r.Context(), partialKey{}, true))
		}
		next.ServeHTTP(w, r)
	})
}

func takesPartial(ctx context.Context) bool { return ctx.Value(partialKey{}) != nil }

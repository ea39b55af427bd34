package server

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"golang.org/x/net/http/httpguts"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// This file is the one place that decides which refusals count as undelivered events. TestUndeliveredOnEveryRoute tries it.

// consignment follows one request that records events. Its methods are safe for concurrent use, and do nothing if it is nil.
type consignment struct {
	node Node
	// handled has the values of api.HandlesHeader.
	handled []string

	mu sync.Mutex // guards the fields below
	// sender has the principal and token, once those are known, and the hook.
	sender undelivered.Refusal
	// signed is set once a delivery has had its hook's signature.
	signed bool
	// counted is set once anything has been counted. The request's own error then only repeats that.
	counted bool
}

type consignmentKey struct{}

// consignmentOf returns the consignment of a request, or nil if that records no events.
func consignmentOf(ctx context.Context) *consignment {
	c, _ := ctx.Value(consignmentKey{}).(*consignment)
	return c
}

func (s *Server) newConsignment(r *http.Request) *consignment {
	c := &consignment{node: s.cfg.Node, handled: r.Header.Values(api.HandlesHeader)}
	if s.cfg.Access.Open() {
		c.sender.Principal = callerOf(r.Context()).Principal
	}
	return c
}

// consigning serves a request that records events, with a consignment in its context.
func (s *Server) consigning(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if r.Method == http.MethodOptions { // it only asks for consent
		next.ServeHTTP(w, r)
		return
	}
	c := s.newConsignment(r)
	next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), consignmentKey{}, c)))
	if limit := s.unreadAbove(r.URL.Path); limit > 0 && r.ContentLength > limit {
		c.failed(errTooLarge(int(limit)))
	}
}

// unreadAbove returns the size above which Connect refuses a request without calling the interceptor, or 0.
func (s *Server) unreadAbove(path string) int64 {
	switch {
	case path == otlp.Procedure:
		return 2 * int64(s.maxDelivery())
	case isRPC(path) && path != framedProcedure:
		return 2 * int64(s.cfg.MaxRequest)
	}
	return 0
}

// noteAdmission tells a request's consignment about its caller, and counts a refusal. unidentified is the error of
// identifying the caller, and refusal that or a later one.
func (s *Server) noteAdmission(r *http.Request, caller nodeapi.Caller, unidentified, refusal error) {
	c := consignmentOf(r.Context())
	expired := api.ReasonOf(unidentified) == api.CredentialExpired
	if expired && c == nil && r.Header.Get(api.SenderHeader) == "true" {
		c = s.newConsignment(r)
	}
	if c == nil {
		return
	}
	// After other errors, the principal only says whose token was guessed.
	if unidentified == nil || expired {
		c.mu.Lock()
		c.sender.Principal = caller.Principal
		_, c.sender.Token, _ = strings.Cut(caller.Credential, ":")
		c.mu.Unlock()
	}
	c.failed(refusal)
}

// throughHook notes the hook that a request names, and the source of its events.
func (c *consignment) throughHook(name, source string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sender.Hook = name
	c.sender.Source = source
}

// signedForHook notes that a delivery has its hook's signature. Its sender is known then, whatever becomes of the hook's token.
func (c *consignment) signedForHook() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.signed = true
}

// failed counts a request that has ended with an error, unless some of it has been counted. err may be nil.
func (c *consignment) failed(err error) {
	if c == nil || err == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.counted {
		c.count(undelivered.Refusal{Reason: c.reasonOf(err), Requests: 1})
	}
}

// answered counts the refusals among the results of some events.
func (c *consignment) answered(acks []nodeapi.Ack, about subjects) {
	if c == nil {
		return
	}
	for i := range acks {
		if acks[i].Err == nil {
			continue
		}
		event := about.at(i)
		c.mu.Lock()
		if !event.expectsRefusal {
			c.count(undelivered.Refusal{Reason: c.reasonOf(acks[i].Err), Events: 1, Workspace: event.workspace, Kind: event.kind})
		}
		c.counted = true
		c.mu.Unlock()
	}
}

// slowed counts events that have had to wait, or that a full queue has turned away.
func (c *consignment) slowed(reason undelivered.Reason, events []chain.Event) {
	if c == nil || len(events) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	counted := c.counted
	c.count(undelivered.Refusal{Reason: reason, Events: uint64(len(events)), Workspace: workspaceOf(&events[0])})
	c.counted = counted // the request may still fail for another reason
}

// noteFullQueue counts events if err says that the node's queue had no room for them. For a hook, the whole delivery
// counts as refused instead.
func noteFullQueue(ctx context.Context, err error, events []chain.Event) {
	c := consignmentOf(ctx)
	if api.CodeOf(err) == api.QueueFull && c != nil && !c.isHook() {
		c.slowed(undelivered.QueueFull, events)
	}
}

func (c *consignment) isHook() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sender.Hook != ""
}

// reasonOf returns the reason that an error counts as, or "". The caller holds c.mu.
func (c *consignment) reasonOf(err error) undelivered.Reason {
	reason := undelivered.ReasonOf(err)
	code := api.AsError(err).Code
	switch {
	case c.signed && code == api.Unauthorized && reason == "":
		return undelivered.HookToken
	case reason == undelivered.Unavailable && c.sender.Hook == "": // other senders retry
		return ""
	case httpguts.HeaderValuesContainsToken(c.handled, string(code)):
		return ""
	}
	return reason
}

// count passes a refusal on, if it has a reason and a known sender who isn't suspended. The caller holds c.mu.
func (c *consignment) count(r undelivered.Refusal) {
	known := c.sender.Principal != "" || c.signed
	if r.Reason == "" || !known {
		return
	}
	c.counted = true
	if c.node.View().Gates().Stopped(c.sender.Principal, r.Workspace, r.Kind) != nil { // a judge or a rule has decided that
		return
	}
	r.Principal = c.sender.Principal
	r.Hook = c.sender.Hook
	r.Source = c.sender.Source
	r.Signed = c.signed
	r.Token = c.sender.Token
	// The sender chose these names, and the status puts them into commands.
	if !gates.ValidWorkspace(r.Workspace) || api.Blank(r.Workspace) != r.Workspace {
		r.Workspace = ""
	}
	if !catalog.ValidName(r.Kind) || api.Blank(r.Kind) != r.Kind {
		r.Kind = ""
	}
	r.Workspace = strings.Clone(r.Workspace) // it may share memory with its request
	r.Kind = strings.Clone(r.Kind)
	c.node.NoteUndelivered(r)
}

// subjects says what some events were about, without their payloads. Events in a row that agree share an element.
type subjects []subject

type subject struct {
	// from is the index of the first event.
	from            int
	workspace, kind string
	// expectsRefusal is set for an event whose sender only wants to know whether its ID is taken.
	expectsRefusal bool
}

// add appends the event with an index.
func (all *subjects) add(i int, ev *chain.Event) {
	next := subject{workspace: workspaceOf(ev), kind: ev.Kind}
	next.expectsRefusal = slices.Contains(ev.Causes, intake.ProbeCause) || ev.Kind == catalog.KindOutboxSkip
	if n := len(*all); n > 0 {
		next.from = (*all)[n-1].from
		if next == (*all)[n-1] {
			return
		}
	}
	next.from = i
	*all = append(*all, next)
}

// at returns the subject of the event with an index.
func (all subjects) at(i int) subject {
	after, _ := slices.BinarySearchFunc(all, i+1, func(s subject, from int) int { return s.from - from })
	return all[after-1]
}

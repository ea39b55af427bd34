package chaos

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chaos/effects"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
)

// This file measures the application's links, with requests that have their faults.

// requests tracks those requests. The zero value is ready to use.
type requests struct {
	running sync.WaitGroup

	mu sync.Mutex // guards the fields below
	// next is when each node may get its next request.
	next  map[string]time.Time
	ended []effects.Request
}

// restart lets every node get a request in the next round.
func (r *requests) restart() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next = nil
}

// due reports whether a node may get a request, and if so, holds the next one back for some time.
func (r *requests) due(name string, pause time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().Before(r.next[name]) {
		return false
	}
	if r.next == nil {
		r.next = make(map[string]time.Time)
	}
	r.next[name] = time.Now().Add(pause)
	return true
}

func (r *requests) add(q effects.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = append(r.ended, q)
}

// take returns the requests that have ended since its last call.
func (r *requests) take() []effects.Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	ended := r.ended
	r.ended = nil
	return ended
}

// probeApp starts a request to each node whose link to the application has a fault.
func (c *Controller) probeApp(ctx context.Context, nodes []lab.Node) {
	const requestSize = 400 // about, with the response
	for _, n := range nodes {
		c.mu.Lock()
		plan := c.planOf(n.Name)
		c.mu.Unlock()
		l := plan.Links[faults.App]
		pause := time.Second
		if l.Rate > 0 { // take at most a twentieth of the link
			pause = max(pause, time.Duration(20*requestSize*int64(time.Second)/l.Rate))
		}
		faulty := l != faults.Link{} || plan.HangConnects
		if faulty && c.meter.requests.due(n.Name, pause) {
			c.meter.requests.running.Go(func() { c.meter.requests.add(c.request(ctx, n, l)) })
		}
	}
}

// request asks a node whether it lives. Over a throttled link, the request is long enough to take a measurable time.
func (c *Controller) request(ctx context.Context, n lab.Node, l faults.Link) effects.Request {
	q := effects.Request{Node: n.Name, Size: 1 + int(min(l.Rate/25, 8<<10)), Sent: time.Now()}
	var connected atomic.Pointer[time.Time] // the dial may outlive the request
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectDone: func(string, string, error) { connected.Store(new(time.Now())) }})
	ctx, cancel := context.WithTimeout(ctx, statusTimeout+2*time.Duration(l.Delay+l.Jitter))
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.lab.Access().URL(n.API)+"/livez", nil)
	if err != nil {
		return q
	}
	req.Header.Set(faults.ProbeHeader, strings.Repeat("x", q.Size))
	transport := &http.Transport{TLSClientConfig: c.lab.AppConfig().TLS, DisableKeepAlives: true}
	defer transport.CloseIdleConnections() // this also ends a dial that hangs
	resp, err := transport.RoundTrip(req)
	q.Ended = time.Now()
	if err == nil {
		resp.Body.Close()
		q.Answered = q.Ended
	}
	if at := connected.Load(); at != nil {
		q.Connected = *at
	}
	return q
}

// Package staleness finds out whether a node is stale, and ends the calls that would wait for it.
package staleness

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/node/nodeapi"
)

// A node is stale if it can't complete a linearizable read within staleAfter. That read needs a leader, its quorum,
// links in both directions, and this node's state machine. A stale node must not keep a caller waiting, since its
// silence would look as if nothing had happened. It still serves what it has.
const (
	// staleAfter is longer than an election.
	staleAfter = 5 * time.Second
	// probeEvery is the time between such reads. On an idle cluster, each one costs a write to Raft's log.
	probeEvery = 2 * time.Second
	// checkEvery is how often a waiting call checks the node. No call ends sooner, which paces clients that reconnect at once.
	checkEvery = time.Second
)

// Node is the part of a node that shows whether it is stale. Its methods are safe for concurrent use.
type Node interface {
	// Ready returns why the node doesn't serve, or nil. It doesn't block.
	Ready() error
	Await(ctx context.Context, c nodeapi.Consistency) (size uint64, err error)
}

// Monitor finds out whether the node is stale. All callers share its probes, and there are none without callers.
type Monitor struct {
	node     Node
	start    func(probe func()) error
	stopping context.Context

	mu      sync.Mutex // guards the fields below
	probing bool
	passed  time.Time
	failure *api.Error // of the last probe
}

// NewMonitor returns the monitor of a node. start runs a probe in a goroutine, or fails if the server has closed.
// Probes end when stopping does.
func NewMonitor(stopping context.Context, node Node, start func(probe func()) error) *Monitor {
	return &Monitor{node: node, start: start, stopping: stopping}
}

// Check returns an error if the node is known to be stale. It doesn't block, but starts a probe if one is due.
func (p *Monitor) Check() *api.Error {
	ready := api.AsError(p.node.Ready())
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.probing && time.Since(p.passed) >= probeEvery {
		err := p.start(p.probe)
		p.probing = err == nil
	}
	cause := p.failure
	if ready != nil && ready.Code == api.NoLeader {
		cause = ready
	}
	if cause == nil {
		return nil
	}
	return &api.Error{
		Code:             cause.Code,
		Reason:           api.NodeStale,
		Message:          "the node may be missing new entries: " + cause.Message,
		RetryAfterMillis: 500,
		Hint:             "use another node, or run `exonode status`; to read what this node has, add --stale or consistency=stale",
	}
}

// probe reads until it succeeds, so that a failure is never out of date.
func (p *Monitor) probe() {
	for p.stopping.Err() == nil {
		ctx, cancel := context.WithTimeout(p.stopping, staleAfter)
		_, err := p.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable})
		if err != nil {
			<-ctx.Done()
		}
		cancel()
		p.noteProbe(err)
		if err == nil {
			return
		}
	}
}

// noteProbe records the result of one read.
func (p *Monitor) noteProbe(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		p.probing = false
		p.passed = time.Now()
		p.failure = nil
	} else if p.stopping.Err() == nil {
		p.failure = api.AsError(err)
	}
}

// staleKey is the context key of the error with which mark has marked a response.
type staleKey struct{}

// markedPaths are the paths whose responses say if the node is stale, besides those of tiles.
var markedPaths = []string{
	"/v1/watch", "/checkpoint", exonodev1connect.LedgerServiceWatchProcedure,
	exonodev1connect.LedgerServiceGetCheckpointProcedure, exonodev1connect.LedgerServiceGetTrustPolicyProcedure,
}

// followsChain reports whether a request comes from a watch, a monitor or the console.
func followsChain(r *http.Request) bool {
	return slices.Contains(markedPaths, r.URL.Path) ||
		strings.HasPrefix(r.URL.Path, "/tile/") ||
		r.Header.Get("X-Exonode-Console") != ""
}

// Mark tells callers that follow the chain if the node is stale.
func (p *Monitor) Mark(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if followsChain(r) {
			if stale := p.Check(); stale != nil {
				w.Header().Set(api.StaleHeader, "true")
				r = r.WithContext(context.WithValue(r.Context(), staleKey{}, stale))
			}
		}
		next.ServeHTTP(w, r)
	})
}

// CheckCall returns an error if a call must end because the node is stale. A marked response ends even if the node has
// recovered, so that its caller gets one without the mark. If p is nil, the node is never stale.
func (p *Monitor) CheckCall(ctx context.Context) *api.Error {
	if p == nil {
		return nil
	}
	marked, _ := ctx.Value(staleKey{}).(*api.Error)
	return cmp.Or(marked, p.Check())
}

// While returns a context that also ends when CheckCall fails.
func (p *Monitor) While(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	var check func()
	check = func() {
		if p == nil || ctx.Err() != nil {
			return
		}
		if stale := p.CheckCall(ctx); stale != nil {
			cancel(stale)
		} else {
			time.AfterFunc(checkEvery, check)
		}
	}
	first := time.AfterFunc(checkEvery, check)
	return ctx, func() {
		first.Stop()
		cancel(nil)
	}
}

// Wait calls wait, and ends it if the node is stale. The error then has the given code, unless that is "".
func Wait[T any](ctx context.Context, p *Monitor, code api.Code, wait func(context.Context) (T, error)) (T, error) {
	ctx, stop := p.While(ctx)
	defer stop()
	v, err := wait(ctx)
	if cause := context.Cause(ctx); err != nil && api.ReasonOf(cause) == api.NodeStale {
		stale := *api.AsError(cause)
		stale.Code = cmp.Or(code, stale.Code)
		return v, &stale
	}
	return v, err
}

// ViaLeader performs a write that needs the leader. A stale node refuses it at once, so that the caller can safely use
// another node. If the node turns stale meanwhile, the write ends, and its outcome is unknown unless write knows better.
func ViaLeader[T any](ctx context.Context, p *Monitor, write func(context.Context) (T, error)) (v T, err error) {
	if stale := p.Check(); stale != nil {
		stale.Code = api.NoLeader
		stale.Hint = "use another node, or run `exonode status`"
		return v, stale
	}
	ctx, stop := p.While(ctx)
	defer stop()
	v, err = write(ctx)
	if err == nil || api.ReasonOf(context.Cause(ctx)) != api.NodeStale {
		return v, err
	}
	e := *api.AsError(err)
	if e.Code == api.Canceled {
		e.Code = api.UnknownOutcome
		e.Hint = "check at another node before you retry"
		e.Message = "the node lost touch with its cluster; the operation may or may not have taken effect"
	}
	if e.Code.Retryable() {
		e.Reason = api.NodeStale
	}
	return v, &e
}

package node

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/transport"
)

const (
	// fetchPatience is how long a fetch may make no progress before it counts as failing. If it has no error, it may
	// only wait for a slow link or for room on the disk, and gets silentFetchPatience.
	fetchPatience       = 10 * time.Second
	silentFetchPatience = 2 * time.Minute
	// leaderPatience is how long a new member may wait for the leader's first message.
	leaderPatience = 10 * time.Second
	// maxCalls limits the addresses whose outcome a node remembers.
	maxCalls = 256
)

// joinFacts is what a node knows about its attempts to enter the cluster, and to fetch entries.
type joinFacts struct {
	// entering is set while the node forms or joins a cluster.
	entering bool
	// calls has the outcome of the last call to each address.
	calls map[string]error
	// formation says why no cluster has formed, or is "" if the node joins one.
	formation string
	// confirmation is the advice for the operator if the node waits for `exonode cluster form`, or "".
	confirmation string
	// roundErr is why the last attempt to join failed. request is the pending request for the node's admission, or 0.
	roundErr error
	request  uint64

	// unheard is how long a node that has joined has waited for its first leader, or 0.
	unheard time.Duration

	// A node that is fetching has some of the entries that it wants. stalled is how long it has got none.
	fetching   bool
	have, want uint64
	stalled    time.Duration
	fetchErr   error
}

// cause returns why the node waits. The code is "" if it is a member whose fetches make progress.
func (f *joinFacts) cause() (code health.Code, detail string) {
	progress := fmt.Sprintf("it has %d of %d entries", f.have, f.want)
	answered, refusal, silence := f.outcomes()
	forming := f.formation != ""
	hasTried := forming || f.roundErr != nil
	// One peer's refusal doesn't matter to a joining node that another peer has answered.
	refusalMatters := !answered || forming
	switch {
	case f.fetching && f.fetchErr != nil && f.stalled >= fetchPatience:
		return health.CodeFetchFailing, fmt.Sprintf("%s: %v", progress, f.fetchErr)
	case f.fetching && f.stalled >= silentFetchPatience:
		return health.CodeFetchFailing, fmt.Sprintf("%s, and has got none for %v", progress, f.stalled.Round(time.Second))
	case f.unheard >= leaderPatience:
		return health.CodeNodeCutOff, "it was admitted, but no leader has reached it"
	case !f.entering:
		return "", ""
	case f.request != 0 && answered:
		return health.CodeJoinApproval, fmt.Sprintf("its admission requires approval: request %d", f.request)
	case f.fetching:
		return health.CodeJoining, progress
	case refusal != "" && refusalMatters:
		return health.CodeJoinRefused, refusal
	case f.confirmation != "":
		return health.CodeFormUnconfirmed, f.confirmation
	case forming && answered:
		return health.CodeNotFormed, f.formation
	case silence != "" && !answered:
		return health.CodeJoinUnreachable, silence
	case len(f.calls) == 0 && hasTried:
		return health.CodeJoinUnreachable, "it knows no other node's address"
	case f.roundErr != nil:
		return health.CodeJoinNotAdmitted, f.roundErr.Error()
	}
	return health.CodeJoining, "it is asking the members"
}

// outcomes reports whether a peer has answered. It also describes the first refusal, and the first call without an answer.
// A peer with another history counts as silent, and is the one to describe.
func (f *joinFacts) outcomes() (answered bool, refusal, silence string) {
	var passedOver string
	addrs := slices.Sorted(maps.Keys(f.calls))
	for _, addr := range slices.Backward(addrs) { // so that the first address prevails
		err := f.calls[addr]
		switch {
		case errors.Is(err, membership.ErrWrongSecret):
			refusal = "the node at " + addr + " has another secret"
		case errors.Is(err, membership.ErrForeignCluster):
			refusal = "the node at " + addr + " belongs to another cluster"
		case errors.Is(err, membership.ErrRefused):
			refusal = fmt.Sprintf("the node at %s refuses it: %v", addr, err)
		case errors.Is(err, errLacksEntries):
			passedOver = err.Error()
		case err == nil || errors.As(err, new(*transport.RemoteError)):
			answered = true
		default:
			silence = fmt.Sprintf("no answer from %s: %v", addr, err)
		}
	}
	return answered, refusal, cmp.Or(passedOver, silence)
}

// joinTracker collects a node's joinFacts. It is safe for concurrent use.
type joinTracker struct {
	mu    sync.Mutex // guards the fields below
	known joinFacts
	// progressed is when a sample last found new entries, or the start of a fetch. It is zero between fetches.
	progressed time.Time
	// ended is when the node became a member, or zero.
	ended time.Time
}

// begin notes that the node starts to form or to join a cluster.
func (t *joinTracker) begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.known = joinFacts{entering: true, calls: make(map[string]error)}
}

// end notes that the node is a member.
func (t *joinTracker) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.known = joinFacts{}
	t.ended = time.Now()
}

// called notes the outcome of a call.
func (t *joinTracker) called(addr string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, listed := t.known.calls[addr]
	hasRoom := listed || len(t.known.calls) < maxCalls
	if t.known.entering && hasRoom {
		t.known.calls[addr] = err
	}
}

// forming notes why no cluster has formed yet.
func (t *joinTracker) forming(reason string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.known.formation = reason
}

// failed notes the outcome of an attempt to join.
func (t *joinTracker) failed(err error, request uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.known.roundErr = err
	t.known.request = request
}

// sample notes how many entries the node has.
func (t *joinTracker) sample(have uint64, fetching bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !fetching:
		t.progressed = time.Time{}
	case t.progressed.IsZero() || have > t.known.have:
		t.progressed = now
		t.known.have = have
	}
}

// facts returns a copy of the facts, without those that only the catch-up knows. awaitsLeader is set if the node has
// joined, and hasn't heard from a leader yet.
func (t *joinTracker) facts(awaitsLeader bool, now time.Time) joinFacts {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.known
	f.calls = maps.Clone(f.calls)
	if !t.progressed.IsZero() {
		f.stalled = now.Sub(t.progressed)
	}
	if awaitsLeader && !t.ended.IsZero() {
		f.unheard = now.Sub(t.ended)
	}
	return f
}

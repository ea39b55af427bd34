package client

import (
	"cmp"
	"time"
)

// This file decides when requests leave a node that keeps them waiting. docs/API.md has the rule, under "Leaving a silent
// node". python/exonode/_leaving.py and js/src/leaving.js follow it too.

const (
	// overdueAfter is how long a node may answer no request before the client sends probes.
	overdueAfter = 200 * time.Millisecond
	// probeGrace is how much longer than expected a node may take to answer a probe.
	probeGrace = 150 * time.Millisecond
	// coldTrips is the number of round trips that a probe needs on a new connection with TLS.
	coldTrips = 4
	// farTrip stands for the round trip to a node that has never answered.
	farTrip = 300 * time.Millisecond
	// slowUplink, in bytes per second, stands for the link to a node that hasn't shown a higher rate.
	slowUplink = 125_000
	// rateWindow is the shortest time over which that rate is measured.
	rateWindow = 250 * time.Millisecond
	// electionOver is the wait after which the nodes no longer disagree about a leader because of an election.
	electionOver = time.Second
)

// nodeState is what the client knows about the node at one address.
type nodeState struct {
	// trip is at least the time of a round trip, or 0 before the first answer.
	trip time.Duration
	// rate is the bytes per second that the node has answered in the last window. windowBytes counts those since windowStart.
	rate        float64
	windowStart time.Time
	windowBytes int

	// quiet is the time since which requests have waited without any answer.
	quiet time.Time
	// overdue is the time since they became overdue, and silent the part of it in which a probe has waited too. Both count
	// only the time in which this process has run.
	overdue, silent time.Duration
	// upload is how long the requests may still need to reach the node, as of the time when they became overdue.
	upload time.Duration

	// unanswered is when the oldest probe without an answer was sent, or zero.
	unanswered time.Time
	// last is the result of the last probe. It is zero unless that had the status 200.
	last probeAnswer
}

// probeAnswer is a node's answer to a probe.
type probeAnswer struct {
	asked  time.Time
	took   time.Duration
	leader leaderClaim
}

// leaderClaim is what a node says about its leader.
type leaderClaim int8

const (
	noLeader leaderClaim = iota - 1
	leaderUnstated
	hasLeader
)

// noteTrip records how long an answer took. One slow answer only doubles the estimate, as it may have waited for an election.
func (n *nodeState) noteTrip(took time.Duration) {
	if n.trip > 0 {
		took = min(took, 2*n.trip)
	}
	n.trip = max(took, time.Millisecond)
}

// noteBytes records that the node has answered requests of this size.
func (n *nodeState) noteBytes(bytes int, now time.Time) {
	n.windowBytes += bytes
	if window := now.Sub(n.windowStart); window >= rateWindow {
		n.rate = float64(n.windowBytes) / window.Seconds()
		n.windowStart = now
		n.windowBytes = 0
	}
}

// restart begins a new wait for the node's next answer.
func (n *nodeState) restart(now time.Time) {
	n.quiet = now
	n.overdue = 0
	n.silent = 0
	if n.windowStart.IsZero() {
		n.windowStart = now
	}
}

// advance counts a step of time in which requests of this size were overdue.
func (n *nodeState) advance(step time.Duration, bytes int) {
	if n.overdue == 0 {
		seconds := 2 * float64(bytes) / max(n.rate, slowUplink)
		n.upload = time.Duration(seconds*float64(time.Second)) - overdueAfter
	}
	n.overdue += step
	if !n.unanswered.IsZero() {
		n.silent += step
	}
}

// silentBeside reports whether the node should have answered its probe by now, given another node's answer.
func (n *nodeState) silentBeside(other probeAnswer) bool {
	// An earlier answer proves nothing: the client's own network may have failed since.
	if n.unanswered.IsZero() || other.asked.Before(n.unanswered) {
		return false
	}
	expected := max(3*other.took, coldTrips*cmp.Or(n.trip, farTrip))
	return n.silent > expected+probeGrace && n.overdue > n.upload
}

// answer returns the last answer to a probe, unless that was sent before a time.
func (n *nodeState) answer(since time.Time) (_ probeAnswer, ok bool) {
	return n.last, !n.last.asked.Before(since)
}

// destination returns where the overdue requests at nodes[at] should go, or nil if they stay.
func destination(nodes []nodeState, at int) *departure {
	own := &nodes[at]
	var next *departure // in the order of the addresses, since one that names a leader could be another cluster's
	firstWithLeader := -1
	lead := 0 // by how many the others with a leader outnumber those without
	for step := 1; step < len(nodes); step++ {
		i := (at + step) % len(nodes)
		other, ok := nodes[i].answer(own.quiet)
		if !ok {
			continue
		}
		if own.silentBeside(other) && next == nil {
			next = &departure{to: i}
		}
		if other.leader == hasLeader && firstWithLeader < 0 {
			firstWithLeader = i
		}
		lead += int(other.leader)
	}
	said, ok := own.answer(own.quiet)
	leaderless := ok && said.leader == noLeader
	// During an election, the last node to name a leader may be the lost leader itself.
	believable := lead > 0 || own.overdue >= electionOver
	if leaderless && firstWithLeader >= 0 && believable {
		return &departure{to: firstWithLeader, leaderless: true}
	}
	return next
}

// probeEvery returns the time between two rounds of probes, given how long requests have been overdue.
func probeEvery(overdue time.Duration) time.Duration {
	return min(max(overdue/10, 100*time.Millisecond), time.Second)
}

// departure is the reason for leaving a node under this rule. It counts as errStalled.
type departure struct {
	to         int // an index of Client.endpoints
	leaderless bool
}

// Error implements error.
func (d *departure) Error() string {
	if d.leaderless {
		return "it has no leader, but another node has"
	}
	return errStalled.Error()
}

// Unwrap returns errStalled.
func (d *departure) Unwrap() error { return errStalled }

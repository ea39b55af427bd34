// Package effects decides whether the lab's faults did what their names say. It compares what each
// fault claims with what the nodes have measured. It does no I/O, and reads no clock.
//
// A contradiction must not depend on the machine's speed. So each rule is a lower bound on a time, or
// an upper bound on what arrived, and a busy machine only moves a measurement away from it. A rule
// looks only at a fault's window: from when every node had the fault, until its repair began.
package effects

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/faults/probe"
)

// Pair is one direction of a link. Either end may be faults.App.
type Pair struct{ From, To string }

func (p Pair) hasApp() bool { return p.From == faults.App || p.To == faults.App }

// Claim is what a fault says that it does. A fault with the zero Claim needs no measurement, like a kill.
type Claim struct {
	// Link is what happens to each of Pairs.
	Link  faults.Link
	Pairs []Pair
	// The other fields concern Nodes.
	Nodes []string
	// Hit is what a node notes when the fault meets a write, a request or the application's data.
	Hit           faults.Hit
	Clock         time.Duration
	NoFiles       bool
	HangsConnects bool
}

func (c *Claim) needsProof() bool {
	return c.Link != faults.Link{} || c.Hit != "" || c.Clock != 0 || c.NoFiles || c.HangsConnects
}

// Round is what was measured at about one time.
type Round struct {
	// Readings are those of the nodes that answered, by name.
	Readings map[string]probe.Reading
	Requests []Request
	Hits     []Hit
}

// Request is a probe that the lab sent as the application would, on a new connection.
type Request struct {
	Node string
	// Size is at most the number of bytes sent.
	Size int
	// Connected is when the connection was opened or refused. It and Answered are zero if that didn't happen by Ended.
	Sent, Connected, Answered, Ended time.Time
}

// Hit is a hit that a node has noted.
type Hit struct {
	Node string
	Kind faults.Hit
	At   time.Time
}

// Tracker follows the faults of a lab. The zero value is ready to use. It is safe for concurrent use.
type Tracker struct {
	mu     sync.Mutex // guards the fields below
	faults map[int]*fault
	// open has the faults that later rounds may still say something about, in the order of their IDs.
	open  []*fault
	links map[Pair]*link
}

// fault is a claim, with the evidence so far.
type fault struct {
	Claim
	// began is when the lab began to inject it. from and until are its window; each is zero until it is known.
	began, from, until time.Time
	// contradiction is the first measurement that contradicts the claim.
	contradiction string
	// met has the nodes that have shown the effect, other than by probes between nodes.
	met map[string]bool
	// asked describes the newest of the lab's own requests that met the fault, or is "".
	asked string
	probes
	traffic
}

// covers reports whether the fault's window includes a span of time.
func (f *fault) covers(from, until time.Time) bool {
	return !f.from.IsZero() && !from.Before(f.from) && (f.until.IsZero() || !until.After(f.until))
}

func (f *fault) affects(p Pair) bool { return slices.Contains(f.Pairs, p) }

func (f *fault) contradict(format string, args ...any) {
	if f.contradiction == "" {
		f.contradiction = fmt.Sprintf(format, args...)
	}
}

// Update says which faults are injected from now on, by their IDs. Call it before any node learns of the change.
func (t *Tracker) Update(now time.Time, claims map[int]Claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.faults == nil {
		t.faults = make(map[int]*fault)
	}
	for id, f := range t.faults {
		if _, stays := claims[id]; !stays && f.until.IsZero() {
			f.until = now
			t.changed(f.Pairs, f)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(claims)) {
		f := t.faults[id]
		if f == nil {
			f = &fault{began: now, met: make(map[string]bool)}
			t.faults[id] = f
			t.open = append(t.open, f)
			t.changed(claims[id].Pairs, nil)
		}
		f.Claim = claims[id] // a node may have joined
	}
}

// Confirm says that every node has a fault.
func (t *Tracker) Confirm(id int, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f := t.faults[id]; f != nil && f.until.IsZero() {
		f.from = now
	}
}

// Window returns a fault's window. from is zero if it has none, and until while the fault lasts.
func (t *Tracker) Window(id int) (from, until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f := t.faults[id]; f != nil {
		return f.from, f.until
	}
	return from, until
}

// afterglow is how long after its repair a fault is still measured. That is enough for healRounds.
const afterglow = 30 * time.Second

// Observe adds the measurements of a round that ended at a time.
func (t *Tracker) Observe(now time.Time, r Round) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.observeProbes(&r)
	for _, f := range t.open {
		t.observeTraffic(f, &r)
		f.observeNodes(&r)
	}
	for _, q := range r.Requests {
		t.observeRequest(q)
	}
	t.open = slices.DeleteFunc(t.open, func(f *fault) bool { return !f.until.IsZero() && now.Sub(f.until) > afterglow })
}

// Busy reports whether further rounds can still say something about a fault.
func (t *Tracker) Busy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.open, func(f *fault) bool { return f.needsProof() })
}

// Effect returns what is known about a fault, or nil if it needs no measurement.
func (t *Tracker) Effect(id int) *history.Effect {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.faults[id]
	if f == nil || !f.needsProof() {
		return nil
	}
	return new(f.effect())
}

func (f *fault) effect() history.Effect {
	if f.contradiction != "" {
		return history.Effect{State: history.Contradicted, Text: f.contradiction}
	}
	var shown []string
	missing := "nothing has met it"
	if f.asked != "" {
		missing = "the application hasn't met it, but the lab's own request " + f.asked
	}
	if slices.ContainsFunc(f.Pairs, func(p Pair) bool { return !p.hasApp() }) {
		text, worked := f.betweenNodes()
		if worked {
			shown = append(shown, text)
		}
		missing = text
	}
	if len(f.met) > 0 {
		shown = append(shown, f.onNodes())
	}
	if len(shown) == 0 {
		return history.Effect{State: history.NoEffect, Text: missing}
	}
	return history.Effect{State: history.Effective, Text: strings.Join(shown, "; ")}
}

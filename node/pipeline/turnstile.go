package pipeline

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// turnstile restores the order of the groups that one peer forwards: their
// calls are handled concurrently, and may overtake one another.
//
// A forwarder has a random ID. It numbers its runs from 1, and the groups within
// a run from 0. After any failure, it abandons the run and begins a new one. So
// a group waits until the earlier groups of its run have passed. It is refused
// once a later run is seen, since its predecessor may never arrive.
type turnstile struct {
	mu sync.Mutex // guards peers and its contents
	// peers has the newest forwarders of each node. A restart creates new ones.
	peers map[string][]*turns
}

// place is a group's position in its forwarder's sequence.
type place struct {
	forwarder, run, group uint64
}

// turns tracks which group of one forwarder may pass next.
type turns struct {
	forwarder, run, next uint64
	// moved is closed, and replaced, whenever run or next change.
	moved chan struct{}
}

// keepForwarders is how many forwarders of one node are remembered. A node has
// two at a time, but calls from before a restart may still be in flight.
const keepForwarders = 8

// errSuperseded refuses a group of a run that its forwarder has abandoned. The
// group had no effect, and the forwarder no longer waits for the answer.
var errSuperseded = errors.New("a later run of forwarded groups has begun")

func (t *turnstile) init() { t.peers = make(map[string][]*turns) }

// pass calls enter when it is the group's turn. It returns ctx's error if ctx
// ends first.
func (t *turnstile) pass(ctx context.Context, peer string, at place, enter func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for {
		if err := ctx.Err(); err != nil {
			return err // an abandoned group must not enter late
		}
		f := t.turnsOf(peer, at.forwarder)
		if at.run > f.run {
			f.run = at.run
			f.next = 0
			f.move()
		}
		switch {
		case at.run < f.run || at.group < f.next:
			return errSuperseded
		case at.group == f.next:
			enter()
			f.next++
			f.move()
			return nil
		}
		moved := f.moved
		t.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-moved:
		}
		t.mu.Lock()
	}
}

// turnsOf returns the turns of a forwarder, and adds it if it is new. The caller holds t.mu.
func (t *turnstile) turnsOf(peer string, forwarder uint64) *turns {
	known := t.peers[peer]
	for _, f := range known {
		if f.forwarder == forwarder {
			return f
		}
	}
	f := &turns{forwarder: forwarder, moved: make(chan struct{})}
	if len(known) == keepForwarders {
		known = slices.Delete(known, 0, 1)
	}
	t.peers[peer] = append(known, f)
	return f
}

func (f *turns) move() {
	close(f.moved)
	f.moved = make(chan struct{})
}

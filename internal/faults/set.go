package faults

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Config is what a Set needs from its node.
type Config struct {
	// Name is this node's name in the lab.
	Name string
	// Locate returns the name of the lab's node that listens on a host:port, or "" if there is none. It may be nil.
	Locate func(addr string) (name string)
	// Hits gets a line for the first hit of each kind under each plan. It may be nil.
	Hits io.Writer
	// Die ends the process at once. If it is nil, the process sends itself SIGKILL.
	Die func()
}

// Set holds the current faults of a node. A nil Set has none. Its methods are safe for concurrent
// use.
type Set struct {
	cfg Config

	mu sync.Mutex // guards the fields below
	// plan is never changed, only replaced.
	plan *Plan
	// changed is closed and replaced with every new plan.
	changed chan struct{}
	// newer may be nil. asked is when it was last called.
	newer func() (Plan, bool)
	asked time.Time
	// passed counts how often the point of the plan's crash was reached.
	passed int
	// busyUntil has the time until which each lane is booked.
	busyUntil map[lane]time.Time
	// noted has the hits that were noted under the current plan.
	noted map[Hit]bool
	// lost counts the answers that Plan.LoseAnswers has lost, and delivered the answers since the last of them.
	lost, delivered int
	// journal may be nil.
	journal *journal
}

// New returns a Set without faults.
func New(cfg Config) *Set {
	if cfg.Die == nil {
		cfg.Die = die
	}
	return &Set{cfg: cfg, plan: new(Plan), changed: make(chan struct{}), busyUntil: make(map[lane]time.Time), noted: make(map[Hit]bool)}
}

// Apply replaces the current plan.
func (s *Set) Apply(p Plan) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.apply(p)
}

func (s *Set) apply(p Plan) error {
	if err := p.Validate(); err != nil {
		return fmt.Errorf("faults: %w", err)
	}
	p.Links = maps.Clone(p.Links)
	p.Disk.Stores = slices.Clone(p.Disk.Stores)
	if err := exhaustFiles(p.Disk.Error == NoFiles); err != nil {
		return fmt.Errorf("faults: %w", err)
	}
	if p.Crash != s.plan.Crash {
		s.passed = 0
	}
	if !p.LoseAnswers {
		s.lost = 0
		s.delivered = 0
	}
	maps.DeleteFunc(s.busyUntil, func(l lane, _ time.Time) bool { return p.faultsOf(l.direction).Rate != l.rate })
	clear(s.noted)
	s.plan = &p
	close(s.changed)
	s.changed = make(chan struct{})
	return nil
}

// followEvery is the shortest time between two calls of the function that Follow sets.
const followEvery = 10 * time.Millisecond

// Follow makes the Set ask for a newer plan before it uses the current one. A paused process can't
// be given a plan, and would otherwise act on its old one when it wakes. newer may be nil.
func (s *Set) Follow(newer func() (Plan, bool)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newer = newer
}

// Plan returns the current plan. The caller must not change it.
func (s *Set) Plan() Plan {
	p, _ := s.now()
	return *p
}

// now returns the plan, and a channel that is closed when the plan is replaced.
func (s *Set) now() (*Plan, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer != nil && time.Since(s.asked) >= followEvery {
		s.asked = time.Now()
		if p, ok := s.newer(); ok {
			_ = s.apply(p) // the lab also sends the plan, and then gets the error
		}
	}
	return s.plan, s.changed
}

// Now returns the time according to this node's clock.
func (s *Set) Now() time.Time {
	now := time.Now()
	if s == nil {
		return now
	}
	p, _ := s.now()
	return now.Add(time.Duration(p.Clock.Offset))
}

// Reach is called at a point. If the plan says that the node crashes there, Reach doesn't return.
func (s *Set) Reach(at Point) {
	if s != nil && s.reached(at) {
		s.cfg.Die()
	}
}

// Tear is called before a write that a crash can tear. If the plan says that the node crashes
// there, Tear calls half, which writes half of the data, and doesn't return.
func (s *Set) Tear(at Point, half func() error) {
	if s != nil && s.reached(at) {
		_ = half() // the node crashes with or without an error
		s.cfg.Die()
	}
}

// reached reports whether the node has to crash at a point now.
func (s *Set) reached(at Point) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.plan.Crash.Point != at {
		return false
	}
	s.passed++
	return s.passed == s.plan.Crash.After+1
}

// NoFiles is the Disk.Error for a process that can't open more files.
const NoFiles = "EMFILE"

// diskErrors are the errors with which writes can fail.
var diskErrors = map[string]error{"EIO": syscall.EIO, "ENOSPC": syscall.ENOSPC}

// Write is called before a write to a store. It returns when the write may continue, or returns the
// error with which the write fails.
func (s *Set) Write(store Store) error {
	if s == nil {
		return nil
	}
	began := time.Now()
	for {
		p, changed := s.now()
		d := &p.Disk
		if len(d.Stores) > 0 && !slices.Contains(d.Stores, store) {
			return nil
		}
		err := diskErrors[d.Error]
		if d.Hang || d.Slow > 0 || err != nil {
			s.hit(HitDisk)
		}
		done := began.Add(time.Duration(d.Slow))
		switch {
		case d.Hang:
			<-changed
		case !time.Now().Before(done) || !await(changed, done):
			return err
		}
	}
}

package forward

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
)

// stream is this node's work for one name. It outlasts its destination, so that batches never overlap, even if the
// destination changes, or is removed and returns.
type stream struct {
	name string
	// turn is full from the start of a batch until a quorum has its position, and during a pause.
	turn chan struct{}
	// oldest is the header of the oldest unsent entry, as of the last status. Reading it again may need the archive.
	oldest atomic.Pointer[chain.Header]

	mu sync.Mutex // guards the fields below
	// to is nil after a removal. replaced closes when it changes.
	to       *Destination
	replaced chan struct{}
	state    nodeapi.Destination
}

func (s *stream) update(change func(*nodeapi.Destination)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.state)
}

func (s *stream) destination() (_ *Destination, replaced <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.to, s.replaced
}

func (s *stream) replace(d *Destination) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d == s.to {
		return
	}
	if d == nil || d.Settings != s.state.Settings {
		s.state.TooLarge = 0
		s.state.NeededSize = 0
		s.state.Skipped = 0
		s.state.LastSkipped = ""
	}
	if d != nil {
		s.state.Target = d.Target
		s.state.Settings = d.Settings
		s.state.FramingUnset = d.framingUnset
		s.state.AllWorkspaces = d.allWorkspaces
	}
	close(s.replaced)
	s.to = d
	s.replaced = make(chan struct{})
}

// Replace sets the destinations. Each continues at the position of its name. If one changes or is removed, its batch
// in flight ends first, so that nothing is repeated.
func (f *Forwarder) Replace(destinations []*Destination) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.destinations.Store(int64(len(destinations)))
	byName := make(map[string]*Destination)
	for _, d := range destinations {
		byName[d.Name] = d
		if !slices.ContainsFunc(f.streams, func(s *stream) bool { return s.name == d.Name }) {
			f.streams = append(f.streams, &stream{name: d.Name, turn: make(chan struct{}, 1), replaced: make(chan struct{})})
			wait.Wake(f.added, struct{}{})
		}
	}
	for _, s := range f.streams {
		s.replace(byName[s.name])
	}
}

// allStreams returns the streams, oldest first. The list only grows.
func (f *Forwarder) allStreams() []*stream {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.streams
}

// attend serves each destination that a stream gets, until ctx ends.
func (f *Forwarder) attend(ctx context.Context, s *stream, leads func() bool) {
	for ctx.Err() == nil {
		d, replaced := s.destination()
		serving, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		if d != nil {
			wg.Go(func() { f.serve(serving, route{s, d}, leads) })
		}
		held := wait.On(ctx, replaced) && s.take(ctx)
		stop()
		wg.Wait()
		if held {
			s.release()
		}
	}
}

// route is a stream with one of its destinations.
type route struct {
	*stream
	*Destination
}

package server

import (
	"context"
	"strings"
	"sync"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// watchers reads each new entry once for all watches, and wakes those whose filter matches. The cost of an entry
// depends on the number of matching watches, not on all watches.
type watchers struct {
	node Node
	// running tracks the goroutine that follows the chain while there are watches.
	running *tracker

	mu sync.Mutex // guards the fields below, and those of all watchers
	// seen is the sequence below which all entries have been read.
	seen uint64
	// by contains the watchers, grouped by the most selective property of their filter.
	by map[property]map[*watcher]struct{}
	// prefixes counts the watchers under a prefix of kinds.
	prefixes int
	stop     context.CancelFunc // ends the goroutine
}

// property is a value of one field of an entry.
type property struct {
	field field
	value string
}

type field uint8

const (
	anyEntry field = iota
	bySubject
	bySource
	byKind
	byPrincipal
	byKindPrefix
	byWorkspace
)

func propertyOf(f *chain.Filter) property {
	prefix, isPrefix := strings.CutSuffix(f.Kind, "*")
	switch {
	case f.Subject != "":
		return property{bySubject, f.Subject}
	case f.Source != "":
		return property{bySource, f.Source}
	case f.Kind != "" && !isPrefix:
		return property{byKind, f.Kind}
	case f.Principal != "":
		return property{byPrincipal, f.Principal}
	case prefix != "":
		return property{byKindPrefix, prefix}
	case f.Workspace != "":
		return property{byWorkspace, f.Workspace}
	}
	return property{}
}

// watcher is the registration of a watch.
type watcher struct {
	all    *watchers
	filter chain.Filter
	// wake contains an element if there is an entry to deliver.
	wake chan struct{}
	// first is the first matching entry since the last call of taken. It is valid if pending is set.
	first   uint64
	pending bool
}

func newWatchers(node Node, running *tracker) *watchers {
	return &watchers{node: node, running: running, by: make(map[property]map[*watcher]struct{})}
}

// add returns a watcher for all matching entries from now on. The caller must read existing entries itself, and call
// remove at the end.
func (s *watchers) add(ctx context.Context, f chain.Filter) (*watcher, error) {
	size, err := s.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Stale})
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.by) == 0 {
		ctx, stop := context.WithCancel(context.Background())
		if err := s.running.start(func() { s.follow(ctx, size) }); err != nil {
			stop()
			return nil, err
		}
		s.seen = size
		s.stop = stop
	}
	w := &watcher{all: s, filter: f, wake: make(chan struct{}, 1)}
	p := propertyOf(&f)
	if s.by[p] == nil {
		s.by[p] = make(map[*watcher]struct{})
	}
	s.by[p][w] = struct{}{}
	if p.field == byKindPrefix {
		s.prefixes++
	}
	return w, nil
}

func (w *watcher) remove() {
	s := w.all
	s.mu.Lock()
	defer s.mu.Unlock()
	p := propertyOf(&w.filter)
	delete(s.by[p], w)
	if len(s.by[p]) == 0 {
		delete(s.by, p)
	}
	if p.field == byKindPrefix {
		s.prefixes--
	}
	if len(s.by) == 0 {
		s.stop()
	}
}

// passed returns a sequence below which the watch has taken all matching entries.
func (w *watcher) passed() uint64 {
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	if w.pending {
		return w.first
	}
	return w.all.seen
}

// taken is like passed, for a watch that is about to deliver all available entries.
func (w *watcher) taken() uint64 {
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	if w.pending {
		w.pending = false
		return w.first
	}
	return w.all.seen
}

// follow reads entries from next on, until ctx ends.
func (s *watchers) follow(ctx context.Context, next uint64) {
	for ctx.Err() == nil {
		size, err := s.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Stale})
		if err == nil && next < size {
			for record, herr := range s.node.Scan(ctx, chain.Filter{}, next, size, false) {
				var h chain.Header
				if err = herr; err == nil {
					h, err = record.NamedHeader()
				}
				if err != nil {
					break
				}
				s.look(ctx, &h, next)
				next++
			}
		}
		if err != nil {
			// Wake all watches, so that each gets the error from its own read.
			next = max(next, size)
			s.wakeAll(ctx, next)
		}
		select {
		case <-s.node.Grown(next):
		case <-ctx.Done():
		}
	}
}

// look wakes the watchers whose filter matches an entry.
func (s *watchers) look(ctx context.Context, h *chain.Header, seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil {
		return // another goroutine may have replaced this one
	}
	s.seen = seq + 1
	wake := func(p property) {
		for w := range s.by[p] {
			if w.filter.Match(h) {
				w.notify(seq)
			}
		}
	}
	wake(property{})
	wake(property{bySubject, h.Subject})
	wake(property{bySubject, h.OperationSubject()})
	wake(property{bySource, h.Source})
	wake(property{byKind, h.Kind})
	wake(property{byPrincipal, h.Principal})
	wake(property{byWorkspace, h.Workspace})
	for i := 1; s.prefixes > 0 && i <= len(h.Kind); i++ {
		wake(property{byKindPrefix, h.Kind[:i]})
	}
}

func (s *watchers) wakeAll(ctx context.Context, seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	for _, some := range s.by {
		for w := range some {
			w.notify(s.seen)
		}
	}
	s.seen = max(s.seen, seq)
}

// notify is called with all.mu held.
func (w *watcher) notify(seq uint64) {
	if w.pending {
		return
	}
	w.pending = true
	w.first = seq
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

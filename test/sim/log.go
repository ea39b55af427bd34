package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
)

// passages maps log messages to the rare situations that they show. Simulations should bring these
// about.
var passages = map[string]string{
	"snapshot taken":     "snapshots",
	"snapshot installed": "installs",
	"failed to read a snapshot manifest; taking a new snapshot":   "manifests made anew",
	"completing a snapshot installation that a crash interrupted": "installs confirmed at boot",
	"dropped a raft log that does not continue from the snapshot": "logs dropped at boot",
	"restarting raft in place":                                    "rafts restarted in place",
}

// seen counts passages.
type seen struct {
	// forked is set once a node has stopped as forked, or a story has seen the chain fork.
	forked atomic.Bool

	mu     sync.Mutex // guards counts
	counts map[string]int
}

func newSeen() *seen { return &seen{counts: make(map[string]int)} }

func (s *seen) add(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[what]++
}

// shapes reads log lines in JSON, and finds what log stores refuse: a key that a line has twice, or
// whose values differ in type.
type shapes struct {
	mu       sync.Mutex // guards the others
	kinds    map[string]string
	problems []string
}

// Write implements io.Writer. Each call is one line.
func (s *shapes) Write(text []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := make(map[string]bool)
	d := json.NewDecoder(bytes.NewReader(text))
	_, err := d.Token() // the opening brace
	for err == nil && d.More() {
		var key json.Token
		var value any
		if key, err = d.Token(); err == nil {
			err = d.Decode(&value)
		}
		name := fmt.Sprint(key)
		kind := fmt.Sprintf("%T", value)
		if was, ok := s.kinds[name]; found[name] || ok && was != kind {
			s.problems = append(s.problems, fmt.Sprintf("a log line has %q twice, or with the types %s and %s: %s", name, was, kind, text))
		}
		found[name] = true
		s.kinds[name] = kind
	}
	if err != nil {
		s.problems = append(s.problems, fmt.Sprintf("a log line isn't JSON: %v: %s", err, text))
	}
	return len(text), nil
}

// handler counts passages, and forwards records to next.
type handler struct {
	seen *seen
	json slog.Handler // checks the lines' shape
	next slog.Handler
	// forked is called with the line that the node logs when it stops as forked.
	forked func(slog.Record)
}

func (h handler) Enabled(ctx context.Context, l slog.Level) bool {
	return l >= slog.LevelInfo || h.next.Enabled(ctx, l)
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	if what, ok := passages[r.Message]; ok {
		h.seen.add(what)
	}
	if strings.HasSuffix(r.Message, stopsForked) {
		defer h.forked(r) // so that the timeline has the line first
	}
	if r.Level >= slog.LevelInfo { // showing the debug lines must not change a seed's result
		if err := h.json.Handle(ctx, r); err != nil {
			return err
		}
	}
	return h.next.Handle(ctx, r)
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.json = h.json.WithAttrs(attrs)
	h.next = h.next.WithAttrs(attrs)
	return h
}

func (h handler) WithGroup(name string) slog.Handler {
	h.json = h.json.WithGroup(name)
	h.next = h.next.WithGroup(name)
	return h
}

// logger returns the logger for one life of a node.
func (c *cluster) logger(name string, life int) *slog.Logger {
	h := handler{seen: c.seen, json: slog.NewJSONHandler(&c.shapes, nil), next: c.log}
	h.forked = func(r slog.Record) { c.noteFork(name, r) }
	return slog.New(h).With("on", fmt.Sprintf("%s/%d", name, life))
}

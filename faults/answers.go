package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// This file follows the application's events through a node. It loses answers if the plan says so, and
// keeps a journal from which the lab learns what the application was told.

// Request is a request of the application.
type Request struct {
	conn    *clientConn
	journal *journal // may be nil
}

type connKey struct{}

// RequestOf returns the application's request that ctx belongs to. It returns nil if the request is
// another caller's, or if there is neither a journal to keep nor an answer to lose.
func RequestOf(ctx context.Context) *Request {
	c, ok := ctx.Value(connKey{}).(*clientConn)
	if !ok || c.spared.Load() {
		return nil
	}
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if c.set.journal == nil && !c.set.plan.LoseAnswers {
		return nil
	}
	return &Request{c, c.set.journal}
}

// Receive notes events before the node submits them.
func (r *Request) Receive(events []Event) error { return r.note(Received, events) }

// Answer is called before the node answers. fresh reports whether the request has added an entry to
// the chain. If Answer returns an error, the node must not send the answer.
func (r *Request) Answer(ctx context.Context, events []Event, fresh bool) error {
	if fresh && !r.conn.isClosed() && r.conn.set.loses() {
		defer r.conn.reset()
		return errors.Join(context.Canceled, r.note(Lost, events))
	}
	// A cut link would buffer the answer. Wait here instead, to learn whether the client gives up first.
	for {
		l, changed := r.conn.current()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if l.Reset || r.conn.isClosed() {
			return context.Canceled
		}
		if !l.Cut || r.journal == nil {
			return r.note(Answered, events)
		}
		select {
		case <-changed:
		case <-r.conn.closed:
		case <-ctx.Done():
		}
	}
}

func (r *Request) note(stage Stage, events []Event) error {
	if r.journal == nil {
		return nil
	}
	line, err := json.Marshal(Note{At: time.Now(), Stage: stage, Events: events})
	if err == nil { // the line break comes first, so that it ends a note that a crash has torn
		err = r.journal.write(append([]byte{'\n'}, line...))
	}
	if err != nil {
		return fmt.Errorf("write the lab's journal: %w", err)
	}
	return nil
}

// loses reports whether the next answer is lost: the first, the third, the sixth, the tenth and so on.
// So even a program with one event meets the fault, and one with a million still ends.
func (s *Set) loses() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.plan.LoseAnswers {
		return false
	}
	if s.delivered < s.lost {
		s.delivered++
		return false
	}
	s.lost++
	s.delivered = 0
	return true
}

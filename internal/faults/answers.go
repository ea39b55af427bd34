package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// This file follows the application's events through a node. It refuses them or loses their answers if the
// plan says so, and notes each step in the journal.

// Request is a request of the application.
type Request struct {
	conn    *clientConn
	journal *journal // may be nil
}

type connKey struct{}

// RequestOf returns the application's request that ctx belongs to. It returns nil if the request is
// another caller's, or if there is neither a journal to keep nor an answer to lose or refuse.
func RequestOf(ctx context.Context) *Request {
	c, ok := ctx.Value(connKey{}).(*clientConn)
	if !ok || c.name() != App {
		return nil
	}
	plan, _ := c.set.now()
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if c.set.journal == nil && !plan.LoseAnswers && plan.Refuse == 0 {
		return nil
	}
	return &Request{c, c.set.journal}
}

// Receive notes events before the node submits them. If refuse isn't 0, the node must refuse them with that HTTP status.
func (r *Request) Receive(events []Event) (refuse int, err error) {
	plan, _ := r.conn.set.now()
	if plan.Refuse != 0 {
		r.conn.hit(HitRefusal)
	}
	return plan.Refuse, r.note(Received, events, time.Duration(plan.Links[App].Delay))
}

// Answer is called before the node answers. fresh reports whether the request has added an entry to
// the chain. If Answer returns an error, the node must not send the answer. The caller must not change events afterwards.
func (r *Request) Answer(ctx context.Context, events []Event, fresh bool) error {
	c := r.conn
	if fresh && !c.gone() && c.set.loses() {
		defer c.reset()
		c.hit(HitLostAnswer)
		return errors.Join(context.Canceled, r.note(Lost, events, 0))
	}
	if r.journal == nil {
		return nil
	}
	// A cut link would queue the answer. Wait here instead, to learn whether the client cancels its request first.
	out := c.out.path
	out.done = ctx.Done()
	if _, ok := out.restored(); !ok || ctx.Err() != nil {
		return ctx.Err()
	}
	c.out.markNext(func(held time.Duration) error {
		if c.gone() {
			return nil
		}
		return r.note(Answered, events, held)
	})
	return nil
}

func (r *Request) note(stage Stage, events []Event, delay time.Duration) error {
	if r.journal == nil {
		return nil
	}
	line, err := json.Marshal(Note{At: time.Now(), Stage: stage, Events: events, Delay: delay})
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

package faults

import (
	"context"
	"errors"
	"time"
)

// Archive describes the faults of this node's requests to its archive.
type Archive struct {
	// Down makes all requests fail, and Full those that store an object.
	Down bool `json:"down,omitempty"`
	Full bool `json:"full,omitempty"`
	// Slow is the additional time for each request.
	Slow Duration `json:"slow,omitempty"`
}

// Request is called before a request to the archive. It returns when the request may continue, or returns the error
// with which the request fails. stores is set if the request stores an object.
func (s *Set) Request(ctx context.Context, stores bool) error {
	p, changed := s.now()
	if p.Archive.Slow > 0 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed: // a long delay must not outlast its fault
		case <-time.After(time.Duration(p.Archive.Slow)):
		}
	}
	switch {
	case p.Archive.Down:
		return errors.New("the archive is down (an injected fault)")
	case p.Archive.Full && stores:
		return errors.New("the archive is full (an injected fault)")
	}
	return nil
}

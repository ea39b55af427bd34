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
	began := time.Now()
	for {
		p, changed := s.now()
		left := time.Duration(p.Archive.Slow) - time.Since(began)
		if left <= 0 {
			return s.archiveError(&p.Archive, stores)
		}
		s.hit(HitArchiveSlow)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-time.After(left):
		}
	}
}

func (s *Set) archiveError(a *Archive, stores bool) error {
	switch {
	case a.Down:
		s.hit(HitArchiveDown)
		return errors.New("the archive is down (an injected fault)")
	case a.Full && stores:
		s.hit(HitArchiveFull)
		return errors.New("the archive is full (an injected fault)")
	}
	return nil
}

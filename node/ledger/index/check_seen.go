package index

import (
	"sync"

	"github.com/exonode/exonode/chain"
)

// Seen gathers the headers that a verifier reads, so that the check needn't read and decode them again.
type Seen struct {
	mu   sync.Mutex
	open map[uint64]*seenSection
	// full passes each complete section on, until ended is closed.
	full  chan *seenSection
	ended chan struct{}
}

// NewSeen returns a Seen for one call of Reader.Verify.
func NewSeen() *Seen {
	return &Seen{open: make(map[uint64]*seenSection), full: make(chan *seenSection), ended: make(chan struct{})}
}

// End says that no more entries follow. Call it once.
func (s *Seen) End() { close(s.ended) }

type seenSection struct {
	number  uint64
	count   int
	headers [SectionSize][]byte
}

// Add copies the headers of some entries of one section. Each entry comes at most once, in any order. It is safe
// for concurrent use, and may wait for Reader.Verify.
func (s *Seen) Add(entries []chain.Entry) {
	size := 0
	number := entries[0].Record.Sequence / SectionSize
	for i := range entries {
		size += len(entries[i].Record.Header)
	}
	own := make([]byte, 0, size)
	s.mu.Lock()
	if s.open[number] == nil {
		s.open[number] = &seenSection{number: number}
	}
	section := s.open[number]
	for i := range entries {
		r := &entries[i].Record
		start := len(own)
		own = append(own, r.Header...)
		section.headers[r.Sequence&placeMask] = own[start:]
	}
	section.count += len(entries)
	if section.count < SectionSize {
		s.mu.Unlock()
		return
	}
	delete(s.open, number)
	s.mu.Unlock()
	select {
	case s.full <- section:
	case <-s.ended:
	}
}

// each is like Reader.eachHeader, for the whole section.
func (s *seenSection) each(entries span, use func(*chain.Record) error) error {
	var r chain.Record
	for seq := entries.from; seq < entries.to; seq++ {
		r.Sequence = seq
		r.Header = s.headers[seq&placeMask]
		if err := use(&r); err != nil {
			return err
		}
	}
	return nil
}

// all yields the complete sections until ended is closed.
func (s *Seen) all(yield func(*seenSection) bool) {
	for {
		select {
		case section := <-s.full:
			if !yield(section) {
				return
			}
		case <-s.ended:
			return
		}
	}
}

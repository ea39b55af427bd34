package ledger

import (
	"sync"

	"github.com/exonode/exonode/chain"
)

// seenSections gathers the headers that a verifier reads, so that the check needn't read and decode them again.
type seenSections struct {
	mu   sync.Mutex
	open map[uint64]*seenSection
	// full passes each complete section on, until ended is closed.
	full  chan *seenSection
	ended chan struct{}
}

type seenSection struct {
	number  uint64
	count   int
	headers [sectionSize][]byte
}

// add copies the headers of some entries of one section. Each entry comes at most once, in any order.
func (s *seenSections) add(entries []chain.Entry) {
	size := 0
	number := entries[0].Record.Sequence / sectionSize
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
	if section.count < sectionSize {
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
func (s *seenSections) all(yield func(*seenSection) bool) {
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

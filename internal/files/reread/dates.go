package reread

import (
	"slices"
	"time"
)

// Dated is something in a file that is valid for a limited time, such as a certificate.
type Dated struct {
	// What is its description, and Path is the file to replace.
	What, Path  string
	From, Until time.Time
	// Serves is set if clients can't reach the program without it.
	Serves bool
}

// AddDates adds a function that lists what is in use in some of the set's files. It must be safe for concurrent use.
func (s *Set) AddDates(list func() []Dated) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dates = append(s.dates, list)
}

// Dates returns what is dated in the set's own files, without those of its branches.
func (s *Set) Dates() (all []Dated) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	lists := slices.Clone(s.dates)
	s.mu.Unlock()
	for _, list := range lists {
		all = append(all, list()...)
	}
	return all
}

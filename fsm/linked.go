package fsm

import "sync"

const (
	// linkedTogether is the number of entries that are worth waking another goroutine.
	linkedTogether = 64
	// linkedGroups is the number of groups by which that goroutine may fall behind.
	linkedGroups = 64
)

// linkedStage passes new entries to Config.Linked, while the applier links the next ones.
type linkedStage struct {
	linked func([]Sealing)
	// passed counts the entries of all groups so far.
	passed int
	// groups is nil unless the goroutine runs.
	groups  chan []Sealing
	running sync.WaitGroup
}

// offer passes on an update's newest entries if they fill a group. Until finish, entries may only be appended. s may be nil.
func (s *linkedStage) offer(entries []Sealing) {
	if s == nil || s.linked == nil || len(entries)-s.passed < linkedTogether {
		return
	}
	if s.groups == nil {
		s.groups = make(chan []Sealing, linkedGroups)
		s.running.Go(s.run)
	}
	s.groups <- entries[s.passed:]
	s.passed = len(entries)
}

func (s *linkedStage) run() {
	for group := range s.groups {
		s.linked(group)
	}
}

// finish waits for all groups, and makes s ready for the next update.
func (s *linkedStage) finish() {
	if s.groups == nil {
		return
	}
	close(s.groups)
	s.running.Wait()
	s.groups = nil
	s.passed = 0
}

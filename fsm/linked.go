package fsm

import (
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// stagedBytes is the size of the commands from which a commit uses the stage. It costs some processor time, and raft
	// only passes that much at once if commands have had to wait.
	stagedBytes = 256 << 10
	// linkedTogether is the number of entries that are worth waking another goroutine.
	linkedTogether = 64
	// linkedGroups is the number of groups by which that goroutine may fall behind.
	linkedGroups = 64
)

// linkedStage passes new entries to Config.Linked, while the applier links the next ones. A nil one does nothing.
type linkedStage struct {
	// passed counts the entries of all groups so far.
	passed int
	// groups is nil after finish.
	groups  chan []Sealing
	running sync.WaitGroup
}

// stageFor returns the stage for log entries, or nil if they need none.
func (f *FSM) stageFor(logs []*raft.Log) *linkedStage {
	size := 0
	for _, l := range logs {
		size += len(l.Data)
	}
	if f.cfg.Linked == nil || size < stagedBytes {
		return nil
	}
	s := &linkedStage{groups: make(chan []Sealing, linkedGroups)}
	s.running.Go(func() {
		for group := range s.groups {
			f.cfg.Linked(group)
		}
	})
	return s
}

// offer passes on an update's newest entries if they fill a group. Until finish, entries may only be appended.
func (s *linkedStage) offer(entries []Sealing) {
	if s == nil || len(entries)-s.passed < linkedTogether {
		return
	}
	s.groups <- entries[s.passed:]
	s.passed = len(entries)
}

// finish waits for all groups. It may be called twice.
func (s *linkedStage) finish() {
	if s == nil || s.groups == nil {
		return
	}
	close(s.groups)
	s.running.Wait()
	s.groups = nil
}

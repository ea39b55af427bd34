package sqlbox

import (
	"database/sql"
	"runtime"
	"sync"
	"weak"
)

// This file is the memory of the function Deliver. If concurrent calls overwrite each other's state, a check is only repeated.

// memory maps a memoryKey to its state. An entry goes when its database is collected.
var memory sync.Map

// memoryKey separates the clients with which events are kept from the others.
type memoryKey struct {
	db        weak.Pointer[sql.DB]
	historian bool
}

func (s *Sender) memoryKey() memoryKey {
	_, asks := s.Client.(historian)
	return memoryKey{weak.Make(s.DB), asks}
}

func (s *Sender) recall() {
	stored, _ := memory.Load(s.memoryKey())
	s.state, _ = stored.(state)
}

func (s *Sender) remember() {
	key := s.memoryKey()
	if _, known := memory.Swap(key, s.state); !known {
		runtime.AddCleanup(s.DB, memory.Delete, any(key))
	}
}

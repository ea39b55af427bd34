package damage

import (
	"sync"
	"time"
)

// State is what a node knows about damage to its own files.
type State struct {
	Scrub Scrub
	// Unrepaired is the number of entries that are damaged, and that no peer has supplied yet.
	// FirstUnrepaired is the lowest of their sequences.
	Unrepaired, FirstUnrepaired uint64
	// Repairs counts the repairs since the process started. LastRepair describes the newest one.
	Repairs      uint64
	LastRepair   string
	LastRepairAt time.Time
	// Rejoining is set while the node has set its previous state aside, and hasn't caught up yet.
	Rejoining bool
	// RevertedAt is when the node set its state aside because its disk had gone back, or zero.
	RevertedAt time.Time
	// Forked says how the node's chain differs from a final checkpoint or from its leader's, or is "".
	Forked string
	// Barred is set if the node has started on a disk that seems to have gone back to an earlier state.
	Barred bool
}

// Fenced reports whether the node serves nothing but its status. That lasts until the process ends.
func (s State) Fenced() bool { return s.Forked != "" || s.Barred }

// Scrub is the progress of the background pass that reads all of a node's files.
type Scrub struct {
	// Running is set during a pass. Done of its Total steps are done, roughly one per entry and index row.
	Running     bool
	Done, Total uint64
	// Began and Ended are the times of the last complete pass, or zero.
	Began, Ended time.Time
	// Archived is the number of entries that it has read in the archive, and Skipped that of the others there.
	Archived, Skipped uint64
}

// Board is where the parts of a node post its State. It is safe for concurrent use.
type Board struct {
	mu            sync.Mutex // guards state
	state         State
	fenced        chan struct{}
	scrubRequests chan struct{}
}

// NewBoard returns the board of a node without damage.
func NewBoard() *Board {
	return &Board{fenced: make(chan struct{}), scrubRequests: make(chan struct{}, 1)}
}

// State returns the current state.
func (b *Board) State() State {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state
}

// Update changes the state. change must not block, or clear Forked or Barred.
func (b *Board) Update(change func(*State)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.state.Fenced()
	change(&b.state)
	if !before && b.state.Fenced() {
		close(b.fenced)
	}
}

// Fenced returns a channel that is closed once the node is fenced.
func (b *Board) Fenced() <-chan struct{} { return b.fenced }

// RequestScrub asks for a pass that begins after this call.
func (b *Board) RequestScrub() {
	select {
	case b.scrubRequests <- struct{}{}:
	default:
	}
}

// ScrubRequests delivers the requests for a pass. Several requests may arrive as one.
func (b *Board) ScrubRequests() <-chan struct{} { return b.scrubRequests }

package fsm

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
)

// Config configures a state machine. It must not change after New.
type Config struct {
	Store   Store
	Staging Staging
	// ChainID is the chain's ID from the cluster file. Commands, manifests and entries of other
	// chains are rejected.
	ChainID chain.ID
	// NodeID is this node's ID.
	NodeID string
	// Fatal is called once, with the reason why the state machine stopped. It should end the
	// process. If it returns, nothing more is applied.
	Fatal func(error)
	// Applied, if not nil, is called with the new view after each commit and promotion. It runs on
	// raft's goroutine and must not block. In this package, it may only call methods of View.
	Applied func(*View)
	Logger  *slog.Logger
	// Contradicts, unless nil, reports whether the store's first size entries provably have another root. pending are the
	// entries of the next commit. It must not wait for the archive or a peer.
	Contradicts func(size uint64, root chain.Hash, pending []Sealing) bool
	// Linked, unless nil, gets the first entries of a large commit ahead of it: in order, in groups, and on another
	// goroutine. The commit waits for it. Linked must not make the entries visible, since the commit may never come.
	Linked func(entries []Sealing)
}

// FSM is the replicated state machine. Raft calls ApplyBatch, Apply, Snapshot and Restore from one
// goroutine. The other methods are safe for concurrent use. Config.Fatal is called without a lock
// held.
type FSM struct {
	cfg  Config
	view atomic.Pointer[View]
	// halted is set once, by the first failure.
	halted atomic.Pointer[error]

	// wake signals a new target to catch-up. Its capacity is one.
	wake chan struct{}

	// mu serialises all writes to the store: commits and promotions by raft's goroutine, and
	// staging by catch-up. It also guards the fields below.
	mu sync.Mutex
	// saved describes the store's copy of the state.
	saved saved
	// older is set if an older build saved that copy; see Renew. It doesn't change once raft runs.
	older bool
	// target is what catch-up works towards, or nil.
	target *target
	// overlay is empty between calls to ApplyBatch. It is kept to reuse its memory.
	overlay map[chain.Key]Slot
	// spare is kept for the same reason.
	spare spare
}

// spare holds memory that each command reuses. Between commands, it refers to none of them.
type spare struct {
	prepared [2]prepared
	entries  []Sealing
	keys     []chain.Key
	slots    []Slot
}

var _ raft.BatchingFSM = (*FSM)(nil)

// New returns a state machine over the contents of the store. It fails if it can't read the saved
// state, or if the store contains another chain.
func New(cfg Config) (*FSM, error) {
	if cfg.Store == nil || cfg.Staging == nil || cfg.Fatal == nil || cfg.Logger == nil || cfg.ChainID == (chain.ID{}) {
		return nil, errors.New("fsm: Store, Staging, ChainID, Fatal and Logger are required")
	}
	f := &FSM{cfg: cfg, wake: make(chan struct{}, 1), overlay: map[chain.Key]Slot{}}
	view, err := f.load()
	if err != nil {
		return nil, err
	}
	f.view.Store(view)
	return f, nil
}

// load returns a view of the store's contents.
func (f *FSM) load() (*View, error) {
	v := &View{meta: f.cfg.Store.Meta(), state: newState()}
	encoded, err := f.cfg.Store.State()
	if err != nil {
		return nil, fmt.Errorf("fsm: read the saved state: %w", err)
	}
	if encoded != nil {
		if v.state, err = f.loadState(encoded, v.meta.Head.Size); err != nil {
			return nil, fmt.Errorf("fsm: %w", err)
		}
	}
	g := v.state.genesis
	switch {
	case (g != nil) != (v.meta.Head.Size > 0):
		return nil, fmt.Errorf("fsm: the store has %d entries, but its saved state has a different number", v.meta.Head.Size)
	case g != nil && g.ChainID != f.cfg.ChainID:
		return nil, fmt.Errorf("fsm: the store contains chain %v, want %v", g.ChainID, f.cfg.ChainID)
	}
	return v, nil
}

// View returns the applied state. It is never nil.
func (f *FSM) View() *View { return f.view.Load() }

// Halted returns why the state machine stopped, or nil if it is running.
func (f *FSM) Halted() error {
	if err := f.halted.Load(); err != nil {
		return *err
	}
	return nil
}

// halt stops the state machine for good. A replica that can't apply an entry must not continue with
// the next one.
func (f *FSM) halt(err error) {
	if !f.halted.CompareAndSwap(nil, &err) {
		return
	}
	f.cfg.Fatal(err)
}

func (f *FSM) publish(v *View) {
	f.view.Store(v)
	if f.cfg.Applied != nil {
		f.cfg.Applied(v)
	}
}

// Apply implements raft.FSM. Raft calls ApplyBatch instead.
func (f *FSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

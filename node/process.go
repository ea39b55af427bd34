package node

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/journal"
)

// Phase is a phase of the node's life, from startup to shutdown.
type Phase string

// The phases, in order.
const (
	Init     Phase = "INIT"
	Conf     Phase = "CONFIG"
	Services Phase = "SERVICES"
	Network  Phase = "NETWORK"
	Ready    Phase = "READY"
	Stopping Phase = "STOPPING"
)

// forLeader is the last thing that a starting node waits for.
const forLeader = "for a leader, and to apply the committed entries"

// process is what all parts of a node share: its name, configuration and phase. Only phase, waiting,
// founding and unfit change after INIT.
type process struct {
	cfg     Config
	log     *slog.Logger
	id      string // the node ID
	started time.Time
	faults  *faults.Set // nil unless the node was started for chaos tests
	journal *journal.Journal
	emptied *emptiedFiles
	// unfit has the flags that would fail the next start, from runNextStart. It may be nil.
	unfit    atomic.Pointer[[]string]
	board    *damage.Board
	phase    atomic.Value // Phase
	waiting  atomic.Value // string: what the node waits for before READY
	founding founding
}

// waitsFor says what the node waits for before it is ready. The hint is "" unless an operator must act.
func (p *process) waitsFor() (what, hint string) {
	if f := p.founding.state(); f != nil && f.Doubt != "" {
		return "for an operator to confirm a new ledger, because " + f.Doubt, f.Advice()
	}
	what, _ = p.waiting.Load().(string)
	return what, ""
}

// NodeID returns this node's id.
func (p *process) NodeID() string { return p.id }

func (p *process) enter(phase Phase) {
	p.phase.Store(phase)
	p.log.Info("phase", "name", string(phase), "elapsed", time.Since(p.started).Round(time.Millisecond))
}

// short returns a node ID as log lines show it.
func short(nodeID string) string { return nodeID[:min(len(nodeID), 9)] }

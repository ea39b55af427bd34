package pipeline

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// Log is the leader's interface to raft. Package rafthost implements it.
type Log interface {
	// Apply queues an encoded fsm.Command. It returns at once, or after timeout at the latest.
	// The future's errors are raft's own.
	Apply(command []byte, timeout time.Duration) Future
	// Barrier returns once this node has applied everything that was committed before the call.
	Barrier(timeout time.Duration) error
}

// Future is the part of raft.ApplyFuture that the pipeline uses.
type Future interface {
	// Error blocks until the command is applied, has failed, or has an unknown outcome.
	Error() error
	// Response returns a *fsm.BatchResult if Error returns nil, or a *fsm.Halted if the state
	// machine has failed.
	Response() any
}

// Peer calls other nodes. Package rafthost implements it over transport.
type Peer interface {
	// Call sends a request to a node and returns its response. The error wraps ErrNotSent if the
	// request certainly had no effect.
	Call(ctx context.Context, nodeID, method string, request []byte) ([]byte, error)
}

// ErrNotSent is wrapped by errors of Peer.Call if the request certainly had no effect, and may be
// sent again.
var ErrNotSent = errors.New("the request had no effect")

// The methods that a pipeline calls on its peers. ServeAppend and ServeRead handle them.
const (
	MethodAppend = "append"
	MethodRead   = "read"
)

// Role is a node's current role in the cluster.
type Role struct {
	// Leading reports whether this node leads and has passed its term's barrier.
	Leading bool
	// Leader is the leader's node ID, or "" if none is known. It is unused if Leading is set.
	Leader string
	// Term is raft's term. A leader of another term counts as another leader.
	Term uint64
	// Unfit is why this node does not lead although raft elected it. Callers that time out
	// get it as the reason.
	Unfit string
}

// Config configures a Pipeline. All fields but Limits, Steady, Identify, LargeCommands and RulesFloor are required.
type Config struct {
	NodeID string
	Log    Log
	Peer   Peer
	// View returns the folded state that this node has applied.
	View func() *fsm.View
	// RecordContext returns an entry that this node has applied, without a payload that has expired. It may be slow
	// until ctx ends, so the dispatcher never calls it. If it is nil, Record is called in a goroutine instead.
	RecordContext func(ctx context.Context, seq uint64) (chain.Record, error)
	// CheckUnheld refuses the target of a caller's redaction if a legal hold covers it in a way that the state machine can't
	// see. It may be as slow as RecordContext, or nil.
	CheckUnheld func(context.Context, *chain.Record) error
	Record      func(seq uint64) (chain.Record, error)
	// NewScreen returns a Screen that knows all applied entries. Only the leader calls it, and only for resent events.
	NewScreen func() Screen
	// Find looks up a key among the entries that this node has applied.
	Find func(chain.Key) (chain.Slot, bool, error)
	// Denied is called for each denial without an entry of its own. Either many like it have
	// entries, or the event was refused before its gate. Any goroutine may call Denied, and it
	// must not block.
	Denied func(Denial)
	// Committed, if not nil, is called with the time that raft took to commit and apply a command.
	Committed func(time.Duration)
	// Head returns the head of what this node has applied.
	Head func() chain.Head
	// Clock returns the time to stamp entries with.
	Clock func() time.Time
	// Steady reports whether entries may be stamped with the time that Clock has just returned.
	// If not, events wait until they may, or another node leads. If Steady is nil, the clock is
	// always right.
	Steady func() bool
	// Identify returns the caller that a token belongs to. It checks the events that peers
	// forward. If it is nil, the peers are trusted.
	Identify func(nodeapi.Secret) (nodeapi.Caller, error)
	// LargeCommands reports whether every member has the memory for commands beyond Limits.CommandBytes.
	// If it is nil, they don't.
	LargeCommands func() bool
	// RulesFloor is the oldest rules version under which the pipeline accepts callers' events.
	RulesFloor uint64
	Limits     Limits
	Logger     *slog.Logger
}

// Limits bound memory and latency. The comments give the defaults for zero fields.
type Limits struct {
	// QueueEvents and QueueBytes bound the queue, without emergencies: 65,536 and 64 MiB. An empty queue
	// accepts any request. A full one has a reserve for short lines.
	QueueEvents, QueueBytes int
	// CommandBytes is the size of a full command or forwarded group: 128 KiB. With Config.LargeCommands, a long queue
	// makes commands up to four times as large.
	CommandBytes int
	// InFlight is how many commands, or forwarded groups, are in flight at once: 4. One or two
	// starve the disk or the network. As many extra groups may be forwarded if they are urgent, and as many for quiet lines.
	InFlight int
	// Payload is the maximum size of a payload in bytes: 1 MiB.
	Payload int
	// Leaderless is how long events wait after the last leader was lost: 5 s. Then clients'
	// events that were never sent fail, and so do new ones until there is a leader again. This
	// way clients with a deadline learn why they wait, and that nothing was written.
	Leaderless time.Duration
	// Forward is how long a forwarded group may make no progress: 10 s.
	Forward time.Duration
}

func (l Limits) withDefaults() Limits {
	l.QueueEvents = cmp.Or(l.QueueEvents, 1<<16)
	l.QueueBytes = cmp.Or(l.QueueBytes, 64<<20)
	l.CommandBytes = cmp.Or(l.CommandBytes, 128<<10)
	l.InFlight = cmp.Or(l.InFlight, 4)
	l.Payload = cmp.Or(l.Payload, 1<<20)
	l.Leaderless = cmp.Or(l.Leaderless, 5*time.Second)
	l.Forward = cmp.Or(l.Forward, 10*time.Second)
	return l
}

// enqueueTimeout is how long raft may take to accept a command.
const enqueueTimeout = 5 * time.Second

// pause is how long the pipeline waits after a failure before it tries again, unless it is
// notified earlier.
const pause = 20 * time.Millisecond

// Pipeline carries events into the chain. Its methods are safe for concurrent use.
type Pipeline struct {
	cfg   Config
	queue *queue
	reads reads
	turns turnstile
	// denials is only used by the dispatcher.
	denials denials
	retries retries
	resends resends
	stats   Stats
	shadows shadows
	loads   loads

	// ctx ends with Run's context.
	ctx    context.Context
	cancel context.CancelFunc
	role   atomic.Pointer[roleState]
	// commands were passed to raft, in order. The reaper waits for them.
	commands chan command
	slots    chan struct{}
	// urgentSlots has extra slots for urgent events, in case the leader holds up all other groups.
	urgentSlots chan struct{}
	// expressSlots has those of the express forwarder.
	expressSlots chan struct{}

	mu     sync.Mutex // guards resume, and changes of role
	resume time.Time  // nothing is sent before this time, after a failure

	// outlook is only used by the dispatcher, while this node leads.
	outlook outlook
	// encoding is the memory that encode reuses. Only the dispatcher uses it.
	encoding []fsm.Proposal
	// main and express send groups to the leader. Only the dispatcher uses them.
	main, express forwarding
	wg            sync.WaitGroup // forwarded groups in flight
}

// roleState is a role, with the state that belongs to it.
type roleState struct {
	Role
	// calls is the context for calls to the last known leader, and called is the role that named
	// it. calls ends once another node leads. Otherwise a call to a leader that is gone would
	// keep its slot until it times out.
	calls  context.Context
	end    context.CancelFunc
	called Role
	// lost is when the last leader was lost, or zero if there is a leader. known reports whether
	// there ever was one.
	lost  time.Time
	known bool
}

// Stats counts what a pipeline has done since it was created.
type Stats struct {
	Commands, Events, Forwards, Barriers, Retries atomic.Uint64
}

// New returns a pipeline. It carries events once Run is called.
func New(cfg Config) *Pipeline {
	cfg.Limits = cfg.Limits.withDefaults()
	if cfg.RecordContext == nil {
		cfg.RecordContext = cfg.recordInGoroutine
	}
	p := &Pipeline{
		cfg:      cfg,
		queue:    newQueue(cfg.Limits),
		commands: make(chan command, cfg.Limits.InFlight),
		slots:    make(chan struct{}, cfg.Limits.InFlight),

		expressSlots: make(chan struct{}, cfg.Limits.InFlight),
		urgentSlots:  make(chan struct{}, cfg.Limits.InFlight),
	}
	p.retries.lanes = make(map[uint64]*lane)
	p.reads.init()
	p.turns.init()
	p.main.init(byMain)
	p.express.init(byExpress)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	calls, end := context.WithCancel(p.ctx)
	p.role.Store(&roleState{calls: calls, end: end, lost: time.Now()})
	return p
}

// Stats returns the counters.
func (p *Pipeline) Stats() *Stats { return &p.stats }

// QueueLen returns the number of events in the queue.
func (p *Pipeline) QueueLen() int { return p.queue.len() }

// SetRole sets the node's role. It has no effect if the role hasn't changed.
func (p *Pipeline) SetRole(r Role) {
	p.mu.Lock()
	old := p.role.Load()
	if old.Role == r {
		p.mu.Unlock()
		return
	}
	next := *old
	next.Role = r
	switch led := r.Leading || r.Leader != ""; {
	case led:
		next.known = true
		next.lost = time.Time{}
	case old.lost.IsZero():
		next.lost = time.Now()
	}
	if (r.Leading || r.Leader != "") && r != old.called {
		old.end()
		next.calls, next.end = context.WithCancel(p.ctx)
		next.called = r
	}
	if r.Leading {
		p.resends.lead(p.cfg.Head().Size)
	}
	p.role.Store(&next)
	p.resume = time.Time{}
	p.mu.Unlock()
	p.queue.notify()
	p.reads.notify()
}

// Proposed returns the proposal of a caller's event.
func Proposed(caller nodeapi.Caller, e *chain.Event) fsm.Proposal {
	return fsm.Proposal{
		Event: *e, Principal: caller.Principal, Credential: caller.Credential,
		Attestation: attestation(caller.Credential, caller.Via),
	}
}

// Weigh returns the verdict that an event would get if it were submitted now, or nil if its kind
// has no gate. It returns an error if the event would not be accepted. It queues nothing.
func (p *Pipeline) Weigh(caller nodeapi.Caller, e *chain.Event) (*chain.Verdict, error) {
	it := item{proposal: Proposed(caller, e)}
	if err := p.check(&it); err != nil {
		return nil, err
	}
	view := p.cfg.View()
	err := admit(view, &it)
	if err == nil {
		err = checkGate(view, &it)
	}
	if err != nil {
		p.reportRefusal(&it, err)
		return nil, err
	}
	return view.Evaluate(&it.proposal, p.cfg.Clock().UnixNano()), nil
}

// Submit implements nodeapi.Writer.
func (p *Pipeline) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	items := make([]item, len(events))
	for i := range events {
		items[i].proposal = Proposed(caller, &events[i])
	}
	return p.enqueue(ctx, items, origin{
		sender:   caller.Line,
		internal: func(*fsm.Proposal) bool { return false },
		vouch:    p.recheckToken(caller),
		composed: true,
	})
}

// SubmitOutcome is like Submit, for the outcome of a call. The node has taken its source from the caller's permit.
func (p *Pipeline) SubmitOutcome(ctx context.Context, caller nodeapi.Caller, outcome *chain.Event) (nodeapi.Pending, error) {
	return p.enqueue(ctx, []item{{proposal: Proposed(caller, outcome)}}, origin{
		sender:   caller.Line,
		internal: func(*fsm.Proposal) bool { return false },
		vouch:    p.recheckToken(caller),
	})
}

// SubmitActs queues events that a node itself writes to workspace system. Any node may write some kinds in its own name.
// All other events need the leader: on other nodes, they fail with api.NoLeader.
// ctx limits the wait for earlier entries that an act needs.
func (p *Pipeline) SubmitActs(ctx context.Context, proposals []fsm.Proposal) (nodeapi.Pending, error) {
	return p.enqueue(ctx, itemsOf(proposals), origin{
		internal: func(*fsm.Proposal) bool { return true },
		bound: func(e *fsm.Proposal) bool {
			return e.Principal != fsm.NodePrincipal(p.cfg.NodeID) || gates.ActOf(SystemWorkspace, e.Kind).By&gates.AnyNode == 0
		},
	})
}

func itemsOf(proposals []fsm.Proposal) []item {
	items := make([]item, len(proposals))
	for i := range proposals {
		items[i].proposal = proposals[i]
	}
	return items
}

// origin describes where proposals come from.
type origin struct {
	sender    nodeapi.Line
	forwarded bool
	// composed is set if a caller of this node chose the events' fields.
	composed bool
	// internal reports whether a node wrote the event.
	internal func(*fsm.Proposal) bool
	// bound reports whether the event must not be forwarded. If it is nil, all events may be.
	bound func(*fsm.Proposal) bool
	// vouch checks that the i-th event belongs to the principal that it names, and keeps the
	// token that proves it. If it is nil, there is nothing to check.
	vouch func(i int, it *item) *api.Error
}

// enqueue checks and queues new items. Those that can't be accepted fail at once. The others are
// queued together or not at all. If ctx ends first, nothing is queued: some payloads take long to
// check.
func (p *Pipeline) enqueue(ctx context.Context, items []item, from origin) (*Pending, error) {
	pending := &Pending{
		items:       items,
		acks:        make([]nodeapi.Ack, len(items)),
		done:        make(chan struct{}),
		forget:      p.queue.forget,
		unsentError: p.noLeader,
	}
	pending.left.Store(int32(len(items)))
	if len(items) == 0 {
		close(pending.done)
		return pending, nil
	}
	leading := p.role.Load().Leading
	accepted := make([]*item, 0, len(items))
	view := p.cfg.View()
	belowFloor := p.floorError(view)
	screening := screening{pipeline: p}
	for i := range items {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		it := &pending.items[i]
		it.pending = pending
		it.index = i
		it.sender = from.sender
		it.forwarded = from.forwarded
		it.internal = from.internal(&it.proposal)
		it.bound = from.bound != nil && from.bound(&it.proposal)
		if belowFloor != nil && !it.isNodesOwn() {
			it.fail(belowFloor)
			continue
		}
		if from.vouch != nil {
			if err := from.vouch(i, it); err != nil {
				it.fail(err) // not reported, since the event's principal is not authenticated
				continue
			}
		}
		if err := p.check(it); err != nil {
			p.refuse(it, err)
			continue
		}
		if err := checkSource(&it.proposal.Event); err != nil && from.composed {
			p.refuse(it, err)
			continue
		}
		it.resent = !it.internal && it.proposal.IsResent()
		if leading && it.resent {
			if err := screening.examine(ctx, it); err != nil {
				p.refuse(it, err)
				continue
			}
		}
		if leading {
			if err := admit(view, it); err != nil {
				p.refuse(it, err)
				continue
			}
		}
		if it.internal {
			it.searched = searchedBy(&it.proposal)
			if err := p.readAhead(ctx, it); err != nil {
				it.fail(err)
				continue
			}
		}
		it.size = fsm.ProposalSize(&it.proposal) + it.target.size()
		it.urgent = it.internal && it.proposal.Kind == catalog.KindChainEmergency || view.Urgent(&it.proposal)
		accepted = append(accepted, it)
	}
	if err := p.queue.push(accepted); err != nil {
		return nil, err
	}
	return pending, nil
}

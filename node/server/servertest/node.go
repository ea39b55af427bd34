package servertest

import (
	"cmp"
	"context"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/internal/guarded"
)

// Node is a node of a Ledger. Hooks that aren't set do nothing. They may change while the node
// serves.
type Node struct {
	// Acts can be set by tests. The node itself has only Amend and Redact.
	nodeapi.Acts

	ledger *Ledger
	id     string

	mu     sync.Mutex // guards the fields below
	hooks  Hooks
	status nodeapi.Status
	calls  []string
	// checkpoint is the published checkpoint.
	checkpoint []byte
}

// Hooks make a Node misbehave. They are called without locks.
type Hooks struct {
	// Submit is called before the events are processed. If it returns an error, Node.Submit returns
	// it too, and no event enters the chain.
	Submit func(nodeapi.Caller, []chain.Event) error
	// Lost is called once the events are in the chain. Wait returns its error.
	Lost func([]chain.Event) error
	// Hold, if not nil, delays answers until it is closed.
	Hold <-chan struct{}
	// Await is called before a read waits for its consistency. The read fails with its error, if
	// any.
	Await func(context.Context, nodeapi.Consistency) error
	// Ready replaces the result of Node.Ready.
	Ready func() error
	// Operate is called by Remove (with "remove"), Leave and Transfer.
	Operate func(ctx context.Context, operation, nodeID string) error
}

var _ server.Node = (*Node)(nil)

// Node returns a node of the ledger.
func (l *Ledger) Node(id string) *Node {
	return &Node{ledger: l, id: id, status: nodeapi.Status{
		NodeID: id, Version: "test", Phase: "READY", Leader: "n1", State: "Leader",
		Members: []nodeapi.Member{{NodeID: id, Suffrage: "voter"}},
	}}
}

// New returns the only node, "n1", of a new ledger.
func New() *Node { return NewLedger().Node("n1") }

// Ledger returns the node's chain.
func (n *Node) Ledger() *Ledger { return n.ledger }

// SetHooks replaces all hooks.
func (n *Node) SetHooks(h Hooks) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hooks = h
}

// SetStatus replaces the parts of Status that the ledger doesn't know.
func (n *Node) SetStatus(s nodeapi.Status) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.status = s
}

// Operations returns the requested operations, such as "remove n2".
func (n *Node) Operations() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]string(nil), n.calls...)
}

func (n *Node) hook() Hooks {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hooks
}

// Submit implements nodeapi.Writer. The events are in the chain when it returns.
func (n *Node) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	h := n.hook()
	if h.Submit != nil {
		if err := h.Submit(caller, events); err != nil {
			return nil, err
		}
	}
	p := &pending{acks: n.ledger.commit(caller.Principal, events), hold: h.Hold}
	if h.Lost != nil {
		p.err = h.Lost(events)
	}
	return p, nil
}

type pending struct {
	acks   []nodeapi.Ack
	err    error
	hold   <-chan struct{}
	waited atomic.Bool
}

// Wait implements nodeapi.Pending. A second call is a bug in the caller.
func (p *pending) Wait(ctx context.Context) ([]nodeapi.Ack, error) {
	if p.waited.Swap(true) {
		panic("servertest: Wait called twice")
	}
	if p.hold != nil {
		select {
		case <-p.hold:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return p.acks, p.err
}

// Await implements nodeapi.Reader. A session read waits for the chain to grow.
func (n *Node) Await(ctx context.Context, c nodeapi.Consistency) (uint64, error) {
	if h := n.hook(); h.Await != nil {
		if err := h.Await(ctx, c); err != nil {
			return 0, err
		}
	}
	if c.Level == nodeapi.Session {
		select {
		case <-n.Grown(c.Sequence):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	return n.TreeSize(ctx)
}

// Head implements nodeapi.Reader.
func (n *Node) Head(context.Context) (nodeapi.Head, error) {
	l := n.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	return nodeapi.Head{Head: l.head, Root: root(l.leaves), Chain: l.id}, nil
}

// Record implements nodeapi.Reader.
func (n *Node) Record(_ context.Context, seq uint64) (chain.Record, error) {
	l := n.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if seq >= l.head.Size {
		return chain.Record{}, &api.Error{Code: api.NotFound, Field: "sequence", Message: "no such entry"}
	}
	return l.records[seq], nil
}

// Lookup implements nodeapi.Reader.
func (n *Node) Lookup(_ context.Context, key chain.Key) (nodeapi.Lookup, error) {
	l := n.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	found, ok := l.keys[key]
	if !ok {
		return nodeapi.Lookup{}, &api.Error{Code: api.NotFound, Message: "no such event"}
	}
	return found, nil
}

// Scan implements nodeapi.Reader.
func (n *Node) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		records := n.ledger.Records()
		to := min(to, uint64(len(records)))
		for i := from; i < to; i++ {
			r := records[i]
			if reverse {
				r = records[to-1-(i-from)]
			}
			h, err := r.NamedHeader()
			if err := cmp.Or(ctx.Err(), err); err != nil {
				yield(chain.Record{}, err)
				return
			}
			if f.Match(&h) && !yield(r, nil) {
				return
			}
		}
	}
}

// Search implements nodeapi.Searcher. The ledger has no index, so it yields every entry that matches the filter.
func (n *Node) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	return n.Scan(ctx, q.Filter, q.From, q.To, q.Reverse)
}

// Topic implements nodeapi.Searcher.
func (n *Node) Topic(ctx context.Context, seq uint64) (seek.Topic, error) {
	r, err := n.Record(ctx, seq)
	if err != nil {
		return seek.Topic{}, err
	}
	return guarded.TopicOf(&r)
}

// CountEvents implements nodeapi.EventCounter.
func (n *Node) CountEvents(ctx context.Context, f chain.Filter, to uint64) (count, rest uint64, _ error) {
	for r, err := range n.Scan(ctx, f, 0, to, true) {
		if err != nil {
			return count, to, err
		}
		h, err := chain.DecodeHeader(r.Header)
		if err != nil {
			return count, to, err
		}
		if h.Workspace != catalog.SystemWorkspace {
			count++
		}
		to = r.Sequence
	}
	return count, 0, nil
}

// Grown implements nodeapi.Reader.
func (n *Node) Grown(size uint64) <-chan struct{} {
	l := n.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if ch, ok := l.grown[size]; ok {
		return ch
	}
	ch := make(chan struct{})
	if l.head.Size > size {
		close(ch)
	} else {
		l.grown[size] = ch
	}
	return ch
}

// ProverFor implements nodeapi.ContextProver. Proofs never wait.
func (n *Node) ProverFor(context.Context) nodeapi.Prover { return n }

// InclusionProof implements nodeapi.Prover.
func (n *Node) InclusionProof(seq, size uint64) ([]chain.Hash, error) {
	return chain.InclusionProof(seq, size, n.ledger)
}

// ConsistencyProof implements nodeapi.Prover.
func (n *Node) ConsistencyProof(from, to uint64) ([]chain.Hash, error) {
	return chain.ConsistencyProof(from, to, n.ledger)
}

// RootAt implements nodeapi.Prover.
func (n *Node) RootAt(size uint64) (chain.Hash, error) { return chain.RootAt(size, n.ledger) }

// TreeSize implements nodeapi.Tiles.
func (n *Node) TreeSize(context.Context) (uint64, error) {
	n.ledger.mu.Lock()
	defer n.ledger.mu.Unlock()
	return n.ledger.head.Size, nil
}

// ReadTile implements nodeapi.Tiles.
func (n *Node) ReadTile(_ context.Context, level int, index uint64, width int) ([]byte, error) {
	return n.ledger.ReadTile(level, index, width)
}

// Headers implements nodeapi.Tiles.
func (n *Node) Headers(_ context.Context, from, to uint64) iter.Seq2[[]byte, error] {
	records := n.ledger.Records()[from:to]
	return func(yield func([]byte, error) bool) {
		for _, r := range records {
			if !yield(r.Header, nil) {
				return
			}
		}
	}
}

// Checkpoint implements nodeapi.Checkpoints. It returns the checkpoint that Publish set.
func (n *Node) Checkpoint(context.Context) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.checkpoint, nil
}

// Publish sets the published checkpoint.
func (n *Node) Publish(note []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.checkpoint = note
}

// Status implements nodeapi.Operator.
func (n *Node) Status(ctx context.Context) (nodeapi.Status, error) {
	head, err := n.Head(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.status
	s.Head = head
	s.Chain = head.Chain
	return s, err
}

// Remove implements nodeapi.Operator.
func (n *Node) Remove(ctx context.Context, _ nodeapi.Caller, nodeID string) error {
	return n.operate(ctx, "remove", nodeID)
}

// Leave implements nodeapi.Operator.
func (n *Node) Leave(ctx context.Context, _ nodeapi.Caller) error {
	return n.operate(ctx, "leave", n.id)
}

// Transfer implements nodeapi.Operator.
func (n *Node) Transfer(ctx context.Context, _ nodeapi.Caller, nodeID string) error {
	return n.operate(ctx, "transfer", nodeID)
}

func (n *Node) operate(ctx context.Context, operation, nodeID string) error {
	n.mu.Lock()
	n.calls = append(n.calls, operation+" "+nodeID)
	f := n.hooks.Operate
	n.mu.Unlock()
	if f == nil {
		return nil
	}
	return f(ctx, operation, nodeID)
}

// Ready implements nodeapi.Operator.
func (n *Node) Ready() error {
	if h := n.hook(); h.Ready != nil {
		return h.Ready()
	}
	return nil
}

// FinalCheckpoint implements nodeapi.Checkpoints. It returns the checkpoint that Publish set, as if
// its tree had no entries and no quorum had signed it.
func (n *Node) FinalCheckpoint(ctx context.Context, size uint64, _ bool) (nodeapi.Checkpoint, error) {
	note, _ := n.Checkpoint(ctx)
	if note == nil || size > 0 {
		return nodeapi.Checkpoint{}, &api.Error{Code: api.NotFinal, Message: "nobody cosigns here"}
	}
	return nodeapi.Checkpoint{Note: note}, nil
}

// AddCheckpoint implements nodeapi.Witness. The node isn't a witness.
func (n *Node) AddCheckpoint([]byte) (nodeapi.WitnessAnswer, bool) {
	return nodeapi.WitnessAnswer{}, false
}

// AskMembers implements nodeapi.Operator. Each member reports that it is a follower.
func (n *Node) AskMembers(_ context.Context, s *nodeapi.Status) {
	for i := range s.Members {
		s.Members[i].State = "Follower"
		s.Members[i].Entries = 7
	}
}

// RotateLogKey implements nodeapi.Operator.
func (n *Node) RotateLogKey(context.Context, nodeapi.Caller) ([]byte, error) {
	return make([]byte, 32), nil
}

// TrustPolicy implements nodeapi.Checkpoints.
func (n *Node) TrustPolicy(context.Context) (string, error) { return "quorum none\n", nil }

package chaos

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

// Workload describes the clients of a run. The comment of each field gives its default.
type Workload struct {
	// Writers append one event at a time. Default: 12.
	Writers int `yaml:"writers"`
	// Streams append without waiting for each event, with a few dozen events in flight. Default: 2.
	Streams int `yaml:"streams"`
	// Readers read, each at one consistency level. Default: 9.
	Readers int `yaml:"readers"`
	// Watches watch all entries. Default: 2.
	Watches int `yaml:"watches"`
	// Pause is the average time between two events of a writer. Default: 5ms.
	Pause time.Duration `yaml:"pause"`
	// Payload is the size of an event's payload in bytes. Default: 100.
	Payload int `yaml:"payload"`
	// Patience is how long a client waits for an answer before it considers the outcome unknown.
	// Default: 4s.
	Patience time.Duration `yaml:"patience"`
	// ErasableNames gives each event an actor and a subject. The lab's own cluster gets a policy that makes them
	// erasable and lets some events expire, and an operator erases actors. Default: false.
	ErasableNames bool `yaml:"erasable_names"`
}

// defaultWorkload is the workload of a scenario that doesn't set one.
var defaultWorkload = Workload{
	Writers: 12, Streams: 2, Readers: 9, Watches: 2, Pause: 5 * time.Millisecond, Payload: 100, Patience: 4 * time.Second,
}

func (w *Workload) validate() error {
	for _, n := range []int{w.Writers, w.Streams, w.Readers, w.Watches} {
		if n < 0 || n > 1000 {
			return fmt.Errorf("%w: workload: %d clients are out of range: use 0 to 1,000", ErrScenario, n)
		}
	}
	if w.Pause < 0 || w.Patience <= 0 || w.Payload < 0 || w.Payload > 1<<20 {
		return fmt.Errorf("%w: workload: patience must be more than 0, pause and payload must not be negative, and payload must be at most 1 MiB", ErrScenario)
	}
	return nil
}

// idle returns the checkers for which this workload produces little or no data.
func (l *load) idle() (names []string) {
	if l.Writers == 0 || l.noApprover {
		names = append(names, check.Approvals)
	}
	if l.Writers == 0 || l.people == nil {
		names = append(names, check.Redactions)
	}
	if l.Readers == 0 {
		names = append(names, check.Linearizable, check.Porcupine, check.Session)
	}
	if l.Watches == 0 {
		names = append(names, check.Watches)
	}
	return names
}

// load is a running workload.
type load struct {
	Workload
	rec    *history.Recorder
	seed   uint64
	source string
	// people decide requests and operate the cluster. If there are none, each requester decides its
	// own requests, or nobody does if noApprover is set.
	people     people
	noApprover bool
	// most is the largest effect that policy doesn't deny. The built-in policies require approval
	// for it.
	most chain.Effect
	// client configures access to the cluster. clients is the number of workers.
	client  client.Config
	clients int

	// writing ends appends and reads. Operations in progress end by themselves.
	writing context.Context
	stop    context.CancelFunc
	writers sync.WaitGroup
	// watching ends the watches after they have seen all entries below until.
	watching    context.Context
	stopWatches context.CancelFunc
	watches     sync.WaitGroup
	// until is where the watches end, unless it is 0.
	until atomic.Uint64

	mu sync.Mutex // guards the fields below
	// names and addrs of the nodes are only ever replaced. generation counts the replacements.
	names, addrs []string
	generation   int
	// recent are keys of recent appends, acknowledged or not.
	recent [64]chain.Key
	keys   int
}

// startLoad starts a workload against the nodes with these names and API addresses.
func startLoad(ctx context.Context, names, addrs []string, rec *history.Recorder, cfg *RunConfig, by people) (*load, error) {
	l := &load{
		Workload: cfg.Scenario.Workload, names: names, addrs: addrs, rec: rec, seed: cfg.Seed, people: by, noApprover: cfg.NoApprover,
		client: cfg.Client, source: fmt.Sprintf("chaos-%d-%d", cfg.Seed, time.Now().UnixNano()),
	}
	l.writing, l.stop = context.WithCancel(ctx)
	if !l.noApprover {
		var err error
		if l.most, err = l.undenied(); err != nil {
			l.stop()
			return nil, fmt.Errorf("read the policy: %w", err)
		}
	}
	l.watching, l.stopWatches = context.WithCancel(ctx)
	operate := 0
	if by != nil && l.Writers > 0 {
		operate = operators
	}
	erasers := 0
	if operate > 0 && l.ErasableNames {
		erasers = 1
	}
	for _, group := range []struct {
		n   int
		run func(*connection)
	}{{l.Writers, l.write}, {l.Streams, l.stream}, {l.Readers, l.read}, {operate, l.operate}, {erasers, l.eraseActors}} {
		for range group.n {
			id := l.clients
			level := client.Linearizable
			if first := l.Writers + l.Streams; first <= id && id < first+l.Readers {
				level = levels[id%len(levels)].level
			}
			l.writers.Go(func() { l.work(id, level, group.run) })
			l.clients++
		}
	}
	for i := range l.Watches {
		l.watches.Go(func() { l.work(i, client.Stale, l.watch) })
	}
	return l, nil
}

// work runs a worker with a connection of its own.
func (l *load) work(worker int, level client.Consistency, run func(*connection)) {
	if cl, err := l.connect(worker, level); err == nil {
		run(cl)
		_ = cl.Close() // nothing is in flight
	}
}

// bounded returns a context for one operation. An operation in progress outlives the workload.
func (l *load) bounded() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(l.writing), l.Patience)
}

// know updates the nodes that the clients use.
func (l *load) know(names, addrs []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.names = names
	l.addrs = addrs
	l.generation++
}

// connection is the client of a worker, for the nodes at the time of its creation.
type connection struct {
	*client.Client
	names, addrs []string
	// home is the preferred node.
	home       string
	generation int

	cfg client.Config
	// worker is the owner. others are clients for the principals, created on demand.
	worker int
	people people
	others map[string]*client.Client
}

// connect creates the client of a worker. Each worker prefers another node.
func (l *load) connect(worker int, level client.Consistency) (*connection, error) {
	l.mu.Lock()
	c := &connection{names: l.names, addrs: l.addrs, generation: l.generation, worker: worker, people: l.people}
	l.mu.Unlock()
	i := worker % len(c.addrs)
	c.home = c.names[i]
	var err error
	addrs := slices.Concat(c.addrs[i:], c.addrs[:i])
	c.cfg = l.client
	c.cfg.Addresses = addrs
	c.cfg.Workspace = "chaos"
	c.cfg.Consistency = level
	c.cfg.Stall = time.Second
	c.cfg.RetryFor = l.Patience
	c.Client, err = client.New(c.cfg)
	return c, err
}

// renew replaces a connection if the nodes have changed. It keeps the session: the new client reads
// last, the newest sequence that the old one knows. If that fails, the old connection stays.
func (l *load) renew(c *connection, last uint64) {
	l.mu.Lock()
	same := l.generation == c.generation
	l.mu.Unlock()
	if same {
		return
	}
	next, err := l.connect(c.worker, c.cfg.Consistency)
	if err != nil {
		return
	}
	if c.cfg.Consistency == client.Session {
		ctx, cancel := l.bounded()
		defer cancel()
		_, err = next.At(client.Linearizable).Get(ctx, last)
	}
	if err == nil {
		*c, *next = *next, *c
	}
	_ = next.Close() // nothing is in flight
}

// governor is the worker number that seeds the random choices of govern.
const governor = -1

func (l *load) rng(worker int) *rand.Rand { return rand.New(rand.NewPCG(l.seed, 100+uint64(worker))) }

// event returns event number k of a worker. One kind in three has a gate. Some of these events
// declare an effect for which the built-in policies require approval.
func (l *load) event(worker, k int, rng *rand.Rand) chain.Event {
	source := fmt.Sprintf("%s/%d", l.source, worker)
	e := chain.Event{
		Workspace: "chaos", Source: source, ID: strconv.Itoa(k), Kind: "artifact.store", ContentType: "application/json",
		Payload: fmt.Appendf(nil, `{"hash":"%0*x","size":%d,"content_type":"text/plain"}`, max(1, l.Payload-60), rng.Uint64(), k),
	}
	if k%3 == 2 {
		e.Kind, e.Payload = spawn(worker, k)
		if escalates := rng.IntN(30) == 0 || k == escalatedFirst; escalates && !l.noApprover {
			e.DeclaredEffect = &l.most
		}
	}
	if l.ErasableNames {
		setNames(&e, worker, k)
	}
	return e
}

// spawn returns the kind and payload of an event with a gate.
func spawn(worker, k int) (kind string, payload []byte) {
	return "agent.spawn", fmt.Appendf(nil, `{"agent_id":"%d-%d","pid":%d,"parent_pid":1,"program":"p"}`, worker, k, k)
}

// write appends one event after another, some of them with a permit. If an event may have been
// written, it is sent again with the same id, sometimes by another client of the same worker.
func (l *load) write(cl *connection) {
	rng := l.rng(cl.worker)
	for k := 0; l.wait(rng); k++ {
		l.renew(cl, 0)
		e := l.event(cl.worker, k, rng)
		if first := k == escalatedFirst; e.Kind == "agent.spawn" && (first && l.noApprover || !first && rng.IntN(40) == 0) {
			l.authorize(cl, &e, rng)
		}
		if k == signedFirst || rng.IntN(30) == 0 {
			l.sign(cl, &e)
		}
		l.remember(e.Key())
		for try := 0; try < 3; try++ {
			if l.seal(cl, e, rng).Outcome != history.Unknown || l.writing.Err() != nil || rng.IntN(2) == 0 {
				break
			}
		}
		if rng.IntN(50) == 0 && l.writing.Err() == nil {
			l.seal(cl, e, rng) // the event is either in the chain already or not
		}
	}
}

// signedFirst is the number of the event that each writer always signs.
const signedFirst = 1

// sign signs an event with the key of the operator, who submits all events here.
func (l *load) sign(cl *connection, e *chain.Event) {
	if cl.people == nil {
		return
	}
	signed := *e
	if err := l.within(func(ctx context.Context) error { return cl.Sign(ctx, &signed, cl.people[operatorName].key) }); err == nil {
		*e = signed // otherwise the event stays unsigned
	}
}

func (l *load) append(cl *connection, e chain.Event) history.Op {
	ctx, cancel := l.bounded()
	defer cancel()
	op := l.begin(cl, e)
	ack, err := cl.Append(ctx, e)
	l.appended(&op, ack, err)
	return op
}

// begin returns the operation for an append that starts now.
func (l *load) begin(cl *connection, e chain.Event) history.Op {
	return history.Op{
		Client: cl.worker, Node: cl.home, Kind: history.Append, Call: l.rec.Now(),
		Key: e.Key(), SignedBy: e.ClientKeyID, Content: history.ContentOf(e), Names: history.NamesOf(&e),
	}
}

// appended completes and records an append.
func (l *load) appended(op *history.Op, ack client.Ack, err error) {
	l.conclude(op, ack, err)
	l.rec.Op(*op)
}

// conclude completes an append.
func (l *load) conclude(op *history.Op, ack client.Ack, err error) {
	op.Return = l.rec.Now()
	op.Outcome, op.Code = outcome(err)
	if err == nil {
		op.Sequence = ack.Sequence
		op.Hash = ack.Hash
		op.Duplicate = ack.Duplicate
	}
}

// outcome returns the outcome of an append with an error, and its code.
func outcome(err error) (history.Outcome, string) {
	var incomplete *client.IncompleteError
	var refused *api.Error
	switch {
	case err == nil:
		return history.OK, ""
	case errors.As(err, &incomplete):
		code := ""
		if errors.As(incomplete.Last, &refused) {
			code = string(refused.Code)
		}
		if incomplete.Sent {
			return history.Unknown, code
		}
		return history.Failed, code
	case errors.As(err, &refused):
		// If the comparison is no longer possible, the existing entry may be this event, redacted
		// before the retry.
		if refused.Code == api.UnknownOutcome || refused.Code == api.NotComparable {
			return history.Unknown, string(refused.Code)
		}
		return history.Failed, string(refused.Code)
	}
	return history.Unknown, err.Error()
}

// streamWindow is the number of events in flight on a stream.
const streamWindow = 32

// stream appends on one stream after another. Each stream ends with the first event whose outcome
// is unknown.
func (l *load) stream(cl *connection) {
	rng := l.rng(cl.worker)
	for k := 0; l.wait(rng); {
		l.renew(cl, 0)
		// The stream may read events after the connection is renewed.
		worker := cl.worker
		home := cl.home
		var mu sync.Mutex
		var flying []history.Op
		events := iter.Seq2[chain.Event, error](func(yield func(chain.Event, error) bool) {
			for l.wait(rng) {
				e := l.event(worker, k, rng)
				k++
				l.remember(e.Key())
				mu.Lock()
				flying = append(flying, history.Op{
					Client: worker, Node: home, Kind: history.Append, Stream: true, Call: l.rec.Now(),
					Key: e.Key(), Content: history.ContentOf(e), Names: history.NamesOf(&e),
				})
				mu.Unlock()
				if !yield(e, nil) {
					return
				}
			}
		})
		_, _ = cl.Pump(context.WithoutCancel(l.writing), events, client.PumpOptions{Window: streamWindow, Acked: func(_ uint64, ack client.Ack, err error) error {
			mu.Lock()
			op := flying[0]
			flying = flying[1:]
			mu.Unlock()
			l.appended(&op, ack, err)
			if op.Outcome == history.Failed {
				return nil // the stream continues
			}
			return err
		}})
		for _, op := range flying { // their outcome stays unknown
			op.Return = l.rec.Now()
			op.Outcome = history.Unknown
			l.rec.Op(op)
		}
	}
}

// wait pauses between two operations. It returns false if the workload ends.
func (l *load) wait(rng *rand.Rand) bool { return l.pause(rng, l.Pause) }

// pause is wait with another average time.
func (l *load) pause(rng *rand.Rand, average time.Duration) bool {
	return wait.For(l.writing, time.Duration(rng.ExpFloat64()*float64(average))) && l.writing.Err() == nil
}

func (l *load) remember(key chain.Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent[l.keys%len(l.recent)] = key
	l.keys++
}

// some returns the key of a recent append.
func (l *load) some(rng *rand.Rand) (chain.Key, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.keys == 0 {
		return chain.Key{}, false
	}
	return l.recent[rng.IntN(min(l.keys, len(l.recent)))], true
}

// levels are the consistency levels of the readers, in turn.
var levels = []struct {
	name  history.Consistency
	level client.Consistency
}{{history.Linearizable, client.Linearizable}, {history.Session, client.Session}, {history.Stale, client.Stale}}

// read reads at one consistency level, each time from a random node, as behind a load balancer. A
// session reader takes its session to the next node. It also writes occasionally, and must see its
// own writes.
func (l *load) read(cl *connection) {
	rng := l.rng(cl.worker)
	level := levels[cl.worker%len(levels)]
	var last uint64 // the newest sequence that the reader knows
	for k := 0; l.wait(rng); k++ {
		if level.name == history.Session && k%20 == 0 {
			e := l.event(cl.worker, k, rng)
			l.remember(e.Key())
			if op := l.append(cl, e); op.Outcome == history.OK { // read it at once from another node
				last = max(last, op.Sequence)
			}
		}
		l.renew(cl, last)
		i := rng.IntN(len(cl.addrs))
		at, err := cl.On(cl.addrs[i])
		if err != nil {
			return
		}
		op := history.Op{Client: cl.worker, Node: cl.names[i], Consistency: level.name}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(l.writing), l.patience())
		op.Call = l.rec.Now()
		key, known := l.some(rng)
		switch n := rng.IntN(10); {
		case n < 6 || !known:
			op.Kind = history.Head
			var h client.Head
			if h, err = at.Head(ctx); err == nil {
				op.Size = h.Size
				op.HeadHash = h.Hash
				op.Root = h.Root
				last = max(last, h.Size-min(h.Size, 1))
			}
		case n == 8:
			op.Kind = history.Checkpoint
			op.Consistency = ""
			var c *checkpoint.Note
			if c, err = at.Checkpoint(ctx, 0); err == nil {
				op.Size = c.Checkpoint.Size
				op.Root = c.Checkpoint.Root
				last = max(last, op.Size-min(op.Size, 1))
			}
		case n < 8:
			op.Kind = history.Lookup
			op.Key = key
			var found client.Lookup
			if found, err = at.Lookup(ctx, key); err == nil && found.Entry != nil {
				op.Found = true
				op.Sequence = found.Entry.Sequence
				op.Hash = found.Entry.Hash
				last = max(last, op.Sequence)
			}
		default:
			op.Kind = history.Get
			op.Sequence = last
			var e client.Entry
			if e, err = at.Get(ctx, last); err == nil {
				op.Hash = e.Hash
				op.Names = history.NamesIn(&e.Header)
				op.Redacted = history.Redacted(&e.Record, &e.Header)
			}
		}
		cancel()
		l.readDone(&op, err)
	}
}

// readDone completes and records a read.
func (l *load) readDone(op *history.Op, err error) {
	op.Return = l.rec.Now()
	op.Outcome = history.OK
	if err != nil {
		op.Outcome = history.Failed
		op.Code = codeOf(err)
	}
	l.rec.Op(*op)
}

// patience is how long a reader waits for one node before it tries the next.
func (l *load) patience() time.Duration { return l.Patience / 4 }

func codeOf(err error) string {
	var lie *client.VerifyError
	if errors.As(err, &lie) {
		return history.Disbelieved
	}
	if code := api.CodeOf(err); code != "" {
		return string(code)
	}
	return "unreachable"
}

// watch watches all entries until it has seen the last ones of the run.
func (l *load) watch(cl *connection) {
	next := uint64(0)
	var refused []string
	for l.watching.Err() == nil {
		l.renew(cl, 0)
		for e, err := range cl.Watch(l.watching, client.WatchQuery{From: next, AllWorkspaces: true}) {
			var lie *client.VerifyError
			if errors.As(err, &lie) && len(refused) < 5 {
				refused = append(refused, lie.Error())
			}
			if err != nil {
				break // it continues after the last entry
			}
			if until := l.until.Load(); until > 0 && e.Sequence >= until {
				l.rec.Watched(history.Watch{ID: cl.worker, From: 0, Until: until, Disbelieved: refused})
				return
			}
			l.rec.Delivered(cl.worker, e.Sequence, e.Hash)
			next = e.Sequence + 1
		}
		wait.For(l.watching, 100*time.Millisecond)
	}
	l.rec.Watched(history.Watch{ID: cl.worker, From: 0, Until: l.until.Load(), Disbelieved: refused})
}

// end stops appends and reads, and waits for those in progress.
func (l *load) end() {
	l.stop()
	l.writers.Wait()
}

// endWatches waits until the watches have seen all entries below until, or ctx ends.
func (l *load) endWatches(ctx context.Context) {
	defer context.AfterFunc(ctx, l.stopWatches)()
	l.watches.Wait()
	l.stopWatches()
}

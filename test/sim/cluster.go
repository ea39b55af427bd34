package sim

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/transport"
)

// Config configures a simulation. The comments give the defaults of zero fields.
type Config struct {
	Seed uint64
	// Length is how long faults are injected, in the bubble's time. Default: two minutes.
	Length time.Duration
	// Pace is the mean time between two faults. Default: 2 s.
	Pace time.Duration
	// Think is the mean time between two operations of a client. Default: 500 ms.
	Think time.Duration
	// Nodes is the number of nodes that form the cluster. Default: 5, which seeded faults assume.
	Nodes int
	// Standby adds a distant standby to those nodes.
	Standby bool
	// Genesis, if not nil, changes the genesis document.
	Genesis func(*fsm.Genesis)
	// Clients is the number of clients that append and read. Default: 6.
	Clients int
	// Names gives events an actor and a subject. Clients then erase actors, and switch the setting erasable_names.
	// The genesis must have the principals of people.go, and a policy that lets payloads expire.
	Names bool
	// People is set if the genesis has the principals of people.go. Names implies it.
	People bool
	// Kinds lists the kinds of faults to inject. Default: all.
	Kinds []string
	// Bug is planted to show that the checks find it.
	Bug Bug
	// Steps, if not nil, replaces the seeded faults. Traps use it.
	Steps func(*cluster)
	// Silence is the longest permitted time without an acknowledged append. Default: 80 s.
	Silence time.Duration
	// Checkpoints is the interval between a leader's checkpoints. Default: 10 s.
	Checkpoints time.Duration
	// WriteTimeout is the deadline for a write to raft's log. Default: 3 s.
	WriteTimeout time.Duration
	// SnapshotLogs is the number of log entries between snapshots. Default: 100, so that followers
	// fall behind the start of the log within minutes.
	SnapshotLogs uint64
	// Whole requires the cluster to replace every lost disk: once all faults are healed, the voters
	// must be the running nodes.
	Whole bool
	// NoLatch keeps a node running after its raft log has failed.
	NoLatch bool
	// Without lists guards of the node to leave out.
	Without node.Without
	// Dir is a directory for the nodes' files that aren't simulated.
	Dir string

	// weights replaces the relative frequencies of some kinds of faults.
	weights map[string]int
	// adapt, if not nil, changes the configuration of each node that starts.
	adapt func(*life, *node.Config)
	// mayEnd, if not nil, reports whether a node is allowed to end with an error.
	mayEnd func(error) bool
	// started, if not nil, is called for each node that has started.
	started func(*life)
	// unseated, if not nil, is called for each node that is taken for a copy or an older disk. Otherwise, that is a problem.
	unseated func(*machine, error)
	// mayFork is set if the story can excuse a fork. Otherwise, a node that stops as forked is a problem.
	mayFork bool
	// amend, if not nil, changes the history before it is checked.
	amend func(*history.History)
}

// Bug is a planted bug that a simulation must find.
type Bug string

// The bugs.
const (
	// UnsyncedLog acknowledges writes to raft's log before they are durable.
	UnsyncedLog Bug = "unsynced-log"
	// StaleReads answers linearizable reads from the node's current state, without waiting.
	StaleReads Bug = "stale-reads"
	// LostSession answers session reads without waiting for the entries that the session has seen.
	LostSession Bug = "lost-session"
	// NewIDs makes clients retry under a new ID, and record the retry as the same event.
	NewIDs Bug = "new-ids"
)

// Outcome is the result of a simulation.
type Outcome struct {
	Seed    uint64
	History *history.History
	Final   *history.Final
	// Verdicts and Pictures come from the lab's checkers.
	Verdicts []history.Verdict
	Pictures map[string][]byte
	// Problems lists why the simulation failed. It is empty on success.
	Problems []string
	// Losses has those problems that no fork excuses: a disk lacks entries that its node has cosigned.
	Losses []string
	// Virtual is the elapsed time in the bubble, and Real that on the machine.
	Virtual, Real time.Duration
	// Passed counts the rare situations that nodes came through, according to their logs.
	Passed map[string]int
	// Acknowledged counts acknowledged appends.
	Faults, Elections, Events, Operations, Acknowledged int
	// Unanswered counts the goroutines that raft is known to leak.
	Unanswered int
}

// cluster is the state of one simulation.
type cluster struct {
	cfg    Config
	dir    string
	file   *node.ClusterFile
	timing node.Timing
	// rec is set once the cluster serves. Its times count from recordedFrom.
	rec          *history.Recorder
	recordedFrom time.Duration
	net          *network
	began        time.Time
	// lives tracks the nodes' goroutines.
	lives sync.WaitGroup
	// still is full while a call of quiet waits for the bubble to become idle.
	still  chan struct{}
	seen   *seen
	shapes shapes
	// log receives the nodes' logs.
	log slog.Handler
	// decided counts approved, rejected and withdrawn requests.
	decided [3]atomic.Int64
	// patient is the machine with damage that isn't known to be repaired, or nil.
	patient atomic.Pointer[machine]
	// over is set at the end, when no node may start any more.
	over atomic.Bool
	// forbidsForks is set if a node that stops as forked fails the run at once.
	forbidsForks bool
	// firstTrust is the trust file that checkSteps follows, or nil.
	firstTrust atomic.Pointer[checkpoint.Policy]

	mu       sync.Mutex // guards the fields below
	machines []*machine
	problems []string
	bursts   int
}

const size = 5

// standbyDistance is the time that a standby's links take in each direction.
const standbyDistance = 80 * time.Millisecond

// Run simulates one cluster in its own bubble.
func Run(t *testing.T, cfg Config) *Outcome {
	t.Helper()
	cfg = cfg.withDefaults()
	out := &Outcome{Seed: cfg.Seed}
	began := time.Now()
	unanswered, left := inBubble(t, func(t *testing.T) {
		c, err := newCluster(cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.forbidsForks = !cfg.mayFork
		start := time.Now()
		c.run(out)
		out.Virtual = time.Since(start)
		c.mu.Lock()
		out.Problems = append(out.Problems, c.problems...)
		c.mu.Unlock()
		out.Problems = append(out.Problems, c.shapes.problems...)
		out.Problems = append(out.Problems, out.Losses...)
		out.Passed = c.seen.counts
		for i, what := range []string{"requests approved", "requests rejected", "requests withdrawn"} {
			out.Passed[what] = int(c.decided[i].Load())
		}
	})
	if out.History != nil {
		if cfg.amend != nil {
			cfg.amend(out.History)
		}
		out.verdicts(cfg.limits())
		if cfg.unseated == nil && out.recordsCopy() {
			out.Problems = append(out.Problems, "false alarm: no node was copied, but the chain records a copy")
		}
	}
	out.Real = time.Since(began)
	out.Unanswered = unanswered
	if left != "" {
		out.Problems = append(out.Problems, left)
	}
	return out
}

func (c Config) withDefaults() Config {
	if c.Length == 0 {
		c.Length = 2 * time.Minute
	}
	if c.Pace == 0 {
		c.Pace = 2 * time.Second
	}
	if c.Think == 0 {
		c.Think = 500 * time.Millisecond
	}
	if c.Silence == 0 {
		c.Silence = 2 * longest
	}
	if c.SnapshotLogs == 0 {
		c.SnapshotLogs = 100
	}
	if c.Checkpoints == 0 {
		c.Checkpoints = 10 * time.Second
	}
	if c.WriteTimeout == 0 {
		c.WriteTimeout = writeTimeout
	}
	if c.Clients == 0 {
		c.Clients = 6
	}
	if c.Nodes == 0 {
		c.Nodes = size
	}
	return c
}

// newFile returns the file of a new cluster. change, if not nil, changes the genesis document.
func newFile(change func(*fsm.Genesis)) (*node.ClusterFile, error) {
	secret, err := transport.NewSecret()
	if err != nil {
		return nil, err
	}
	policy, err := gates.BuiltIn(gates.Development)
	if err != nil {
		return nil, err
	}
	var id chain.ID
	rand.Read(id[:])
	g := fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: id, ClusterName: "sim", Created: time.Now().Add(time.Hour), // so that epochs count from 0
		Environment: string(gates.Development), Policy: policy.Encode(),
	}
	if change != nil {
		change(&g)
	}
	document, err := g.Encode()
	if err != nil {
		return nil, err
	}
	return node.NewClusterFile(secret, document)
}

func newCluster(cfg Config) (*cluster, error) {
	file, err := newFile(cfg.Genesis)
	if err != nil {
		return nil, err
	}
	return clusterOf(cfg, file), nil
}

// clusterOf returns the machines for a cluster file, on a network of their own.
func clusterOf(cfg Config, file *node.ClusterFile) *cluster {
	c := &cluster{
		cfg: cfg, file: file, dir: cfg.Dir, timing: timing(), log: timeline.Handler(),
		net: newNetwork(newSource(cfg.Seed, 1)), began: time.Now(), still: make(chan struct{}, 1), seen: newSeen(), shapes: shapes{kinds: make(map[string]string)},
	}
	if dir := c.tiers().Archive; dir != "" {
		must(os.MkdirAll(dir, 0o700))
	}
	for range cfg.Nodes {
		c.addMachine()
	}
	if cfg.Standby {
		m := c.addMachine()
		m.standby = true
		c.net.distance(m.at, standbyDistance)
	}
	return c
}

// timing returns a LAN's timing, except that an idle leader announces the commit index less often.
// Those announcements are most of an idle cluster's work, and followers that hear late have more to
// catch up with.
func timing() node.Timing {
	t := node.LAN()
	t.Commit = 250 * time.Millisecond
	return t
}

func (c *cluster) addMachine() *machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	host, at := c.net.add()
	m := &machine{
		c: c, booting: make(chan struct{}, 1), name: fmt.Sprintf("n%d", len(c.machines)+1), host: host, at: at,
		disk: newDisk(newSource(c.cfg.Seed, 100+uint64(at)), c.cfg.Bug),
	}
	c.machines = append(c.machines, m)
	return m
}

// all returns a copy of the list of machines.
func (c *cluster) all() []*machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*machine(nil), c.machines...)
}

// members returns the machines that have started and weren't removed.
func (c *cluster) members() []*machine {
	return slices.DeleteFunc(c.all(), func(m *machine) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.gone || m.lives == 0
	})
}

func (c *cluster) problem(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	text := fmt.Sprintf(format, args...)
	timeline.Error(text, "on", "checks")
	c.problems = append(c.problems, fmt.Sprintf("%v: %s", c.now(), text))
}

// now returns the elapsed time in the bubble.
func (c *cluster) now() time.Duration { return time.Since(c.began).Round(time.Millisecond) }

// quiet runs f while nothing else runs in the bubble: every other goroutine is blocked.
func (c *cluster) quiet(f func()) {
	c.still <- struct{}{}
	synctest.Wait()
	f()
	<-c.still
}

// run runs the simulation from beginning to end.
func (c *cluster) run(out *Outcome) {
	defer c.down()
	defer func() {
		out.Losses = c.lossesAfterFork()
		if c.forkedUnexpectedly() {
			c.locateFork()
		}
	}()
	for _, m := range c.all() {
		if err := m.boot(); err != nil {
			c.problem("%v", err)
			return
		}
	}
	if !c.settled(time.Minute) {
		c.problem("the cluster does not form")
		return
	}
	c.rec = history.NewRecorder()
	c.recordedFrom = c.now()
	say("the clients start; the times in the checks' evidence count from here")
	load := c.startLoad()
	defer load.stop()
	if c.cfg.Steps != nil {
		c.cfg.Steps(c)
	} else {
		c.sufferSeeded()
	}
	if c.over.Load() || c.forkedUnexpectedly() { // the steps may have given the cluster up
		return
	}
	c.heal()
	if !c.repaired(5 * time.Minute) {
		c.problem("five minutes after everything was mended %s, and %s", c.unwhole(), cmp.Or(c.unmatched(), "all nodes vote"))
		c.describe()
	}
	time.Sleep(3 * time.Second) // until operations that began under faults have ended
	well := c.settled(2 * time.Minute)
	if c.forkedUnexpectedly() {
		return
	}
	if !well {
		c.problem("two minutes after everything was mended the cluster is not well")
		c.describe()
		load.end()
		out.History = c.rec.End()
		return
	}
	if c.cfg.Whole {
		if why := c.becomeWhole(5 * time.Minute); why != "" {
			c.problem("five minutes after everything was mended the voters are not the nodes that run: %s", why)
			c.describe()
		}
	}
	load.end()
	length := c.rec.Now()
	if c.cfg.Names {
		c.endExpiry()
	}
	out.Final = c.end(load)
	out.History = c.rec.End()
	out.History.Length = length // no client writes after that
}

// within reports whether a condition becomes true within a time limit.
func (c *cluster) within(limit time.Duration, holds func() bool) bool {
	// Long waits poll less often, since each poll costs processor time.
	for began := time.Now(); !holds(); time.Sleep(max(10*time.Millisecond, time.Since(began)/500)) {
		if time.Since(began) > limit {
			return false
		}
	}
	return true
}

// settled waits until every node that should run serves a linearizable read. An unexpected fork ends the wait.
func (c *cluster) settled(within time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	for _, m := range c.all() {
		for ctx.Err() == nil {
			if c.forkedUnexpectedly() {
				return false
			}
			if l := m.running(); l != nil && l.node.Ready() == nil && c.serves(ctx, l) {
				break
			}
			m.mu.Lock()
			gone := m.gone
			m.mu.Unlock()
			if gone {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	return ctx.Err() == nil
}

// describe adds the state of each node to the problems.
func (c *cluster) describe() {
	for _, m := range c.all() {
		l := m.running()
		if l == nil {
			m.mu.Lock()
			last := m.last
			m.mu.Unlock()
			c.problem("%s is down: %s", m.name, last)
			continue
		}
		s, err := l.node.Status(context.Background())
		c.problem("%s: %s of term %d, leader %.9s, applied %d of %d, log to %d, %d entries, ready: %v, catching up: %v %v",
			m.name, s.State, s.Term, s.Leader, s.AppliedIndex, s.CommitIndex, s.LastLogIndex, s.Head.Size, l.node.Ready(), s.CatchUp, err)
	}
}

// down stops all nodes and waits for their goroutines.
func (c *cluster) down() {
	c.stopAll()
	_ = os.RemoveAll(c.dir)
	// A memberlist probe can outlive memberlist's shutdown by seconds.
	time.Sleep(time.Minute)
}

// stopAll stops all nodes for good.
func (c *cluster) stopAll() {
	c.over.Store(true)
	for _, m := range c.all() {
		m.booting <- struct{}{} // waits for a node that is starting
		<-m.booting
		m.stop()
	}
	c.lives.Wait()
}

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
)

// TestCopiesOfClusters tells one story per seed: a whole cluster is cloned, all its nodes are reverted, an old process
// wakes up, or a node returns with the only copy of some events. Each story's file has its rules. They know nothing of the
// nodes' marks. .ci/nightly runs a thousand seeds.
func TestCopiesOfClusters(t *testing.T) { copiesOfClusters().withBug(t, *bug).test(t) }

func copiesOfClusters() simulation {
	s := simulation{target: "sim-clusters", usual: 6, enough: enoughSeeds}
	s.wanted = []string{
		cloneWasLonger, cloneWasShorter, cloneConnected, cloneMetRestart, soleVotersMet,
		revertedWorks, revertedKeptOut, revertedRecovered,
		voterWoke, leaderWoke, soleVoterWoke, soleVoterWokeAlone, soleVoterWasWriting,
		keptFromAppend, keptFromSnapshot, keptUnflushed, keptChosen, otherChosen,
	}
	s.run = func(t *testing.T, seed uint64) seedResult {
		story := newStory(seed)
		next := stories[(seed-1)%uint64(len(stories))]
		o := next.tell(story, t, next.nodes)
		return seedResult{Plan: fmt.Sprintf("%+v", story.plan), Problems: o.Problems, Failed: o.failedChecks(), Counts: once(story.reached)}
	}
	return s
}

// seedsOfOnlyCopy returns the first seeds that tell keepOnlyCopy.
func seedsOfOnlyCopy(count int) (seeds []uint64) {
	wanted := reflect.ValueOf(keepOnlyCopy).Pointer()
	for i := 0; len(seeds) < count; i++ {
		if reflect.ValueOf(stories[i%len(stories)].tell).Pointer() == wanted {
			seeds = append(seeds, uint64(i+1))
		}
	}
	return seeds
}

// stories has what the seeds tell, in turn. The first six cover all rules. Large clusters are rare, since they cost most.
var stories = []struct {
	tell  func(s *story, t *testing.T, nodes int) *Outcome
	nodes int
}{
	{cloneCluster, 3}, {revertCluster, 3}, {wakeOldProcess, 1}, {cloneCluster, 1}, {wakeOldProcess, 3}, {keepOnlyCopy, 3},
	{cloneCluster, 3}, {revertCluster, 3}, {wakeOldProcess, 1}, {cloneCluster, 3}, {cloneCluster, 5}, {keepOnlyCopy, 3},
	{cloneCluster, 3}, {revertCluster, 3}, {wakeOldProcess, 1}, {cloneCluster, 1}, {wakeOldProcess, 5},
	{cloneCluster, 3}, {revertCluster, 3}, {wakeOldProcess, 3}, {cloneCluster, 3}, {revertCluster, 5},
}

// story is the state that all stories share.
type story struct {
	seed uint64
	// rng and plan belong to the goroutine that tells the story.
	rng  *rand.Rand
	plan any

	mu      sync.Mutex // guards reached
	reached map[string]bool
}

func newStory(seed uint64) *story {
	return &story{seed: seed, rng: rand.New(rand.NewPCG(seed, 6)), reached: map[string]bool{}}
}

func (s *story) reach(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reached[what] = true
}

func (s *story) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

// upTo draws a duration below limit.
func (s *story) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.rng.Int64N(int64(limit)))
}

// config returns the settings of a cluster with a light load. Its steps begin once all nodes have saved their marks.
func (s *story) config(t *testing.T, nodes int, steps func(*cluster)) Config {
	cfg := Config{Seed: s.seed, Nodes: nodes, Dir: t.TempDir(), Clients: 2, Think: 400 * time.Millisecond, Checkpoints: 5 * time.Second, Whole: true}
	cfg.Steps = func(c *cluster) {
		time.Sleep(3 * time.Second)
		if why := c.becomeWhole(time.Minute); why != "" {
			c.giveUp("before any fault, %s", why)
			return
		}
		say("the plan is %+v", s.plan)
		steps(c)
	}
	return cfg
}

// tellStory runs fixed steps on three nodes, none of which may lose its seat.
func tellStory(t *testing.T, steps func(*story, *cluster)) {
	s := newStory(1)
	cfg := s.config(t, 3, func(c *cluster) { steps(s, c) })
	cfg.unseated = func(m *machine, err error) { m.c.giveUp("%s loses its seat: %v", m.name, err) }
	for _, problem := range Run(t, cfg).Problems {
		t.Error(problem)
	}
}

// giveUp notes a problem, and ends the seed.
func (c *cluster) giveUp(format string, args ...any) {
	c.problem(format, args...)
	c.describe()
	c.over.Store(true)
}

// plainEvent returns an event without a gate.
func plainEvent(source string, id int) chain.Event {
	return chain.Event{Workspace: "default", Source: source, ID: fmt.Sprint(id), Kind: "hnsw.insert", Payload: []byte(`{"id":"1"}`), ContentType: "application/json"}
}

// takeEvents reports whether a machine acknowledges some events in time. The usual checks don't know these events, so
// use it only on a history that they won't see.
func (m *machine) takeEvents(count int, limit time.Duration) bool {
	source := fmt.Sprintf("%s-%d", m.host, m.c.now().Milliseconds())
	taken := 0
	return m.c.within(limit, func() bool {
		for l := m.running(); l != nil && taken < count; taken++ {
			if _, err := l.append(plainEvent(source, taken)); err != nil {
				break
			}
		}
		return taken == count
	})
}

// peerAddrs returns the seeds that lead to some machines.
func peerAddrs(ms ...*machine) (addrs []string) {
	for _, m := range ms {
		addrs = append(addrs, net.JoinHostPort(m.host, peerPort))
	}
	return addrs
}

// statusOf does what `exonode status` does with the addresses of some machines. It also returns those that don't answer.
func statusOf(ms []*machine) (report health.Report, silent []*machine) {
	var answers []health.Answer
	for _, m := range ms {
		answer := health.Answer{Address: net.JoinHostPort(m.host, apiPort), Err: "connection refused"}
		status, ok := m.status()
		if ok {
			answer.Status = nodeapi.StatusToProto(status)
			answer.Err = ""
		} else {
			silent = append(silent, m)
		}
		answers = append(answers, answer)
	}
	return health.Judge(answers), silent
}

// status returns what the server would answer for a machine's node, if that runs.
func (m *machine) status() (status nodeapi.Status, ok bool) {
	l := m.running()
	if l == nil {
		return status, false
	}
	err := l.call(10*time.Second, func(ctx context.Context) (err error) {
		status, err = l.node.Status(ctx)
		if err != nil {
			return err
		}
		l.node.AskMembers(ctx, &status)
		status.Ready = true
		if why := l.node.Ready(); why != nil {
			status.Ready = false
			status.NotReady = why.Error()
		}
		return nil
	})
	return status, err == nil
}

// every calls f at intervals, until the seed ends or stop is called. No call is under way once stop has returned.
func (c *cluster) every(interval time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var caller sync.WaitGroup
	caller.Go(func() {
		for !c.over.Load() && wait.For(ctx, interval) {
			f()
		}
	})
	return func() {
		cancel()
		caller.Wait()
	}
}

func (m *machine) isReady() bool {
	l := m.running()
	return l != nil && l.node.Ready() == nil
}

// halt stops a machine's node, and keeps it from starting again.
func (m *machine) halt() {
	m.setGone(true)
	m.booting <- struct{}{} // waits for a node that is starting
	<-m.booting
	m.stop()
}

// hasDialled reports whether any of some machines has opened a connection to any of some others.
func (n *network) hasDialled(from, to []*machine) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for w := range between(from, to) {
		if n.dialled[w] {
			return true
		}
	}
	return false
}

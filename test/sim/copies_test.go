package sim

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
)

// TestCopies clones a voter or rolls it back in each seed, beside partitions and crashes. copies_checker_test.go has the
// rules. .ci/nightly runs a thousand seeds.
func TestCopies(t *testing.T) { copiesOfNodes().withBug(t, *bug).test(t) }

func copiesOfNodes() simulation {
	s := simulation{target: "sim-copies", usual: 8, enough: enoughSeeds}
	s.wanted = []string{cloneTold, originalTold, olderRejoined, olderKeptOut, forkExcused}
	s.run = func(t *testing.T, seed uint64) seedResult {
		w := runTwins(t, drawTwins(seed), node.Without{})
		return seedResult{Plan: fmt.Sprintf("%+v", w.twinPlan), Problems: w.problems, Counts: once(w.reached)}
	}
	return s
}

// TestCopiesUnguarded shows that the checks fail if nodes don't tell processes apart.
func TestCopiesUnguarded(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestCopies covers the guard")
	}
	for harm, plan := range map[string]twinPlan{
		"neither has stopped": {original: runs},
		"although it reached": {original: runs, leader: true},
		"which has seen more": {original: reverted, later: true},
	} {
		t.Run(harm, func(t *testing.T) {
			t.Parallel()
			var found []string
			for plan.seed, plan.nodes = 1, 3; plan.seed <= 20; plan.seed++ {
				found = runTwins(t, plan, node.Without{Runs: true}).problems
				if slices.ContainsFunc(found, func(p string) bool { return strings.Contains(p, harm) }) {
					return
				}
			}
			t.Errorf("not found with 20 seeds; the last has %q", found)
		})
	}
}

// TestForkExcuse checks which forks are excused. Seeds rarely reach the others, even without the guard.
func TestForkExcuse(t *testing.T) {
	for _, c := range []struct {
		firstOut, diverged time.Duration
		counted, excused   bool
	}{{0, 0, true, true}, {3, 0, true, true}, {2, 1, true, true}, {2, 0, true, false}, {1, 0, true, false}, {0, 0, false, false}} {
		w := newTwins(twinPlan{})
		w.forked, w.firstOut, w.peers = 2, c.firstOut, []*peer{{of: [2]contact{1: {counted: c.counted}}}}
		w.diverged = c.diverged
		w.judge(new(Outcome))
		if w.reached[forkExcused] != c.excused || (len(w.problems) == 0) != c.excused {
			t.Errorf("%+v: reached %v, with the problems %q", c, w.reached, w.problems)
		}
	}
}

// TestMisledPeer checks that a deposed leader excuses a fork after a stop, but only if some peer had counted the copy.
func TestMisledPeer(t *testing.T) {
	for _, counted := range []bool{true, false} {
		w := newTwins(twinPlan{})
		w.firstOut = 1
		w.forked = 2
		w.misled = true
		w.peers = []*peer{{of: [2]contact{1: {counted: counted}}}}
		w.judge(new(Outcome))
		if w.reached[misledExcused] != counted || (len(w.problems) == 0) != counted {
			t.Errorf("counted %t: reached %v, with the problems %q", counted, w.reached, w.problems)
		}
	}
}

// TestLossHasNoExcuse checks that an excused fork doesn't excuse a loss.
func TestLossHasNoExcuse(t *testing.T) {
	w := newTwins(twinPlan{})
	w.forked = 2
	w.peers = []*peer{{of: [2]contact{1: {counted: true}}}}
	w.judge(&Outcome{Losses: []string{"a loss"}})
	if !slices.Equal(w.problems, []string{"a loss"}) || w.reached[forkExcused] {
		t.Errorf("reached %v, with the problems %q", w.reached, w.problems)
	}
}

// TestReadExcuse checks which stale reads are excused.
func TestReadExcuse(t *testing.T) {
	for _, c := range []struct {
		returned       time.Duration
		split, excused bool
	}{{3 * time.Second, true, true}, {3 * time.Second, false, false}, {time.Second, true, false}, {5 * time.Second, true, false}} {
		w := newTwins(twinPlan{})
		w.c = new(cluster)
		w.split = c.split
		w.copyCounted = 2 * time.Second
		w.firstOut = 4 * time.Second
		h := &history.History{Ops: []history.Op{{Consistency: history.Linearizable, Return: c.returned}}}
		w.excuseReads(h)
		if excused := h.Ops[0].Consistency == history.Stale; excused != c.excused {
			t.Errorf("%+v: excused is %v", c, excused)
		}
	}
}

// TestFalseAlarm shows that the other simulations fail if a node is taken for a copy. Here, it is one.
func TestFalseAlarm(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestCopies covers copies")
	}
	t.Parallel()
	o := Run(t, Config{Seed: 1, Nodes: 3, Dir: t.TempDir(), Steps: func(c *cluster) {
		time.Sleep(3 * time.Second)
		clone := c.addMachine()
		clone.restore(c.lead().copyDisk())
		clone.start()
		time.Sleep(3 * time.Second)
		clone.setGone(true)
	}})
	for _, want := range []string{"false alarm: n4", "the chain records a copy"} {
		if !slices.ContainsFunc(o.Problems, func(p string) bool { return strings.Contains(p, want) }) {
			t.Errorf("%q is not among the problems %q", want, o.Problems)
		}
	}
}

// fate is what happens to the original when the copy of its disk starts. It ends with the first phase, except for reverted.
type fate string

const (
	runs     fate = "runs"
	paused   fate = "is paused"
	down     fate = "is down"
	cutOff   fate = "is cut off"
	reverted fate = "is rolled back"
)

// cutKind is the shape of a partition.
type cutKind string

const (
	noCut cutKind = ""
	sides cutKind = "sides" // the copy and half of the peers are cut from the rest
	links cutKind = "links" // random links are cut
)

// twinPlan is a seed's sequence of faults.
type twinPlan struct {
	seed     uint64
	nodes    int
	original fate
	// leader and stopped describe the node while its disk is copied. With later, the copy starts some seconds after that.
	leader, stopped, later bool
	// blind cuts the copy's side from the rest before the disk is copied. crashes crashes a peer in each phase.
	blind, crashes bool
	// cuts are the partitions of the two phases that follow the copy's start.
	cuts [2]cutKind
}

func anyOf[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

func drawTwins(seed uint64) twinPlan {
	rng := rand.New(rand.NewPCG(seed, 5))
	return twinPlan{
		seed: seed, nodes: anyOf(rng, 3, 3, 5), original: anyOf(rng, runs, runs, runs, paused, down, cutOff, reverted, reverted),
		leader: rng.IntN(2) == 0, stopped: rng.IntN(3) == 0, later: rng.IntN(2) == 0, blind: rng.IntN(5) == 0, crashes: rng.IntN(3) == 0,
		cuts: [2]cutKind{anyOf(rng, noCut, noCut, sides, links), anyOf(rng, noCut, sides, sides, links)},
	}
}

// runTwins simulates a plan. Unless the chain forks, the usual checks apply too.
func runTwins(t *testing.T, plan twinPlan, without node.Without) *twins {
	w := newTwins(plan)
	cfg := Config{
		Seed: plan.seed, Nodes: plan.nodes, Dir: t.TempDir(), Clients: 2, Think: 400 * time.Millisecond, Checkpoints: 5 * time.Second,
		Whole: true, Without: without, Steps: w.play, started: w.follow, unseated: w.unseated, amend: w.excuseReads, mayFork: true,
	}
	o := Run(t, cfg)
	w.judge(o)
	return w
}

// play makes the faults, and then does what an operator would.
func (w *twins) play(c *cluster) {
	rng := c.rng(50)
	seconds := func(least, most int) time.Duration {
		return time.Duration(least)*time.Second + time.Duration(rng.Int64N(int64(most-least)*int64(time.Second)))
	}
	time.Sleep(3 * time.Second) // until all nodes have saved their marks
	if why := c.becomeWhole(time.Minute); why != "" {
		c.problem("before any fault, %s", why)
		return
	}
	first := c.lead().m
	if !w.leader {
		first = anyOf(rng, c.without(first)...)
	}
	peers, second := c.without(first), first
	rng.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	near, far := append([]*machine{first}, peers[:len(peers)/2]...), slices.Clone(peers[len(peers)/2:])
	if w.original != reverted {
		second = c.addMachine()
		far = append(far, second)
	}
	first.damages.Add(1) // both may rejoin
	second.damages.Add(1)
	defer w.watch(c, first, peers)()

	cut := new(wrong)
	recut := func(kind cutKind, isolated bool) {
		next := &wrong{cut: map[way]bool{}}
		all := c.all()
		switch kind {
		case sides:
			next.cut = both(near, far)
		case links:
			for range len(all) * len(all) / 4 {
				maps.Copy(next.cut, both([]*machine{anyOf(rng, all...)}, []*machine{anyOf(rng, all...)}))
			}
		}
		if isolated {
			maps.Copy(next.cut, both([]*machine{first}, c.all()))
		}
		w.look()
		say("these links are cut: %v", next.cut)
		c.net.begin(next)
		c.net.end(cut)
		cut = next
		w.look()
	}
	var faults sync.WaitGroup
	phase := func(length time.Duration) {
		if w.crashes {
			m, after, down := anyOf(rng, peers...), time.Duration(rng.Int64N(int64(length))), seconds(0, 2)
			faults.Go(func() {
				time.Sleep(after)
				w.look() // the peer may have reached a twin since the last look
				say("%s crashes for %v", m.name, down)
				c.crashFor(fault{kind: "crash"}, []*machine{m}, down)
			})
		}
		c.within(length, c.over.Load)
	}

	if w.blind {
		recut(sides, false)
	}
	l := first.running()
	if w.stopped {
		first.stop()
	}
	image := l.copyDisk()
	w.copied(image.disk)
	if w.original != down || w.later {
		first.start()
	}
	if w.later {
		phase(seconds(4, 7))
	}
	switch l := first.running(); {
	case l == nil:
	case w.original == paused:
		faults.Go(func() { c.freeze(fault{kind: "pause", length: writeTimeout}, l) })
		c.quiet(func() {})
	case w.original == down, w.original == reverted:
		first.crash(l)
	}
	if w.original == reverted { // the machine changes sides, as if its link had moved
		near, far = near[1:], append(far, first)
	}
	recut(w.cuts[0], w.original == cutOff)
	w.begin(second, image)
	c.tell(fault{kind: "clone"}, []*machine{second}, "%s starts on an earlier disk of %s, which %s", second.name, first.name, w.original)
	second.start()
	phase(seconds(3, 7))
	recut(w.cuts[1], false)
	if w.original == down {
		first.start()
	}
	phase(seconds(3, 7))
	if c.seen.forked.Load() { // the two histories meet with what a crash has left of them
		faults.Wait()
		c.crashAndStart(anyOf(rng, near, far))
	}
	recut(noCut, false)
	faults.Wait()
	w.remedy()
	w.locked(func() { w.played = true })
	if c.seen.forked.Load() {
		w.endFork()
	}
}

// endFork gives each history the chance to destroy the other, and then ends the seed with a power failure.
func (w *twins) endFork() {
	c := w.c
	c.within(meetWithin, c.over.Load)
	w.look()
	c.crashAndStart(c.all())
	c.within(meetWithin, c.over.Load)
	c.over.Store(true)
	c.crashAndStart(c.all())
}

// meetWithin is the time in which nodes elect a leader, and that reaches its followers.
const meetWithin = 6 * time.Second

// crashAndStart crashes some machines, and starts them again unless the seed is over.
func (c *cluster) crashAndStart(ms []*machine) {
	for _, m := range ms {
		if l := m.running(); l != nil {
			m.crash(l)
		}
	}
	for _, m := range ms {
		m.start()
	}
}

// copyDisk copies the disk of a life, which may have stopped.
func (l *life) copyDisk() (image diskCopy) {
	l.m.c.quiet(func() {
		image = diskCopy{l.disk.crash(), l.dir, l.dir + "-copy"}
		must(copyDir(l.dir, image.dir))
	})
	return image
}

// restore gives a machine that is down another disk.
func (m *machine) restore(image diskCopy) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lives++
	m.disk, m.ready = image.disk, true
	m.disk.moveLedger(image.ledgerDir, m.dirOf(m.lives))
	must(copyDir(image.dir, m.dirOf(m.lives+1)))
}

// remedy waits until the cluster has all its voters again, and retires the twin that it doesn't need. If both twins were told
// that they are copies, it empties the original's disk, as their message says.
func (w *twins) remedy() {
	c, why := w.c, ""
	for end := time.Now().Add(3 * time.Minute); !c.over.Load() && !c.seen.forked.Load(); time.Sleep(500 * time.Millisecond) {
		if w.retireTold() == 2 && !w.reach("both twins were told, so an operator emptied a disk") {
			m := w.twin[0].m
			m.wipe()
			m.setGone(false)
			m.start()
		}
		if why = w.unsettled(); why == "" {
			break
		}
		if time.Now().After(end) {
			c.problem("three minutes after the last fault, %s", why)
			c.describe()
			c.over.Store(true)
		}
	}
	for _, tw := range w.twin {
		if tw.m.running() == nil && !c.seen.forked.Load() {
			tw.m.setGone(true)
		}
	}
}

// unsettled says why the cluster or the twins aren't in their final state, or returns "".
func (w *twins) unsettled() string {
	if why := w.c.unmatched(); why != "" {
		return why
	}
	s, _ := w.c.keyed()
	voters, holders := len(configured(s.Members)), w.holders()
	switch {
	case voters < w.nodes:
		return fmt.Sprintf("the cluster has only %d voters", voters)
	case holders == 2:
		return "both twins run"
	case voters > w.nodes:
		w.reach("the clone rejoined while the original was away, and both vote now")
	}
	for _, tw := range w.twin {
		if holders == 1 && tw.m.running() == nil && !tw.retired {
			return tw.m.name + " has not been told that its twin has the seat"
		}
	}
	return ""
}

// retireTold tries to start each twin that was told, as a supervisor would, and then retires it. It returns their number.
func (w *twins) retireTold() (told int) {
	for _, tw := range w.twin {
		if !w.isTold(tw) {
			continue
		}
		told++
		if tw.retired {
			continue
		}
		tw.retired = true
		before := tw.m.contents()
		if err := tw.m.boot(); !errors.Is(err, datadir.ErrCopy) {
			w.fail("%s was told that it is a copy, but starts again with: %v", tw.m.name, err)
		}
		if after := tw.m.contents(); after != before {
			w.fail("%s was told that it is a copy, but its next start changed its disk from %s to %s", tw.m.name, before, after)
		}
		tw.m.setGone(true)
	}
	return told
}

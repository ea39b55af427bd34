package sim

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
)

// In this story, events become final on two of three nodes. One of these, the keeper, goes down. The other is reverted, and
// forms a quorum with the third node, which was away. Then the keeper returns with the only copy. The rules:
//
//   - The keeper stops as forked, and stays so after a power failure. The status reports the fork.
//   - Its log stays as it is. Only a leader with the same term as its own may add to that.
//   - No disk loses an entry that its node has cosigned.
//   - A recovery of either history gives a cluster that works, and that has that history's events.

// The situations that a long run must reach.
const (
	keptFromAppend   = "a node kept its only copy from a leader's entries"
	keptFromSnapshot = "a node kept its only copy from a leader's snapshot"
	keptUnflushed    = "only a cosignature showed that the only copy was committed"
	keptChosen       = "the operator continued the history of the only copy"
	otherChosen      = "the operator continued the history without the only copy"
)

// logOverwritten is part of the problem that a missing check causes first.
const logOverwritten = "its log was overwritten"

// ending is the way in which the keeper goes down.
type ending string

const (
	stops      ending = "stops"
	isKilled   ending = "is killed"
	losesPower ending = "loses power"
)

// keepPlan is a seed's sequence of faults.
type keepPlan struct {
	ending ending
	// With compacted, the other history's log no longer reaches back to the fork. With keeps, the operator chooses the keeper.
	compacted, keeps bool
	// sameTerm forces an election after the snapshot, so both histories usually elect their leaders in the same term.
	sameTerm bool
}

// onlyCopy is the state of the story.
type onlyCopy struct {
	*story
	keepPlan
	c                      *cluster
	keeper, reverted, away *machine
}

// TestOnlyCopy tells the story with each ending. TestCopiesOfClusters draws further seeds.
func TestOnlyCopy(t *testing.T) {
	plans := []keepPlan{
		{ending: losesPower, keeps: true},
		{ending: losesPower, compacted: true},
		{ending: isKilled, compacted: true, keeps: true},
		{ending: stops},
		{ending: losesPower, sameTerm: true, keeps: true},
	}
	if testing.Short() {
		plans = plans[:1]
	}
	for _, plan := range plans {
		t.Run(string(plan.ending), func(t *testing.T) {
			t.Parallel()
			for _, problem := range plan.tell(newStory(1), t).Problems {
				t.Errorf("%+v: %s", plan, problem)
			}
		})
	}
}

func keepOnlyCopy(s *story, t *testing.T, _ int) *Outcome {
	plan := keepPlan{ending: anyOf(s.rng, stops, isKilled, losesPower), compacted: s.oneIn(3), keeps: s.oneIn(2), sameTerm: s.oneIn(4)}
	return plan.tell(s, t)
}

func (p keepPlan) tell(s *story, t *testing.T) *Outcome {
	s.plan = p
	w := &onlyCopy{story: s, keepPlan: p}
	cfg := s.config(t, 3, w.play)
	cfg.mayFork = true
	cfg.unseated = func(m *machine, err error) {
		if m != w.reverted || errors.Is(err, datadir.ErrCopy) {
			m.c.giveUp("%s loses its seat: %v", m.name, err)
		}
	}
	return Run(t, cfg)
}

func (w *onlyCopy) play(c *cluster) {
	w.c = c
	defer c.over.Store(true) // the chain forks, so the usual checks would fail
	w.keeper = c.lead().m
	others := c.without(w.keeper)
	w.reverted = others[0]
	w.away = others[1]
	w.away.stop()
	image := w.reverted.running().copyDisk()
	if w.sameTerm {
		_ = c.lead().node.Transfer(context.Background(), nodeapi.Caller{}, w.reverted.running().node.NodeID()) // the story goes on either way
	}
	kept, ok := w.makeFinal(w.keeper, 40)
	if !ok {
		return
	}
	w.endKeeper(kept)
	w.reverted.crash(w.reverted.running())
	w.reverted.damages.Add(1)
	w.reverted.restore(image)
	w.reverted.start()
	w.away.start()
	events := 10
	if w.compacted {
		events = 350 // a snapshot leaves at least 128 entries of the log
	}
	other, ok := w.makeFinal(w.away, events)
	if !ok {
		return
	}
	c.seen.forked.Store(true)
	if !w.returnKeeper() {
		return
	}
	if w.keeps {
		w.choose(w.keeper, kept, keptChosen)
	} else {
		w.choose(w.away, other, otherChosen)
	}
}

// makeFinal lets a machine take events, and returns a final tree that has them.
func (w *onlyCopy) makeFinal(m *machine, events int) (final nodeapi.Checkpoint, ok bool) {
	if !m.takeEvents(events, time.Minute) {
		w.c.giveUp("%s takes no events", m.name)
		return final, false
	}
	l := m.running()
	err := l.call(time.Minute, func(ctx context.Context) (err error) {
		final, err = l.node.FinalCheckpoint(ctx, l.node.View().Head().Size, false)
		return err
	})
	if err != nil {
		w.c.giveUp("the events of %s don't become final: %v", m.name, err)
	}
	return final, err == nil
}

// endKeeper takes the keeper down. A crash leaves only what was synced.
func (w *onlyCopy) endKeeper(kept nodeapi.Checkpoint) {
	m := w.keeper
	if w.ending == stops {
		m.stop()
		return
	}
	l := m.running()
	m.crashLeaving(l, crashLoss{mark: w.ending == losesPower})
	if w.ending != losesPower {
		return
	}
	store, err := ledger.OpenReadOnly(l.dir+"/ledger", ledger.Options{FS: m.disk.files.CrashClone(vfs.CrashCloneCfg{})})
	must(err)
	defer store.Close()
	if store.Meta().Head.Size < kept.Size {
		w.reach(keptUnflushed)
	}
}

// returnKeeper starts the keeper, and cuts its power at the worst moment: when it meets the other history. It reports whether
// the keeper then starts as forked.
func (w *onlyCopy) returnKeeper() bool {
	c := w.c
	end := w.keeper.logEnd()
	leaderLacksFork := w.away.firstIndex() > end.index
	isForked := func() bool { return standingOf(w.keeper, w.keeper.running()).forked }
	w.keeper.start()
	if !c.within(time.Minute, func() bool { return isForked() || w.keeper.logEnd().term > end.term }) {
		c.giveUp("%s doesn't meet the other history", w.keeper.name)
		return false
	}
	w.keeper.crashLeaving(w.keeper.running(), crashLoss{mark: true})
	if now := w.keeper.logEnd(); now != end && !w.sameTerm {
		c.giveUp("%s has the only copy of final events, but %s: it ended at %+v, and ends at %+v", w.keeper.name, logOverwritten, end, now)
		return false
	}
	w.keeper.start()
	if !c.within(time.Minute, isForked) {
		c.giveUp("%s has the only copy of final events, but doesn't stop as forked", w.keeper.name)
		return false
	}
	time.Sleep(meetWithin)
	report, _ := statusOf(c.all())
	isFork := func(p health.Problem) bool { return p.Code == health.CodeForked || p.Code == health.CodeChainSplit }
	if !slices.ContainsFunc(report.Problems, isFork) {
		c.giveUp("the status doesn't report the fork: %+v", report.Problems)
		return false
	}
	if leaderLacksFork {
		w.reach(keptFromSnapshot)
	} else {
		w.reach(keptFromAppend)
	}
	return true
}

func (m *machine) firstIndex() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	first, _ := m.disk.log.FirstIndex() // it never fails
	return first
}

// choose follows "After a fork" in docs/repair/recover.md, and checks that the cluster continues a final tree.
func (w *onlyCopy) choose(survivor *machine, final nodeapi.Checkpoint, situation string) {
	c := w.c
	for _, m := range c.all() {
		m.halt()
	}
	if len(c.checkKept()) > 0 {
		return // the end of the run reports them
	}
	if !c.rebuildFrom(survivor) {
		return
	}
	for _, m := range c.all() {
		if root, err := m.running().rootAt(final.Size); root != final.Root {
			c.giveUp("after the recovery of %s, %s lacks its final entries (%v)", survivor.name, m.name, err)
		}
	}
	w.reach(situation)
}

// rootAt computes the root of a node's first entries.
func (l *life) rootAt(size uint64) (chain.Hash, error) {
	tree := new(chain.Tree)
	for rec, err := range l.node.Scan(context.Background(), chain.Filter{}, 0, size, false) {
		if err != nil {
			return chain.Hash{}, err
		}
		tree.Append(rec.Header, nil)
	}
	return tree.Root(), nil
}

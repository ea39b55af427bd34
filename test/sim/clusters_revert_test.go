package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/node/datadir"
)

// In this story, a backup takes a snapshot of one machine after another, and all machines are reverted. The rules:
//
//   - A reverted disk never votes with a peer whose snapshot has seen more of it, and neither follows the other.
//   - No node is taken for a copy.
//   - The cluster works again by itself. Or else all nodes answer, and the status names the node whose log ends last.
//   - Snapshots that are too close for the peers to notice may show as a fork. The status must then advise a new epoch too.
//   - Recovering that node, and emptying the other disks, gives a cluster that works.

// The situations that a long run must reach.
const (
	revertedWorks     = "a reverted cluster worked by itself"
	revertedKeptOut   = "a reverted disk had a peer that knew better"
	revertedRecovered = "a reverted cluster worked after the recovery that its status advised"
)

const (
	// adviceWithin is how long the cluster may take to work, or to advise a recovery. Each node may rejoin in that time.
	adviceWithin = 2 * time.Minute
	// adviceHolds is how long an operator reads the same advice before following it.
	adviceHolds = 3 * time.Second
)

// revertPlan is a seed's sequence of faults.
type revertPlan struct {
	nodes int
	// gaps has the time after each snapshot, and delays the time until each machine starts again.
	gaps, delays []time.Duration
}

// rollback is the state of the story.
type rollback struct {
	*story
	revertPlan
	c *cluster

	mu        sync.Mutex // guards snapshots, and their fields
	snapshots []*snapshot
}

// snapshot is a machine's disk at one moment.
type snapshot struct {
	m     *machine
	id    string
	image diskCopy
	end   logPosition
	// voteTerm is the term of the vote on the disk.
	voteTerm uint64
	// taken is when the snapshot was taken, and outgrown when the node's chain first grew beyond it.
	taken, outgrown time.Time
	size            uint64
}

// knowsBetter reports whether a snapshot must have saved that another one's node went on.
func (s *snapshot) knowsBetter(other *snapshot) bool {
	return !other.outgrown.IsZero() && s.taken.Sub(other.outgrown) >= savedWithin
}

func revertCluster(s *story, t *testing.T, nodes int) *Outcome {
	p := revertPlan{nodes: nodes}
	latestStart := anyOf(s.rng, time.Millisecond, time.Second, 5*time.Second)
	for range p.nodes {
		p.gaps = append(p.gaps, anyOf(s.rng, 0, s.upTo(2*time.Second), 3*time.Second+s.upTo(time.Second)))
		p.delays = append(p.delays, s.upTo(latestStart))
	}
	s.plan = p
	w := &rollback{story: s, revertPlan: p}
	cfg := s.config(t, p.nodes, w.play)
	cfg.mayFork = true
	cfg.unseated = func(m *machine, err error) {
		say("%s: %v", m.name, err)
		if errors.Is(err, datadir.ErrCopy) {
			m.c.giveUp("%s is the only process with its identity, but: %v", m.name, err)
		}
	}
	return Run(t, cfg)
}

func (w *rollback) play(c *cluster) {
	w.c = c
	defer c.over.Store(true) // the usual checks would miss the events that the snapshots lack
	w.takeSnapshots()
	for _, s := range w.snapshots {
		s.m.crash(s.m.running())
	}
	for _, s := range w.snapshots {
		s.m.damages.Add(1)
		s.m.restore(s.image)
	}
	say("all machines are reverted")
	for i, s := range w.snapshots {
		c.lives.Go(func() {
			time.Sleep(w.delays[i])
			s.m.start()
		})
	}
	stopWatching := c.every(100*time.Millisecond, w.checkDealings)
	advice, found := w.awaitAdvice()
	stopWatching()
	if found {
		w.recoverFrom(advice)
	}
}

func (w *rollback) takeSnapshots() {
	defer w.c.every(100*time.Millisecond, w.noteGrowth)()
	machines := w.c.all()
	for i, at := range w.rng.Perm(len(machines)) {
		l := machines[at].running()
		s := &snapshot{m: l.m, id: l.node.NodeID(), image: l.copyDisk(), taken: time.Now(), size: l.node.View().Head().Size}
		s.end = s.image.log.end()
		s.voteTerm, _ = s.image.vote.cast()
		say("the snapshot of %s ends at %+v", l.m.name, s.end)
		w.mu.Lock()
		w.snapshots = append(w.snapshots, s)
		w.mu.Unlock()
		time.Sleep(w.gaps[i])
	}
}

func (w *rollback) noteGrowth() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.snapshots {
		now := standingOf(s.m, s.m.running())
		if s.outgrown.IsZero() && now.size > s.size && now.commit > s.end.index {
			s.outgrown = time.Now()
		}
		s.size = now.size
	}
}

// checkDealings blames a reverted disk that takes part with a peer that knows better.
func (w *rollback) checkDealings() {
	for _, older := range w.snapshots {
		for _, newer := range w.snapshots {
			if !newer.knowsBetter(older) || older.rejoined() || newer.rejoined() {
				continue
			}
			w.reach(revertedKeptOut)
			if older.supports(newer) || newer.supports(older) {
				w.c.giveUp("%s takes part with %s, which has seen more of it", older.m.name, newer.m.name)
			}
		}
	}
}

// rejoined reports whether the machine's node has joined again, under another ID.
func (s *snapshot) rejoined() bool {
	l := s.m.running()
	return l != nil && l.node.NodeID() != s.id
}

// supports reports whether the node follows another, or has voted for it since it was reverted.
func (s *snapshot) supports(other *snapshot) bool {
	now := standingOf(s.m, s.m.running())
	return now.leader == other.id || now.voteTerm > s.voteTerm && now.votedFor(other.id)
}

// awaitAdvice returns the problem on which an operator must act. It returns false if the cluster works, or the seed has failed.
func (w *rollback) awaitAdvice() (advice health.Problem, found bool) {
	c := w.c
	since := time.Now()
	for began := time.Now(); !c.over.Load(); time.Sleep(time.Second) {
		why := c.unusable()
		if why == "" {
			w.reach(revertedWorks)
			break
		}
		report, silent := statusOf(c.all())
		if len(silent) == 0 && slices.ContainsFunc(report.Problems, explainsFork) && w.hasCloseSnapshots() {
			w.reach("excused: snapshots within the time for saving marks led to a fork, and the status advised a new epoch")
			return health.Problem{}, false
		}
		now := adviceIn(report)
		if now.Code != advice.Code || now.Node != advice.Node || len(silent) > 0 {
			since = time.Now()
		}
		advice = now
		if advice.Code != "" && time.Since(since) >= adviceHolds {
			say("the status says: %+v", report.Problems)
			return advice, true
		}
		if time.Since(began) > adviceWithin {
			c.giveUp("%s; the nodes [%s] don't answer, and the status says: %+v", why, names(silent), report.Problems)
		}
	}
	return advice, false
}

// explainsFork reports whether a problem is a fork whose remedy names a new epoch.
func explainsFork(p health.Problem) bool {
	return (p.Code == health.CodeForked || p.Code == health.CodeChainSplit) && strings.Contains(p.Remedy, "new epoch")
}

// hasCloseSnapshots reports whether a snapshot is later than another, but needn't know that the other's node went on.
func (w *rollback) hasCloseSnapshots() bool {
	for _, older := range w.snapshots {
		for _, newer := range w.snapshots {
			if newer.taken.After(older.taken) && !newer.knowsBetter(older) {
				return true
			}
		}
	}
	return false
}

// adviceIn returns the problem that advises a recovery, or the zero value.
func adviceIn(report health.Report) health.Problem {
	for _, p := range report.Problems {
		if p.Code == health.CodeDisksReverted {
			return p
		}
	}
	return health.Problem{}
}

// recoverFrom follows the advice.
func (w *rollback) recoverFrom(advice health.Problem) {
	c := w.c
	named := slices.IndexFunc(c.all(), func(m *machine) bool { return strings.Contains(advice.Remedy, "On "+m.name+",") })
	if named < 0 || !namesRecovery(advice.Remedy) {
		c.giveUp("the advice lacks the node or the command: %+v", advice)
		return
	}
	survivor := c.all()[named]
	for _, m := range c.all() {
		m.halt()
	}
	for _, m := range c.all() {
		if survivor.logEnd().before(m.logEnd()) {
			c.giveUp("the status says to recover %s, whose log ends at %+v, but that of %s ends at %+v", survivor.name, survivor.logEnd(), m.name, m.logEnd())
			return
		}
	}
	if c.rebuildFrom(survivor) {
		w.reach(revertedRecovered)
	}
}

// rebuildFrom recovers one machine, and starts the others with empty disks. It reports whether the cluster then works. All
// machines must be down.
func (c *cluster) rebuildFrom(survivor *machine) bool {
	if err := survivor.recover(0, nil); err != nil {
		c.giveUp("the recovery of %s fails: %v", survivor.name, err)
		return false
	}
	for _, m := range c.all() {
		if m != survivor {
			m.wipe()
		}
		m.setGone(false)
		m.start()
	}
	if !c.within(adviceWithin, func() bool { return c.over.Load() || c.unusable() == "" }) {
		c.giveUp("after the recovery of %s, %s", survivor.name, c.unusable())
	}
	return !c.over.Load()
}

// unusable returns "" if all machines vote, take events, and have the same final checkpoint of them. Otherwise, it says why not.
func (c *cluster) unusable() string {
	if why := c.unmatched(); why != "" {
		return why
	}
	var lives []*life
	for _, m := range c.all() {
		if !m.takeEvents(1, time.Second) {
			return m.name + " takes no events"
		}
		lives = append(lives, m.running())
	}
	if slices.Contains(lives, nil) {
		return "a node has ended"
	}
	size := lives[len(lives)-1].node.View().Head().Size
	for _, l := range lives {
		err := l.call(10*time.Second, func(ctx context.Context) error {
			_, err := l.node.FinalCheckpoint(ctx, size, false)
			return err
		})
		if err != nil {
			return fmt.Sprintf("%s has no final checkpoint of the new events: %v", l.m.name, err)
		}
	}
	return ""
}

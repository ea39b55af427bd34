package sim

import (
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
)

// In this story, a voter hangs. Its disk starts on another machine, the successor, which takes events. Then the old process
// wakes up. The rules:
//
//   - Only the old process may lose its seat.
//   - If it reaches its successor when it wakes, it acknowledges nothing, and stops. The usual checks then apply.
//   - A sole voter may wake behind a partition, and take events. Then neither gives way, and the status reports a failure.

// The situations that a long run must reach.
const (
	voterWoke           = "a follower woke after its successor had taken events"
	leaderWoke          = "a leader woke after its successor had taken events"
	soleVoterWoke       = "a sole voter woke after its successor had taken events"
	soleVoterWokeAlone  = "a sole voter woke behind a partition, and took events too"
	soleVoterWasWriting = "a sole voter hung while it wrote an event"
)

// stopsWithin is how long the old process may run once it reaches the others.
const stopsWithin = 10 * time.Second

// wakePlan is a seed's sequence of faults.
type wakePlan struct {
	nodes  int
	leader bool
	// With restarts, the successor restarts before the old process wakes. With cutOff, that wakes behind a partition.
	restarts, cutOff bool
	// With writing, a sole voter hangs while it writes an event, which its successor therefore lacks.
	writing bool
}

// succession is the state of the story.
type succession struct {
	*story
	wakePlan
	c              *cluster
	old, successor *machine
	// told is set once the old process has stopped as a copy.
	told atomic.Bool
}

func wakeOldProcess(s *story, t *testing.T, nodes int) *Outcome {
	p := wakePlan{nodes: nodes, leader: s.oneIn(2), restarts: s.oneIn(3), cutOff: s.oneIn(4)}
	p.writing = nodes == 1 && !p.cutOff && s.oneIn(2)
	s.plan = p
	w := &succession{story: s, wakePlan: p}
	cfg := s.config(t, p.nodes, w.play)
	cfg.WriteTimeout = time.Minute // the simulation's timers go on during a pause
	cfg.unseated = w.unseated
	cfg.mayFork = p.nodes == 1 && p.cutOff
	cfg.adapt = func(l *life, cfg *node.Config) {
		// The seeds name the spare machine from the start.
		cfg.Discovery.Seeds = append(cfg.Discovery.Seeds, net.JoinHostPort(firstHost(p.nodes), peerPort))
	}
	return Run(t, cfg)
}

// unseated implements Config.unseated.
func (w *succession) unseated(m *machine, err error) {
	say("%s: %v", m.name, err)
	switch {
	case m != w.old:
		m.c.giveUp("%s has all acknowledged events, but: %v", m.name, err)
	case w.nodes == 1 && w.cutOff:
		m.c.giveUp("%s has acknowledged events that its successor lacks, but: %v", m.name, err)
	case errors.Is(err, datadir.ErrCopy):
		w.told.Store(true)
	}
}

func (w *succession) play(c *cluster) {
	w.c = c
	w.old = c.lead().m
	if w.nodes > 1 && !w.leader {
		w.old = anyOf(w.rng, c.without(w.old)...)
	}
	w.old.damages.Add(1) // it may be taken for an older disk first
	w.successor = c.addMachine()
	time.Sleep(w.upTo(time.Second))
	hung := w.old.running()
	c.tell(fault{kind: "pause"}, []*machine{w.old}, "%s hangs, and its disk starts on %s", w.old.name, w.successor.name)
	say("%s hangs, and its disk starts on %s", w.old.name, w.successor.name)
	if w.writing {
		w.beginWrite(hung)
	}
	wake := hung.hang()
	w.moveDisk(hung)
	wall := &wrong{cut: both([]*machine{w.old}, c.all())}
	if w.cutOff {
		c.net.begin(wall)
	}
	say("%s wakes", w.old.name)
	wake()
	if c.over.Load() {
		return
	}
	if w.nodes == 1 && w.cutOff {
		w.splitBrain(wall)
		return
	}
	if w.cutOff {
		time.Sleep(w.upTo(3 * time.Second))
		c.net.end(wall)
	}
	w.awaitStop(hung)
}

// beginWrite sends an event that the node's disk writes only once it wakes. The sender is patient enough for that.
func (w *succession) beginWrite(l *life) {
	l.change(func(p *faults.Plan) { p.Disk = faults.Disk{Hang: true, Stores: raftStores} })
	w.c.lives.Go(func() {
		if _, err := l.appendWithin(time.Minute, plainEvent("patient", 0)); err == nil {
			w.c.giveUp("%s has woken, and acknowledges the event that it was writing, which its successor lacks", l.m.name)
		}
	})
	time.Sleep(50 * time.Millisecond)
	w.reach(soleVoterWasWriting)
}

// moveDisk starts the successor, and lets it take events.
func (w *succession) moveDisk(hung *life) {
	c := w.c
	time.Sleep(w.upTo(2 * time.Second))
	w.successor.restore(hung.copyDisk())
	w.successor.start()
	writer := &client{c: c, id: 50, rng: c.rng(50)}
	takesEvent := func() bool {
		l := w.successor.running()
		if l == nil {
			return false
		}
		writer.at = []*life{l}
		return writer.append()
	}
	if !c.within(30*time.Second, takesEvent) {
		c.giveUp("the successor takes no events")
	}
	if w.restarts {
		w.successor.stop()
		w.successor.start()
		c.within(30*time.Second, w.successor.isReady)
	}
	time.Sleep(w.upTo(3 * time.Second))
}

// awaitStop sends events to the old process from the moment that it reaches the others.
func (w *succession) awaitStop(woken *life) {
	c := w.c
	writer := &client{c: c, id: 51, rng: c.rng(51), at: []*life{woken}}
	c.lives.Go(func() {
		for ; woken.alive(); time.Sleep(50 * time.Millisecond) {
			if writer.append() {
				c.giveUp("%s has woken, and acknowledges an event although it reaches its successor", w.old.name)
				return
			}
		}
	})
	if !c.within(stopsWithin, func() bool { return c.over.Load() || w.told.Load() }) {
		c.giveUp("%s has reached its successor for %v, and has not stopped as a copy", w.old.name, stopsWithin)
	}
	w.old.setGone(true)
	switch {
	case w.nodes == 1:
		w.reach(soleVoterWoke)
	case w.leader:
		w.reach(leaderWoke)
	default:
		w.reach(voterWoke)
	}
}

// splitBrain lets the old process take events behind a partition, and then ends that.
func (w *succession) splitBrain(wall *wrong) {
	c := w.c
	defer c.over.Store(true) // the chain has forked, so the usual checks would fail
	if !w.old.takeEvents(1, 30*time.Second) {
		c.giveUp("%s reaches no other process, but takes no events", w.old.name)
		return
	}
	c.seen.forked.Store(true)
	c.net.end(wall)
	if c.within(stopsWithin, c.over.Load) {
		return
	}
	for _, m := range c.all() {
		report, _ := statusOf([]*machine{m})
		reported := slices.ContainsFunc(report.Problems, func(p health.Problem) bool { return p.Severity == health.Failure })
		if !reported || !m.isReady() {
			c.giveUp("two sole voters have taken events; %s is ready: %v, and its status says: %+v", m.name, m.isReady(), report.Problems)
		}
	}
	w.reach(soleVoterWokeAlone)
}

// hang pauses a node until wake is called. Unlike freeze, it also stops the node's clock, which then jumps. A real process
// can notice a pause that way. The simulation can't stop its timers.
func (l *life) hang() (wake func()) {
	c := l.m.c
	thaw := make(chan struct{})
	l.frozen.Store(&thaw)
	cut := &wrong{cut: both([]*machine{l.m}, c.all())}
	c.net.begin(cut)
	l.change(func(p *faults.Plan) { p.Disk = faults.Disk{Hang: true, Stores: raftStores} })
	began := time.Now()
	releaseClock := c.every(50*time.Millisecond, func() {
		l.change(func(p *faults.Plan) { p.Clock.Offset = faults.Duration(-time.Since(began)) })
	})
	return func() {
		releaseClock()
		l.change(func(p *faults.Plan) { *p = faults.Plan{} })
		c.net.end(cut)
		l.frozen.Store(nil)
		close(thaw)
	}
}

package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/node"
)

// In this story, all disks of a cluster are cloned. The clone runs behind a partition, and then reaches production. The rules:
//
//   - Production keeps its disks and its network, so all its nodes keep serving. None of them ends, or loses its seat.
//   - Production passes the usual checks: it loses no acknowledged event, and gains none of the clone's.
//   - A cloned sole voter has acknowledged events that production lacks, so it doesn't give way either.

// The situations that a long run must reach.
const (
	cloneWasLonger  = "a clone with a longer log than production reached it"
	cloneWasShorter = "a clone with a shorter log than production reached it"
	cloneConnected  = "a clone connected to production"
	cloneMetRestart = "a production node started while a clone reached it"
	soleVotersMet   = "a sole voter met its clone"
)

const (
	// cloneStays is how long the clone reaches production. It exceeds servesWithin, so that an outage shows.
	cloneStays = 10 * time.Second
	// servesWithin is how long a running node of production may fail to serve. It allows for a restart and some elections.
	servesWithin = 8 * time.Second
)

// clonePlan is a seed's sequence of faults.
type clonePlan struct {
	nodes int
	// staggered copies the disks at different moments. With busy, the clone takes more events than production.
	staggered, busy bool
	// A node of either side may restart behind the partition.
	productionRestarts, cloneRestarts bool
	// visitors is the number of clones that reach production. They may restart for that, and then use production's seeds.
	visitors              int
	rebooted, sharesSeeds bool
	// meetsRestart restarts a node of production during the visit.
	meetsRestart bool
}

// staging is the state of the story.
type staging struct {
	*story
	clonePlan
	production, clone *cluster
	// visiting has the clones that reach production, once they do.
	visiting atomic.Pointer[[]*machine]
	// resting is the machine of production that the story restarts, or nil.
	resting atomic.Pointer[machine]
}

func cloneCluster(s *story, t *testing.T, nodes int) *Outcome {
	p := clonePlan{
		nodes: nodes, staggered: s.oneIn(5), busy: s.oneIn(2), productionRestarts: s.oneIn(3), cloneRestarts: s.oneIn(3),
		rebooted: !s.oneIn(3), sharesSeeds: !s.oneIn(3), meetsRestart: s.oneIn(2),
	}
	p.visitors = anyOf(s.rng, 1, 1+s.rng.IntN(p.nodes), p.nodes)
	s.plan = p
	w := &staging{story: s, clonePlan: p}
	cfg := s.config(t, p.nodes, w.play)
	cfg.Silence = servesWithin
	cfg.unseated = func(m *machine, err error) { m.c.giveUp("%s of production loses its seat: %v", m.name, err) }
	return Run(t, cfg)
}

func (w *staging) play(c *cluster) {
	w.production = c
	w.addClone()
	defer w.clone.stopAll()
	wall := &wrong{cut: both(c.all(), w.clone.all())}
	c.net.begin(wall)
	w.copyDisks()
	stopWatching := w.watchProduction()
	defer stopWatching()
	w.growApart()

	clones := w.clone.all()
	w.rng.Shuffle(len(clones), func(i, j int) { clones[i], clones[j] = clones[j], clones[i] })
	visitors, others := clones[:w.visitors], clones[w.visitors:]
	w.compareLogs(visitors[0])
	c.tell(fault{kind: "clone"}, nil, "the clones of %s reach production", names(visitors))
	c.net.begin(&wrong{cut: both(c.all(), others)})
	c.net.end(wall)
	w.visiting.Store(&visitors)
	w.visit(visitors)
}

// addClone adds the clone's machines to production's network. They have the same names, and other addresses.
func (w *staging) addClone() {
	c := w.production
	cfg := c.cfg
	cfg.Dir += "/clone"
	cfg.adapt = w.configureClone
	cfg.mayEnd = func(error) bool { return true }
	cfg.unseated = func(m *machine, err error) {
		say("the clone of %s: %v", m.name, err)
		if w.nodes == 1 {
			c.giveUp("the cloned sole voter has acknowledged events that production lacks, but: %v", err)
		}
	}
	w.clone = &cluster{
		cfg: cfg, dir: cfg.Dir, file: c.file, timing: c.timing, net: c.net, began: c.began, still: c.still,
		log: c.log, seen: newSeen(), shapes: shapes{kinds: map[string]string{}},
	}
	for range w.nodes {
		w.clone.addMachine()
	}
}

// configureClone implements Config.adapt.
func (w *staging) configureClone(l *life, cfg *node.Config) {
	cfg.Logger = cfg.Logger.With("clone", true)
	cfg.Discovery.Seeds = peerAddrs(w.clone.all()...)
	if visitors := w.visiting.Load(); w.sharesSeeds && visitors != nil && slices.Contains(*visitors, l.m) {
		cfg.Discovery.Seeds = peerAddrs(w.production.all()...)
	}
}

func (w *staging) copyDisks() {
	clones := w.clone.all()
	for i, m := range w.production.all() {
		clones[i].restore(m.running().copyDisk())
		if w.staggered {
			time.Sleep(w.upTo(2 * time.Second))
		}
	}
}

// growApart lets both sides take events.
func (w *staging) growApart() {
	clones := w.clone.all()
	for _, m := range clones {
		m.start()
	}
	events := 1
	if w.busy {
		events = 60
	}
	// Disks from different moments may not form a cluster. Production must withstand them all the same.
	if !anyOf(w.rng, clones...).takeEvents(events, 10*time.Second) && !w.staggered {
		w.production.giveUp("the clone takes no events behind the partition")
	}
	if w.productionRestarts {
		w.restartProduction()
	}
	if w.cloneRestarts {
		w.reboot(anyOf(w.rng, clones...), 0)
	}
	time.Sleep(time.Second + w.upTo(3*time.Second))
}

func (w *staging) compareLogs(visitor *machine) {
	original := anyOf(w.rng, w.production.all()...)
	if visitor.logEnd().index > original.logEnd().index {
		w.reach(cloneWasLonger)
	} else {
		w.reach(cloneWasShorter)
	}
}

// visit restarts nodes on both sides, while the clone reaches production.
func (w *staging) visit(visitors []*machine) {
	var reboots sync.WaitGroup
	defer reboots.Wait()
	for _, m := range visitors {
		after := w.upTo(2 * time.Second)
		if w.rebooted {
			reboots.Go(func() {
				time.Sleep(after)
				m.stop()
				m.start()
			})
		}
	}
	if w.meetsRestart {
		time.Sleep(w.upTo(2 * time.Second))
		w.restartProduction()
		w.reach(cloneMetRestart)
	}
	w.production.within(cloneStays, w.production.over.Load)
	if !w.production.net.hasDialled(visitors, w.production.all()) {
		return
	}
	w.reach(cloneConnected)
	if w.nodes == 1 {
		w.reach(soleVotersMet)
	}
}

// restartProduction restarts one of its nodes. That may be down for longer than a challenge takes.
func (w *staging) restartProduction() {
	m := anyOf(w.rng, w.production.all()...)
	w.resting.Store(m)
	defer w.resting.Store(nil)
	w.reboot(m, w.upTo(3*time.Second))
}

// reboot stops or crashes a node, and starts it again.
func (w *staging) reboot(m *machine, down time.Duration) {
	say("%s at %s is down for %v", m.name, m.host, down)
	if l := m.running(); l != nil && w.oneIn(2) {
		m.crash(l)
	}
	m.stop()
	time.Sleep(down)
	m.start()
}

// watchProduction checks that each node serves linearizable reads, which need a commit, until stop is called.
func (w *staging) watchProduction() (stop func()) {
	c := w.production
	ctx, cancel := context.WithCancel(context.Background())
	var watchers sync.WaitGroup
	for _, m := range c.all() {
		watchers.Go(func() {
			if why := w.watchNode(ctx, m); why != "" {
				c.giveUp("%s of production %s", m.name, why)
			}
		})
	}
	return func() {
		cancel()
		watchers.Wait()
	}
}

// watchNode returns what is wrong with a node, or "" once ctx has ended.
func (w *staging) watchNode(ctx context.Context, m *machine) string {
	served := time.Now()
	for ; ctx.Err() == nil && !m.c.over.Load(); time.Sleep(time.Second) {
		l := m.running()
		switch {
		case w.resting.Load() == m:
			served = time.Now()
		case l == nil:
			return "has ended"
		case l.node.Ready() == nil && m.c.serves(ctx, l):
			served = time.Now()
		case time.Since(served) > servesWithin:
			return fmt.Sprintf("has not served for %v", time.Since(served))
		}
	}
	return ""
}

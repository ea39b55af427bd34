package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/nodeapi"
)

// fault is one injected fault. Everything but the leader's identity is drawn before the cluster
// runs, so a seed always has the same schedule.
type fault struct {
	after time.Duration // since the previous fault
	kind  string
	// nodes is a permutation of the machines. The fault affects the first count of them.
	nodes []int
	count int
	// length is how long the fault lasts, and degree how severe it is, from 0 to 1.
	length time.Duration
	degree float64
	point  faults.Point
}

// longest is the maximum length of a fault. healed is the kind that records the end of all faults.
const (
	longest = 40 * time.Second
	healed  = "heal"
)

// kinds lists the kinds of faults with their relative frequencies.
var kinds = []struct {
	name   string
	weight int
	do     func(*cluster, fault)
}{
	{"partition", 10, (*cluster).partition},
	{"pair", 8, (*cluster).pair},
	{"oneway", 8, (*cluster).oneWay},
	{"isolate-leader", 10, (*cluster).isolateLeader},
	{"delay", 6, (*cluster).delay},
	{"flap", 3, (*cluster).flap},
	{"crash", 10, (*cluster).crashSome},
	{"crash-leader", 8, (*cluster).crashLeader},
	{"crash-all", 2, (*cluster).crashAll},
	{"crash-point", 10, (*cluster).crashPoint},
	{"restart", 4, (*cluster).restart},
	{"move", 6, (*cluster).move},
	{"pause", 8, (*cluster).pause},
	{"slow-disk", 6, (*cluster).slowDisk},
	{"hung-disk", 4, (*cluster).hungDisk},
	{"bad-disk", 4, (*cluster).badDisk},
	{"clock", 6, (*cluster).clock},
	{"transfer", 8, (*cluster).transfer},
	{"behind", 5, (*cluster).behind},
	{"replace", 2, (*cluster).replace},
	{"lost-disk", 2, (*cluster).loseDisk},
	{corrupted, 0, (*cluster).corrupt}, // it has a schedule of its own
	{outage, 0, (*cluster).outage},     // so has this
}

// Kinds returns the names of all kinds of faults.
func Kinds() []string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = k.name
	}
	return names
}

// drawFault draws a fault without a kind.
func (c *cluster) drawFault(rng *rand.Rand, pace time.Duration) fault {
	return fault{
		after: time.Duration(rng.ExpFloat64() * float64(pace)), nodes: rng.Perm(size), count: 1 + rng.IntN(size-1),
		length: min(time.Duration(rng.ExpFloat64()*float64(8*time.Second)), longest, c.cfg.Length), degree: rng.Float64(),
		point: faults.Points()[rng.IntN(len(faults.Points()))],
	}
}

// damages draws the damage of the configured seed. It is independent of the other faults, so a seed has
// the same ones with and without it. A planted bug must be found without its help.
func (c *cluster) damages() (all []fault) {
	rng := rand.New(rand.NewPCG(c.cfg.Seed, 3))
	for at := time.Duration(0); c.wants(corrupted) && c.cfg.Bug == ""; {
		f := c.drawFault(rng, 8*c.cfg.Pace)
		f.kind = corrupted
		at += f.after
		if at > c.cfg.Length {
			break
		}
		all = append(all, f)
	}
	return all
}

// schedule draws the other faults of the configured seed.
func (c *cluster) schedule() []fault {
	rng := rand.New(rand.NewPCG(c.cfg.Seed, 2))
	total := 0
	for _, k := range kinds {
		if c.wants(k.name) {
			total += cmp.Or(c.cfg.weights[k.name], k.weight)
		}
	}
	var all []fault
	for at := time.Duration(0); total > 0; {
		f := c.drawFault(rng, c.cfg.Pace)
		draw := rng.IntN(total)
		for _, k := range kinds {
			if !c.wants(k.name) {
				continue
			}
			draw -= cmp.Or(c.cfg.weights[k.name], k.weight)
			if draw < 0 {
				f.kind = k.name
				break
			}
		}
		at += f.after
		if at > c.cfg.Length {
			break
		}
		all = append(all, f)
	}
	return all
}

func (c *cluster) wants(kind string) bool {
	return c.cfg.Kinds == nil || slices.Contains(c.cfg.Kinds, kind)
}

// sufferSeeded injects all faults of the configured seed.
func (c *cluster) sufferSeeded() {
	var damage sync.WaitGroup
	damage.Go(func() { c.suffer(c.damages()) })
	damage.Go(func() { c.suffer(c.outages()) })
	c.suffer(c.schedule())
	damage.Wait()
}

// suffer injects the faults, which may overlap. It returns once all are over.
func (c *cluster) suffer(all []fault) {
	var running sync.WaitGroup
	for _, f := range all {
		time.Sleep(f.after)
		for _, k := range kinds {
			if k.name == f.kind {
				running.Go(func() { k.do(c, f) })
			}
		}
	}
	running.Wait()
}

// heal ends all remaining faults, and starts the nodes that are down.
func (c *cluster) heal() {
	c.rec.Fault(history.Fault{Kind: healed, Text: "everything is mended"})
	for _, m := range c.all() {
		if l := m.running(); l != nil {
			l.change(func(p *faults.Plan) { *p = faults.Plan{} })
		}
		m.start()
	}
}

// start starts a machine's node if it is down. If the node can't repair its damage yet, start tries
// again later, as a supervisor does.
func (m *machine) start() {
	switch err := m.boot(); {
	case errors.Is(err, datadir.ErrDamaged):
		m.expectDamage(fmt.Sprint("refuses to start: ", err))
		m.c.seen.add("repairs without a quorum")
		m.mu.Lock()
		m.last = err.Error()
		m.mu.Unlock()
		m.c.lives.Go(func() {
			time.Sleep(3 * time.Second)
			m.start()
		})
	case errors.Is(err, datadir.ErrCopy): // boot has reported it
	case err != nil:
		m.c.problem("%v", err)
	}
}

// tell records a fault.
func (c *cluster) tell(f fault, ms []*machine, format string, args ...any) {
	var names []string
	for _, m := range ms {
		names = append(names, m.name)
	}
	text := fmt.Sprintf(format, args...)
	timeline.Info(text, "on", "faults", "kind", f.kind)
	c.rec.Fault(history.Fault{Kind: f.kind, Text: text, Nodes: names})
	c.keepTrust()
}

func names(ms []*machine) string {
	var out []string
	for _, m := range ms {
		out = append(out, m.name)
	}
	return strings.Join(out, ", ")
}

// chosen returns the machines that a fault affects, and the remaining ones.
func (c *cluster) chosen(f fault) (these, others []*machine) {
	members := c.members()
	for i, at := range f.nodes {
		switch {
		case at >= len(members):
		case i < f.count:
			these = append(these, members[at])
		default:
			others = append(others, members[at])
		}
	}
	return these, others
}

// leading returns the machine whose node leads the newest term, or nil.
func (c *cluster) leading() *machine {
	var best *machine
	term := uint64(0)
	for _, m := range c.all() {
		l := m.running()
		if l == nil {
			continue
		}
		s, err := l.node.Status(context.Background())
		if err == nil && s.State == "Leader" && s.Term >= term {
			best = m
			term = s.Term
		}
	}
	return best
}

// one returns the machine for a fault that affects a single one: the leader in half of the cases.
func (c *cluster) one(f fault) *machine {
	if f.count%2 == 0 {
		if m := c.leading(); m != nil {
			return m
		}
	}
	return c.other(f)
}

// other returns the machine for a fault that affects a single one, whether or not it leads.
func (c *cluster) other(f fault) *machine {
	members := c.members()
	return members[f.nodes[0]%len(members)]
}

// during applies a network fault for the fault's length.
func (c *cluster) during(f fault, w *wrong) {
	c.net.begin(w)
	time.Sleep(f.length)
	c.net.end(w)
}

// between returns the one-way links from one group to another.
func between(from, to []*machine) map[way]bool {
	ways := make(map[way]bool)
	for _, a := range from {
		for _, b := range to {
			if a != b {
				ways[way{a.at, b.at}] = true
			}
		}
	}
	return ways
}

func both(a, b []*machine) map[way]bool {
	ways := between(a, b)
	for w := range between(b, a) {
		ways[w] = true
	}
	return ways
}

// partition separates two groups from each other.
func (c *cluster) partition(f fault) {
	these, others := c.chosen(f)
	c.tell(f, these, "%s cut from %s for %v", names(these), names(others), f.length)
	c.during(f, &wrong{cut: both(these, others)})
}

// pair cuts the link between two nodes. The other nodes still reach both.
func (c *cluster) pair(f fault) {
	f.count = 2
	these, _ := c.chosen(f)
	c.tell(f, these, "%s cut from each other for %v", names(these), f.length)
	c.during(f, &wrong{cut: both(these, these)})
}

// oneWay drops everything that one group sends to another.
func (c *cluster) oneWay(f fault) {
	these, others := c.chosen(f)
	c.tell(f, these, "nothing from %s comes to %s for %v", names(these), names(others), f.length)
	c.during(f, &wrong{cut: between(these, others)})
}

func (c *cluster) without(m *machine) []*machine {
	return slices.DeleteFunc(c.members(), func(o *machine) bool { return o == m })
}

// isolateLeader cuts the leader off from all other nodes, in one direction or both.
func (c *cluster) isolateLeader(f fault) {
	m := c.leading()
	if m == nil {
		m = c.one(f)
	}
	one := []*machine{m}
	rest := c.without(m)
	switch {
	case f.degree < 0.6:
		c.tell(f, one, "%s cut from all for %v", m.name, f.length)
		c.during(f, &wrong{cut: both(one, rest)})
	case f.degree < 0.8:
		c.tell(f, one, "nothing from %s comes to anybody for %v", m.name, f.length)
		c.during(f, &wrong{cut: between(one, rest)})
	default:
		c.tell(f, one, "nothing comes to %s for %v", m.name, f.length)
		c.during(f, &wrong{cut: between(rest, one)})
	}
}

// delay delays everything that some nodes send.
func (c *cluster) delay(f fault) {
	these, _ := c.chosen(f)
	d := time.Duration(f.degree * f.degree * float64(1500*time.Millisecond))
	w := &wrong{delay: make(map[way]time.Duration), drop: int(30 * f.degree)}
	for at := range between(these, c.members()) {
		w.delay[at] = d
	}
	c.tell(f, these, "what %s send takes %v, and %d %% of gossip is lost, for %v", names(these), d, w.drop, f.length)
	c.during(f, w)
}

// flap cuts the link from one node to another again and again.
func (c *cluster) flap(f fault) {
	m := c.one(f)
	rest := c.without(m)
	other := rest[f.nodes[1]%len(rest)]
	c.tell(f, []*machine{m, other}, "the way from %s to %s comes and goes for %v", m.name, other.name, f.length)
	w := &wrong{cut: between([]*machine{m}, []*machine{other})}
	for end := time.Now().Add(f.length); time.Now().Before(end); {
		c.net.begin(w)
		time.Sleep(time.Duration(200+1500*f.degree) * time.Millisecond)
		c.net.end(w)
		time.Sleep(time.Duration(200+500*f.degree) * time.Millisecond)
	}
}

// crashFor crashes nodes, and restarts them after a while.
func (c *cluster) crashFor(f fault, ms []*machine, down time.Duration) {
	c.tell(f, ms, "%s crashed, for %v", names(ms), down)
	for _, m := range ms {
		if l := m.running(); l != nil {
			m.crash(l)
		}
	}
	time.Sleep(down)
	for _, m := range ms {
		m.start()
	}
}

// down returns how long a crashed node stays down: sometimes only as long as a supervisor takes to
// restart it, and sometimes so long that raft's log has moved on.
func (f fault) down() time.Duration {
	if f.degree < 0.3 {
		return time.Duration(f.degree * float64(time.Second))
	}
	return f.length
}

func (c *cluster) crashSome(f fault) {
	f.count = 1 + f.count/3
	these, _ := c.chosen(f)
	c.crashFor(f, these, f.down())
}

func (c *cluster) crashLeader(f fault) {
	m := c.leading()
	if m == nil {
		m = c.one(f)
	}
	c.crashFor(f, []*machine{m}, f.down())
}

func (c *cluster) crashAll(f fault) { c.crashFor(f, c.members(), f.down()) }

// crashPoint crashes a node when it reaches a certain point in the code.
func (c *cluster) crashPoint(f fault) {
	m := c.one(f)
	l := m.running()
	if l == nil {
		return
	}
	after := int(5 * f.degree)
	c.tell(f, []*machine{m}, "%s crashes %s, the %dth time", m.name, f.point, after+1)
	l.change(func(p *faults.Plan) { p.Crash = faults.Crash{Point: f.point, After: after} })
	limit := time.NewTimer(10 * time.Second)
	defer limit.Stop()
	select {
	case <-l.over:
		time.Sleep(f.down())
		m.start()
	case <-limit.C:
		l.change(func(p *faults.Plan) { p.Crash = faults.Crash{} })
	}
}

// restart stops a node gracefully and starts it again.
func (c *cluster) restart(f fault) {
	m := c.one(f)
	c.tell(f, []*machine{m}, "%s restarted, after %v", m.name, f.down())
	m.stop()
	time.Sleep(f.down())
	m.start()
}

// move stops or crashes a node, and starts it at another address. That may be one that another node had.
func (c *cluster) move(f fault) {
	m := c.one(f)
	c.tell(f, []*machine{m}, "%s moves to another address, after %v", m.name, f.down())
	if l := m.running(); l != nil && f.nodes[1]%2 == 0 {
		m.crash(l)
	}
	m.stop()
	m.booting <- struct{}{}
	if m.running() == nil { // another fault may have started it
		m.host = c.net.move(m.at, f.nodes[2]%2 == 0)
		c.seen.add("nodes moved")
	}
	<-m.booting
	time.Sleep(f.down())
	m.start()
}

// pause simulates SIGSTOP as other nodes see it: the node neither sends nor receives, its disk does
// nothing, and its callers wait. Its own clocks go on.
func (c *cluster) pause(f fault) {
	if l := c.one(f).running(); l != nil {
		c.freeze(f, l)
	}
}

func (c *cluster) freeze(f fault, l *life) {
	m := l.m
	f.length = min(f.length, writeTimeout-200*time.Millisecond)
	c.tell(f, []*machine{m}, "%s paused for %v", m.name, f.length)
	thaw := make(chan struct{})
	if !l.frozen.CompareAndSwap(nil, &thaw) {
		return
	}
	l.change(func(p *faults.Plan) { p.Disk = faults.Disk{Hang: true, Stores: raftStores} })
	c.during(f, &wrong{cut: both([]*machine{m}, c.without(m))})
	l.change(func(p *faults.Plan) { p.Disk = faults.Disk{} })
	l.frozen.Store(nil)
	close(thaw)
}

// raftStores are the stores whose writers hold no lock while they wait. In a bubble, a goroutine
// that waits for a lock keeps time from passing.
var raftStores = []faults.Store{faults.RaftLog, faults.RaftVote}

// disk injects a disk fault for the fault's length. If the node ends because of it, disk starts it
// again afterwards.
func (c *cluster) disk(f fault, d faults.Disk, what string) {
	m := c.one(f)
	l := m.running()
	if l == nil {
		return
	}
	c.tell(f, []*machine{m}, "the disk of %s %s for %v", m.name, what, f.length)
	l.change(func(p *faults.Plan) { p.Disk = d })
	timer := time.NewTimer(f.length)
	defer timer.Stop()
	select {
	case <-timer.C:
		l.change(func(p *faults.Plan) { p.Disk = faults.Disk{} })
	case <-l.over:
		time.Sleep(f.down())
	}
	m.start()
}

func (c *cluster) slowDisk(f fault) {
	slow := time.Duration(f.degree * float64(800*time.Millisecond))
	c.disk(f, faults.Disk{Slow: faults.Duration(slow), Stores: raftStores}, fmt.Sprintf("takes %v for each write", slow))
}

// hungDisk hangs a disk. If that lasts long enough, the node ends itself.
func (c *cluster) hungDisk(f fault) {
	c.disk(f, faults.Disk{Hang: true, Stores: raftStores}, "hangs")
}

func (c *cluster) badDisk(f fault) {
	d := faults.Disk{Error: "EIO", Stores: raftStores[f.nodes[1]%2:][:1]}
	if f.degree < 0.5 {
		d.Error = "ENOSPC"
	}
	c.disk(f, d, "fails with "+d.Error)
}

// clock sets a node's clock wrong until the node restarts or the run ends. Most clocks stay right,
// since a cluster knows the time from its own clocks alone.
func (c *cluster) clock(f fault) {
	m := c.one(f)
	l := m.running()
	wrong := 1
	for _, o := range c.without(m) {
		if other := o.running(); other != nil && other.node.Faults().Plan().Clock != (faults.Clock{}) {
			wrong++
		}
	}
	if l == nil || 2*wrong >= len(c.members()) {
		return
	}
	offset := time.Duration((f.degree - 0.5) * float64(2*time.Hour))
	c.tell(f, []*machine{m}, "the clock of %s is off by %v", m.name, offset)
	l.change(func(p *faults.Plan) { p.Clock = faults.Clock{Offset: faults.Duration(offset)} })
}

// transfer transfers leadership to a certain node, or to one that raft chooses.
func (c *cluster) transfer(f fault) {
	m := c.leading()
	if m == nil {
		return
	}
	l := m.running()
	to := c.other(f)
	id := ""
	if t := to.running(); t != nil && to != m && f.degree < 0.7 {
		id = t.node.NodeID()
	}
	if l == nil {
		return
	}
	c.tell(f, []*machine{m}, "leadership handed over by %s", m.name)
	_ = l.node.Transfer(context.Background(), nodeapi.Caller{}, id) // may fail because of other faults
}

// behind disconnects or crashes a node while the others append so much that raft's log drops
// entries which the node lacks. It then has to catch up from a snapshot. Sometimes it crashes while
// it does.
func (c *cluster) behind(f fault) {
	m := c.other(f)
	one := []*machine{m}
	c.tell(f, one, "%s is away while %d events are appended", m.name, burstSize)
	w := &wrong{cut: both(one, c.without(m))}
	if f.count%2 == 0 {
		if l := m.running(); l != nil {
			m.crash(l)
		}
	} else {
		c.net.begin(w)
	}
	c.burst(f)
	time.Sleep(3 * time.Second) // the others check every 2 s whether a snapshot is due
	c.net.end(w)
	m.start()
	if f.degree < 0.5 {
		time.Sleep(time.Duration(f.degree * float64(3*time.Second)))
		if l := m.running(); l != nil {
			m.crash(l)
		}
		m.start()
	}
}

// mostReplaced limits how many nodes one run replaces.
const mostReplaced = 3

// replace removes a node from the cluster, and lets a new one join.
func (c *cluster) replace(f fault) {
	c.mu.Lock()
	full := len(c.machines) >= size+mostReplaced
	c.mu.Unlock()
	if _, ok := c.keyed(); full || !ok || c.patient.Load() != nil {
		return
	}
	m := c.other(f)
	l := m.running()
	rest := c.without(m)
	by := rest[f.nodes[1]%len(rest)].running()
	if l == nil || by == nil {
		return
	}
	fresh := c.addMachine()
	fresh.standby = m.standby
	m.replaced.Store(true)
	c.tell(f, []*machine{m, fresh}, "%s removed by %s, and %s joins", m.name, by.m.name, fresh.name)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	err := by.call(20*time.Second, func(inner context.Context) error {
		return by.node.Remove(inner, c.caller(theOperator), l.node.NodeID())
	})
	if err == nil {
		select { // the removed node ends itself
		case <-l.done:
		case <-ctx.Done():
		}
	}
	fresh.start()
}

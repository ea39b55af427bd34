package sim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/node/datadir"
)

// This file checks twins: two disks with one identity, the original and its copy. It knows nothing of the nodes' marks. It
// watches links, votes, leaders and entries, and works out what each peer could have known.

// The situations that a run counts. A long run must reach most of them.
const (
	cloneTold     = "the clone was told"
	originalTold  = "the clone took the seat, and the original was told"
	olderRejoined = "an older disk rejoined under a new ID"
	olderKeptOut  = "an older disk reached a peer that knew better"
	forkExcused   = "excused: the chain forked before any twin was stopped, through peers that could not know"
	misledExcused = "excused: a peer heard a deposed leader, and stopped only the twin with the newer entries"
	readsExcused  = "excused: there were two quorums without a fork, so reads before the first stop may be stale"
)

const (
	// A peer must have heard of a twin's progress after heardWithin, if their link has been up for connectWithin. It must have
	// saved that after savedWithin.
	connectWithin, heardWithin, savedWithin = 1500 * time.Millisecond, 500 * time.Millisecond, 2500 * time.Millisecond
	// toldWithin is how long a peer may reach both twins.
	toldWithin = 6 * time.Second
	// lookEvery is the interval at which the checker looks at the cluster.
	lookEvery = 100 * time.Millisecond
)

// twins is the state of one seed.
type twins struct {
	twinPlan
	c  *cluster
	id string

	mu    sync.Mutex // guards the fields below, and those of twins and peers; never held while time passes
	twin  [2]*twin
	peers []*peer
	// image is the end of the copied log.
	image logPosition
	// barred is set once an exposed peer has reached the original, which may then have lost its seat.
	barred bool
	// stood has the twins that were candidates in a term. met has the dealings that were checked.
	stood map[uint64][2]bool
	met   map[dealing]bool
	// hashes has the first version of each entry. forked is when a second version appeared, and firstOut when a twin first lost its seat.
	hashes           map[uint64]chain.Hash
	forked, firstOut time.Duration
	// logged has the first version of each entry of Raft's log, by index and term, and with term 0 once it is committed. diverged
	// is when a second one appeared. There were two quorums by then, although the chain may show that only later.
	logged   map[[2]uint64]*raft.Log
	diverged time.Duration
	// copyCounted is when a peer first counted the copy, and split is set once the committed logs differ.
	copyCounted time.Duration
	split       bool
	// misled is set if a peer heard a deposed leader when the first twin lost its seat.
	misled bool
	// judged is set after the last look at a cluster that has forked. played is set once the plan has ended.
	judged, played bool
	reached        map[string]bool
	problems       []string
}

type twin struct {
	m *machine
	// active is set while the machine has this twin's disk.
	active, told, older, retired bool
	size                         uint64
}

// peer is another voter.
type peer struct {
	m  *machine
	id string
	// exposed is set once it has reached the copy, but not the original. Only then may it count the copy.
	exposed bool
	of      [2]contact
	// both is since when it reaches both twins, or zero.
	both time.Time
}

// contact is what a peer has had to do with a twin.
type contact struct {
	counted bool
	// since is when the current contact began, and grew when the twin first went beyond the copied disk during that contact.
	since, grew time.Time
	// heard is the peer's life that knows of this progress. With saved, later lives know too.
	heard *life
	saved bool
}

func (k *contact) knows(l *life) bool { return k.saved || l != nil && k.heard == l }

// dealing is a vote between a peer and a twin, or that one follows the other.
type dealing struct {
	peer *peer
	twin int
	term uint64
	vote bool
}

func newTwins(plan twinPlan) *twins {
	return &twins{
		twinPlan: plan, twin: [2]*twin{{}, {}},
		stood: map[uint64][2]bool{}, met: map[dealing]bool{}, hashes: map[uint64]chain.Hash{}, reached: map[string]bool{},
		logged: map[[2]uint64]*raft.Log{},
	}
}

func (w *twins) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// blame notes a problem, and ends the seed. The caller holds w.mu.
func (w *twins) blame(format string, args ...any) {
	w.problems = append(w.problems, fmt.Sprintf("%v: %s", w.c.now(), fmt.Sprintf(format, args...)))
	w.c.over.Store(true)
}

func (w *twins) fail(format string, args ...any) { w.locked(func() { w.blame(format, args...) }) }

// reach notes a situation, and reports whether it was reached before.
func (w *twins) reach(what string) (before bool) {
	w.locked(func() { before, w.reached[what] = w.reached[what], true })
	return before
}

func (w *twins) isTold(tw *twin) (told bool) {
	w.locked(func() { told = tw.told })
	return told
}

// watch looks at the cluster until stop is called.
func (w *twins) watch(c *cluster, original *machine, peers []*machine) (stop func()) {
	w.locked(func() {
		w.c, w.id, w.twin[0].m, w.twin[0].active = c, original.running().node.NodeID(), original, true
		for _, m := range peers {
			w.peers = append(w.peers, &peer{m: m, id: m.running().node.NodeID(), of: [2]contact{{counted: true}}})
		}
	})
	ctx, stop := context.WithCancel(context.Background())
	c.lives.Go(func() {
		for ; ctx.Err() == nil && !c.over.Load(); time.Sleep(lookEvery) {
			w.look()
		}
	})
	return stop
}

// copied notes the disk from which the second twin will start. The vote on that disk isn't the second twin's doing.
func (w *twins) copied(d *disk) {
	w.locked(func() {
		w.image = d.log.end()
		term, _ := d.vote.cast()
		for _, p := range w.peers {
			w.met[dealing{p, 1, term, true}] = true
		}
	})
}

// begin gives a machine the second twin's disk.
func (w *twins) begin(m *machine, image diskCopy) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m.restore(image)
	w.twin[0].active, w.twin[1].m, w.twin[1].active = m != w.twin[0].m, m, true
}

// lifeOf returns the process that runs with a twin's disk and the shared identity, or nil.
func (w *twins) lifeOf(tw *twin) *life {
	if !tw.active {
		return nil
	}
	if l := tw.m.running(); l != nil && l.node.NodeID() == w.id {
		return l
	}
	return nil
}

// holders counts those processes.
func (w *twins) holders() (n int) {
	w.locked(func() {
		for _, tw := range w.twin {
			if w.lifeOf(tw) != nil {
				n++
			}
		}
	})
	return n
}

// standing is a node's place in Raft.
type standing struct {
	life                 *life
	term, voteTerm, size uint64
	commit               uint64
	leader               string
	candidate            []byte
	// barred is set if the process serves only its status, and so doesn't claim the seat.
	barred bool
	// forked is set if the process has stopped as forked.
	forked bool
}

func standingOf(m *machine, l *life) (s standing) {
	m.mu.Lock()
	s.voteTerm, s.candidate = m.disk.vote.cast()
	m.mu.Unlock()
	s.life = l
	if l != nil {
		status, _ := l.node.Status(context.Background()) // a node that is ending has no leader
		s.term, s.leader, s.size, s.commit = status.Term, status.Leader, status.Head.Size, status.CommitIndex
		s.barred = status.Storage != nil && status.Storage.Bar != nil
		s.forked = status.Storage != nil && status.Storage.Forked != ""
	}
	return s
}

func (s standing) votedFor(id string) bool { return bytes.Contains(s.candidate, []byte(id)) }

// look updates what the peers know, and checks their dealings with the twins.
func (w *twins) look() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.judged {
		return
	}
	w.checkStopped()
	w.judged = w.forked > 0
	var now [2]standing
	var grew [2]bool
	for i, tw := range w.twin {
		if !tw.active {
			continue
		}
		now[i] = standingOf(tw.m, w.lifeOf(tw))
		w.compareLog(now[i])
		if now[i].barred && now[i].term > 0 {
			w.blame("%s is barred, but runs Raft", tw.m.name)
		}
		grew[i], tw.size = now[i].size > tw.size && w.image.index > 0 && now[i].commit > w.image.index, max(tw.size, now[i].size)
		stood := w.stood[now[i].voteTerm]
		if now[i].votedFor(w.id) {
			stood[i] = true
			w.stood[now[i].voteTerm] = stood
		}
	}
	for _, p := range w.peers {
		own := standingOf(p.m, p.m.running())
		w.compareLog(own)
		var reaches [2]bool
		for i, s := range now {
			reaches[i] = own.life != nil && s.life != nil && !s.barred && w.c.net.linked(p.m, w.twin[i].m)
			p.of[i].update(own.life, reaches[i], grew[i])
		}
		p.exposed = p.exposed || reaches[1] && !reaches[0]
		w.barred = w.barred || p.exposed && reaches[0]
		if reaches[1] && p.of[0].knows(own.life) || reaches[0] && p.of[1].knows(own.life) {
			w.reached[olderKeptOut] = true
		}
		switch {
		case !reaches[0] || !reaches[1]:
			p.both = time.Time{}
		case p.both.IsZero():
			p.both = time.Now()
		case time.Since(p.both) > toldWithin:
			w.blame("%s has reached both twins for %v, and neither has stopped", p.m.name, toldWithin)
		}
		// If both twins stood in a term, a vote doesn't say for which. A peer that reaches only the copy has voted for that,
		// unless it was seen to cast this vote for the original, and knows better.
		ambiguous := own.votedFor(w.id) && w.stood[own.voteTerm] == [2]bool{true, true}
		forOriginal := w.met[dealing{p, 0, own.voteTerm, true}] && p.of[0].knows(own.life)
		if w.forked > 0 && ambiguous && !forOriginal && reaches[1] && !reaches[0] {
			w.check(true, dealing{p, 1, own.voteTerm, true}, own.life)
		}
		for i, s := range now {
			only := func(term uint64) bool { return w.stood[term][i] && !w.stood[term][1-i] }
			w.check(s.votedFor(p.id), dealing{p, i, s.voteTerm, true}, own.life)
			w.check(s.leader == p.id, dealing{p, i, s.term, false}, own.life)
			w.check(own.votedFor(w.id) && only(own.voteTerm), dealing{p, i, own.voteTerm, true}, own.life)
			w.check(own.leader == w.id && only(own.term), dealing{p, i, own.term, false}, own.life)
		}
	}
}

// checkStopped checks the nodes that have stopped as forked. They may do so before the other history has an entry of its
// own. The caller holds w.mu.
func (w *twins) checkStopped() {
	if w.forked > 0 || !w.c.seen.forked.Load() {
		return
	}
	for _, m := range w.c.all() {
		s := standingOf(m, m.running())
		switch {
		case !s.forked:
		case w.c.contradicts(s.life):
			say("%s has applied an entry that another log lacks", m.name)
			w.noteFork()
			return
		default:
			w.blame("false alarm: %s has stopped as forked, but no log contradicts what it has applied", m.name)
		}
	}
}

// contradicts reports whether some log has another entry in place of one that a node has applied.
func (c *cluster) contradicts(l *life) bool {
	applied := l.node.View().Meta().Applied
	return slices.ContainsFunc(c.all(), func(other *machine) bool {
		other.mu.Lock()
		log := other.disk.log
		other.mu.Unlock()
		index := min(applied, log.end().index)
		var ours, theirs raft.Log
		if l.disk.log.GetLog(index, &ours) != nil || log.GetLog(index, &theirs) != nil {
			return false
		}
		return ours.Term != theirs.Term
	})
}

// noteFork notes that the chain has forked. The plan goes on, so that the histories meet. The caller holds w.mu.
func (w *twins) noteFork() {
	w.forked = w.c.now()
	w.c.seen.forked.Store(true)
	if w.played {
		w.c.over.Store(true)
	}
}

// compareLog notes if a node's log contradicts another's. The caller holds w.mu.
func (w *twins) compareLog(s standing) {
	if s.life == nil || w.image.index == 0 || w.split || w.firstOut > 0 {
		return
	}
	last, _ := s.life.disk.log.LastIndex() // it never fails
	for index := w.image.index + 1; index <= last; index++ {
		entry := new(raft.Log)
		if s.life.disk.log.GetLog(index, entry) != nil {
			continue // a snapshot has replaced it
		}
		for _, key := range [][2]uint64{{index, entry.Term}, {index, 0}} {
			switch first := w.logged[key]; {
			case key[1] == 0 && index > s.commit:
			case first == nil:
				w.logged[key] = entry
			case first.Term != entry.Term || first.Type != entry.Type || !bytes.Equal(first.Data, entry.Data):
				w.diverged = cmp.Or(w.diverged, w.c.now())
				w.split = w.split || key[1] == 0
			}
		}
	}
}

func (k *contact) update(peer *life, reaches, grew bool) {
	switch now := time.Now(); {
	case !reaches:
		k.since, k.grew = time.Time{}, time.Time{}
	case k.since.IsZero():
		k.since = now
	case k.grew.IsZero():
		if grew && k.counted && now.Sub(k.since) >= connectWithin {
			k.grew = now
		}
	case now.Sub(k.grew) >= heardWithin:
		k.heard, k.saved = peer, k.saved || now.Sub(k.grew) >= savedWithin
	}
}

// check blames a dealing that the peer should have refused. The caller holds w.mu.
func (w *twins) check(happened bool, d dealing, peer *life) {
	if !happened || w.met[d] {
		return
	}
	p, name := d.peer, w.twin[d.twin].m.name
	w.met[d], p.of[d.twin].counted = true, true
	if d.twin == 1 {
		w.copyCounted = cmp.Or(w.copyCounted, w.c.now())
	}
	say("%s deals with twin %d on %s in term %d; a vote: %v", p.m.name, d.twin, name, d.term, d.vote)
	if p.of[1-d.twin].knows(peer) {
		w.blame("in term %d, %s takes part with %s, which has seen more of the other twin", d.term, name, p.m.name)
	}
	if d.twin == 1 && !p.exposed && !w.barred {
		w.blame("in term %d, %s counts the copy, although it reached the original", d.term, p.m.name)
	}
}

// unseated implements Config.unseated. Unless some peer was exposed, the original keeps its seat, and the copy is told.
func (w *twins) unseated(m *machine, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.judged {
		return
	}
	i := slices.IndexFunc(w.twin[:], func(tw *twin) bool { return tw.active && tw.m == m })
	if i < 0 || !w.twin[1].active {
		m.c.problem("false alarm: %s has no twin, but: %v", m.name, err)
		return
	}
	tw, told := w.twin[i], errors.Is(err, datadir.ErrCopy)
	say("%s: %v", m.name, err)
	if w.firstOut == 0 {
		for _, p := range w.peers {
			w.compareLog(standingOf(p.m, p.m.running()))
		}
		w.firstOut = w.c.now()
		if w.diverged == 0 && w.parted(tw, w.twin[1-i]) {
			w.diverged = w.firstOut
		}
		w.misled = slices.ContainsFunc(w.peers, func(p *peer) bool { return w.hearsDeposed(p, tw, w.twin[1-i]) })
	}
	tw.told, tw.older = tw.told || told, tw.older || !told
	exposed := slices.ContainsFunc(w.peers, func(p *peer) bool { return p.exposed })
	switch log := m.logEnd(); {
	case told && w.original == reverted:
		w.blame("%s is the only process with its identity, but: %v", m.name, err)
	case !exposed && w.original != reverted && (i == 0 || !tw.told && !w.crashes): // a crash can interrupt the challenge
		w.blame("every peer that reached the copy also reached the original, but %s ends with: %v", m.name, err)
	case told && (log.index == 0 || !exposed && log != w.image):
		w.blame("%s is told that it is a copy, but its log has changed from %+v to %+v", m.name, w.image, log)
	}
}

// parted reports whether both twins have gone beyond the copied disk, and the stopped one has a vote or an entry that the
// other lacks. The other may then vote in that term again, or replace that entry. The caller holds w.mu.
func (w *twins) parted(stopped, other *twin) bool {
	if !other.active || other.m.logEnd().index <= w.image.index {
		return false
	}
	end := stopped.m.logEnd()
	votedLater := standingOf(stopped.m, nil).voteTerm > standingOf(other.m, nil).voteTerm
	return votedLater || end.index > w.image.index && other.m.logEnd().before(end)
}

// hearsDeposed reports whether a peer that reaches the stopped twin also hears a leader of an earlier term than that twin's
// new entries. It takes that leader for a working cluster, so it lets the other twin vote. The caller holds w.mu.
func (w *twins) hearsDeposed(p *peer, stopped, other *twin) bool {
	own := standingOf(p.m, p.m.running())
	end := stopped.m.logEnd()
	if own.leader == "" || own.term >= end.term || end.index <= w.image.index {
		return false
	}
	leader := other.m
	if i := slices.IndexFunc(w.peers, func(q *peer) bool { return q.id == own.leader }); i >= 0 {
		leader = w.peers[i].m
	}
	return w.c.net.linked(p.m, stopped.m) && w.c.net.linked(p.m, leader)
}

// follow implements Config.started. It compares a node's entries with those of all other nodes.
func (w *twins) follow(l *life) {
	c, ctx := l.m.c, context.Background()
	c.lives.Go(func() {
		for next := uint64(0); ; {
			select {
			case <-l.over:
				return
			case <-l.node.Grown(next):
			}
			head, err := l.node.Head(ctx)
			if err != nil || head.Size <= next {
				return // the node is ending
			}
			for rec, err := range l.node.Scan(ctx, chain.Filter{}, next, head.Size, false) {
				if err != nil || !l.alive() {
					return
				}
				forks := false
				w.locked(func() {
					hash := chain.HeaderHash(rec.Header)
					if first, ok := w.hashes[rec.Sequence]; !ok {
						w.hashes[rec.Sequence] = hash
					} else if first != hash && w.forked == 0 {
						say("%s has another entry %d", l.m.name, rec.Sequence)
						forks = true
						w.noteFork()
					}
				})
				if forks { // the election may have been only milliseconds ago
					w.look()
				}
			}
			next = head.Size
		}
	})
}

// excuseReads implements Config.amend. Two quorums may commit only the barriers of reads on one side. The chain doesn't fork
// then, but those reads are stale. They have a fork's excuse: a peer had counted the copy, and no twin had been stopped yet.
func (w *twins) excuseReads(h *history.History) {
	if !w.split || w.copyCounted == 0 || w.firstOut == 0 {
		return
	}
	w.reached[readsExcused] = true
	for i, op := range h.Ops {
		returned := w.c.recordedFrom + op.Return
		if op.Consistency == history.Linearizable && returned >= w.copyCounted-lookEvery && returned <= w.firstOut {
			h.Ops[i].Consistency = history.Stale
		}
	}
}

// judge completes the problems and situations, after the run. A fork is excused only if a peer counted the copy, and if the logs
// diverged before any twin was stopped, or a deposed leader misled a peer. check has made sure that the first peer didn't reach the
// original, and hadn't seen more of it. A loss is never excused.
func (w *twins) judge(o *Outcome) {
	counted := slices.ContainsFunc(w.peers, func(p *peer) bool { return p.of[1].counted })
	if w.forked > 0 {
		w.problems = append(w.problems, o.Losses...)
	}
	afterStop := w.firstOut > 0 && w.firstOut <= w.forked && w.diverged == 0
	switch {
	case w.forked == 0:
		w.problems = append(w.problems, o.Problems...)
	case afterStop && !w.misled:
		w.problems = append(w.problems, fmt.Sprintf("%v: the chain forks, although a twin was stopped at %v", w.forked, w.firstOut))
	case !counted:
		w.problems = append(w.problems, fmt.Sprintf("%v: the chain forks, although no peer counted the copy", w.forked))
	case len(w.problems) == 0 && afterStop:
		w.reached[misledExcused] = true
	case len(w.problems) == 0:
		w.reached[forkExcused] = true
	}
	told := w.twin[0].told || w.twin[1].told
	if len(w.problems) == 0 && w.forked == 0 && told && !w.crashes && !o.recordsCopy() { // a crash can interrupt the peer that tells it
		w.problems = append(w.problems, "a twin was told, but the chain has no record of it")
	}
	for what, so := range map[string]bool{
		cloneTold: w.twin[1].told, originalTold: w.twin[0].told, olderRejoined: o.Passed["nodes rejoined"] > 0,
		"a peer counted the copy": counted, "the cluster recovered": w.forked == 0 && len(w.problems) == 0,
		"the original " + string(w.original): true, fmt.Sprintf("the cluster has %d nodes", w.nodes): true,
	} {
		if so {
			w.reached[what] = true
		}
	}
}

// linked reports whether two machines reach each other.
func (n *network) linked(a, b *machine) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	there, _ := n.state(way{a.at, b.at})
	back, _ := n.state(way{b.at, a.at})
	return !there && !back
}

// cast returns the term and candidate of the last vote. raftstore/vote.go has the format.
func (v *raftVote) cast() (term uint64, candidate []byte) {
	b, err := v.Get([]byte("exonode/vote/1"))
	if err != nil {
		return 0, nil
	}
	return binary.BigEndian.Uint64(b[8:]), b[18 : len(b)-4]
}

// logPosition is the place of an entry in Raft's log.
type logPosition struct{ term, index uint64 }

func (p logPosition) before(other logPosition) bool {
	return p.term < other.term || p.term == other.term && p.index < other.index
}

// end returns the position of the last entry, or the zero value.
func (l *raftLog) end() logPosition {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.entries) == 0 {
		return logPosition{}
	}
	last := l.entries[len(l.entries)-1]
	return logPosition{last.Term, last.Index}
}

func (m *machine) logEnd() logPosition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.disk.log.end()
}

// contents describes the disk of a machine that is down: its log, its vote, and the names and sizes of its simulated files.
func (m *machine) contents() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	term, candidate := m.disk.vote.cast()
	return fmt.Sprintf("a log up to %+v, a vote for %s in term %d, and\n%s", m.disk.log.end(), candidate, term, m.disk.sizes())
}

// sizes lists the files of a disk without their directories, since each life has another one.
func (d *disk) sizes() []string {
	names, err := corrupt.Files(d.files, "/")
	must(err)
	for i, name := range names {
		info, err := d.files.Stat(path.Join("/", name))
		must(err)
		names[i] = fmt.Sprint(path.Base(name), ":", info.Size())
	}
	slices.Sort(names)
	return names
}

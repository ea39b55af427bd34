package sim

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/segments"
)

// branch is one history of the chain, with the machines that write it.
type branch struct {
	*cluster
	contents
	name string
	// number is its place in world.branches. It began as a copy of the first fork entries of parent.
	number int
	parent *branch
	fork   uint64
	// unaccepted is set from a rollback until the operator has dealt with it. lostHolds has the sources whose holds it undid.
	unaccepted bool
	lostHolds  map[string]bool
	// holdsToRepeat has those sources from then on, until the operator has held them again.
	holdsToRepeat []string
	// took is set once the operator has handed the archive to it.
	took bool
	// outageEnds is when its nodes reach the archive again.
	outageEnds time.Time
}

// contents is what the clients of a history know about its chain.
type contents struct {
	payloads []*payload
	// erased has the payloads that it has erased, and when. With the zero time, the outcome of the redaction is unknown.
	erased map[*payload]time.Time
	// holds has the legal holds by the source that they cover.
	holds  map[string]legalHold
	losses chain.Losses
}

// lost reports whether a recorded loss covers any of some entries.
func (c contents) lost(entries segments.Range) bool {
	return slices.ContainsFunc(c.losses, func(l chain.Loss) bool { return entries.Overlaps(segments.Range{From: l.First, To: l.Last + 1}) })
}

// legalHold may or may not be in force, unless certain is set.
type legalHold struct {
	id      string
	certain bool
}

func (c contents) copy() contents {
	return contents{slices.Clone(c.payloads), maps.Clone(c.erased), maps.Clone(c.holds), slices.Clone(c.losses)}
}

// diskSnapshot has the disks of all machines of a history at one instant.
type diskSnapshot struct {
	contents
	of   *branch
	size uint64
	// disks lacks the machines that are no members.
	disks map[string]diskCopy
}

// diskCopy has a machine's simulated files, whose ledger is in ledgerDir, and its real files in dir.
type diskCopy struct {
	*disk
	ledgerDir, dir string
}

// namesRecovery reports whether a text is that of a node that refuses to serve until it is recovered.
func namesRecovery(text string) bool { return strings.Contains(text, "exonode cluster recover") }

// startBranch starts a cluster on a network of its own, as w.real or w.clone. from is nil for the first one.
func (w *world) startBranch(name string, from *diskSnapshot, role **branch) *branch {
	b := &branch{name: name, number: len(w.branches), contents: contents{erased: map[*payload]time.Time{}, holds: map[string]legalHold{}}}
	cfg := Config{
		Seed: w.seed, Nodes: len(w.windows), Dir: filepath.Join(w.dir, fmt.Sprint(b.number)), Checkpoints: time.Second, Steps: func(*cluster) {},
		adapt: func(l *life, cfg *node.Config) { w.configure(b, l, cfg) }, mayEnd: func(err error) bool { return namesRecovery(err.Error()) },
	}
	b.cluster = clusterOf(cfg.withDefaults(), w.file)
	// Heartbeats are most of the work of an idle cluster.
	b.began, b.timing = w.began, node.Timing{Heartbeat: 4 * time.Second, Election: 4 * time.Second, Lease: 4 * time.Second, Commit: time.Second}
	if from != nil {
		b.contents, b.parent, b.fork, b.still = from.contents, from.of, from.size, from.of.still
		for _, m := range b.all() {
			d, member := from.disks[m.name]
			m.lives, m.ready, m.gone, m.joins = 1, true, !member, true
			if member {
				m.disk = d.disk
				m.disk.moveLedger(d.ledgerDir, m.dirOf(1))
				must(copyDir(d.dir, m.dirOf(2)))
			}
		}
	}
	w.locked(func() {
		if role == &w.real && from != nil {
			w.noteRollback(b)
		}
		w.branches, *role = append(w.branches, b), b
	})
	w.startAll(b)
	return b
}

// keepEntries is the fewest entries with which a node starts without the archive: it reads the headers of its last two tiles.
const keepEntries = 2 * chain.TileWidth

// configure gives a node the shared archive, a window, and a disk that the checker watches.
func (w *world) configure(b *branch, l *life, cfg *node.Config) {
	cfg.Logger = cfg.Logger.With("history", b.number)
	cfg.Storage.Tiers = node.Tiers{SegmentAge: 4 * time.Second, Archive: "/archive", Window: ledger.Window{Age: w.windows[l.m.at]}}
	cfg.Platform.KeepEntries = keepEntries
	usual := cfg.Platform.Ledger
	cfg.Platform.Ledger = func(o *ledger.Options) {
		usual(o)
		o.FS = watchedDisk{o.FS, w, b, l}
		o.OpenBucket = func(string) (bucket.Bucket, error) { return memoryBucket{w: w, b: b, l: l}, nil }
	}
}

// startAll starts the nodes that are down.
func (w *world) startAll(b *branch) {
	for _, m := range b.all() {
		if err := m.boot(); err != nil {
			w.fail("%s: %v", b.name, err)
		}
	}
}

// halt ends all nodes at once, as a power failure does.
func (b *branch) halt() {
	for _, l := range b.running() {
		l.m.crash(l)
	}
}

func (b *branch) running() (lives []*life) {
	for _, m := range b.all() {
		if l := m.running(); l != nil {
			lives = append(lives, l)
		}
	}
	return lives
}

// refuses reports whether a node is down, and asks for a recovery.
func (b *branch) refuses() bool {
	return slices.ContainsFunc(b.members(), func(m *machine) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.life == nil && namesRecovery(m.last)
	})
}

// serving returns a random node once it has applied all that is committed. It returns nil if the cluster refuses to serve.
// After a mistake, it may try another node: one that is behind can't catch up while the archive lacks the entries.
func (w *world) serving(b *branch) (l *life) {
	n, began := w.rng.IntN(6), time.Now()
	if !w.await(2*time.Minute, func() bool {
		l = nil
		if w.disturbed && time.Since(began) > 15*time.Second {
			n++
		}
		if lives := b.running(); len(lives) > 0 {
			l = lives[n%len(lives)]
		}
		return l == nil && b.refuses() || l != nil && l.node.Ready() == nil && b.serves(context.Background(), l)
	}) {
		w.fail("%s has not served for two minutes: %s", b.name, b.state())
		return nil
	}
	return l
}

// ask calls a random node of a history.
func (w *world) ask(b *branch, call func(context.Context, *node.Node) error) error {
	if w.failed() {
		return errNobody
	}
	l := w.serving(b)
	if l == nil {
		return errNobody
	}
	return l.call(time.Minute, func(ctx context.Context) error { return call(ctx, l.node) })
}

// reports returns what the running nodes say about the archive.
func (b *branch) reports() (problems map[string]string, faults []api.ArchiveFault) {
	problems = map[string]string{}
	for _, l := range b.running() {
		s, err := l.node.Status(context.Background())
		if err != nil || s.Storage.Usage == nil || s.Storage.Usage.Archive == nil {
			problems["unknown"] = l.m.name + " says nothing about the archive"
			continue
		}
		for _, p := range s.Storage.Usage.Archive.Problems {
			problems[p.Kind] = l.m.name + ": " + p.Text
		}
		faults = append(faults, s.Storage.Usage.Archive.Faults...)
	}
	return problems, faults
}

// state describes the nodes, for a failure.
func (b *branch) state() string {
	problems, faults := b.reports()
	text := fmt.Sprintf("problems %q, faults %+v", problems, faults)
	for _, m := range b.members() {
		if l := m.running(); l != nil {
			text += fmt.Sprintf("; %s has %d entries, ready: %v", m.name, l.node.View().Head().Size, l.node.Ready())
			continue
		}
		m.mu.Lock()
		text += fmt.Sprintf("; %s %s", m.name, m.last)
		m.mu.Unlock()
	}
	return text
}

// atRest runs f while all nodes of a history run and have the same entries, and no others are on their way. It reports
// whether there was such an instant.
func (w *world) atRest(b *branch, f func(size uint64)) (done bool) {
	positions := func() (sizes, logs []uint64) {
		for _, l := range b.running() {
			last, _ := l.disk.log.LastIndex() // it never fails
			sizes, logs = append(sizes, l.node.View().Head().Size), append(logs, last)
		}
		return sizes, logs
	}
	w.startAll(b)
	for try := 0; try < 100 && !done && w.serving(b) != nil; try++ {
		_, before := positions()
		time.Sleep(200 * time.Millisecond)
		b.quiet(func() {
			sizes, logs := positions()
			if done = len(sizes) == len(b.members()) && slices.Min(sizes) == slices.Max(sizes) && slices.Equal(logs, before); done {
				f(sizes[0])
			}
		})
	}
	return done
}

// takeSnapshot copies the disks of the real cluster while it runs.
func (w *world) takeSnapshot() {
	b := w.real
	w.atRest(b, func(size uint64) {
		s := &diskSnapshot{of: b, size: size, disks: map[string]diskCopy{}}
		w.locked(func() {
			w.noteSweeps()
			s.contents = b.contents.copy()
		})
		for _, l := range b.running() {
			dir, err := os.MkdirTemp(w.dir, "snapshot")
			must(err)
			must(copyDir(l.dir, dir))
			s.disks[l.m.name] = diskCopy{l.disk.crash(), l.dir, dir}
		}
		w.snapshots = append(w.snapshots, s)
		say("a snapshot of %s has %d entries", b.name, size)
	})
}

// useSnapshot returns a snapshot, usually the newest. It takes one if there is none, and returns nil if that fails.
func (w *world) useSnapshot() *diskSnapshot {
	if len(w.snapshots) == 0 {
		w.takeSnapshot()
		if len(w.snapshots) == 0 {
			return nil
		}
	}
	i := len(w.snapshots) - 1
	if w.chance(25) {
		i = w.rng.IntN(len(w.snapshots))
	}
	s := w.snapshots[i]
	w.snapshots = slices.Delete(w.snapshots, i, i+1)
	return s
}

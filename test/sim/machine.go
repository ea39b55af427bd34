package sim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
)

// machine is a host with its disk. At most one node runs on it.
type machine struct {
	// standby is set if the node starts with --standby.
	standby bool

	c    *cluster
	name string
	host string // changes only while booting is full
	at   int    // index in the network
	// foreign, if not nil, is the cluster file of a stranger: a machine that doesn't belong to the
	// cluster. If alone is set, it forms a cluster of its own.
	foreign *node.ClusterFile
	alone   bool
	// joins is set if its node forms no cluster, although the machine is one of the first.
	joins bool
	// own, if not nil, is the configuration that a story has given the node. All its files are real then, and stay in
	// one directory. It changes only while the machine is down.
	own *node.Config

	// booting is full while a node starts, since several faults may try to start it.
	booting chan struct{}
	// damages counts how often its disk was damaged.
	damages atomic.Int32
	// replaced is set once a fault has asked for its removal.
	replaced atomic.Bool

	mu    sync.Mutex // guards the fields below; never held while time passes
	disk  *disk
	lives int
	ready bool   // the data directory of the next life is complete: it is new, or a crash has copied it
	life  *life  // nil while it is down
	gone  bool   // removed from the cluster, for good
	last  string // why the previous life ended
}

// life is one run of a node's process.
type life struct {
	m    *machine
	dir  string
	disk *disk
	card *card
	node *node.Node
	// cancel asks the node to stop.
	cancel context.CancelFunc
	// over is closed once no other node can hear from the node: when it crashes or has stopped.
	over chan struct{}
	once sync.Once
	// done is closed once Run has returned err.
	done chan struct{}
	err  error
	// fatal is the error for which the node ended itself, or nil.
	fatal atomic.Pointer[error]
	// dying is closed to make the node crash now.
	dying chan struct{}
	dies  sync.Once
	// released is closed once the crash has happened.
	released chan struct{}
	releases sync.Once
	// A crash sets crashed before it closes over. crashedFor is the fatal error at that moment, if any.
	crashed    bool
	crashedFor error
	// supervised is closed once the life is over, and the machine has tried any restart that the node asked for.
	supervised chan struct{}
	// frozen, if not nil, is closed at the end of a pause.
	frozen atomic.Pointer[chan struct{}]
	// plan holds the faults of the disk and the clock. m.mu guards it.
	plan faults.Plan
}

// dirOf returns the data directory of a life.
func (m *machine) dirOf(life int) string {
	if m.own != nil {
		return m.own.DataDir
	}
	return filepath.Join(m.c.dir, fmt.Sprintf("%s-%d", m.name, life))
}

// boot starts a node on the machine's disk.
func (m *machine) boot() error {
	m.booting <- struct{}{}
	defer func() { <-m.booting }()
	m.mu.Lock()
	if m.life != nil || m.gone || m.c.over.Load() {
		m.mu.Unlock()
		return nil
	}
	m.lives++
	l := &life{
		m: m, disk: m.disk, dir: m.dirOf(m.lives), card: m.c.net.open(m.host),
		over: make(chan struct{}), done: make(chan struct{}), dying: make(chan struct{}), released: make(chan struct{}),
		supervised: make(chan struct{}),
	}
	before := m.dirOf(m.lives - 1)
	ready := m.ready
	m.ready = false
	m.mu.Unlock()
	if m.lives > 1 && !ready && before != l.dir {
		if err := copyDir(before, l.dir); err != nil {
			return err
		}
	}
	l.disk.moveLedger(before, l.dir)
	gossip, err := l.card.gossip()
	if err != nil {
		return err
	}
	n, err := node.New(l.config(gossip))
	if err != nil {
		l.card.end()
		m.checkSeat(err)
		return fmt.Errorf("%s does not start: %w", m.name, err)
	}
	l.node = n
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	m.mu.Lock()
	m.life = l
	m.mu.Unlock()
	if started := m.c.cfg.started; started != nil {
		started(l)
	}
	m.c.lives.Go(func() {
		l.err = n.Run(ctx)
		cancel()
		m.ended(l)
		close(l.done) // must follow ended, or a start right after a stop could do nothing
	})
	m.c.lives.Go(func() { m.supervise(l) })
	return nil
}

// supervise performs a crash or a restart that the node itself requests.
func (m *machine) supervise(l *life) {
	defer close(l.supervised)
	select {
	case <-l.dying:
		if fatal := l.fatal.Load(); fatal != nil && errors.Is(*fatal, datadir.ErrCopy) {
			time.Sleep(3 * time.Millisecond) // a process that exits still delivers its last message, which a crash would drop
		}
		m.crash(l)
	case <-l.over:
		l.release()
	}
	fatal := l.fatal.Load()
	if fatal == nil {
		return
	}
	m.checkSeat(*fatal)
	if errors.Is(*fatal, datadir.ErrRestart) {
		m.expectDamage(fmt.Sprint("restarts: ", *fatal))
		m.c.seen.add("restarts for a repair")
		m.start()
	}
}

// checkSeat reports an error that says that the node is a copy, or has an older disk.
func (m *machine) checkSeat(err error) {
	switch unseated := m.c.cfg.unseated; {
	case !errors.Is(err, datadir.ErrCopy) && !errors.Is(err, datadir.ErrOlderDisk):
	case unseated != nil:
		unseated(m, err)
	default:
		m.c.problem("false alarm: %s was neither copied nor rolled back, but: %v", m.name, err)
	}
}

// copyDir copies the real files of a data directory, which disk doesn't simulate.
func copyDir(from, to string) error {
	from = filepath.Clean(from) // as the paths below it are
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		if d.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(target, b, 0o600)
	})
}

// failed is the node's Fatal callback: the process ends.
func (l *life) failed(err error) {
	l.fatal.CompareAndSwap(nil, &err)
	l.dies.Do(func() { close(l.dying) })
}

// die crashes the node from within, and returns once the crash has happened.
func (l *life) die() {
	l.dies.Do(func() { close(l.dying) })
	<-l.released
}

func (l *life) release() { l.releases.Do(func() { close(l.released) }) }

// alive reports whether the node has neither crashed nor stopped.
func (l *life) alive() bool {
	select {
	case <-l.over:
		return false
	default:
		return true
	}
}

// crashLoss says what a crash does to the writes that weren't synced.
type crashLoss struct {
	// surviving is their share that survives, in percent. With mark, the file that says how far the node has applied its
	// log is empty afterwards.
	surviving int
	mark      bool
}

// crash ends a life at this moment, with a random loss.
func (m *machine) crash(l *life) { m.crashLeaving(l, l.disk.rng.crashLoss()) }

// crashLeaving ends a life at this moment. Once the bubble is idle, it copies the disk, from which the next
// life starts, and disconnects the node. Late writes of the old life go to the old disk.
func (m *machine) crashLeaving(l *life, loss crashLoss) {
	var files string // the copy of the real files
	m.c.quiet(func() {
		if !l.alive() {
			return
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.disk = l.disk.crashLeaving(loss.surviving)
		m.life = nil
		m.ready = true
		l.crashed = true
		files = m.dirOf(m.lives + 1)
		if m.own != nil {
			files += ".crashed"
		}
		must(copyDir(l.dir, files))
		if loss.mark && m.own == nil {
			loseMark(files)
		}
		m.last = fmt.Sprintf("crashed at %v", m.c.now())
		if fatal := l.fatal.Load(); fatal != nil {
			m.last += fmt.Sprintf(": %v", *fatal)
			l.crashedFor = *fatal
		}
		l.card.end() // the node wakes up, and ended waits for m.mu
		l.once.Do(func() { close(l.over) })
	})
	l.bury()
	select {
	case <-l.dying:
		l.release()
	default:
	}
	if m.own != nil && files != "" {
		l.undoLateWrites(files)
	}
}

// undoLateWrites waits until a crashed node has closed its directory, and replaces that with its copy.
func (l *life) undoLateWrites(files string) {
	select {
	case <-l.done:
		must(os.RemoveAll(l.dir))
		must(os.Rename(files, l.dir))
	case <-time.After(awaitLimit):
		l.m.c.problem("%s has crashed, but its goroutines don't end", l.m.name)
	}
}

// failure returns the error with which a life has ended. It is nil after a crash that the node didn't request.
func (l *life) failure() error {
	if l.crashed {
		return l.crashedFor
	}
	if fatal := l.fatal.Load(); fatal != nil {
		return *fatal
	}
	return l.err
}

// loseMark empties the file that says how far a node has applied its log, as a power failure may.
func loseMark(dir string) {
	if err := os.Truncate(filepath.Join(dir, datadir.AppliedFile), 0); !errors.Is(err, fs.ErrNotExist) {
		must(err)
	}
}

// bury ends the remaining goroutines of a crashed node.
func (l *life) bury() {
	if injected := l.node.Faults(); injected != nil {
		must(injected.Apply(faults.Plan{}))
	}
	l.cancel()
}

// ended is called when a node's Run has returned.
func (m *machine) ended(l *life) {
	m.mu.Lock()
	if !l.alive() {
		m.mu.Unlock()
		return // it had crashed
	}
	// The node stopped gracefully or failed. Its disk stays as it is, including unsynced writes.
	if m.life == l {
		m.life = nil
	}
	removed := errors.Is(l.err, membership.ErrRemoved)
	m.gone = m.gone || removed
	m.last = fmt.Sprintf("ended at %v: %v", m.c.now(), l.err)
	if removed {
		m.c.seen.add("nodes removed")
	}
	m.mu.Unlock()
	l.card.end()
	l.once.Do(func() { close(l.over) })
	allowed := removed || l.err != nil && m.c.cfg.mayEnd != nil && m.c.cfg.mayEnd(l.err)
	if l.err != nil && !allowed && m.foreign == nil && l.fatal.Load() == nil {
		m.c.problem("%s ended: %v", m.name, l.err)
	}
}

// running returns the machine's current life, or nil while it is down.
func (m *machine) running() *life {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.life
}

// stop stops a node gracefully.
func (m *machine) stop() {
	if l := m.running(); l != nil {
		l.cancel()
		<-l.done
	}
}

// change changes the faults of a node's disk and clock.
func (l *life) change(f func(*faults.Plan)) {
	l.m.mu.Lock()
	f(&l.plan)
	plan := l.plan
	l.m.mu.Unlock()
	if d := plan.Disk; (d.Slow > 0 || d.Hang) && len(d.Stores) == 0 {
		panic("sim: a ledger that waits can stop the bubble's time; use raftStores")
	}
	if l.alive() {
		must(l.node.Faults().Apply(plan))
	}
}

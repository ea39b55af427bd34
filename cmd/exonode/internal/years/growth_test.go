package years

import (
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger"
)

// growth measures the cluster at the end of each year, and compares the later years with the second. It needs the
// process to itself, since it measures the heap.
type growth struct {
	idle
	*story
	measures []measure
}

// measure describes the cluster at one time.
type measure struct {
	entries uint64
	// state is the size of the encoded state, in bytes. The next fields count its items.
	state                                          int
	tokens, grants, keys, suspensions, formerNodes int
	// restartEntries and restartBytes are what a restart reads to fold it.
	restartEntries, restartBytes int
	// smallFiles has the sizes of a node's files beside the chain, Raft's log and the outbox.
	smallFiles map[string]int
	goroutines int
	heap       uint64
}

func (g *growth) week() {
	if g.weekOfYear() != weeksPerYear {
		return
	}
	g.checkTokensLeave()
	g.checkGoroutines()
	g.releaseApps()
	var m measure
	runtime.GC()
	runtime.GC() // the first only moves the content of pools aside
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	m.heap = memory.HeapAlloc
	m.goroutines = runtime.NumGoroutine()

	view := g.cluster.view()
	state := view.Gates()
	m.entries = view.Head().Size
	m.tokens = len(state.Tokens())
	m.grants = len(state.Grants())
	m.keys = len(state.Keys())
	m.suspensions = len(state.Suspensions())
	m.formerNodes = len(view.RemovedNodes())

	// The other nodes keep running for up to three years, so that a leak adds up.
	newest := g.cluster.machines[len(g.cluster.machines)-1]
	g.cluster.restart(newest, func() {
		m.smallFiles = smallFiles(g.in(newest.name))
		m.load(g.in(newest.name), view.Genesis().ChainID)
	})
	g.measures = append(g.measures, m)
	g.note("the state has %d bytes, and the heap %d MiB", m.state, m.heap>>20)
}

// checkTokensLeave checks that the state has no token that expired more than a month ago, once the leader has had its time.
func (g *growth) checkTokensLeave() {
	limit := g.now().Add(-month - week).UnixNano()
	await("expired tokens to leave the state", func() error {
		state := g.cluster.view().Gates()
		for _, t := range state.Tokens() {
			if t.Expires != 0 && t.Expires < limit && t.Expires > state.Covered() {
				return fmt.Errorf("token %s of %s stays", t.ID, t.Principal)
			}
		}
		return nil
	})
	robot := g.newRobot()
	defer robot.close()
	robot.issue(&account{name: jobsName}, day) // the state drops them at the next act
	for _, t := range g.cluster.view().Gates().Tokens() {
		if t.Expires != 0 && t.Expires < limit {
			failf("token %s of %s stays in the state", t.ID, t.Principal)
		}
	}
}

// checkGoroutines waits for those of closed connections to end.
func (g *growth) checkGoroutines() {
	if len(g.measures) < 2 {
		return
	}
	early := g.measures[1].goroutines
	await("goroutines to end", func() error {
		if now := runtime.NumGoroutine(); now > early+goroutineSlack {
			return fmt.Errorf("there are %d, up from %d", now, early)
		}
		return nil
	})
}

func smallFiles(dir string) map[string]int {
	sizes := make(map[string]int)
	must(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := filepath.ToSlash(sure(filepath.Rel(dir, path)))
		large := name == "ledger" || name == "outbox" || strings.HasPrefix(name, "raft/wal")
		if d.IsDir() && large {
			return filepath.SkipDir
		}
		if !d.IsDir() && name != "raft/raft.db" {
			folder, _, _ := strings.Cut(name, "/") // names within folders change with the keys
			sizes[folder] += int(sure(d.Info()).Size())
		}
		return nil
	}))
	return sizes
}

// load opens a stopped node's state as a start does, and measures it.
func (m *measure) load(dir string, id chain.ID) {
	store := sure(ledger.OpenReadOnly(filepath.Join(dir, "ledger"), ledger.Options{}))
	defer store.Close()
	watched := &watchedStore{Store: store, measure: m}
	machine := sure(fsm.New(fsm.Config{Store: watched, Staging: watched, ChainID: id, Fatal: must, Logger: slog.New(slog.DiscardHandler)}))
	must(machine.SaveState())
}

// watchedStore counts what a state machine reads and would write.
type watchedStore struct {
	*ledger.Store
	*measure
}

func (w *watchedStore) StagedHeader(seq uint64) ([]byte, error) {
	header, err := w.Store.StagedHeader(seq)
	w.restartEntries++
	w.restartBytes += len(header)
	return header, err
}

func (w *watchedStore) Record(seq uint64) (chain.Record, error) {
	r, err := w.Store.Record(seq)
	w.restartBytes += len(r.Envelope)
	return r, err
}

func (w *watchedStore) Commit(u *fsm.Update) error {
	w.state = len(u.State)
	return nil
}

// These are the most bytes that one item may add to the encoded state. Each is a little above today's size.
const (
	tokenBytes      = 90
	grantBytes      = 60
	keyBytes        = 55
	suspensionBytes = 40
	formerNodeBytes = 30
)

const (
	// stateSlack allows for longer numbers and names.
	stateSlack = 1000
	// mostRestartBytes is a little more than the state machine lets pass before it saves its state.
	mostRestartBytes = 4<<20 + 64<<10
	fileSlack        = 8 << 10
	goroutineSlack   = 100
	// heapSlack lets the three nodes fill their caches, which have fixed sizes.
	heapSlack = 128 << 20
)

func (g *growth) end() {
	g.print()
	if len(g.measures) < 2 {
		return
	}
	early := g.measures[1]
	for i, m := range g.measures[1:] {
		if problem := m.outgrows(early); problem != "" {
			failf("in year %d, %s", i+2, problem)
		}
	}
}

// outgrows says how a measure exceeds an earlier one, or returns "".
func (m measure) outgrows(early measure) string {
	items := tokenBytes*(m.tokens-early.tokens) + grantBytes*(m.grants-early.grants) + keyBytes*(m.keys-early.keys)
	items += suspensionBytes*(m.suspensions-early.suspensions) + formerNodeBytes*(m.formerNodes-early.formerNodes)
	switch allowed := early.state + items + stateSlack; {
	case m.state > allowed:
		return fmt.Sprintf("the folded state has %d bytes, but its items explain only %d", m.state, allowed)
	case m.restartBytes > mostRestartBytes:
		return fmt.Sprintf("a restart reads %d bytes of entries", m.restartBytes)
	case m.heap > early.heap+heapSlack:
		return fmt.Sprintf("the heap has %d MiB, up from %d", m.heap>>20, early.heap>>20)
	}
	for name, size := range m.smallFiles {
		if size > 2*early.smallFiles[name]+fileSlack {
			return fmt.Sprintf("%s has %d bytes, up from %d", name, size, early.smallFiles[name])
		}
	}
	return ""
}

func (g *growth) print() {
	w := tabwriter.NewWriter(g.t.Output(), 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "year\tentries\tstate\ttokens\tgrants\tkeys\tsuspensions\tformer nodes\tfolded at a start\ttheir bytes\tgoroutines\theap MiB\t small files")
	for i, m := range g.measures {
		var files []string
		for name, size := range m.smallFiles {
			if size >= 1000 {
				files = append(files, fmt.Sprint(name, " ", size))
			}
		}
		slices.Sort(files)
		fmt.Fprintf(w, "%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t %s\n", i+1, m.entries, m.state, m.tokens, m.grants, m.keys, m.suspensions,
			m.formerNodes, m.restartEntries, m.restartBytes, m.goroutines, m.heap>>20, strings.Join(files, ", "))
	}
	must(w.Flush())
}

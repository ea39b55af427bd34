//level:full

package runs

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/transport"
)

// world has the processes that listen, by address.
type world struct {
	t  *testing.T
	mu sync.Mutex // guards at
	at map[string]*process
}

// disk is a node's data directory: its file, and the end of its log.
type disk struct {
	node, path string
	logEnd     uint64
}

type process struct {
	*Book
	w     *world
	disk  *disk
	addr  string
	index uint64
	// fate is "" while it runs. accusation is what has barred it. found has the processes that it has reported.
	fate       selfCheck
	accusation Accusation
	found      []Report
	hasLeader  bool
}

func (w *world) newDisk(node string) *disk {
	return &disk{node: node, path: filepath.Join(w.t.TempDir(), "runs.json")}
}

func (w *world) copyOf(d *disk) *disk {
	c := w.newDisk(d.node)
	c.logEnd = d.logEnd
	data, err := os.ReadFile(d.path)
	if err = errors.Join(err, os.WriteFile(c.path, data, 0o600)); err != nil {
		w.t.Fatal(err)
	}
	return c
}

func (w *world) start(d *disk, addr string) *process {
	p := &process{w: w, disk: d, addr: addr}
	var err error
	p.Book, err = Open(Config{
		API:     func() string { return "" },
		Counted: func(transport.Peer, Card) {},
		FS:      atomicfile.OS{}, Path: d.path, LogEnd: d.logEnd, Rules: func() uint64 { return gates.LiveRules },
		Self: func() (uint64, string) { return p.index, addr }, Member: func(raft.ServerID) bool { return true },
		Ask: func(_ context.Context, node, addr string, seen Mark) (Answer, error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if there := w.at[addr]; there != nil && there.disk.node == node {
				return there.Answer(seen), nil
			}
			return Answer{}, transport.ErrUnreachable
		},
		Recheck: func() {}, Report: func(r Report) { p.found = append(p.found, r) },
		HasLeader: func() bool { return p.hasLeader },
		Bar: func(a Accusation) func() {
			p.fate = older
			p.accusation = a
			return p.stop
		},
		Stop: func(string) func() {
			p.fate = copied
			return p.stop
		},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	p.resume()
	return p
}

func (p *process) stop() {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	delete(p.w.at, p.addr)
}

func (p *process) resume() {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.w.at[p.addr] = p
}

func (p *process) saveMarks() {
	if err := p.save(true); err != nil {
		p.w.t.Fatal(err)
	}
}

// commit adds entries to the process's log, and tells peers.
func (p *process) commit(entries uint64, peers ...*process) {
	p.disk.logEnd += entries
	p.index = p.disk.logEnd
	for _, peer := range peers {
		peer.Hear(p.peer(), Card{Self: p.Self()})
	}
}

func (p *process) peer() transport.Peer {
	return transport.Peer{NodeID: p.disk.node, ServerID: raft.ServerID(p.disk.node), Addr: p.addr}
}

func (p *process) counts(other *process) bool { return p.Check(other.peer(), other.id) == nil }

// meet holds a meeting, and reports whether the connection can be used.
func meet(dialer, acceptor *process) bool {
	var errs [2]error
	var wg sync.WaitGroup
	ends, pipes := [2]*process{dialer, acceptor}, [2]chan []byte{make(chan []byte, 3), make(chan []byte, 3)}
	for i, p := range ends {
		wg.Go(func() {
			defer close(pipes[i])
			_, errs[i] = p.Meet(ends[1-i].peer(), i == 0, func(out []byte) ([]byte, error) {
				pipes[i] <- out
				if in, ok := <-pipes[1-i]; ok {
					return in, nil
				}
				return nil, io.EOF
			})
		})
	}
	wg.Wait()
	return errors.Join(errs[:]...) == nil
}

// TestMeet lets a process of node a meet a peer that has counted an earlier one. Either may dial.
func TestMeet(t *testing.T) {
	for name, test := range map[string]struct {
		// next returns the process that meets the peer.
		next func(w *world, first, peer *process) *process
		want selfCheck
	}{
		"the same process": {next: func(_ *world, first, _ *process) *process { return first }},
		"a restart": {next: func(w *world, first, _ *process) *process {
			return w.start(first.disk, first.addr)
		}},
		"a move": {next: func(w *world, first, _ *process) *process {
			first.stop()
			return w.start(w.copyOf(first.disk), "elsewhere:1")
		}},
		"a move, while an old snapshot starts at the previous address": {next: func(w *world, first, peer *process) *process {
			snapshot := w.copyOf(first.disk)
			first.commit(1, peer)
			w.start(snapshot, first.addr)
			return w.start(first.disk, "elsewhere:1")
		}},
		"more restarts than the disk lists": {next: func(w *world, first, _ *process) *process {
			for range keptRuns + 2 {
				if first = w.start(first.disk, first.addr); first.Begin() != nil {
					w.t.Fatal("can't write")
				}
			}
			return first
		}},
		"a lost file": {next: func(w *world, first, _ *process) *process {
			lost := w.newDisk("a")
			lost.logEnd = first.disk.logEnd
			<-time.After(time.Second) // in the bubble
			return w.start(lost, first.addr)
		}},
		"a clone": {want: copied, next: func(w *world, first, _ *process) *process {
			return w.start(w.copyOf(first.disk), "clone:1")
		}},
		"an old clone": {want: copied, next: func(w *world, first, peer *process) *process {
			clone := w.copyOf(first.disk)
			first.commit(1, peer)
			return w.start(clone, "clone:1")
		}},
		"a clone that starts with its original": {want: copied, next: func(w *world, first, _ *process) *process {
			clone := w.start(w.copyOf(first.disk), "clone:1")
			first.stop()
			time.AfterFunc(challengeFor/2, w.start(first.disk, first.addr).resume)
			first.stop()
			return clone
		}},
		"the original, while its clone has the seat": {want: copied, next: func(w *world, first, peer *process) *process {
			first.stop()
			meet(w.start(w.copyOf(first.disk), "clone:1"), peer)
			first.resume()
			return first
		}},
		"the original, after its clone has run": {want: older, next: func(w *world, first, peer *process) *process {
			first.stop()
			clone := w.start(w.copyOf(first.disk), "clone:1")
			meet(clone, peer)
			clone.stop()
			first.commit(100) // as with other peers, behind a partition
			return w.start(first.disk, first.addr)
		}},
		"a snapshot from the same run": {want: older, next: func(w *world, first, peer *process) *process {
			snapshot := w.copyOf(first.disk)
			first.commit(1, peer)
			return w.start(snapshot, first.addr)
		}},
		"a snapshot that has caught up with other peers": {want: older, next: func(w *world, first, peer *process) *process {
			snapshot := w.copyOf(first.disk)
			first.commit(1, peer)
			second := w.start(snapshot, first.addr)
			meet(second, w.start(w.newDisk("c"), "c:1"))
			second.commit(100)
			return w.start(snapshot, first.addr)
		}},
		"a snapshot of the memory too": {want: older, next: func(_ *world, first, peer *process) *process {
			before := first.index
			first.commit(1, peer)
			first.index, first.announced = before, before
			return first
		}},
		"a snapshot, while the peer has restarted": {want: older, next: func(w *world, first, peer *process) *process {
			snapshot := w.copyOf(first.disk)
			first.commit(1, peer)
			ctx, stop := context.WithCancel(context.Background())
			stop()
			peer.Keep(ctx, func(err error) { w.t.Error(err) })
			peer.Book = w.start(peer.disk, peer.addr).Book
			return w.start(snapshot, first.addr)
		}},
	} {
		for _, dials := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := &world{t: t, at: make(map[string]*process)}
					first, peer := w.start(w.newDisk("a"), "a:1"), w.start(w.newDisk("b"), "b:1")
					if !meet(first, peer) || !peer.counts(first) {
						t.Fatal("the first meeting fails")
					}
					first.saveMarks()
					first.commit(10, peer)
					next := test.next(w, first, peer)
					ends := []*process{peer, next}
					if dials {
						slices.Reverse(ends)
					}
					if ok := meet(ends[0], ends[1]); ok != (test.want == "") || next.fate != test.want || next.counts(peer) != ok || ok && !peer.counts(next) {
						t.Errorf("the connection works: %v; the process is %q, want %q", ok, next.fate, test.want)
					}
					if reported := len(peer.found) == 1 && peer.found[0].Addr == next.addr && peer.found[0].Stops; reported != (test.want == copied) || peer.fate != "" {
						t.Errorf("the peer is %q, and reports %v", peer.fate, peer.found)
					}
					if test.want == copied && (peer.counts(next) || !meet(w.at[peer.found[0].Seat], peer)) {
						t.Error("the copy has taken the seat")
					}
				})
			})
		}
	}
}

// TestBothCounted has a clone acknowledge entries behind a partition. Its original lacks them, so it must not vote either.
func TestBothCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, at: make(map[string]*process)}
		original, peer := w.start(w.newDisk("a"), "a:1"), w.start(w.newDisk("b"), "b:1")
		meet(original, peer)
		original.saveMarks()
		clone := w.start(w.copyOf(original.disk), "clone:1")
		clone.commit(1)
		if meet(clone, peer) || peer.counts(original) || meet(original, peer) || clone.fate != copied || original.fate != older {
			t.Errorf("the clone is %q, and the original %q", clone.fate, original.fate)
		}
	})
}

// TestPausedOriginal resumes an original between the ends of two meetings with its clone. One of them keeps the seat.
func TestPausedOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, at: make(map[string]*process)}
		original, peer := w.start(w.newDisk("a"), "a:1"), w.start(w.newDisk("b"), "b:1")
		meet(original, peer)
		original.stop()
		clone := w.start(w.copyOf(original.disk), "clone:1")
		second := make(chan bool)
		time.AfterFunc(challengeFor/2, func() { second <- meet(clone, peer) })
		first := meet(clone, peer)
		original.resume()
		if !<-second || !first || meet(original, peer) || clone.fate != "" || original.fate != copied {
			t.Errorf("the clone is %q, and the original %q", clone.fate, original.fate)
		}
	})
}

// TestUnsavedRun checks that no peer counts a run that a crash could remove from its own disk.
func TestUnsavedRun(t *testing.T) {
	w := &world{t: t, at: make(map[string]*process)}
	full, peer := w.newDisk("a"), w.start(w.newDisk("b"), "b:1")
	full.path = filepath.Join(full.path, "missing", "runs.json")
	if p := w.start(full, "a:1"); meet(p, peer) || peer.counts(p) {
		t.Error("the peer counts the run")
	}
}

// clusters returns two members that count each other, and the same two in a clone of their cluster.
func (w *world) clusters() (a, b, cloneA, cloneB *process) {
	a = w.start(w.newDisk("a"), "a:1")
	b = w.start(w.newDisk("b"), "b:1")
	meet(a, b)
	for _, p := range []*process{a, b} {
		p.saveMarks()
		p.stop() // a firewall
	}
	cloneA = w.start(w.copyOf(a.disk), "staging-a:1")
	cloneB = w.start(w.copyOf(b.disk), "staging-b:1")
	if !meet(cloneA, cloneB) {
		w.t.Fatal("the clone doesn't work by itself")
	}
	a.resume()
	b.resume()
	return a, b, cloneA, cloneB
}

// TestClonedCluster lets one node of a cloned cluster meet the original cluster.
func TestClonedCluster(t *testing.T) {
	for name, test := range map[string]struct {
		before func(a, b, cloneA, cloneB *process)
		want   selfCheck
	}{
		"both clusters are idle": {before: func(_, _, _, _ *process) {}},
		"the clone is ahead": {before: func(a, b, cloneA, cloneB *process) {
			a.commit(1, b)
			cloneA.commit(100, cloneB)
		}},
		"its original is down, and has gone on": {before: func(a, b, _, _ *process) {
			a.commit(1, b)
			a.stop()
		}},
		"its original is down, and the others work": {before: func(a, b, _, _ *process) {
			a.stop()
			b.hasLeader = true
		}},
		"its original is down, and nothing tells them apart": {want: older, before: func(a, _, _, _ *process) { a.stop() }},
	} {
		for _, dials := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := &world{t: t, at: make(map[string]*process)}
					a, b, cloneA, cloneB := w.clusters()
					test.before(a, b, cloneA, cloneB)
					ends := []*process{b, cloneA}
					if dials {
						slices.Reverse(ends)
					}
					if meet(ends[0], ends[1]) || b.fate != test.want {
						t.Fatalf("the meeting leaves b %q, want %q, and no connection", b.fate, test.want)
					}
					if test.want == older {
						if !(Accusations{b.accusation}).Refutable() {
							t.Errorf("the bar can never end: %+v", b.accusation)
						}
						return
					}
					if len(b.found) != 1 || b.found[0].Addr != cloneA.addr || !b.found[0].Cloned || b.found[0].Stops {
						t.Errorf("b reports %+v", b.found)
					}
					if !b.counts(a) || a.fate != "" || cloneA.fate != "" {
						t.Errorf("b counts a: %v; a is %q, and its clone %q", b.counts(a), a.fate, cloneA.fate)
					}
				})
			})
		}
	}
}

// TestCrashAfterStoppingACopy lets a peer crash just after it has stopped a copy that had committed more than its original.
// The two must still not elect a leader without those entries.
func TestCrashAfterStoppingACopy(t *testing.T) {
	level.RaceNightly(t)
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, at: make(map[string]*process)}
		original := w.start(w.newDisk("a"), "a:1")
		peer := w.start(w.newDisk("b"), "b:1")
		meet(original, peer)
		original.saveMarks()
		peer.saveMarks()
		clone := w.start(w.copyOf(original.disk), "clone:1")
		clone.commit(10)
		if meet(clone, peer) || clone.fate != copied {
			t.Fatalf("the clone is %q", clone.fate)
		}
		peer = w.start(peer.disk, peer.addr)
		if meet(original, peer) || original.fate != older {
			t.Errorf("the original is %q, want %q", original.fate, older)
		}
	})
}

package checkpoints

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/test/kit/level"
)

// prefix is the beginning of a chain as a replayer sees it, which notes what is read.
type prefix struct {
	mu      sync.Mutex // guards the fields below
	entries []chain.Record
	moved   chan struct{}
	read    []uint64
}

func newPrefix(entries []chain.Record) *prefix {
	return &prefix{entries: entries, moved: make(chan struct{})}
}

func (p *prefix) Size() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return uint64(len(p.entries))
}

func (p *prefix) RootAt(size uint64) (chain.Hash, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var tree chain.Tree
	for _, r := range p.entries[:size] {
		tree.Append(r.Header, nil)
	}
	return tree.Root(), nil
}

func (p *prefix) grown(size uint64) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if uint64(len(p.entries)) > size {
		done := make(chan struct{})
		close(done)
		return done
	}
	return p.moved
}

func (p *prefix) grow(entries []chain.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.entries = entries
	close(p.moved)
	p.moved = make(chan struct{})
}

func (p *prefix) records(_ context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for seq := from; seq < to; seq++ {
			p.mu.Lock()
			r := p.entries[seq]
			p.read = append(p.read, seq)
			p.mu.Unlock()
			if !yield(r, nil) {
				return
			}
		}
	}
}

// replay has a node with a disk replay all that is there, and returns what it read for that,
// and what it does not cosign. stop is its end.
func (p *prefix) replay(t *testing.T, disk *files, every uint64) (read []uint64, stop func(), problem error) {
	t.Helper()
	j := newReplayer(&Config{
		Signed: "signed", FS: disk, Ledger: Ledger{Tree: p, Records: p.records, Grown: p.grown}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
	})
	j.every = every
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); j.run(ctx) }()
	synctest.Wait()
	j.await(ctx, p.Size())
	p.mu.Lock()
	read, p.read = p.read, nil
	p.mu.Unlock()
	return read, func() { cancel(); <-done }, j.problem()
}

// entries are those of a member's ledger.
func (m *member) entries() (all []chain.Record) {
	m.c.t.Helper()
	for r, err := range m.records(m.c.t.Context(), 0, m.store.Meta().Head.Size) {
		m.c.must(err)
		all = append(all, r)
	}
	return all
}

func (f *files) clone() *files {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &files{m: maps.Clone(f.m)}
}

// upTo are the sequences of [from, to).
func upTo(from, to int) (all []uint64) {
	for seq := from; seq < to; seq++ {
		all = append(all, uint64(seq))
	}
	return all
}

// TestEntries checks that every range has each of its entries once and in order, and that the ledger
// is read only from the first entry that isn't in memory.
func TestEntries(t *testing.T) {
	const size, keptFrom, keptTo = 12, 3, 9
	var all []chain.Record
	var kept []Recent
	for seq := range uint64(size) {
		all = append(all, chain.Record{Sequence: seq})
		kept = append(kept, Recent{Record: all[seq]})
	}
	ledger := newPrefix(all)
	p := newReplayer(&Config{Ledger: Ledger{Tree: ledger, Records: ledger.records, Recent: func(seq uint64) []Recent {
		if seq < keptFrom || seq >= keptTo {
			return nil
		}
		return kept[seq : seq/3*3+3] // commits of three entries
	}}})
	for from := range size {
		for to := from; to <= size; to++ {
			var got []uint64
			ledger.read = nil
			for r := range p.entries(t.Context(), uint64(from), uint64(to)) {
				got = append(got, r.Sequence)
			}
			stored := from
			if from >= keptFrom {
				stored = max(from, keptTo)
			}
			if !slices.Equal(got, upTo(from, to)) || !slices.Equal(ledger.read, upTo(stored, to)) {
				t.Errorf("[%d, %d) has %v, and %v were read", from, to, got, ledger.read)
			}
		}
	}
}

// TestRestartResumes: who starts again replays what came since, and reads of the rest the
// newest entry alone; after a crash, since it last kept what it replayed.
func TestRestartResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.grow(2 * notifyEvery)
		all, disk := c.members["n1"].entries(), &files{m: map[string][]byte{}}
		end := len(all)
		p := newPrefix(all[:end-3])
		_, stop, problem := p.replay(t, disk, notifyEvery)
		c.must(problem)
		crashed := disk.clone()
		stop()
		for name, at := range map[string]struct {
			disk *files
			from int
		}{"stopped": {disk, end - 3}, "crashed": {crashed, 2 * notifyEvery}, "a new disk": {&files{m: map[string][]byte{}}, 0}} {
			read, stop, problem := newPrefix(all).replay(t, at.disk, keepEvery)
			want := upTo(max(at.from-1, 0), end)
			if diff := cmp.Diff(want, read); problem != nil || diff != "" {
				t.Errorf("%s: %v; read: %s", name, problem, diff)
			}
			stop()
		}
	})
}

// TestLedgerBehindProgress: a crash took the ledger's end, which was replayed: once that is
// back, it is not replayed again.
func TestLedgerBehindProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.grow(20)
		all, disk := c.members["n1"].entries(), &files{m: map[string][]byte{}}
		_, stop, problem := newPrefix(all[:20]).replay(t, disk, keepEvery)
		c.must(problem)
		stop()
		kept := disk.clone()
		p := newPrefix(all[:10])
		read, stop, problem := p.replay(t, disk, keepEvery)
		if diff := cmp.Diff(upTo(0, 10), read); problem != nil || diff != "" {
			t.Errorf("%v; read: %s", problem, diff)
		}
		p.grow(all)
		<-time.After(gatherTime)
		synctest.Wait()
		if diff := cmp.Diff(upTo(19, len(all)), p.read); diff != "" {
			t.Errorf("read once it is back: %s", diff)
		}
		stop()
		// Stopped before that, it does not forget.
		_, stop, problem = newPrefix(all[:10]).replay(t, kept, keepEvery)
		c.must(problem)
		stop()
		if read, stop, _ := newPrefix(all[:20]).replay(t, kept, keepEvery); len(read) != 1 {
			t.Errorf("it replays %d entries again", len(read))
		} else {
			stop()
		}
	})
}

// TestProgressRefused: what is not this chain's, or was changed, is not gone on from. All is
// replayed again.
func TestProgressRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.grow(10)
		n1, n2 := c.members["n1"], c.members["n2"]
		shared := &files{m: map[string][]byte{}}
		_, stop, problem := newPrefix(n2.entries()).replay(t, shared, keepEvery)
		c.must(problem)
		stop()
		// n1 goes on, and n2 alone, in another epoch.
		c.grow(2, "n1")
		disk := &files{m: map[string][]byte{}}
		_, stop, problem = newPrefix(n1.entries()).replay(t, disk, keepEvery)
		c.must(problem)
		stop()
		meta := n2.store.Meta()
		c.must(n2.fsm.Recover(fsm.Recovery{
			Index: meta.Applied + 1, Term: 1, Survivor: fsm.Server{ID: nodeID("n2") + ".j", Address: nodeID("n2"), Voter: true}, Reason: "test",
		}))
		fork := n2.entries()
		if len(fork) != len(n1.entries()) {
			t.Fatalf("%d entries, and %d", len(fork), len(n1.entries()))
		}

		good := disk.m[progressFile]
		changed := func(at int) []byte {
			b := slices.Clone(good)
			b[at]++
			return b
		}
		head := n1.store.Meta().Head
		hash := slices.Index(good, head.Hash[0])
		for good[hash+1] != head.Hash[1] || good[hash+2] != head.Hash[2] {
			hash += 1 + slices.Index(good[hash+1:], head.Hash[0])
		}
		for name, x := range map[string]struct {
			kept    []byte
			entries []chain.Record
			from    int // what is replayed
		}{
			"as it was":        {good, n1.entries(), len(fork)},
			"another epoch":    {good, fork, 0},
			"the epoch before": {shared.m[progressFile], fork, int(meta.Head.Size)},
			"changed state":    {changed(len(good) - 9), n1.entries(), 0},
			"changed hash":     {changed(hash), n1.entries(), 0},
			"changed time":     {changed(hash + 32 + 9), n1.entries(), 0},
			"cut":              {good[:len(good)-1], n1.entries(), 0},
			"empty":            {nil, n1.entries(), 0},
		} {
			disk.m[progressFile] = x.kept
			read, stop, problem := newPrefix(x.entries).replay(t, disk, keepEvery)
			replayed := upTo(x.from, len(x.entries))
			if problem != nil || len(read) > len(replayed)+1 || !slices.Equal(read[len(read)-len(replayed):], replayed) {
				t.Errorf("%s: %v, read %v", name, problem, read)
			}
			stop()
		}
	})
}

// TestFalseVerdictBehindProgress: it is found where it comes after what was replayed, and after
// each restart again.
func TestFalseVerdictBehindProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.grow(10)
		all, disk := c.members["n1"].entries(), &files{m: map[string][]byte{}}
		_, stop, problem := newPrefix(all[:8]).replay(t, disk, keepEvery)
		c.must(problem)
		stop()
		h, err := chain.DecodeHeader(all[9].Header)
		c.must(err)
		h.Kind = "tool.execute" // which has a gate
		all[9].Header, err = h.MarshalBinary()
		c.must(err)
		for range 2 {
			read, stop, problem := newPrefix(all).replay(t, disk, keepEvery)
			if !errors.Is(problem, ErrVerdict) || !slices.Equal(read, upTo(7, 10)) {
				t.Errorf("%v, read %v", problem, read)
			}
			stop()
		}
	})
}

// TestRecordedOfAnotherChain: an entry was replaced under a checkpoint that the chain has
// recorded: what comes after is not cosigned.
func TestRecordedOfAnotherChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.grow(1)
		replaced := c.members["n1"].Size() - 1
		time.Sleep(time.Minute)
		if len(c.recorded()) == 0 {
			t.Fatal("no checkpoint is recorded")
		}
		all := c.members["n1"].entries()
		_, stop, problem := newPrefix(all).replay(t, &files{m: map[string][]byte{}}, keepEvery)
		c.must(problem)
		stop()
		h, err := chain.DecodeHeader(all[replaced].Header)
		c.must(err)
		h.Subject = "another"
		all[replaced].Header, err = h.MarshalBinary()
		c.must(err)
		_, stop, problem = newPrefix(all).replay(t, &files{m: map[string][]byte{}}, keepEvery)
		if !errors.Is(problem, ErrVerdict) || !errors.Is(problem, fsm.ErrReplay) {
			t.Errorf("%v, want %v", problem, fsm.ErrReplay)
		}
		stop()
	})
}

// TestDamagedRead checks that a read which meets a damaged entry is repeated, and isn't taken for an invalid
// entry: the node would never cosign again.
func TestDamagedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.grow(10)
		ledger := newPrefix(c.members["n1"].entries())
		damaged, failures := errors.New("damaged"), 3
		records := func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
			return func(yield func(chain.Record, error) bool) {
				for r := range ledger.records(ctx, from, to) {
					if r.Sequence == 5 && failures > 0 {
						failures--
						yield(chain.Record{}, damaged)
						return
					}
					if !yield(r, nil) {
						return
					}
				}
			}
		}
		p := newReplayer(&Config{
			Signed: "signed", FS: &files{m: map[string][]byte{}}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
			Ledger: Ledger{Tree: ledger, Records: records, Grown: ledger.grown, Damaged: func(err error) bool { return errors.Is(err, damaged) }},
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		go p.run(ctx)
		p.await(ctx, ledger.Size())
		if err := p.upto(ledger.Size()); err != nil || failures > 0 {
			t.Errorf("%d failures are left, and the chain isn't verified: %v", failures, err)
		}
	})
}

// TestCrashNeedsNoArchive crashes a quiet node, whose ledger loses its end, while the first entries can't be read.
func TestCrashNeedsNoArchive(t *testing.T) {
	level.RaceNightly(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.grow(20)
		all, disk := c.members["n1"].entries(), &files{m: map[string][]byte{}}
		whole := newPrefix(all)
		before := newReplayer(&Config{Signed: "signed", FS: disk, Ledger: Ledger{Tree: whole, Records: whole.records, Grown: whole.grown}})
		go before.run(t.Context())
		before.save()
		crashed := disk.clone()

		ledger, down := newPrefix(all[:len(all)-5]), errors.New("the archive is down")
		records := func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
			if from >= 10 {
				return ledger.records(ctx, from, to)
			}
			return func(yield func(chain.Record, error) bool) { yield(chain.Record{}, down) }
		}
		p := newReplayer(&Config{
			Signed: "signed", FS: crashed, Now: time.Now, Log: slog.New(slog.DiscardHandler),
			Ledger: Ledger{Tree: ledger, Records: records, Grown: ledger.grown, Damaged: func(err error) bool { return errors.Is(err, down) }},
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		go p.run(ctx)
		synctest.Wait()
		ledger.grow(all)
		p.await(ctx, ledger.Size())
		if err := p.upto(ledger.Size()); err != nil {
			t.Error(err)
		}
	})
}

func TestReplayerGathersUnlessAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.grow(40)
		all := c.members["n1"].entries()
		p := newPrefix(all[:10])
		j := newReplayer(&Config{
			Signed: "signed", FS: &files{m: map[string][]byte{}}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
			Ledger: Ledger{Tree: p, Records: p.records, Grown: p.grown},
		})
		go j.run(t.Context())
		growTo := func(size uint64) error {
			synctest.Wait()
			p.grow(all[:size])
			synctest.Wait()
			return j.upto(size)
		}
		began := time.Now()
		c.must(growTo(10 + fewEntries))
		if err := growTo(11 + fewEntries); !errors.Is(err, errUnverified) {
			t.Errorf("got %v, want a single entry to wait", err)
		}
		j.await(t.Context(), p.Size())
		c.must(j.upto(p.Size()))
		if waited := time.Since(began); waited > 0 {
			t.Errorf("a caller waited for %v", waited)
		}
	})
}

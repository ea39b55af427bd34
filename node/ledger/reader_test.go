package ledger

import (
	"context"
	"errors"
	"iter"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

func firstError(scan iter.Seq2[chain.Record, error]) error {
	for _, err := range scan {
		if err != nil {
			return err
		}
	}
	return nil
}

// readsOf returns, for each method of a Reader, a read that needs entry 30. The chain must have 600 entries.
func (p *victim) readsOf() map[string]func(Reader) error {
	h, err := chain.DecodeHeader(p.want[30].Header)
	ok(p.t, err)
	reads := map[string]func(Reader) error{
		"Header":   func(r Reader) error { _, err := r.Header(30); return err },
		"Record":   func(r Reader) error { _, err := r.Record(30); return err },
		"Brief":    func(r Reader) error { _, err := r.Brief(30); return err },
		"Prefetch": func(r Reader) error { _, err := r.Prefetch([]uint64{30}); return err },
		"Find":     func(r Reader) error { _, _, err := r.Find(h.Key()); return err },
		"Scan": func(r Reader) error {
			return errors.Join(firstError(r.Scan(chain.Filter{}, 30, 31, false)), firstError(r.Scan(chain.Filter{TimeFrom: h.Time}, 30, 31, true)))
		},
		"ScanUntil": func(r Reader) error {
			return firstError(r.ScanUntil(context.Background(), chain.Filter{Kind: h.Kind}, 30, 600, false))
		},
		"Search":           func(r Reader) error { return firstError(r.Search(context.Background(), seek.Query{From: 30, To: 600})) },
		"Outlines":         func(r Reader) error { return r.Outlines(30, 31, func(*seek.Outline) {}) },
		"Topic":            func(r Reader) error { _, err := r.Topic(30); return err },
		"CountEvents":      func(r Reader) error { _, _, err := r.CountEvents(chain.Filter{TimeFrom: h.Time}, 600); return err },
		"ReadTile":         func(r Reader) error { _, err := r.ReadTile(0, 0, chain.TileWidth); return err },
		"RootAt":           func(r Reader) error { _, err := r.RootAt(31); return err },
		"InclusionProof":   func(r Reader) error { _, err := r.InclusionProof(30, 600); return err },
		"ConsistencyProof": func(r Reader) error { _, err := r.ConsistencyProof(31, 600); return err },
	}
	readsNoEntry := map[string]bool{"Stored": true, "Kinds": true, "Workspaces": true, "CountWorkspaces": true}
	for method := range reflect.TypeFor[Reader]().Methods() {
		if reads[method.Name] == nil && !readsNoEntry[method.Name] {
			p.t.Errorf("add Reader.%s to readsOf", method.Name)
		}
	}
	return reads
}

// endsInTime checks that a read waits for exactly the second that it is given, and that the store takes no harm.
func (p *victim) endsInTime(name string, read func(Reader) error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Second)
	defer cancel()
	began := time.Now()
	err := read(p.Reader(ctx, ReachPeers))
	if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || IsEntryDamage(err) || took != time.Second || p.Err() != nil {
		p.t.Errorf("%s returned after %v: %v; the store's error: %v", name, took, err, p.Err())
	}
}

func TestReaderWithHangingArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil)
		m.expect("", 1500, false)
		m.bucket.delay = time.Hour
		ok(t, m.files.Reopen())
		m.forget(t, 0) // the search index would answer some
		for name, read := range m.readsOf() {
			if name == "Find" { // it never needs the archive
				ok(t, read(m.Reader(t.Context(), ReachDisk)))
				continue
			}
			if err := read(m.Reader(t.Context(), ReachDisk)); !IsArchiveFailure(err) {
				t.Errorf("%s from the disk only: %v", name, err)
			}
			m.endsInTime(name, read)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := m.Reader(ended, ReachPeers).Record(2000); err != nil {
			t.Errorf("an entry on the disk, after the context has ended: %v", err)
		}
		began := time.Now()
		ok(t, m.Close())
		if time.Since(began) > 0 {
			t.Errorf("Close waited %v for downloads", time.Since(began))
		}
	})
}

func TestReaderWithHangingPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCompressed(t, nil)
		ok(t, replaceFile(p.disk, "ledger/entries", "0000000000000000-0000000000000606.headers", nil), p.files.Reopen())
		p.heal(false, func(ctx context.Context, _, _ uint64) iter.Seq2[chain.Record, error] {
			return func(yield func(chain.Record, error) bool) {
				<-ctx.Done()
				yield(chain.Record{}, ctx.Err())
			}
		})
		p.indexHooks().DropOpenSection() // it would answer some
		for name, read := range p.readsOf() {
			if name == "Prefetch" { // it skips local entries, so it needs no peer
				ok(t, read(p.Reader(t.Context(), ReachPeers)))
				continue
			}
			began := time.Now()
			if err := read(p.Reader(t.Context(), ReachArchive)); !IsEntryDamage(err) || time.Since(began) > 0 {
				t.Errorf("%s without peers returned after %v: %v", name, time.Since(began), err)
			}
			p.endsInTime(name, read)
		}
		// The store's own limit must not look like the caller's.
		if _, err := p.Reader(t.Context(), ReachPeers).Record(30); !IsEntryDamage(err) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a deadline: %v", err)
		}
	})
}

// TestDownloadOutlivesItsReaders has a hundred impatient readers of one pack. They cause the requests of one read, and
// a later reader gains from them.
func TestDownloadOutlivesItsReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil)
		m.expect("", 1500, false)
		var requests atomic.Int32
		m.bucket.delay, m.bucket.hook = 2*time.Second, func(string) error { requests.Add(1); return nil }
		ok(t, m.files.Reopen())
		var readers sync.WaitGroup
		for seq := range uint64(100) {
			readers.Go(func() { m.endsInTime("Header", func(r Reader) error { _, err := r.Header(5 * seq); return err }) })
		}
		readers.Wait()
		<-time.After(time.Minute)
		header, err := m.Reader(t.Context(), ReachDisk).Header(300)
		if err != nil || string(header) != string(m.want[300].Header) || requests.Load() != 2 {
			t.Errorf("after %d requests, the read returns %x, %v", requests.Load(), header, err)
		}
	})
}

// TestScanUntilMakesProgress repeats a scan whose limit has always ended, over a slow archive.
func TestScanUntilMakesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil)
		m.expect("", 1500, false)
		m.bucket.delay = 2 * time.Second
		ok(t, m.files.Reopen())
		limit, cancel := context.WithCancel(t.Context())
		cancel()
		for next := uint64(0); next < 1500; {
			from := next
			for r, err := range m.Reader(t.Context(), ReachPeers).ScanUntil(limit, chain.Filter{}, from, 1500, false) {
				i, _ := errors.AsType[*Interrupted](err)
				if err == nil && r.Sequence == next {
					next++
				} else if i == nil || i.Next != next || next == from {
					t.Fatalf("from entry %d, at %d: %v", from, next, err)
				}
			}
		}
	})
}

// TestReaderHidesExpired reads between a sweep and its erasure, in all three tiers.
func TestReaderHidesExpired(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	m.commit(m.b.NextN(20, 40))
	m.expire("agent.*", m.b.Head.Size)
	reader, hidden := m.Reader(t.Context(), ReachPeers), map[bool]int{}
	for scanned, err := range reader.Scan(chain.Filter{}, 0, m.b.Head.Size, false) {
		seq := scanned.Sequence
		single, err2 := reader.Record(seq)
		stored, err3 := reader.Stored().Record(seq)
		ok(t, err, err2, err3)
		if want := m.want[seq].Envelope; string(scanned.Envelope) != string(want) || string(single.Envelope) != string(want) {
			t.Fatalf("entry %d has the envelopes %x and %x, want %x", seq, scanned.Envelope, single.Envelope, want)
		}
		if stored.Envelope != nil && single.Envelope == nil {
			hidden[seq < 1500]++
		}
	}
	if hidden[true] == 0 || hidden[false] == 0 {
		t.Errorf("the store still has %d evicted and %d local payloads that have expired", hidden[true], hidden[false])
	}
}

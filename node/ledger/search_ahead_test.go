package ledger

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/seek"
)

// TestHintsKeepResults compares searches of the archive with and without hints, and counts what the hints download.
func TestHintsKeepResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c, _ := evicted(t)
		r := m.Reader(t.Context(), ReachPeers)
		size := m.Meta().Head.Size
		all := func(q seek.Query) (records []chain.Record) {
			for rec, err := range r.Search(t.Context(), q) {
				ok(t, err)
				records = append(records, rec)
			}
			return records
		}
		// Only a brief read may lack a payload, and only outside workspace system.
		fits := func(got, whole chain.Record, brief bool) bool {
			mayLack := brief && c.headers[whole.Sequence].Workspace != catalog.SystemWorkspace
			rightPayload := bytes.Equal(got.Envelope, whole.Envelope) || mayLack && got.Envelope == nil
			return got.Sequence == whole.Sequence && bytes.Equal(got.Header, whole.Header) && rightPayload
		}
		for i := range fullOr(12, 3) {
			q := seek.Query{Filter: c.filter(), To: size, Reverse: i%2 == 1}
			want := all(q)
			q.Want = []int{1, 20, seek.All}[i%3]
			q.Brief = i%4 < 2
			if !slices.EqualFunc(all(q), want, func(got, whole chain.Record) bool { return fits(got, whole, q.Brief) }) {
				t.Errorf("%+v has another result than without hints", q)
			}
		}
		for _, whole := range all(seek.Query{To: 30}) {
			got, err := r.Brief(whole.Sequence)
			ok(t, err)
			isSystem := c.headers[whole.Sequence].Workspace == catalog.SystemWorkspace
			if !fits(got, whole, true) || got.Envelope != nil && !isSystem {
				t.Errorf("the brief form of entry %d is %+v", whole.Sequence, got)
			}
		}

		// Every 100th entry has a source of its own.
		scattered := seek.Query{To: size, Admits: seek.Only(func(t *seek.Topic) bool {
			return t.Entry.Source == "source-1001" || t.Entry.Source == "source-5001" || t.Entry.Source == "source-9101"
		})}
		var headers, payloads atomic.Int32
		synctest.Wait() // planned downloads read the field
		m.bucket.refuse = func(_, name string) error {
			if strings.HasSuffix(name, ".headers") {
				headers.Add(1)
			} else {
				payloads.Add(1)
			}
			return nil
		}
		for _, test := range []struct {
			want         int
			brief        bool
			headerBlocks int32
		}{{1, false, 1}, {2, false, 2}, {seek.All, false, 3}, {seek.All, true, 3}} {
			synctest.Wait()
			ok(t, m.files.Reopen())
			headers.Store(0)
			payloads.Store(0)
			scattered.Want = test.want
			scattered.Brief = test.brief
			for _, err := range r.Search(t.Context(), scattered) {
				ok(t, err)
				break
			}
			synctest.Wait()
			if headers.Load() != test.headerBlocks || test.brief != (payloads.Load() == 0) {
				t.Errorf("%+v: up to the first entry, got %d requests for headers and %d for payloads", test, headers.Load(), payloads.Load())
			}
		}

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		err := firstError(r.Search(ended, scattered))
		if i, isInterrupted := errors.AsType[*Interrupted](err); !isInterrupted || i.Next != 5001 {
			t.Errorf("after its limit, a search ends with %v; want it to pass one entry", err)
		}
	})
}

// TestSearchOfLargePayloads counts the requests of a payload search in which a few entries fill the cache.
func TestSearchOfLargePayloads(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestHintsKeepResults covers the requests of searches")
	}
	const count = 8
	const maxReaders = 8 // the most that a search uses
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(maxReaders))
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewCrashableMem()
		b := &memoryBucket{objects: map[string][]string{}, locked: map[string]bool{}}
		s, err := Create("ledger", b.options(disk))
		ok(t, err)
		m := (&victim{Store: s, t: t, disk: disk}).join(b)
		t.Cleanup(func() { _ = m.Close() })
		c := newSearched()
		ok(t, s.Commit(c.next(1)))
		random := rand.NewChaCha8([32]byte{})
		for range count {
			u := c.next(300) // each large entry has a block of headers to itself
			e := ledgertest.Event(c.Head.Size, 0)
			e.Subject = "large"
			e.Payload = make([]byte, 4<<20)
			_, _ = random.Read(e.Payload) // it never fails
			u.Entries = append(u.Entries, c.Seal(&e))
			ok(t, s.Commit(u))
		}
		m.closeSegment()
		ok(t, s.Commit(c.next(sectionSize+100)))
		s.awaitBackground() // or the indexer might read from the archive
		if problems := m.sync(); problems != "" {
			t.Fatal(problems)
		}
		ok(t, m.files.Reopen())
		var requests atomic.Int32
		b.hook = func(string) error {
			requests.Add(1)
			<-time.After(100 * time.Millisecond) // so that the search's readers overlap
			return nil
		}

		q := seek.Query{Filter: chain.Filter{Subject: "large"}, To: c.Head.Size, Want: seek.All, Payload: func(*chain.Record) bool { return true }}
		found := 0
		for _, err := range m.Reader(t.Context(), ReachPeers).Search(t.Context(), q) {
			ok(t, err)
			found++
		}
		if n := requests.Load(); found != count || n < count || n > 2*count {
			t.Errorf("%d entries take %d requests", found, n)
		}
	})
}

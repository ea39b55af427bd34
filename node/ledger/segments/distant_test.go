package segments

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
)

// trip is the virtual time that a distant archive takes for each request.
const trip = 100 * time.Millisecond

// distantArchive is a slow archive that records its requests.
type distantArchive struct {
	mu      sync.Mutex
	delay   time.Duration
	objects map[string][]byte
	// refuse, if not nil, may fail a request for a range.
	refuse func(span) error
	asked  []span
	// underWay is what the current requests ask for, and peak its maximum.
	underWay, peak room
}

// span is a range of an object's bytes. That of a request for the object's size is empty.
type span struct {
	object   string
	from, to int64
}

// answer records a request, and returns its object after the delay.
func (a *distantArchive) answer(s span) ([]byte, error) {
	a.mu.Lock()
	a.asked = append(a.asked, s)
	a.underWay = room{a.underWay.bytes + s.to - s.from, a.underWay.requests + 1}
	a.peak = room{max(a.peak.bytes, a.underWay.bytes), max(a.peak.requests, a.underWay.requests)}
	a.mu.Unlock()
	time.Sleep(a.delay)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.underWay = room{a.underWay.bytes - (s.to - s.from), a.underWay.requests - 1}
	if a.objects[s.object] == nil {
		return nil, fs.ErrNotExist
	}
	if a.refuse != nil {
		return a.objects[s.object], a.refuse(s)
	}
	return a.objects[s.object], nil
}

func (a *distantArchive) Size(name string) (int64, error) {
	content, err := a.answer(span{object: name})
	return int64(len(content)), err
}

func (a *distantArchive) ReadAt(name string, b []byte, at int64) error {
	content, err := a.answer(span{name, at, at + int64(len(b))})
	if err == nil {
		_, err = bytes.NewReader(content).ReadAt(b, at)
	}
	return err
}

// requests returns the number of requests so far, once all that can start have started.
func (a *distantArchive) requests() int {
	synctest.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.asked)
}

// repeats returns the first request for bytes that an earlier one has asked for.
func (a *distantArchive) repeats() (span, bool) {
	synctest.Wait()
	for i, s := range a.asked {
		overlaps := func(o span) bool { return o.object == s.object && o.from < s.to && s.from < o.to }
		if slices.ContainsFunc(a.asked[:i], overlaps) {
			return s, true
		}
	}
	return span{}, false
}

func (a *distantArchive) upload(list []Entry, entries Range) {
	d := sure(Open(vfs.NewMem(), "").Draft(entries, sourceOf(list)))
	for _, p := range []Part{Header, Envelope} {
		sure(0, d.Send(p, func(r io.Reader, _ int64) error {
			content, err := io.ReadAll(r)
			a.mu.Lock() // a download in advance may be looking for this object
			defer a.mu.Unlock()
			a.objects[copyOf(entries).Object(p)] = content
			return err
		}))
	}
}

func copyOf(entries Range) Copy { return Copy{Name: entries.String()} }

// evicted is a chain whose packs are only in the archive.
type evicted struct {
	list    []Entry
	packs   []Range
	objects map[string][]byte
	disk    vfs.FS
}

func newEvicted(list []Entry, packEntries uint64) *evicted {
	e := &evicted{list: list, objects: map[string][]byte{}, disk: vfs.NewMem()}
	a := &distantArchive{objects: e.objects}
	f := OpenWith(e.disk, "", a, nil)
	for from := uint64(0); from < uint64(len(list)); from += packEntries {
		entries := Range{from, from + packEntries}
		e.packs = append(e.packs, entries)
		a.upload(list, entries)
		stub := sure(f.Expect(entries, copyOf(entries).Name, sourceOf(list)))
		sure(stub.Compare(func() error { return nil }))
		sure(0, stub.Save("tags"))
	}
	sure(0, f.Close())
	return e
}

// run runs a test in a bubble, with empty caches. The bubble fails if Close leaves a request under way.
func (e *evicted) run(t *testing.T, name string, test func(*testing.T, *Files, *distantArchive)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			a := &distantArchive{delay: trip, objects: maps.Clone(e.objects)}
			f := OpenWith(e.disk, "", a, nil)
			defer func() { must(t, f.Close()) }()
			test(t, f, a)
		})
	})
}

const (
	packBlocks    = 32
	typicalBlocks = 3 * packBlocks
)

// typicalPacks has three packs of typical entries.
var typicalPacks = sync.OnceValue(func() *evicted {
	return newEvicted(typical(typicalBlocks*blockEntries), packBlocks*blockEntries)
})

// large returns a chain of n entries with random payloads of one size.
func large(n, size int) []Entry {
	list := make([]Entry, n)
	random := rand.NewChaCha8([32]byte{})
	var head chain.Head
	for i := range list {
		e := chain.Event{Workspace: "default", Kind: "file.stored", Source: "shop", ID: fmt.Sprint(i), Payload: make([]byte, size)}
		if i == 0 {
			e.Workspace = "system"
			e.Kind = "chain.genesis"
		}
		sure(random.Read(e.Payload))
		in := chain.SealInput{ChainID: chain.ID{1}, Prev: head, Stamp: 17e17 + int64(i), Event: &e, Principal: "shop", SealingNode: "a"}
		sure(random.Read(in.Salt[:]))
		sealed := sure(chain.Seal(&in))
		head = sealed.Head
		list[i] = Entry{sealed.Record.Header, sealed.Record.Envelope}
	}
	return list
}

// apart returns n ranges of one entry each.
func apart(from, step, n int) (list []Range) {
	for i := range n {
		seq := uint64(from + i*step)
		list = append(list, Range{seq, seq + 1})
	}
	return list
}

// search reads single entries as a search does: it plans the remaining ones before each read.
func search(t *testing.T, f *Files, list []Entry, wanted []Range, reverse bool, last Part) {
	for i, r := range wanted {
		f.reader().Plan(slices.Values(wanted[i:]), reverse, last)
		check(t, f, list, last, int(r.From), 0, 1)
	}
}

// trips returns how many round trips some work takes.
func trips(work func()) int {
	began := time.Now()
	work()
	return int(time.Since(began) / trip)
}

// Compare is like Examine, but returns the first fault as an *ArchiveError.
func (s *Stub) Compare(step func() error) (surplus bool, err error) {
	report, err := s.Examine(step)
	if err == nil && report.Err != nil {
		return false, report.Err
	}
	return report.Surplus || report.Unreadable, err
}

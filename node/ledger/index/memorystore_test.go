package index

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
)

var errUnreadable = errors.New("the entry can't be read now")

type damageError struct{ Damage }

func (e *damageError) Error() string { return e.Found }

// memoryStore is a Store and a Source with its entries in memory. Tests use it in a synctest bubble.
type memoryStore struct {
	t       *testing.T
	config  Config
	index   *Index
	builder *ledgertest.Builder
	rng     *rand.Rand

	size atomic.Uint64
	// reads counts the entries that were read. All reads fail while unreadable is set.
	reads      atomic.Int64
	unreadable atomic.Bool

	// mu guards records and headers, which only the test's goroutine changes. headers include the erasable names.
	mu      sync.Mutex
	records []chain.Record
	headers []chain.Header
}

func newMemoryStore(t *testing.T) *memoryStore {
	disk := vfs.NewMem()
	db, err := pebble.Open("db", &pebble.Options{FS: disk})
	ok(t, err)
	m := &memoryStore{
		t:       t,
		config:  Config{DB: db, FS: disk, Dir: "db", Erasures: erasuretracker.NewTracker(false), Failed: make(chan struct{}), Log: slog.New(slog.DiscardHandler)},
		builder: ledgertest.NewBuilder(1),
		rng:     rand.New(rand.NewPCG(8, 8)),
	}
	m.open()
	t.Cleanup(func() {
		m.index.Close()
		ok(t, db.Close())
	})
	return m
}

func (m *memoryStore) open() {
	m.index = New(m, m.config)
	ok(m.t, m.index.LoadNames(1), m.index.LoadSummaries(), m.index.LoadVolumes())
	m.startWork()
}

func (m *memoryStore) startWork() {
	m.index.StartWork()
	synctest.Wait()
}

func (m *memoryStore) reader() Reader { return m.index.Reader(m.t.Context(), m) }

func (m *memoryStore) set(key, value []byte) { ok(m.t, m.config.DB.Set(key, value, pebble.NoSync)) }

// catchUp adds entries that the index must read for itself. Two in three have erasable names.
func (m *memoryStore) catchUp(n int) (entries []chain.Sealing) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for range n {
		seq := m.builder.Head.Size
		e := ledgertest.Event(seq, 0)
		e.Subject = fmt.Sprint("order/", seq%3001)
		e.Extensions = []chain.Extension{{Name: chain.ActorExtension, Value: fmt.Sprint("user/", m.rng.IntN(40))}}
		if seq%5 == 1 {
			e.ClientTime = 1 + m.rng.Int64N(1<<40)
			e.Causes = []uint64{seq - 1}
		}
		m.builder.ErasableNames = seq%3 > 0
		sealed := m.builder.Seal(&e)
		entries = append(entries, sealed)
		m.records = append(m.records, sealed.Record)
		m.headers = append(m.headers, m.namedHeader(seq))
	}
	m.index.MarkNames(m.set, entries)
	m.size.Add(uint64(n))
	return entries
}

func (m *memoryStore) namedHeader(seq uint64) chain.Header {
	h, err := m.records[seq].NamedHeader()
	if err != nil {
		m.t.Fatal(err)
	}
	return h
}

func (m *memoryStore) commit(n int) {
	m.index.Gather(m.catchUp(n))
	m.startWork()
}

func (m *memoryStore) redact(seq uint64) {
	redacted := erasuretracker.Set{}.With(chain.Redaction{Sequence: seq})
	m.index.ApplyRedactions(m.index.MarkRedactions(m.set, redacted))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.records[seq].Envelope = nil
	m.headers[seq] = m.namedHeader(seq)
}

func (m *memoryStore) Size() uint64                              { return m.size.Load() }
func (m *memoryStore) ObjectTags(uint64) string                  { return "" }
func (m *memoryStore) Source(context.Context) Source             { return m }
func (m *memoryStore) NewPacer() func(context.Context) error     { return context.Context.Err }
func (m *memoryStore) Write(_ string, change func() error) error { return change() }
func (m *memoryStore) Corrupt(d Damage) error                    { return &damageError{d} }
func (m *memoryStore) IsEntryDamage(err error) bool              { return errors.Is(err, errUnreadable) }
func (m *memoryStore) Read(read func() error) error              { return read() }
func (m *memoryStore) Visible(rec chain.Record) chain.Record     { return rec }
func (m *memoryStore) Local() Source                             { return m }

func (m *memoryStore) Plan(iter.Seq[segments.Range], bool, segments.Part) {}

func (m *memoryStore) Segment(uint64) segments.Segment {
	return segments.Segment{Range: segments.Range{To: math.MaxUint64}}
}

func (m *memoryStore) ReplaceFile(name string, content []byte) error {
	path := m.config.FS.PathJoin(m.config.Dir, name)
	f, err := m.config.FS.Create(path+".tmp", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close(), m.config.FS.Rename(path+".tmp", path))
}

func (m *memoryStore) Part(seq uint64, p segments.Part) ([]byte, error) {
	records, err := m.Records(segments.Range{From: seq, To: seq + 1}, false, p)
	if err != nil {
		return nil, err
	}
	return segments.Entry{records[0].Header, records[0].Envelope}[p], nil
}

// shortRead is the most entries or postings that a call returns, so that the index has to ask again.
const shortRead = 50

// nth returns an entry of a range, counted from its end if reverse.
func nth(entries segments.Range, n uint64, reverse bool) uint64 {
	if reverse {
		return entries.To - 1 - n
	}
	return entries.From + n
}

func (m *memoryStore) Records(entries segments.Range, reverse bool, last segments.Part) (records []chain.Record, _ error) {
	if m.unreadable.Load() {
		return nil, errUnreadable
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for n := range min(entries.To-entries.From, shortRead) {
		rec := m.records[nth(entries, n, reverse)]
		if last == segments.Header {
			rec.Envelope = nil
		}
		records = append(records, rec)
	}
	m.reads.Add(int64(len(records)))
	return records, nil
}

func (m *memoryStore) Postings(list PostingList, entries segments.Range, reverse bool, seqs []uint64) ([]uint64, uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var n uint64
	for ; n < entries.To-entries.From && len(seqs) < shortRead; n++ {
		h := &m.headers[nth(entries, n, reverse)]
		values := [...]string{ByWorkspace: h.Workspace, ByKind: h.Kind, BySource: h.Source, ByPrincipal: h.Principal}
		if values[list.Field] == list.Value {
			seqs = append(seqs, h.Sequence)
		}
	}
	if reverse {
		return seqs, entries.To - n, nil
	}
	return seqs, entries.From + n, nil
}

func (m *memoryStore) Kinds(prefix string) (kinds []string, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.headers {
		if kind := m.headers[i].Kind; strings.HasPrefix(kind, prefix) && !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds, nil
}

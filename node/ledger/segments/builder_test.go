package segments

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain"
)

// TestBrokenLink replaces each header in turn, so that the next one doesn't link to it.
func TestBrokenLink(t *testing.T) {
	const n = 40
	for broken := range n - 1 {
		list := typical(n)
		list[broken][Header] = bytes.Replace(list[broken][Header], []byte("shop"), []byte("shoq"), 1)
		_, err := Open(vfs.NewMem(), "").Draft(Range{To: n}, func(from, to uint64, yield func(uint64, *Entry)) error {
			return errors.Join(sourceOf(list)(from, to, yield), errors.New("the source's own error"))
		})
		if want := fmt.Sprintf("entry %d does not link", broken+1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestMalformedHeader cuts off the end of a header. No link covers the last header of a block.
func TestMalformedHeader(t *testing.T) {
	const n = blockEntries + 5
	for _, seq := range []int{1, blockEntries - 2, blockEntries - 1, blockEntries, n - 1} {
		list := typical(n)
		header := list[seq][Header]
		list[seq][Header] = header[:len(header)-1]
		if _, err := Open(vfs.NewMem(), "").Draft(Range{To: n}, sourceOf(list)); err == nil {
			t.Errorf("the header of entry %d is malformed, but was compressed", seq)
		}
	}
}

// varied returns entries that differ from their predecessors in all that an erasure depends on.
func varied(n int) (list []Entry) {
	events := []chain.Event{
		{Workspace: "system", Source: "node", Kind: "chain.genesis"},
		{Workspace: "a", Source: "shop", Kind: "order.add"},
		{Workspace: "a", Source: "till", Kind: "order.add"},
		{Workspace: "a", Source: "till", Kind: "governance.call", Subject: "order.refund 7"},
		{Workspace: "b", Source: "till", Kind: "order.add"},
		{Workspace: "system", Source: "node", Kind: "governance.escalate", Payload: []byte(`{"workspace":"b","source":"shop","kind":"order.add"}`)},
		{Workspace: "b", Source: "shop", Kind: "order.refund"},
	}
	var head chain.Head
	for i := range n {
		e := events[i%len(events)]
		e.ID = fmt.Sprint(i)
		in := chain.SealInput{Prev: head, Stamp: int64(10 + i), Event: &e, Principal: "p"}
		if i%3 == 1 {
			in.Verdict = &chain.Verdict{Gate: "a.b", Decision: chain.Emergency, Emergency: 1}
		}
		sealed := sure(chain.Seal(&in))
		head = sealed.Head
		list = append(list, Entry{sealed.Header, sealed.Envelope})
		if e.Kind == "governance.escalate" {
			list[i][Beside] = sealed.Envelope
		}
	}
	return list
}

// TestBuilderDropsWhatIsGone compares the builder's decisions with those from chain.ErasableOf.
func TestBuilderDropsWhatIsGone(t *testing.T) {
	list := varied(100)
	for name, due := range map[string]func(*chain.Erasable) bool{
		"nothing":     func(*chain.Erasable) bool { return false },
		"a workspace": func(e *chain.Erasable) bool { return e.Workspace == "b" },
		"a source":    func(e *chain.Erasable) bool { return e.Source == "till" },
		"a kind":      func(e *chain.Erasable) bool { return e.Kind == "order.refund" },
		"calls":       func(e *chain.Erasable) bool { return e.Call },
		"requests":    func(e *chain.Erasable) bool { return e.Beside },
		"old ones":    func(e *chain.Erasable) bool { return e.Time < 60 },
		"one entry":   func(e *chain.Erasable) bool { return e.Sequence == 30 },
	} {
		gone := func(e *chain.Erasable) bool { return due(e) && e.Emergency == 0 }
		b := builder{Range: Range{To: uint64(len(list))}, gone: gone, emit: func(half, Range, []byte) error { return nil }}
		must(t, b.run(sourceOf(list)))
		wanted := builder{oldest: map[[2]string]*oldest{}}
		for seq, entry := range list {
			e, erasable, err := chain.ErasableOf(&chain.Record{Sequence: uint64(seq), Header: entry[Header], Envelope: entry[Envelope]})
			must(t, err)
			if kept := b.table.has(b.Range, ErasablePlace(&e)); erasable && kept == gone(&e) {
				t.Errorf("%s: the envelope of %+v is kept: %t", name, e, kept)
			}
			if erasable && !gone(&e) {
				wanted.noteTime(&e)
			}
		}
		if d := cmp.Diff(wanted.oldest, b.oldest); d != "" {
			t.Errorf("%s: the times differ (-want +got):\n%s", name, d)
		}
	}
}

// plainFiles returns a directory with one closed plain segment.
func plainFiles(disk vfs.FS, dir string, list []Entry) *Files {
	f := Open(disk, dir)
	sure(0, errors.Join(disk.MkdirAll(dir, 0o700), f.Cut(0)))
	for i := range list {
		sure(0, f.Append(&list[i]))
	}
	sure(0, f.CloseSegment())
	return f
}

func TestBufferedSource(t *testing.T) {
	list := typical(3*blockEntries + 5)
	f := plainFiles(vfs.NewMem(), "dir", list)
	must(t, sure(f.Draft(Range{To: uint64(len(list))}, f.BufferedSource())).Replace())
	check(t, f, list, Beside, 0, 1, len(list))
}

// TestBufferHidesNoDamage reads the same entries again, once the end of their file is lost.
func TestBufferHidesNoDamage(t *testing.T) {
	disk := vfs.NewMem()
	list := typical(10)
	f := plainFiles(disk, "dir", list)
	source := f.BufferedSource()
	must(t, source(0, 10, func(uint64, *Entry) {}))
	data := sure(f.load(dataFile, 0, 0, int64(len(slices.Concat(list[0][:]...)))+2*sumSize))
	file := sure(disk.Create(f.path(dataFile.name(0)), vfs.WriteCategoryUnspecified))
	sure(file.Write(data))
	must(t, file.Close(), f.Reopen())
	err := source(0, 10, func(uint64, *Entry) {})
	if damage, ok := errors.AsType[*DamageError](err); !ok || damage.Sequence != 1 {
		t.Errorf("got %v, want damage in entry 1", err)
	}
}

// TestRepeatedReadKeepsParts meets damage in a segment that is closed meanwhile, so that the read is repeated.
func TestRepeatedReadKeepsParts(t *testing.T) {
	disk := vfs.NewMem()
	list := typical(11)
	f := Open(disk, "")
	must(t, f.Cut(0))
	for i := range 10 {
		must(t, f.Append(&list[i]))
	}
	must(t, f.Sync())
	file := sure(disk.OpenReadWrite(f.path(dataFile.name(0)), vfs.WriteCategoryUnspecified))
	sure(file.WriteAt([]byte("damage"), sure(f.locate(0, 5, 6))[0].offset))
	must(t, file.Close(), f.Reopen())
	var got []Entry
	err := f.BufferedSource()(0, 10, func(seq uint64, e *Entry) {
		got = append(got, *e)
		if seq == 0 {
			must(t, f.CloseSegment(), f.Append(&list[10]))
		}
	})
	if !errors.As(err, new(*DamageError)) {
		t.Errorf("got %v, want damage", err)
	}
	if !cmp.Equal(got, list[:5]) {
		t.Errorf("%d entries were yielded, which are not the first 5 any more", len(got))
	}
}

// BenchmarkDraft is the work that each node puts off: it compresses a plain segment of typical entries.
func BenchmarkDraft(b *testing.B) {
	list := typical(1 << 14)
	f := plainFiles(vfs.NewMem(), "dir", list)
	b.ReportAllocs()
	for b.Loop() {
		sure(0, sure(f.Draft(Range{To: uint64(len(list))}, f.BufferedSource())).Discard())
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(list)), "ns/entry")
}

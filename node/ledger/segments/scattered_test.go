package segments

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
)

// typical returns the first n entries of a chain with 1,000 workspaces, ten kinds and payloads of 240 bytes.
func typical(n int) []Entry {
	list, rng := make([]Entry, n), rand.New(rand.NewPCG(1, 1))
	var head chain.Head
	for i := range list {
		e := chain.Event{
			Workspace: fmt.Sprint("customer-", rng.IntN(1000)), Kind: fmt.Sprint("shop.action", rng.IntN(10)), Source: "shop",
			ID: fmt.Sprintf("%016x%016x", rng.Uint64(), rng.Uint64()), Subject: fmt.Sprint("order/", rng.IntN(1e6)), ContentType: "application/json",
			Payload: fmt.Appendf(nil, `{"actor":"user-%05d","address":"10.%d.%d.%d","amount":%d,"currency":"EUR","method":"POST","path":"/api/v1/orders/%d",`+
				`"request":"%016x%016x","status":%d,"user_agent":"Mozilla/5.0 (X11; Linux x86_64)"}`,
				rng.IntN(1e5), rng.IntN(256), rng.IntN(256), rng.IntN(256), rng.IntN(1e4), rng.IntN(1e6), rng.Uint64(), rng.Uint64(), 200+rng.IntN(4)),
		}
		if i == 0 {
			e.Workspace, e.Kind = "system", "chain.genesis"
		}
		in := chain.SealInput{ChainID: chain.ID{1}, Prev: head, Stamp: 17e17 + int64(i)*1e8 + rng.Int64N(1e8), Event: &e, Principal: "shop", SealingNode: "a"}
		for j := range in.Salt {
			in.Salt[j] = byte(rng.Uint32())
		}
		sealed := sure(chain.Seal(&in))
		head, list[i] = sealed.Head, (Entry{sealed.Record.Header, sealed.Record.Envelope})
		if (i+1)%chain.TileWidth == 0 {
			list[i][Tiles] = make([]byte, 2*chain.TileSize)
		}
	}
	return list
}

func sure[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func sourceOf(list []Entry) Source {
	return func(from, to uint64, yield func(uint64, *Entry)) error {
		for seq := from; seq < to; seq++ {
			yield(seq, &list[seq])
		}
		return nil
	}
}

// compress returns a directory with one pack.
func compress(disk vfs.FS, dir string, list []Entry) *Files {
	f := Open(disk, dir)
	sure(f.layout())
	sure(0, sure(f.Draft(Range{To: uint64(len(list))}, sourceOf(list))).replace())
	return f
}

// countingArchive counts requests, and the bytes of their answers.
type countingArchive struct {
	objects         map[string][]byte
	requests, bytes atomic.Int64
}

func (a *countingArchive) Size(name string) (int64, error) {
	a.requests.Add(1)
	if a.objects[name] == nil {
		return 0, fs.ErrNotExist
	}
	return int64(len(a.objects[name])), nil
}

func (a *countingArchive) ReadAt(name string, b []byte, at int64) error {
	a.requests.Add(1)
	n, err := bytes.NewReader(a.objects[name]).ReadAt(b, at)
	a.bytes.Add(int64(n))
	return err
}

func (a *countingArchive) upload(list []Entry) {
	d := sure(Open(vfs.NewMem(), "").Draft(Range{To: uint64(len(list))}, sourceOf(list)))
	for _, p := range []Part{Header, Envelope} {
		sure(0, d.Send(p, func(r io.Reader, _ int64) (err error) {
			a.objects[Copy{Name: "pack"}.Object(p)], err = io.ReadAll(r)
			return err
		}))
	}
}

// evict returns a directory with only a stub. Unless the pack is examined, the stub doesn't list its blocks.
func (a *countingArchive) evict(list []Entry, examine bool) *Files {
	f := OpenWith(vfs.NewMem(), "", a, nil)
	stub := sure(f.Expect(Range{To: uint64(len(list))}, "pack", sourceOf(list)))
	if examine {
		sure(stub.Compare(func() error { return nil }))
		f.AwaitPlans() // tests go on to count requests, or to change the objects
	}
	sure(0, stub.Save("tags"))
	return f
}

// check reads n entries one by one, which lie step apart, and compares them with the list.
func check(t *testing.T, f *Files, list []Entry, last Part, from, step, n int) {
	for seq := uint64(from); n > 0; seq, n = seq+uint64(step), n-1 {
		err := f.Read(seq, seq+1, false, last, 1<<20, func(_ uint64, e *Entry) {
			if !slices.EqualFunc(e[:last+1], list[seq][:last+1], bytes.Equal) {
				t.Errorf("entry %d is %q", seq, e)
			}
		})
		if err != nil {
			t.Error(err)
			return
		}
	}
}

// TestDownloads counts what reads of the archive cost with an empty cache.
func TestDownloads(t *testing.T) {
	const size = 80 * blockEntries
	list, a := typical(size), &countingArchive{objects: map[string][]byte{}}
	a.upload(list)
	listed, unlisted := a.evict(list, true), a.evict(list, false)
	all := int64(len(a.objects["pack.headers"])+len(a.objects["pack.payloads"])) >> 10
	for _, test := range []struct {
		name                   string
		files                  *Files
		last                   Part
		readers, from, step, n int
		requests, kib          int64
	}{
		{"one entry", listed, Beside, 1, 9000, 0, 1, 2, 64},
		{"one header", listed, Header, 1, 9000, 0, 1, 1, 32},
		{"one entry, by many readers", listed, Beside, 8, 9000, 0, 1, 2, 64},
		{"one entry, without a list in the stub", unlisted, Beside, 8, 9000, 0, 1, 7, 108},
		{"scattered entries", listed, Beside, 8, 7, 1000, 20, 40, 20 * 64},
		{"one entry per block", listed, Beside, 1, 7, blockEntries, 7, 8, 7 * 256},
		{"a page", listed, Beside, 1, 1000, 1, 100, 4, 128},
		{"a scan", listed, Beside, 8, 0, 1, size, 14, all},
		{"a scan in reverse", listed, Beside, 1, size - 1, -1, size, 14, all},
		{"a scan of headers", unlisted, Header, 1, 0, 1, size, 9, all * 2 / 3},
	} {
		must(t, test.files.Reopen())
		a.requests.Store(0)
		a.bytes.Store(0)
		var readers sync.WaitGroup
		for range test.readers {
			readers.Go(func() { check(t, test.files, list, test.last, test.from, test.step, test.n) })
		}
		readers.Wait()
		test.files.AwaitPlans()
		requests, kib := a.requests.Load(), a.bytes.Load()>>10
		t.Logf("%s: %d requests, %d KiB", test.name, requests, kib)
		if requests > test.requests || kib > test.kib {
			t.Errorf("%s: want at most %d requests and %d KiB", test.name, test.requests, test.kib)
		}
	}
}

// TestExpectKeepsHeaders checks that the archiver's work on an erasure doesn't make the erasure's report wait for each entry.
func TestExpectKeepsHeaders(t *testing.T) {
	const size = 4 * blockEntries
	list := typical(size)
	a := &countingArchive{objects: map[string][]byte{}}
	a.upload(list)
	f := a.evict(list, true)
	requests := func(last Part) int64 {
		check(t, f, list, last, 7, blockEntries, 4)
		f.AwaitPlans()
		return a.requests.Swap(0)
	}
	requests(Beside)
	sure(f.Expect(Range{To: size}, "pack", sourceOf(list)))
	if n := requests(Header); n > 0 {
		t.Errorf("reading the headers again took %d requests", n)
	}
	if requests(Beside) == 0 {
		t.Error("the payloads are still cached")
	}
}

// TestObjectChanges reads a pack whose blocks have moved since its stub was saved, and examines one whose table is damaged.
func TestObjectChanges(t *testing.T) {
	list, a := typical(4*blockEntries), &countingArchive{objects: map[string][]byte{}}
	a.upload(list)
	f := a.evict(list, true)
	list[5][Envelope] = nil
	a.upload(list)
	var readers sync.WaitGroup
	for i := range 8 {
		readers.Go(func() { check(t, f, list, Beside, 6+100*i, 100, 3) })
	}
	readers.Wait()
	f.AwaitPlans()
	f = a.evict(list, true)
	a.objects["pack.payloads"][len(a.objects["pack.payloads"])-tableTail-1]++
	if _, err := sure(f.Recall(Range{To: 4 * blockEntries})).Compare(func() error { return nil }); !errors.Is(err, ErrChanged) {
		t.Errorf("a damaged table gives %v", err)
	}
}

// TestExcerpts reads each entry of a local pack with an empty cache, while one byte of each list of blocks is wrong.
func TestExcerpts(t *testing.T) {
	list, disk := typical(2*blockEntries+40), vfs.NewMem()
	f := compress(disk, "", list)
	p := sure(f.At(0)).pack
	for seq := range list {
		must(t, f.Reopen())
		if seq < 20 {
			for h := range halves {
				file := localFile{f, p.file(h)}
				at, _, err := findTable(file, sure(file.size()))
				must(t, err)
				w, b := sure(disk.OpenReadWrite(file.name, vfs.WriteCategoryUnspecified)), make([]byte, 2)
				sure(w.ReadAt(b, at+int64(seq)-1))
				b[1] ^= 1
				if seq > 0 {
					b[0] ^= 1 // the previous change is undone
				}
				sure(w.WriteAt(b, at+int64(seq)-1))
				must(t, w.Close())
			}
		}
		check(t, f, list, Beside, seq, 0, 1)
		if decoded := f.cache.size[cachedBlock]; decoded > 16<<10 {
			t.Fatalf("entry %d has left %d decoded bytes", seq, decoded)
		}
	}
}

// TestPartsAreOwn overwrites what scans of several step sizes return. Later reads must not notice.
func TestPartsAreOwn(t *testing.T) {
	const size = 6 * blockEntries
	list := typical(size)
	f := compress(vfs.NewMem(), "", list)
	for _, limit := range []int64{1 << 20, 50 << 10} {
		must(t, f.Reopen())
		for next := uint64(0); next < size; {
			must(t, f.Read(next, size, false, Beside, limit, func(_ uint64, e *Entry) {
				clear(e[Header])
				clear(e[Envelope])
				next++
			}))
		}
		check(t, f, list, Beside, 0, 1, size)
	}
}

// TestFrames checks that a block is a plain zstd stream, and that its list of frames can't shift entries.
func TestFrames(t *testing.T) {
	codec, entries := newCodec(), Range{To: blockEntries}
	var content []byte
	for _, e := range typical(blockEntries) {
		content = appendEnvelope(appendEnvelope(content, e[Envelope]), nil)
	}
	stored := sure(codec.appendBlock(nil, payloads, entries, content))
	end, frames := len(stored)-sumSize, splitFrames(payloads, entries, stored)
	if len(frames) < 4 || !bytes.Equal(sure(sure(codec.decoder()).DecodeAll(stored[blockHead:end], nil)), content) {
		t.Fatalf("the block has %d frames, or another content", len(frames))
	}
	const list = blockHead + len(skippable) + 4
	stored[list]--
	stored[list+3]++
	binary.LittleEndian.PutUint32(stored[end:], packChecksum(0, payloads, stored[:end]))
	if _, ok := codec.content(new([]byte), payloads, entries, entries, stored); ok || splitFrames(payloads, entries, stored) == nil {
		t.Error("the frames' entries aren't counted")
	}
}

// BenchmarkScattered reads a compressed segment whose blocks aren't cached. The cold reads also have to open its files and tables.
func BenchmarkScattered(b *testing.B) {
	list := typical(Length)
	f := compress(vfs.Default, b.TempDir(), list)
	entry := func(seq uint64) error { return f.Read(seq, seq+1, false, Beside, 1<<20, func(uint64, *Entry) {}) }
	run := func(name string, read func(seq uint64) error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for seq := uint64(0); b.Loop(); seq = (seq + 1069) % Length {
				sure(0, read(seq))
			}
		})
	}
	run("entry", entry)
	run("payload", func(seq uint64) error { _, err := f.Part(seq, Envelope); return err })
	run("cold-entry", func(seq uint64) error { sure(0, f.Reopen()); return entry(seq) })
	run("scan-of-segment", func(uint64) (err error) {
		for seq := uint64(0); seq < Length && err == nil; {
			err = f.Read(seq, Length, false, Beside, 1<<20, func(uint64, *Entry) { seq++ })
		}
		return err
	})
	b.Run("compress-segment", func(b *testing.B) {
		for b.Loop() {
			sure(0, sure(f.Draft(Range{To: Length}, sourceOf(list))).Discard())
		}
		b.ReportMetric(float64(f.Bytes(sure(f.At(0))))/Length, "B/entry")
	})
}

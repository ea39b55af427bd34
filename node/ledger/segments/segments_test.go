//level:full

package segments

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func entry(seq uint64) (e Entry) {
	e[Header] = fmt.Appendf(nil, "header %d", seq)
	for p := Envelope; p < parts; p++ {
		if seq%uint64(p+1) == 0 {
			e[p] = bytes.Repeat([]byte{byte(p)}, 1+int(seq%9))
		}
	}
	return e
}

// filled returns size entries, of which the last ones are still in memory.
func filled(t *testing.T, size uint64) (*Files, *vfs.MemFS) {
	t.Helper()
	disk := vfs.NewMem()
	f := Open(disk, "dir")
	must(t, disk.MkdirAll("dir", 0o700), f.Cut(0))
	for seq := range size {
		e := entry(seq)
		must(t, f.Append(&e))
		if seq+20 == size {
			must(t, f.Sync())
		}
	}
	return f, disk
}

// TestFormat pins the bytes on disk.
func TestFormat(t *testing.T) {
	f, _ := filled(t, 2)
	must(t, f.Erase([]Place{{0, Envelope}}))
	for k, want := range [files]string{
		"0000000000000000" + "08000000010000000100000001000000" + "bc27f14a" + "1b00000000000000" + "08000000000000000000000000000000" + "0b116ea1",
		"6865616465722030" + "cd1c0077" + "00" + "ad2fe95f" + "02" + "51537d52" + "03" + "51537d52" + "6865616465722031" + "149b50c7",
	} {
		info, err := f.fs.Stat("dir/0000000000000000." + []string{"index", "data"}[k])
		must(t, err)
		got, err := f.load(file(k), 0, 0, info.Size())
		must(t, err)
		if fmt.Sprintf("%x", got) != want {
			t.Errorf("file %d has %x", k, got)
		}
	}
}

// TestRead reads ranges across the borders of segments, of the disk and memory, and of a cut.
func TestRead(t *testing.T) {
	f, _ := filled(t, Length+40)
	rng := rand.New(rand.NewPCG(1, 1))
	for _, size := range []uint64{Length + 40, Length + 7, Length, Length - 3} {
		if size < Length+40 {
			must(t, f.Cut(size))
			if _, err := f.Part(size, Header); err == nil {
				t.Errorf("entry %d survived a cut", size)
			}
			for seq := size; seq < Length+40; seq++ {
				e := entry(seq)
				must(t, f.Append(&e))
			}
		}
		for range 200 {
			from := Length - 40 + rng.Uint64N(80)
			to, reverse := from+1+rng.Uint64N(Length+40-from), rng.IntN(2) == 0
			for from < to {
				must(t, f.Read(from, to, reverse, Tiles, rng.Int64N(500), func(seq uint64, e *Entry) {
					want := from
					if reverse {
						to--
						want = to
					} else {
						from++
					}
					if seq != want || !reflect.DeepEqual(*e, entry(want)) {
						t.Fatalf("read entry %d as %q, want entry %d", seq, *e, want)
					}
				}))
			}
		}
	}
}

// TestEveryByteIsChecked changes each byte of both files, and clears an envelope as a failing disk might.
func TestEveryByteIsChecked(t *testing.T) {
	const size = 12
	f, disk := filled(t, size)
	must(t, f.Erase([]Place{{4, Envelope}, {1, Envelope}}))
	if b, err := f.Part(4, Envelope); b != nil || err != nil {
		t.Fatalf("an erased envelope reads as %q, %v", b, err)
	}
	found, err := f.locate(0, 0, size)
	must(t, err)
	damaged := func(k file, seq uint64, at int64, change func([]byte) []byte, n int64) {
		t.Helper()
		w, err := disk.OpenReadWrite(f.path(k.name(0)), vfs.WriteCategoryUnspecified)
		must(t, err)
		old, err := f.load(k, 0, at, at+n)
		must(t, err)
		_, err = w.WriteAt(change(bytes.Clone(old)), at)
		must(t, err)
		next := uint64(0)
		for err == nil && next < size {
			err = f.Read(next, size, false, Tiles, 1<<20, func(uint64, *Entry) { next++ })
		}
		if damage, ok := errors.AsType[*DamageError](err); !ok || damage.Sequence != seq || next != seq {
			t.Errorf("byte %d of %s belongs to entry %d: read %d entries, %v", at, k.name(0), seq, next, err)
		}
		_, err = w.WriteAt(old, at)
		must(t, err, w.Close())
	}
	flip := func(b []byte) []byte { return []byte{b[0] ^ 4} }
	for _, l := range found {
		for at := l.offset; at < l.start(parts); at++ {
			damaged(dataFile, l.seq, at, flip, 1)
		}
		for i := range int64(recordSize) {
			damaged(indexFile, l.seq, recordOffset(0, l.seq)+i, flip, 1)
		}
	}
	l := found[6]
	damaged(dataFile, 6, l.start(Envelope), func(b []byte) []byte { clear(b); return b }, l.start(Beside)-l.start(Envelope))
}

// FuzzRecord checks that a record has only one encoding, and that its parts have valid offsets.
func FuzzRecord(f *testing.F) {
	f.Add((&location{0, 7, 300, [parts]uint32{9, 0, 3, 8192}}).appendRecord(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) < recordSize {
			return
		}
		if l, ok := decodeRecord(0, 7, data); ok && (!bytes.HasPrefix(data, l.appendRecord(nil)) || l.start(parts) <= l.offset) {
			t.Errorf("%x decodes as %+v", data, l)
		}
	})
}

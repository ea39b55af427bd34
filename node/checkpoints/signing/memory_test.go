//level:full

package signing

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/test/kit/property"
)

// disk is a file system with one directory. From a given operation on, all operations fail, as
// after a power failure or on a full disk. File contents are durable once WriteFile returns,
// names once the directory is synced.
type disk struct {
	names, durable map[string][]byte
	// changed contains the names that the next sync of the directory makes durable. A sync that
	// fails clears it, as operating systems do.
	changed map[string]bool
	// spoilt contains the files whose write or sync failed. They must not be written again.
	spoilt map[string]bool
	// stopAt is the first operation that fails, or 0 for none. If late is set, that operation
	// takes effect but still returns an error.
	stopAt, ops int
	late        bool
}

var _ atomicfile.FS = (*disk)(nil)

func newDisk() *disk { return diskOf(nil) }

func diskOf(names map[string][]byte) *disk {
	d := &disk{names: map[string][]byte{}, durable: map[string][]byte{}, changed: map[string]bool{}, spoilt: map[string]bool{}}
	maps.Copy(d.names, names)
	maps.Copy(d.durable, names)
	return d
}

var errPower = errors.New("power is gone")

func (d *disk) step(do func()) error {
	d.ops++
	if d.stopAt == 0 || d.ops < d.stopAt {
		do()
		return nil
	}
	if d.ops == d.stopAt && d.late {
		do()
	}
	return errPower
}

func (d *disk) ReadFile(name string) ([]byte, error) {
	if b, ok := d.names[name]; ok {
		return b, nil
	}
	return nil, fs.ErrNotExist
}

func (d *disk) WriteFile(name string, b []byte) error {
	if d.spoilt[name] {
		panic("a file whose sync failed is written again")
	}
	d.names[name], d.changed[name] = b[:len(b)/2], true
	err := d.step(func() { d.names[name] = bytes.Clone(b) })
	d.spoilt[name] = err != nil
	return err
}

func (d *disk) Rename(from, to string) error {
	return d.step(func() {
		d.names[to], d.spoilt[to] = d.names[from], d.spoilt[from]
		d.changed[to] = true
		d.remove(from)
	})
}

func (d *disk) Remove(name string) error { return d.step(func() { d.remove(name) }) }

func (d *disk) remove(name string) {
	delete(d.names, name)
	delete(d.spoilt, name)
	d.changed[name] = true
}

func (d *disk) SyncDir(string) error {
	err := d.step(func() {
		for name := range d.changed {
			if b, ok := d.names[name]; ok {
				d.durable[name] = b
			} else {
				delete(d.durable, name)
			}
		}
	})
	clear(d.changed)
	return err
}

// restart returns the disk as the next start finds it after a power failure. It has only the
// synced data or, if lucky is set, all written data.
func (d *disk) restart(lucky bool) *disk {
	if lucky {
		return diskOf(d.names)
	}
	return diskOf(d.durable)
}

// tree returns the tree of a given size in one of the forks of an append-only log.
func tree(size uint64, fork byte) Head {
	return Head{Size: size, Root: chain.LeafHash(fmt.Appendf(nil, "%d of fork %d", size, fork))}
}

// extends returns a consistency check for these trees: two are consistent if they are of one
// fork.
func extends(fork byte) func(Head) error {
	return func(last Head) error {
		if last != tree(last.Size, fork) {
			return fmt.Errorf("%w: another fork", chain.ErrProof)
		}
		return nil
	}
}

func openAt(t interface {
	Helper()
	Fatal(...any)
}, d *disk) *Memory {
	t.Helper()
	m, err := OpenMemory("dir/signed.json", d)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestMemoryRefuses(t *testing.T) {
	m := openAt(t, newDisk())
	advance := func(origin string, h Head, fork byte, want error) {
		t.Helper()
		if err := m.Advance(origin, h, extends(fork)); !errors.Is(err, want) {
			t.Errorf("%s: %d entries of fork %d: %v, want %v", origin, h.Size, fork, err, want)
		}
	}
	advance("a", tree(5, 1), 1, nil)
	advance("a", tree(5, 1), 1, nil) // signing the same tree again is allowed
	advance("a", tree(9, 1), 1, nil)
	advance("a", tree(8, 1), 1, ErrOlder)
	advance("a", tree(9, 2), 2, ErrContradicts)
	advance("a", tree(12, 2), 2, ErrContradicts)
	advance("b", tree(3, 2), 2, nil) // each log has its own history
	unread := errors.New("can't read")
	if err := m.Advance("a", tree(10, 1), func(Head) error { return unread }); !errors.Is(err, unread) || errors.Is(err, ErrContradicts) {
		t.Errorf("what can't be read: %v", err)
	}
	if got, ok := m.Last("a"); !ok || got != tree(9, 1) {
		t.Errorf("last: %v, %t", got, ok)
	}
}

// TestMemorySurvivesCrashes checks that the trees which a node was allowed to sign are of one
// fork and never get smaller. This must hold for any requests and any power or disk failures.
func TestMemorySurvivesCrashes(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		d := newDisk()
		m := openAt(t, d)
		var signed Head
		fork := byte(0)
		for range rapid.IntRange(1, 30).Draw(t, "requests") {
			d.ops, d.stopAt = 0, rapid.IntRange(0, 5).Draw(t, "the disk fails at operation")
			d.late = rapid.Bool().Draw(t, "done, and nobody hears of it")
			h := tree(rapid.Uint64Range(1, 20).Draw(t, "size"), rapid.ByteRange(1, 2).Draw(t, "fork"))
			of := byte(1)
			if h == tree(h.Size, 2) {
				of = 2
			}
			err := m.Advance("log", h, extends(of))
			d.stopAt = 0
			if err == nil {
				if fork != 0 && fork != of {
					t.Fatalf("fork %d is signed after fork %d", of, fork)
				}
				if h.Size < signed.Size {
					t.Fatalf("%d entries are signed after %d", h.Size, signed.Size)
				}
				fork, signed = of, h
			}
			if errors.Is(err, errPower) && !errors.Is(err, atomicfile.ErrUnwritten) {
				if again := m.Advance("log", tree(100, of), extends(of)); !errors.Is(again, ErrBroken) {
					t.Fatalf("after a write that failed: %v", again)
				}
			}
			switch rapid.SampledFrom([]string{"", "the node starts again", "the power is gone", "the same, and all was written"}).Draw(t, "then") {
			case "":
				continue
			case "the power is gone":
				d = d.restart(false)
			case "the same, and all was written":
				d = d.restart(true)
			}
			m = openAt(t, d)
			if last, _ := m.Last("log"); last.Size < signed.Size {
				t.Fatalf("%d entries are remembered, %d were signed", last.Size, signed.Size)
			}
		}
	})
}

// TestFullDisk checks that a failed write can be retried once there is room.
func TestFullDisk(t *testing.T) {
	d := newDisk()
	m := openAt(t, d)
	for size := range uint64(3) {
		for d.ops, d.stopAt = 0, 1; d.stopAt <= 2; d.ops, d.stopAt = 0, d.stopAt+1 {
			if err := m.Advance("log", tree(size+1, 1), extends(1)); !errors.Is(err, atomicfile.ErrUnwritten) || errors.Is(err, ErrBroken) {
				t.Errorf("operation %d fails: %v", d.stopAt, err)
			}
		}
		d.stopAt = 0
		if err := m.Advance("log", tree(size+1, 1), extends(1)); err != nil {
			t.Errorf("there is room again: %v", err)
		}
	}
}

func TestDamagedMemory(t *testing.T) {
	d := newDisk()
	if err := openAt(t, d).Advance("log", tree(7, 1), extends(1)); err != nil {
		t.Fatal(err)
	}
	whole := d.names["dir/signed.json"]
	for i := range whole {
		b := bytes.Clone(whole)
		b[i] ^= 1
		if heads, err := decodeMemory(b); err == nil && heads["log"] != tree(7, 1) {
			t.Errorf("bit %d: read as %v", i*8, heads)
		}
	}
	for n := range whole {
		d.names["dir/signed.json"] = whole[:n]
		if _, err := OpenMemory("dir/signed.json", d); err == nil {
			t.Errorf("the first %d bytes are read", n)
		}
	}
}

func FuzzMemory(f *testing.F) {
	d := newDisk()
	if err := openMemoryForFuzz(d); err != nil {
		f.Fatal(err)
	}
	f.Add(d.names["dir/signed.json"])
	f.Fuzz(func(t *testing.T, b []byte) {
		heads, err := decodeMemory(b)
		if err != nil {
			return
		}
		d := newDisk()
		m := &Memory{path: "dir/signed.json", fs: d}
		if err := m.write(heads); err != nil {
			t.Fatal(err)
		}
		again, err := decodeMemory(d.names["dir/signed.json"])
		if err != nil || !maps.Equal(again, heads) {
			t.Fatalf("%v came back as %v (%v)", heads, again, err)
		}
	})
}

func openMemoryForFuzz(d *disk) error {
	m, err := OpenMemory("dir/signed.json", d)
	if err != nil {
		return err
	}
	return m.Advance("log", tree(7, 1), extends(1))
}

// keyAt opens the key that belongs to a memory, as its owner does.
func keyAt(m *Memory, path string) (key ed25519.PrivateKey, forgot bool, err error) {
	if forgot, err = m.Begin(path); err == nil {
		key, err = Ed25519Key(path, m.fs)
	}
	return key, forgot, err
}

// TestKeyOfMemory checks that a key in use survives a crash, and is replaced if its memory is
// lost.
func TestKeyOfMemory(t *testing.T) {
	const path = "dir/witness.key"
	for stopAt := range 13 {
		for _, lucky := range []bool{false, true} {
			d := newDisk()
			d.stopAt = stopAt
			var key ed25519.PrivateKey
			m, err := OpenMemory("dir/signed.json", d)
			if err == nil {
				key, _, err = keyAt(m, path)
			}
			d = d.restart(lucky)
			again, forgot, aerr := keyAt(openAt(t, d), path)
			if aerr != nil {
				t.Fatalf("stopped at %d: %v", stopAt, aerr)
			}
			if err == nil && (forgot || !bytes.Equal(again, key)) {
				t.Errorf("stopped at %d: another key after the crash", stopAt)
			}
			delete(d.names, "dir/signed.json")
			other, forgot, err := keyAt(openAt(t, d), path)
			if err != nil || !forgot || bytes.Equal(other, again) {
				t.Errorf("it signs on with a key of which it forgot what it signed (%t, %v)", forgot, err)
			}
		}
	}
}

//level:full

package corrupt_test

import (
	"bytes"
	"errors"
	"io"
	"math/bits"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chaos/corrupt"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, fs vfs.FS, path string, content []byte) {
	t.Helper()
	must(t, fs.MkdirAll(fs.PathDir(path), 0o700))
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	must(t, err)
	_, err = f.Write(bytes.Clone(content))
	must(t, errors.Join(err, f.Close()))
}

func read(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

func onBoth(t *testing.T, test func(t *testing.T, fs vfs.FS, dir string)) {
	t.Run("disk", func(t *testing.T) { test(t, vfs.Default, t.TempDir()) })
	t.Run("memory", func(t *testing.T) { test(t, vfs.NewMem(), "/data") })
}

func TestDamageHitsBytesInUse(t *testing.T) {
	const used = 10_000
	before := append(bytes.Repeat([]byte{0xa5}, used), make([]byte, 300_000)...)
	onBoth(t, func(t *testing.T, fs vfs.FS, dir string) {
		path := fs.PathJoin(dir, "log")
		for _, kind := range corrupt.Kinds {
			for seed := range uint64(8) {
				write(t, fs, path, before)
				what, err := corrupt.File(fs, path, kind, rand.New(rand.NewPCG(seed, 0)))
				must(t, err)
				after, err := read(fs, path)
				flipped, zeroed := 0, 0
				for i := range min(len(after), used) {
					flipped += bits.OnesCount8(after[i] ^ before[i])
					if after[i] == 0 {
						zeroed++
					}
				}
				if !map[corrupt.Kind]bool{
					corrupt.Flip:   flipped == 1 && len(after) == len(before),
					corrupt.Zero:   (zeroed == 4096 || zeroed == used%4096) && len(after) == len(before),
					corrupt.Cut:    flipped == 0 && len(after) < used && err == nil,
					corrupt.Remove: errors.Is(err, os.ErrNotExist),
				}[kind] {
					t.Errorf("%s: the file has %d bytes, %d flipped bits and %d zeroed bytes: %v", what, len(after), flipped, zeroed, err)
				}
			}
		}
	})
}

func TestOpenFileSeesDamage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, kind := range []corrupt.Kind{corrupt.Flip, corrupt.Zero, corrupt.Cut} {
		write(t, vfs.Default, path, []byte("content"))
		f, err := os.Open(path)
		must(t, err)
		_, err = corrupt.File(vfs.Default, path, kind, rand.New(rand.NewPCG(1, 0)))
		must(t, err)
		seen, err := io.ReadAll(f)
		must(t, errors.Join(err, f.Close()))
		if string(seen) == "content" {
			t.Errorf("%s: an open file still has its content", kind)
		}
	}
}

func TestNothingToDamage(t *testing.T) {
	onBoth(t, func(t *testing.T, fs vfs.FS, dir string) {
		path, r := fs.PathJoin(dir, "file"), rand.New(rand.NewPCG(1, 0))
		for _, kind := range corrupt.Kinds {
			if _, err := corrupt.File(fs, fs.PathJoin(dir, "missing"), kind, r); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s on a missing file: %v", kind, err)
			}
			for _, size := range []int{0, 5000} {
				write(t, fs, path, make([]byte, size))
				if _, err := corrupt.File(fs, path, kind, r); errors.Is(err, corrupt.ErrNothing) == (kind == corrupt.Remove) {
					t.Errorf("%s on %d zeros: %v", kind, size, err)
				}
			}
			if _, err := corrupt.File(fs, dir, kind, r); err == nil {
				t.Errorf("%s accepts a directory", kind)
			}
		}
	})
}

func TestFiles(t *testing.T) {
	want := []string{"FORMAT", "raft.db", "raft/applied", "raft/wal/1.wal"}
	onBoth(t, func(t *testing.T, fs vfs.FS, dir string) {
		for _, name := range want {
			write(t, fs, fs.PathJoin(dir, name), nil)
		}
		must(t, fs.MkdirAll(fs.PathJoin(dir, "empty"), 0o700))
		if got, err := corrupt.Files(fs, dir); err != nil || !slices.Equal(got, want) {
			t.Errorf("Files returns %q and %v, want %q", got, err, want)
		}
	})
}

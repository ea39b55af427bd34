package raftstore

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// countedFile counts the bytes that are written.
type countedFile struct {
	osFile
	written int
}

func (f *countedFile) WriteAt(p []byte, offset int64) (int, error) {
	f.written += len(p)
	return f.osFile.WriteAt(p, offset)
}

// TestZerosGoAhead fills a segment, and reopens it halfway. The zeros must neither replace a write nor enlarge the
// file. Small writes get each zero only once per opening, and large ones get none.
func TestZerosGoAhead(t *testing.T) {
	const size = 16 * zeroAhead
	for name, test := range map[string]struct{ shortest, longest, fewestZeros, mostZeros int }{
		"small": {1, 1000, size * 9 / 10, size + zeroAhead},
		"large": {8 << 10, 16 << 10, 0, 0},
		"mixed": {1, 16 << 10, 1, size + zeroAhead},
	} {
		dir, rng, files := t.TempDir(), rand.New(rand.NewPCG(1, 1)), walFS{walfs.New()}
		var want []byte
		written := 0
		fill := func(file types.WritableFile, err error) {
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			counted := &countedFile{osFile: file.(*walFile).osFile}
			file.(*walFile).osFile = counted
			for end := min(len(want)+size/2, size-test.longest); len(want) < end && err == nil; {
				p := bytes.Repeat([]byte{byte(1 + rng.IntN(255))}, test.shortest+rng.IntN(test.longest-test.shortest))
				_, err = file.WriteAt(p, int64(len(want)))
				want = append(want, p...)
			}
			if err != nil || file.Sync() != nil || file.Sync() != nil {
				t.Fatalf("%s: a write or a sync failed: %v", name, err)
			}
			written += counted.written
		}
		fill(files.Create(dir, "segment", size))
		fill(files.OpenWriter(dir, "segment"))
		if zeros := written - len(want); zeros < test.fewestZeros || zeros > test.mostZeros {
			t.Errorf("%s: %d zeros, want %d to %d", name, zeros, test.fewestZeros, test.mostZeros)
		}
		got, err := os.ReadFile(filepath.Join(dir, "segment"))
		if want = append(want, make([]byte, size-len(want))...); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: the file has %d bytes, and differs from what was written: %v", name, len(got), err)
		}
	}
}

// BenchmarkSmallWrite appends and syncs one event's bytes, in turns to a file of raft-wal's and to one of ours.
// TMPDIR must be on a disk.
func BenchmarkSmallWrite(b *testing.B) {
	var files [2]types.WritableFile
	for i, fs := range []types.VFS{walfs.New(), walFS{walfs.New()}} {
		f, err := fs.Create(b.TempDir(), "segment", segmentSize)
		if err != nil {
			b.Fatal(err)
		}
		defer f.Close()
		files[i] = f
	}
	var took [2]time.Duration
	p := bytes.Repeat([]byte{1}, 608)
	for offset := int64(0); b.Loop(); offset += int64(len(p)) {
		for i, f := range files {
			began := time.Now()
			if _, err := f.WriteAt(p, offset); err != nil {
				b.Fatal(err)
			}
			if err := f.Sync(); err != nil {
				b.Fatal(err)
			}
			took[i] += time.Since(began)
		}
	}
	b.ReportMetric(float64(took[0].Microseconds())/float64(b.N), "raft-wal-µs")
	b.ReportMetric(float64(took[1].Microseconds())/float64(b.N), "exonode-µs")
}

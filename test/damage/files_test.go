//go:build linux

package damage

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chaos/corrupt"
)

var (
	numbers = regexp.MustCompile(`([0-9a-f]{16,}|[0-9]+)([-.][0-9]+)*`)
	walDir  = regexp.MustCompile(`^raft/wal\*?/`)
)

// classOf returns a pattern for a file and those like it, such as ledger/db/*.sst.
func classOf(file string) string {
	return walDir.ReplaceAllString(numbers.ReplaceAllString(file, "*"), "raft/wal*/")
}

// eachChunk calls visit for the parts of a file that aren't all zeros, and returns the file's size. Raft's
// segments are mostly zeros.
func eachChunk(path string, visit func(offset int64, chunk []byte) error) (size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	chunk, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for {
		n, err := f.Read(chunk)
		if errors.Is(err, io.EOF) {
			return size, nil
		}
		if err == nil && !bytes.Equal(chunk[:n], zeros[:n]) {
			err = visit(size, chunk[:n])
		}
		if err != nil {
			return 0, err
		}
		size += int64(n)
	}
}

// copyTree copies a directory with its permissions. Zeros become holes.
func copyTree(from, to string) error {
	return filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		if info.IsDir() {
			return os.MkdirAll(target, info.Mode().Perm())
		}
		f, err := os.OpenFile(target, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, info.Mode().Perm())
		if err != nil {
			return err
		}
		size, err := eachChunk(path, func(offset int64, chunk []byte) error {
			_, err := f.WriteAt(chunk, offset)
			return err
		})
		return errors.Join(err, f.Truncate(size), f.Close())
	})
}

// fingerprint returns the size and checksum of every file in a directory. It leaves out empty lock files,
// which a node needs even to look at the directory.
func fingerprint(t *testing.T, dir string) map[string][2]int64 {
	t.Helper()
	files, err := corrupt.Files(vfs.Default, dir)
	must(t, err)
	all := make(map[string][2]int64)
	for _, file := range files {
		var sum uint32
		size, err := eachChunk(filepath.Join(dir, file), func(offset int64, chunk []byte) error {
			sum = crc32.Update(sum+uint32(offset), crc32.IEEETable, chunk)
			return nil
		})
		must(t, err)
		if size > 0 || !strings.EqualFold(filepath.Base(file), "lock") {
			all[file] = [2]int64{size, int64(sum)}
		}
	}
	return all
}

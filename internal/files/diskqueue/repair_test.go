package diskqueue_test

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"testing"

	"github.com/exonode/exonode/internal/files/diskqueue"
)

// TestRepair flips each byte of each file. Check must agree with Open without changing anything, and Repair
// must keep all items but the damaged one, in order.
func TestRepair(t *testing.T) {
	whole, first, second := sixItems(t)
	dir := t.TempDir()
	for _, name := range []string{first, second} {
		for offset := range headerSize + 3*batchSize {
			files := whole.restart(everything, nil)
			files.names[name].data[offset] ^= 1
			before := bytes.Clone(files.names[name].data)
			options := diskqueue.Options{Wrap: func(diskqueue.FS) diskqueue.FS { return files }}
			damaged := errors.As(diskqueue.Check(dir, options), new(*diskqueue.CorruptError))
			if torn := name == second && offset >= headerSize+2*batchSize; damaged == torn || !bytes.Equal(files.names[name].data, before) {
				t.Fatalf("%s, byte %d: Check finds damage: %t, or has changed the file", name, offset, damaged)
			}
			if err := errors.Join(diskqueue.Repair(dir, options), diskqueue.Check(dir, options)); err != nil {
				t.Fatalf("%s, byte %d: %v", name, offset, err)
			}
			q := mustOpen(t, dir, options)
			mustAppend(t, q, "item7")
			items, err := q.Peek(10)
			var got []string
			for _, item := range items {
				got = append(got, string(item.Data))
			}
			if err := errors.Join(err, q.Close()); err != nil || len(got) < 6 || !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) != len(got) {
				t.Fatalf("%s, byte %d: the repaired queue has %q (%v)", name, offset, got, err)
			}
		}
	}
}

func TestCheckWithoutSegments(t *testing.T) {
	if err := diskqueue.Check(t.TempDir(), diskqueue.Options{}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want fs.ErrNotExist", err)
	}
}

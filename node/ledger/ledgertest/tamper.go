package ledgertest

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/node/ledger/segments"
)

// Tamper changes an entry of the stopped ledger in dir, as a forger would: all checksums match afterwards.
func Tamper(fs vfs.FS, dir string, seq uint64, change func(*segments.Entry)) error {
	files := segments.Open(fs, fs.PathJoin(dir, "entries"))
	var entries []segments.Entry
	var err error
	for err == nil { // the end of the files looks like damage
		next := seq + uint64(len(entries))
		err = files.Read(next, next+256, false, segments.Tiles, 1<<20, func(_ uint64, e *segments.Entry) { entries = append(entries, *e) })
	}
	if len(entries) > 0 {
		change(&entries[0])
		err = files.Cut(seq)
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		err = files.Append(&entries[i])
	}
	return errors.Join(err, files.Sync(), files.Close())
}

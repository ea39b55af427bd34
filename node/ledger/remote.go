package ledger

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/segments"
)

// archiveFile has the archive's location, for commands that read a stopped node's directory.
const archiveFile = "ARCHIVE"

// remote is the ledger's archive. A nil *remote stands for none.
type remote struct {
	location string
	bucket   bucket.Bucket
	reader   *archive.Reader
}

// openArchive returns the archive of the ledger in dir. It doesn't use the network.
func (o Options) openArchive(dir string) (*remote, error) {
	r := &remote{location: o.Archive}
	disk := o.fs()
	if r.location == "" {
		content, err := readFile(disk, disk.PathJoin(dir, archiveFile))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		r.location = strings.TrimSpace(string(content))
	}
	open := bucket.Open
	if o.OpenBucket != nil {
		open = o.OpenBucket
	}
	var err error
	if r.bucket, err = open(r.location); err != nil {
		return nil, fmt.Errorf("open the archive: %w", err)
	}
	r.reader = archive.NewReader(r.bucket)
	return r, nil
}

// files opens the segments of the ledger in dir.
func (r *remote) files(disk vfs.FS, dir string, gone func(*chain.Erasable) bool) *segments.Files {
	var objects segments.Archive
	if r != nil {
		objects = r.reader
	}
	return segments.OpenWith(disk, disk.PathJoin(dir, entriesDir), objects, gone)
}

func (r *remote) close() {
	if r != nil {
		r.reader.Close()
	}
}

// rememberArchive writes archiveFile if it doesn't have the location.
func (s *Store) rememberArchive() error {
	want := s.archive.location + "\n"
	if have, err := readFile(s.fs, s.path(archiveFile)); err == nil && string(have) == want {
		return nil
	}
	return replaceFile(s.fs, s.dir, archiveFile, []byte(want))
}

// LeaveArchive makes the closed ledger in dir forget its archive. It refuses if some entries are only there.
func LeaveArchive(dir string, o Options) error {
	disk := o.fs()
	files := segments.Open(disk, disk.PathJoin(dir, entriesDir))
	defer files.Close() // nothing was appended
	stubs, err := files.Stubs()
	if err != nil {
		return err
	}
	for _, stub := range stubs {
		for seq := stub.From; seq < stub.To; {
			segment, _ := files.At(seq) // the layout is loaded
			if segment.Tier == segments.Archived {
				return fmt.Errorf("some entries are only in the archive, starting with entry %d", segment.From)
			}
			seq = segment.To
		}
	}
	for _, stub := range stubs {
		if err := files.Forget(stub); err != nil {
			return err
		}
	}
	err = disk.Remove(disk.PathJoin(dir, archiveFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDirWith(disk.OpenDir, dir)
}

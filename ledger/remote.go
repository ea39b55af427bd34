package ledger

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/ledger/segments"
)

const (
	// archiveFile has the archive's location, for commands that read a stopped node's directory.
	archiveFile = "ARCHIVE"
	// archivePatience is how long a read waits for one answer of the archive.
	archivePatience = 15 * time.Second
)

// remote reads objects for the segments. A nil *remote stands for no archive.
type remote struct {
	bucket   bucket.Bucket
	location string
	// ctx ends when the store is closed.
	ctx    context.Context
	cancel context.CancelFunc
}

// openArchive returns the archive of the ledger in dir. It doesn't use the network.
func (o Options) openArchive(dir string) (*remote, error) {
	r, disk := &remote{location: o.Archive}, o.fs()
	if r.location == "" {
		content, err := readFile(disk, disk.PathJoin(dir, archiveFile))
		if r.location = strings.TrimSpace(string(content)); errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	open := bucket.Open
	if o.OpenBucket != nil {
		open = o.OpenBucket
	}
	var err error
	if r.bucket, err = open(r.location); err != nil {
		return nil, fmt.Errorf("open the archive: %w", err)
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r, nil
}

// files opens the segments of the ledger in dir.
func (r *remote) files(disk vfs.FS, dir string, gone func(*chain.Erasable) bool) *segments.Files {
	var archive segments.Archive
	if r != nil {
		archive = r
	}
	return segments.OpenWith(disk, disk.PathJoin(dir, entriesDir), archive, gone)
}

func (r *remote) close() {
	if r != nil {
		r.cancel()
	}
}

// ask runs one request. If that times out, the error wraps no context's error, which callers would take for their own.
func (r *remote) ask(request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(r.ctx, archivePatience)
	defer cancel()
	err := request(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%v has not answered within %v", r.bucket, archivePatience)
	}
	// A broken connection can cause these errors. Hide them, since package segments would report a changed object.
	if err != io.EOF && (errors.Is(err, io.EOF) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG)) {
		return errors.New(err.Error())
	}
	return err
}

// Size implements segments.Archive.
func (r *remote) Size(name string) (size int64, err error) {
	err = r.ask(func(ctx context.Context) error {
		object, err := r.bucket.Stat(ctx, name)
		size = object.Size
		return err
	})
	return size, err
}

// ReadAt implements segments.Archive.
func (r *remote) ReadAt(name string, b []byte, at int64) error {
	return r.ask(func(ctx context.Context) error {
		body, err := r.bucket.Get(ctx, name, at, int64(len(b)))
		if err != nil {
			return err
		}
		defer body.Close() // nothing was written
		// io.ReadFull would give a short object the same error as a broken connection.
		for len(b) > 0 && err == nil {
			var n int
			n, err = body.Read(b)
			b = b[n:]
		}
		if len(b) == 0 && err == io.EOF {
			return nil
		}
		return err
	})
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
		if segment, found := firstEvicted(files, stub.Range); found {
			return fmt.Errorf("some entries are only in the archive, starting with entry %d", segment.From)
		}
	}
	for _, stub := range stubs {
		if err := files.Forget(stub); err != nil {
			return err
		}
	}
	if err := disk.Remove(disk.PathJoin(dir, archiveFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return durable.SyncDirWith(disk.OpenDir, dir)
}

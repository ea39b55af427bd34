package bucket

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/internal/files/outfile"
)

// Trial is the result of Try.
type Trial struct {
	// Use says why objects can't be written, read or listed.
	Use error
	// Erase says why a replaced object's old content can't be erased.
	Erase error
	// Cleanup says why the scratch object may remain.
	Cleanup error
	// NoVersions is set if the bucket has shown that it doesn't keep the old content of a replaced object.
	NoVersions bool
}

// Try does with a scratch object in a folder what the archive does with its objects, and then deletes it. b must come from
// Open. A lock other than 0 is tried too, without locking anything.
func Try(ctx context.Context, b Bucket, folder string, lock time.Duration) Trial {
	if s, ok := b.(*S3); ok {
		return s.try(ctx, folder+"/check-"+rand.Text(), lock)
	}
	return b.(*directory).try(ctx, folder)
}

// try works in temporary folders. It must not create workDir, which would make an empty mount point look like the share.
func (d *directory) try(ctx context.Context, folder string) (t Trial) {
	t.NoVersions = true
	for _, name := range []string{workDir, folder} {
		parent := d.path(name)
		if _, err := os.Stat(parent); err != nil {
			parent = d.root
		}
		temp, err := outfile.NewTempDir(parent, "check")
		if err != nil {
			t.Use = d.explain(ctx, err)
			break
		}
		defer temp.Remove()
		err = exercise(ctx, &directory{root: temp.Path}, "check")
		t.Use = cmp.Or(t.Use, err)
	}
	return t
}

func (s *S3) try(ctx context.Context, name string, lock time.Duration) (t Trial) {
	if lock != 0 {
		err := s.tryLock(ctx, name, lock)
		t.Use = s.explain(locking, name, err)
		if t.Use != nil {
			return t
		}
	}
	// Without the permission to ask, a default retention shows itself below.
	if _, mode, err := s.lockConfig(ctx); err == nil && mode != nil && mode.IsValid() {
		t.Erase = fmt.Errorf("%v has a default retention, which locks old versions: remove it, or use another bucket; "+
			"writing wasn't tried, since the scratch object would be locked too", s)
		return t
	}
	// Large objects are written in parts, for which some stores have further permissions.
	err := s.putParts(ctx, s.prefix+name, []byte(scratchText), &parts{ended: true}, minio.PutObjectOptions{}, true)
	t.Use = s.explain(writing, name, err)
	written := t.Use == nil
	if written {
		t.Use = exercise(ctx, s, name)
	}
	if t.Use == nil {
		var old int
		old, t.Erase = s.OldVersions(ctx, name)
		if t.Erase == nil {
			t.NoVersions = old == 0
			dropErr := s.DropOldVersions(ctx, name)
			readErr := readBack(ctx, s, name)
			t.Erase = cmp.Or(dropErr, readErr)
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	purgeErr := s.purge(ctx, name) // even a write that failed may have arrived
	if written {
		t.Cleanup = purgeErr
	}
	return t
}

// tryLock begins an upload with a lock, which needs the same permissions as finishing it.
func (s *S3) tryLock(ctx context.Context, name string, lock time.Duration) error {
	if err := s.checkLockable(ctx); err != nil {
		return err
	}
	options := minio.PutObjectOptions{Mode: minio.Compliance, RetainUntilDate: time.Now().Add(lock).UTC()}
	var id string
	err := s.change(ctx, func() (err error) {
		id, err = s.core.NewMultipartUpload(ctx, s.bucket, s.prefix+name, options)
		return err
	})
	if err == nil {
		s.abort(ctx, s.prefix+name, id)
	}
	return err
}

// purge deletes an object with all its versions.
func (s *S3) purge(ctx context.Context, name string) error {
	v, err := s.versions(ctx, name)
	_, statErr := s.Stat(ctx, name)
	if errors.Is(statErr, fs.ErrNotExist) && len(v.old) == 0 {
		return err // a deletion would leave a delete marker
	}
	if err != nil {
		removeErr := s.remove(ctx, deleting, name, "")
		return cmp.Or(removeErr, err)
	}
	err = s.remove(ctx, deleting, name, append(v.old, v.current)...)
	if err != nil && v.current == "null" { // without versions, either permission will do
		err = s.remove(ctx, deleting, name, "")
	}
	_, statErr = s.Stat(ctx, name)
	if err == nil && statErr == nil {
		return s.explain(deleting, name, errors.New("the server has accepted the deletion, but still has the object"))
	}
	return err
}

const scratchText = "exonode check wrote this object. You can delete it.\n"

// exercise writes, replaces, lists and reads an object.
func exercise(ctx context.Context, b Bucket, name string) error {
	for _, text := range []string{strings.ToUpper(scratchText), scratchText} {
		if err := b.Put(ctx, name, strings.NewReader(text), int64(len(text)), time.Time{}); err != nil {
			return err
		}
	}
	o, err := b.Stat(ctx, name)
	if err != nil {
		return err
	}
	for listed, err := range b.List(ctx, name, "") {
		if err != nil || listed == o {
			return cmp.Or(err, readBack(ctx, b, name))
		}
	}
	return fmt.Errorf("%v doesn't list %s as it was just written: check the server, and any cache in front of it", b, name)
}

// readBack reads a range of the object that exercise wrote.
func readBack(ctx context.Context, b Bucket, name string) error {
	r, err := b.Get(ctx, name, 1, int64(len(scratchText)))
	if err != nil {
		return err
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err == nil && string(text) != scratchText[1:] {
		err = errors.New(b.String() + " doesn't return what was last written: check the server, and any cache in front of it")
	}
	return err
}

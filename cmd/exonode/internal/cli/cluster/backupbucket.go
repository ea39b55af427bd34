package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"
	"time"

	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/bucket"
)

// This file reads and writes backups at s3:// locations. Nothing is stored on the local disk.

var isURL = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]+://`)

// checkLocations returns an error for a flag or argument that looks like a URL, but isn't a valid s3:// location.
func checkLocations(locations ...string) error {
	for _, location := range locations {
		if !isURL.MatchString(location) {
			continue
		}
		if _, err := bucket.Open(location); err != nil {
			return cli.Usagef("%v", err)
		}
	}
	return nil
}

// patiently returns a context whose requests wait for a busy store, and tell the user so.
func patiently(ctx context.Context, pr *cli.Printer) context.Context {
	return bucket.WithPatience(ctx, func(cause error) {
		pr.Note("%v; trying again for up to %.0f minutes", cause, bucket.Patience.Minutes())
	})
}

// namesFolder reports whether an s3:// location lacks the name of an object.
func namesFolder(location string) bool {
	_, name, err := bucket.OpenObject(location)
	return err == nil && name == ""
}

// sameObject reports whether two s3:// locations differ at most in their options.
func sameObject(a, b string) bool {
	a, _, _ = strings.Cut(a, "?")
	b, _, _ = strings.Cut(b, "?")
	return bucket.IsS3(a) && bucket.IsS3(b) && a[len("s3"):] == b[len("s3"):]
}

// bucketError gives a bucket's error the code that a file's would have.
func bucketError(err error) error {
	if err == nil || err == io.EOF || errors.Is(err, context.Canceled) {
		return err
	}
	return cli.Failf(cli.CodeFile, "", "%w", err)
}

func backupObject(ctx context.Context, b *bucket.S3, o bucket.Object) backup.File {
	return backup.File{Name: b.Locate(o.Name), Open: func() (io.ReadCloser, error) { return objectReader{b.NewReader(ctx, o)}, nil }}
}

type objectReader struct{ io.ReadCloser }

func (r objectReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	return n, bucketError(err)
}

// findObject returns the object at a location. If there is none, or it is empty, the error wraps fs.ErrNotExist.
func findObject(ctx context.Context, location string) (backup.File, error) {
	b, name, err := bucket.OpenObject(location)
	if err != nil {
		return backup.File{}, err
	} else if name == "" {
		return backup.File{}, fs.ErrNotExist
	}
	o, err := b.Stat(ctx, name)
	if err == nil && o.Size == 0 { // SeaweedFS shows a folder as an empty object
		err = fs.ErrNotExist
	}
	return backupObject(ctx, b, o), err
}

// partsAt returns the objects of a series. Like partsIn, it doesn't look into folders.
func partsAt(ctx context.Context, location string) (parts []backup.File, _ error) {
	b, err := bucket.OpenS3(location)
	if err != nil {
		return nil, err
	}
	for o, err := range b.List(ctx, "", "") {
		if err != nil {
			return nil, err
		}
		if strings.HasSuffix(o.Name, partSuffix) && !strings.Contains(o.Name, "/") {
			parts = append(parts, backupObject(ctx, b, o))
		}
	}
	return parts, nil
}

// objectsAt returns the object at a location, or else the series below it, in order.
func objectsAt(ctx context.Context, location string) ([]backup.File, error) {
	object, err := findObject(ctx, location)
	denied := errors.Is(err, fs.ErrPermission) // a policy may allow only what is below the location
	if !denied && !errors.Is(err, fs.ErrNotExist) {
		return []backup.File{object}, bucketError(err)
	}
	parts, listErr := partsAt(ctx, location)
	switch {
	case listErr == nil && len(parts) > 0:
		return parts, backup.Sort(ctx, parts)
	case denied:
	case listErr != nil:
		err = listErr
	default:
		err = noBackupError{fmt.Errorf("%s is neither a backup, nor a folder with objects whose names end with %s", location, partSuffix)}
	}
	return nil, bucketError(err)
}

// upload streams a backup to an object, which appears when it is complete. A bucket has no lock for a series.
// Instead, a part never replaces another: of two backups that continue the same part, only the first succeeds.
func upload(ctx context.Context, location string, series bool, write func(context.Context, io.Writer) error) error {
	b, name, err := bucket.OpenObject(location)
	if err != nil {
		return err
	}
	writing, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	r, w := io.Pipe()
	uploaded := make(chan error, 1)
	go func() {
		var err error
		if series {
			err = b.Create(ctx, name, r, -1)
		} else {
			err = b.Put(ctx, name, r, -1, time.Time{})
		}
		stop(err)
		r.CloseWithError(err)
		uploaded <- err
	}()
	err = write(writing, w)
	first := err != nil && writing.Err() == nil // otherwise, the upload's failure has stopped the writer
	w.CloseWithError(err)
	switch failed := <-uploaded; {
	case first:
		return err
	case errors.Is(failed, fs.ErrExist):
		return cli.Failf(cli.CodeDataInUse, "run the command again to continue the series", "%s has appeared meanwhile, perhaps from another backup", location)
	default:
		return bucketError(failed)
	}
}

// Package bucket stores named objects in an S3 bucket or in a directory. The archive, backups and
// forwarding use it. It doesn't interpret or verify what it reads: that is the caller's job.
//
// docs/run/BUCKETS.md describes locations, credentials and permissions.
package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"strings"
	"time"
)

// PageSize is the number of objects that one request lists.
const PageSize = 1000

// Object describes the current version of an object.
type Object struct {
	Name string
	Size int64
	Tag  string // changes when the content does
}

// Bucket is safe for concurrent use. Names are relative to its location, and use / as the separator.
// No part of a name is empty or starts with a dot.
//
// An error wraps fs.ErrNotExist only if the bucket answered, and lacks the object. So a bucket that
// is missing or unreachable never looks empty.
type Bucket interface {
	// Put atomically and durably creates or replaces an object. r must have exactly size bytes, unless
	// size is -1. If r fails, nothing is stored. After other errors, the object is either the old or
	// the new one. A non-zero lockUntil asks for Object Lock in compliance mode.
	Put(ctx context.Context, name string, r io.Reader, size int64, lockUntil time.Time) error
	// Get reads length bytes from an offset, or fewer if the object ends first. A length of -1 reads to the end.
	Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	Stat(ctx context.Context, name string) (Object, error)
	// List yields the objects whose names start with prefix and sort after the given one, at any depth, in order. It
	// stops after an error. A store is asked for PageSize objects at a time, and only once they are needed.
	//
	// SeaweedFS sorts each folder by itself. So after must not name a folder, and no name should begin with that of a
	// folder beside it.
	List(ctx context.Context, prefix, after string) iter.Seq2[Object, error]
	// OldVersions counts the versions of an object other than the current one. It fails unless the store has shown
	// how many there are.
	OldVersions(ctx context.Context, name string) (int, error)
	// DropOldVersions deletes those versions, and never the current one. It refuses if the object has been
	// deleted, since the old versions are then its only copies. Don't Put the same object meanwhile.
	DropOldVersions(ctx context.Context, name string) error
	// Uploads lists the unfinished uploads of an object, or of all objects below a name that ends with a slash. MinIO
	// shows none for such a folder. The error wraps ErrRefused if waiting won't help.
	Uploads(ctx context.Context, name string) ([]Upload, error)
	// Abort deletes an unfinished upload. It succeeds if the upload has ended already. If a Put is still writing it, that
	// fails with ErrAborted. Errors are as for Uploads.
	Abort(ctx context.Context, u Upload) error
	// String returns the location, which contains no secret.
	String() string
}

// Open returns the bucket at s3://BUCKET/PREFIX, or in a directory. It uses neither the network nor
// the directory. The directory must exist when the bucket is used.
func Open(location string) (Bucket, error) {
	switch scheme, _, isURL := strings.Cut(location, "://"); {
	case IsS3(location):
		s, err := OpenS3(location)
		if err != nil {
			return nil, err
		}
		return s, nil
	case isURL:
		return nil, fmt.Errorf("%s:// is not supported: use s3://BUCKET/PREFIX or the path of a directory", scheme)
	case location == "":
		return nil, errors.New("the location is empty: use s3://BUCKET/PREFIX or the path of a directory")
	}
	return &directory{root: location}, nil
}

// IsS3 reports whether a location starts with s3://.
func IsS3(location string) bool {
	return len(location) >= 5 && strings.EqualFold(location[:5], "s3://")
}

func checkName(name string) error {
	if !fs.ValidPath(name) || strings.Contains("/"+name, "/.") || strings.Contains(name, `\`) {
		return fmt.Errorf("%q is not a valid name for an object", name)
	}
	return nil
}

func checkRange(offset, length int64) error {
	if offset < 0 || length < -1 {
		return fmt.Errorf("invalid range: %d bytes from offset %d", length, offset)
	}
	return nil
}

// source is the content of a Put. It fails if the context ends, or if the content has the wrong size.
type source struct {
	ctx        context.Context
	r          io.Reader
	size, read int64
}

func (s *source) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := s.r.Read(p)
	s.read += int64(n)
	if s.size >= 0 && (s.read > s.size || err == io.EOF && s.read < s.size) {
		return n, fmt.Errorf("the content doesn't have the announced %d bytes", s.size)
	}
	return n, err
}

// readCloser reads from one value, and closes another.
type readCloser struct {
	io.Reader
	io.Closer
}

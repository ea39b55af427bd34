package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"path"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// S3 is a prefix in a bucket of a server that speaks S3. It implements Bucket, and adds what backups and
// forwarding need in place of file locks and open files.
type S3 struct {
	location
	core     *minio.Core
	lockable atomic.Bool // checkLockable has passed
}

// OpenS3 is Open for a location that starts with s3://.
func OpenS3(location string) (*S3, error) {
	at, err := parseLocation(location)
	if err != nil {
		return nil, err
	}
	return connect(at)
}

// OpenObject is OpenS3 for the location of one object. It returns the folder that has the object, and the object's
// name. The name is empty if the location ends with a slash, or with the name of the bucket.
func OpenObject(location string) (_ *S3, name string, _ error) {
	at, err := parseLocation(location)
	if err != nil {
		return nil, "", err
	}
	if rest, _, _ := strings.Cut(location, "?"); !strings.HasSuffix(rest, "/") {
		at.prefix, name = path.Split(strings.TrimSuffix(at.prefix, "/"))
		at.text = at.Locate("")
	}
	s, err := connect(at)
	return s, name, err
}

func connect(at location) (*S3, error) {
	transport, err := newTransport()
	if err != nil {
		return nil, err
	}
	core, err := minio.NewCore(at.endpoint.Host, &minio.Options{
		Creds:      credentials.New(&keyring{}),
		Secure:     at.endpoint.Scheme == "https",
		Region:     at.region,
		Transport:  transport,
		MaxRetries: 4, // attempts
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.text, err)
	}
	return &S3{location: at, core: core}, nil
}

// String implements Bucket.
func (s *S3) String() string { return s.text }

// Get implements Bucket.
func (s *S3) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return s.get(ctx, name, "", offset, length)
}

// get fails if tag is set, and the object has another one.
func (s *S3) get(ctx context.Context, name, tag string, offset, length int64) (io.ReadCloser, error) {
	if err := errors.Join(checkName(name), checkRange(offset, length)); err != nil {
		return nil, err
	}
	var options minio.GetObjectOptions
	if tag != "" {
		options.Set("If-Match", `"`+tag+`"`)
	}
	if length >= 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+max(length, 1)-1))
	} else if offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	body, _, header, err := s.core.GetObject(ctx, s.bucket, s.prefix+name, options)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, nil
	} else if err != nil {
		return nil, s.explain(reading, name, err)
	}
	if offset > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", offset)) {
		body.Close()
		return nil, s.explain(reading, name, errors.New("the server ignored the requested range: check any proxy in front of it"))
	}
	var r io.Reader = download{s, name, body}
	if length >= 0 {
		r = io.LimitReader(r, length)
	}
	return readCloser{r, body}, nil
}

// download explains the errors of a response's body.
type download struct {
	s    *S3
	name string
	body io.Reader
}

func (d download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	if err == io.ErrUnexpectedEOF { // callers would take it for a truncated object
		err = errors.New("the connection broke during the download: try again")
	}
	if err != nil && err != io.EOF {
		err = d.s.explain(reading, d.name, err)
	}
	return n, err
}

// Stat implements Bucket.
func (s *S3) Stat(ctx context.Context, name string) (Object, error) {
	if err := checkName(name); err != nil {
		return Object{}, err
	}
	info, err := s.core.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{})
	if minio.ToErrorResponse(err).StatusCode/100 == 4 {
		// An answer to HEAD has no body, so a missing bucket looks like a missing object. GET tells them apart.
		body, cause := s.Get(ctx, name, 0, 1)
		if cause != nil {
			return Object{}, cause
		}
		body.Close()
	}
	if err != nil {
		return Object{}, s.explain(reading, name, err)
	}
	return Object{Name: name, Size: info.Size, Tag: info.ETag}, nil
}

// List implements Bucket.
func (s *S3) List(ctx context.Context, prefix, after string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		options := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true}
		if after != "" {
			options.StartAfter = s.prefix + after
		}
		for info, err := range s.list(ctx, options) {
			if err != nil {
				yield(Object{}, s.explain(listing, prefix, err))
				return
			}
			// Consoles create objects such as "folder/", which have no valid name.
			name := strings.TrimPrefix(info.Key, s.prefix)
			if checkName(name) == nil && name > after && !yield(Object{Name: name, Size: info.Size, Tag: info.ETag}, nil) {
				return
			}
		}
	}
}

// list reports the end of the context as an error. The library would just cut the listing short.
func (s *S3) list(ctx context.Context, options minio.ListObjectsOptions) iter.Seq2[minio.ObjectInfo, error] {
	return func(yield func(minio.ObjectInfo, error) bool) {
		for info := range s.core.ListObjectsIter(ctx, s.bucket, options) {
			if !yield(info, info.Err) || info.Err != nil {
				return
			}
		}
		if err := ctx.Err(); err != nil {
			yield(minio.ObjectInfo{}, err)
		}
	}
}

// oldVersions returns the IDs of an object's old versions, and whether it has a current one.
func (s *S3) oldVersions(ctx context.Context, name string) (ids []string, exists bool, err error) {
	if err := checkName(name); err != nil {
		return nil, false, err
	}
	for info, err := range s.list(ctx, minio.ListObjectsOptions{Prefix: s.prefix + name, Recursive: true, WithVersions: true}) {
		switch {
		case minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented: // a store without versions, such as R2
			return nil, false, nil
		case err != nil:
			return nil, false, s.explain(listingVersions, name, err)
		case info.Key != s.prefix+name || info.IsDeleteMarker:
		case info.IsLatest || info.VersionID == "": // a DELETE without an ID would hit the current version
			exists = true
		default:
			ids = append(ids, info.VersionID)
		}
	}
	return ids, exists, nil
}

// OldVersions implements Bucket.
func (s *S3) OldVersions(ctx context.Context, name string) (int, error) {
	ids, _, err := s.oldVersions(ctx, name)
	return len(ids), err
}

// DropOldVersions implements Bucket.
func (s *S3) DropOldVersions(ctx context.Context, name string) error {
	ids, exists, err := s.oldVersions(ctx, name)
	if err != nil {
		return err
	}
	if len(ids) > 0 && !exists {
		return s.explain(dropping, name, errors.New("the object has been deleted, so its old versions are the only copies: remove its delete marker"))
	}
	var first error // one locked version doesn't protect the others
	for _, id := range ids {
		err := s.core.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{VersionID: id})
		if err == nil {
			continue
		}
		refused := minio.ToErrorResponse(err).StatusCode/100 == 4
		if refused {
			err = s.whyKept(ctx, name, id, err)
		}
		if err = s.explain(dropping, name, err); first == nil && !errors.Is(err, fs.ErrNotExist) {
			first = err
		}
		if !refused {
			break
		}
	}
	return first
}

package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	keys     *keyring
	router   *router
	throttle *throttle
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
	return connectWith(at, transport)
}

// attempts is how often a request is made before its failure counts.
const attempts = 4

func connectWith(at location, transport http.RoundTripper) (*S3, error) {
	keys := &keyring{route: at.route, client: &http.Client{Transport: transport, CheckRedirect: stay}}
	throttle := &throttle{next: transport}
	router := &router{location: at, keys: keys, next: throttle}
	lookup := minio.BucketLookupPath
	if at.subdomain {
		lookup = minio.BucketLookupDNS
	}
	core, err := minio.NewCore(at.endpoint.Host, &minio.Options{
		Creds:        credentials.New(keys),
		Secure:       at.endpoint.Scheme == "https",
		Region:       at.region,
		BucketLookup: lookup,
		Transport:    router,
		MaxRetries:   attempts,
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.text, err)
	}
	// The library must choose this host for a directory bucket's session too, which the router can't sign.
	core.SetS3EnableDualstack(strings.Contains(at.endpoint.Host, ".dualstack."))
	if at.fixed && !strings.Contains(at.bucket, ".") {
		// This setting only makes the library keep the host, which saves the router a signature. It refuses buckets with dots.
		core.SetS3TransferAccelerate(at.endpoint.Host)
	}
	return &S3{location: at, core: core, keys: keys, router: router, throttle: throttle}, nil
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
	var body io.ReadCloser
	var header http.Header
	err := s.send(ctx, func() (err error) {
		body, _, header, err = s.core.GetObject(ctx, s.bucket, s.prefix+name, options)
		return err
	})
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, nil
	}
	if err != nil {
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
	info, err := s.head(ctx, name)
	if err != nil {
		return Object{}, s.explain(reading, name, err)
	}
	return Object{Name: name, Size: info.Size, Tag: info.ETag}, nil
}

func (s *S3) head(ctx context.Context, name string) (info minio.ObjectInfo, _ error) {
	err := s.send(ctx, func() (err error) {
		info, err = s.core.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{})
		if minio.ToErrorResponse(err).StatusCode == 0 {
			return err
		}
		// An answer to HEAD has no body, and so no reason: a missing bucket looks like a missing object. GET gives the reason.
		var options minio.GetObjectOptions
		options.Set("Range", "bytes=0-0")
		body, _, _, cause := s.core.GetObject(ctx, s.bucket, s.prefix+name, options)
		if cause == nil {
			body.Close()
		} else if minio.ToErrorResponse(cause).StatusCode != http.StatusRequestedRangeNotSatisfiable {
			return cause
		}
		return err
	})
	return info, err
}

// List implements Bucket.
func (s *S3) List(ctx context.Context, prefix, after string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		last := after
		request := func() error { // a repetition continues after the last object
			options := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true}
			after := last
			if canStartAfter(prefix, after) {
				options.StartAfter = s.prefix + after
			}
			for info, err := range s.list(ctx, options) {
				if err != nil {
					return err
				}
				// Consoles create objects such as "folder/", which have no valid name.
				name := strings.TrimPrefix(info.Key, s.prefix)
				if checkName(name) == nil && strings.HasPrefix(name, prefix) && name > after {
					last = name
					if !yield(Object{Name: name, Size: info.Size, Tag: info.ETag}, nil) {
						break
					}
				}
			}
			return nil
		}
		began := last
		err := s.send(ctx, request)
		for last != began && s.throttled(err) { // a long listing may outlast Patience
			began = last
			err = s.send(ctx, request)
		}
		if err != nil {
			yield(Object{}, s.explain(listing, prefix, err))
		}
	}
}

// canStartAfter reports whether all stores can begin the listing of a prefix after a name. SeaweedFS omits objects if
// the name is outside the prefix, or in a folder whose name the prefix only begins.
func canStartAfter(prefix, after string) bool {
	rest, within := strings.CutPrefix(after, prefix)
	if !within || rest == "" {
		return false
	}
	isFolder := prefix == "" || strings.HasSuffix(prefix, "/")
	return isFolder || !strings.Contains(rest, "/")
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

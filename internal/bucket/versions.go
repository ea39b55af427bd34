package bucket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// errUnclear means that a store has answered, but hasn't shown which versions it keeps.
var errUnclear = errors.New("can't tell which versions the server keeps: check that it lists them as S3 does")

// versionHeaders are tried in turn. Google's store lists versions in its own form unless a header asks for Amazon's. Its
// documents name the last header, but its users report that a request with Amazon's signature needs the other spelling.
// Other stores get neither, since some refuse headers that they don't know.
var versionHeaders = []string{"", "x-amz-interop-list-objects-format", "x-goog-interop-list-objects-format"}

// versions are those of one object, without its delete markers.
type versions struct {
	old     []string
	current string // may be empty in a bucket without versions
	exists  bool   // there is a current version
}

// versions returns an error unless the store has shown which versions an object has.
func (s *S3) versions(ctx context.Context, name string) (v versions, err error) {
	if err := checkName(name); err != nil {
		return v, err
	}
	for _, header := range versionHeaders {
		err = s.persist(ctx, func() (err error) {
			v, err = s.listVersions(ctx, name, header)
			return err
		})
		if !errors.Is(err, errUnclear) {
			break
		}
	}
	if minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented && s.unversioned(ctx, name) {
		return versions{}, nil
	}
	return v, s.explain(listingVersions, name, err)
}

func (s *S3) listVersions(ctx context.Context, name, header string) (v versions, _ error) {
	options := minio.ListObjectsOptions{Prefix: s.prefix + name, Recursive: true, WithVersions: true}
	if header != "" {
		options.Set(header, "enabled")
	}
	for info, err := range s.list(ctx, options) {
		switch {
		case err != nil && s.requestFailed(ctx, err):
			return v, err
		case err != nil:
			return v, fmt.Errorf("%.200q: %w", err, errUnclear)
		case info.Key != s.prefix+name || info.IsDeleteMarker:
			continue
		case info.IsLatest && !v.exists:
			v.current = info.VersionID
			v.exists = true
		case info.IsLatest || info.VersionID == "": // a DELETE without an ID would hit the current version
			return v, errUnclear
		default:
			v.old = append(v.old, info.VersionID)
		}
	}
	if !v.exists { // a listing that omits the current version may omit others too
		_, err := s.head(ctx, name)
		if err == nil {
			return v, errUnclear
		}
		if minio.ToErrorResponse(err).Code != minio.NoSuchKey {
			return v, err
		}
	}
	return v, nil
}

// requestFailed reports whether an error means that a request got no valid answer, rather than one in an unknown form.
func (s *S3) requestFailed(ctx context.Context, err error) bool {
	if _, refused := errors.AsType[minio.ErrorResponse](err); refused {
		return true
	}
	noCredentials := s.keys.last.Load() == nil
	return broken(err) || ctx.Err() != nil || noCredentials
}

// unversioned reports whether a store that can't list versions, such as R2, shows that it keeps none of an object.
func (s *S3) unversioned(ctx context.Context, name string) bool {
	if info, err := s.head(ctx, name); err == nil && info.VersionID == "" {
		return true
	}
	var config minio.BucketVersioningConfiguration
	err := s.persist(ctx, func() (err error) {
		config, err = s.core.GetBucketVersioning(ctx, s.bucket)
		return err
	})
	return err == nil && config.Status == ""
}

// OldVersions implements Bucket.
func (s *S3) OldVersions(ctx context.Context, name string) (int, error) {
	v, err := s.versions(ctx, name)
	return len(v.old), err
}

// DropOldVersions implements Bucket.
func (s *S3) DropOldVersions(ctx context.Context, name string) error {
	v, err := s.versions(ctx, name)
	if err != nil || len(v.old) == 0 {
		return err
	}
	if !v.exists {
		return s.explain(dropping, name, errors.New("the object has been deleted, so its old versions are the only copies: remove its delete marker"))
	}
	if err := s.remove(ctx, dropping, name, v.old...); err != nil {
		return err
	}
	// A store also reports success for an ID that it doesn't understand.
	if v, err = s.versions(ctx, name); err == nil && len(v.old) > 0 {
		return s.explain(dropping, name, errors.New("the server has accepted the deletion, but still lists an old version: check the server"))
	}
	return err
}

// remove deletes versions of an object. An empty ID deletes the object itself.
func (s *S3) remove(ctx context.Context, op operation, name string, ids ...string) (first error) {
	for _, id := range ids {
		err := s.change(ctx, func() error {
			return s.core.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{VersionID: id})
		})
		if err == nil {
			continue
		}
		refused := minio.ToErrorResponse(err).StatusCode/100 == 4
		if refused {
			err = s.whyKept(ctx, name, id, err)
		}
		err = s.explain(op, name, err)
		if first == nil && !errors.Is(err, fs.ErrNotExist) {
			first = err
		}
		if !refused { // after a refusal, go on: one locked version doesn't protect the others
			break
		}
	}
	return first
}

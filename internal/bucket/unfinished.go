package bucket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Upload is a Put that has begun, but not ended. If its writer has crashed, the content so far stays in the bucket, where
// no listing of objects shows it.
type Upload struct{ Name, ID string }

var (
	// ErrRefused means that the store or its permissions don't allow a request about uploads. Only an operator can change that.
	ErrRefused = errors.New("the store doesn't allow the request")
	// ErrAborted means that another process has aborted a Put. Check that the content is still wanted, and repeat the Put.
	ErrAborted = errors.New("the upload was aborted: try again")

	errUnclearUploads = errors.New("the server doesn't list them as S3 does")
)

// isWithin reports whether an object has a name, or is below it if that ends with a slash.
func isWithin(object, name string) bool {
	if strings.HasSuffix(name, "/") {
		return strings.HasPrefix(object, name) && checkName(object) == nil
	}
	return object == name
}

// Uploads implements Bucket. It doesn't show Google's resumable uploads, which only Create makes.
func (s *S3) Uploads(ctx context.Context, name string) (found []Upload, _ error) {
	if err := checkName(strings.TrimSuffix(name, "/")); err != nil {
		return nil, err
	}
	var afterKey, afterID string
	for {
		var page minio.ListMultipartUploadsResult
		err := s.persist(ctx, func() (err error) {
			page, err = s.core.ListMultipartUploads(ctx, s.bucket, s.prefix+name, afterKey, afterID, "", PageSize)
			return err
		})
		if err != nil {
			return nil, s.explainRefusal(ctx, listingUploads, name, err)
		}
		listsObjects := page.Bucket == "" // as a store does that ignores the request's parameter
		repeats := page.IsTruncated && page.NextKeyMarker == afterKey && page.NextUploadIDMarker == afterID
		if listsObjects || repeats {
			return nil, s.explainRefusal(ctx, listingUploads, name, errUnclearUploads)
		}
		for _, u := range page.Uploads {
			object, ours := s.uploadName(u.Key)
			if !ours || u.UploadID == "" { // a DELETE without an ID could hit the object
				return nil, s.explainRefusal(ctx, listingUploads, name, errUnclearUploads)
			}
			if isWithin(object, name) {
				found = append(found, Upload{object, u.UploadID})
			}
		}
		if !page.IsTruncated {
			return found, nil
		}
		afterKey = page.NextKeyMarker
		afterID = page.NextUploadIDMarker
	}
}

// uploadName removes the location's prefix from a listed key. SeaweedFS only claims to escape those keys, so the library
// turns their plus signs into spaces.
func (s *S3) uploadName(key string) (name string, ours bool) {
	if name, ours := strings.CutPrefix(key, s.prefix); ours {
		return name, true
	}
	return strings.CutPrefix(key, strings.ReplaceAll(s.prefix, "+", " "))
}

// Abort implements Bucket.
func (s *S3) Abort(ctx context.Context, u Upload) error {
	err := s.change(ctx, func() error { return s.core.AbortMultipartUpload(ctx, s.bucket, s.prefix+u.Name, u.ID) })
	if err == nil || minio.ToErrorResponse(err).Code == minio.NoSuchUpload {
		return nil
	}
	return s.explainRefusal(ctx, aborting, u.Name, err)
}

// explainRefusal is like explain, but the result wraps ErrRefused unless the failure may be temporary.
func (s *S3) explainRefusal(ctx context.Context, op operation, name string, err error) error {
	explained := s.explain(op, name, err)
	answer, answered := errors.AsType[minio.ErrorResponse](err)
	unanswered := !answered && s.requestFailed(ctx, err)
	if unanswered || busy(answer) {
		return explained
	}
	return likeFile{text: explained.Error(), is: ErrRefused}
}

// Uploads returns the temporary folders of put as the IDs.
func (d *directory) Uploads(ctx context.Context, name string) (found []Upload, _ error) {
	if err := errors.Join(checkName(strings.TrimSuffix(name, "/")), d.present(ctx)); err != nil {
		return nil, err
	}
	err := fs.WalkDir(os.DirFS(d.path(workDir)), ".", func(file string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the upload has ended, or there has never been one
			return nil
		}
		if err != nil {
			return err
		}
		temp, object, _ := strings.Cut(file, "/")
		if !e.IsDir() && isWithin(object, name) {
			found = append(found, Upload{object, temp})
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the unfinished uploads in %s: %w", d.path(workDir), d.explain(ctx, err))
	}
	return found, d.present(ctx)
}

// Abort ignores the writer's lock, which a share may keep long after a host has crashed.
func (d *directory) Abort(ctx context.Context, u Upload) error {
	if err := errors.Join(checkName(u.ID), d.present(ctx)); err != nil {
		return err
	}
	if err := os.RemoveAll(d.path(path.Join(workDir, u.ID))); err != nil {
		return fmt.Errorf("abort an unfinished upload: %w", d.explain(ctx, err))
	}
	return atomicfile.SyncDir(d.path(workDir))
}

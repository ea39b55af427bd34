package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

const maxParts = 10_000 // S3's limit

// partSize returns the size of the nth part of an upload, which is also the memory that the upload
// needs. R2 requires equal parts. So content of unknown size gets larger parts only after 100 GiB,
// which allow for 1,000 GiB in all.
func partSize(size int64, n int) int64 {
	switch {
	case size >= 0:
		return max(8<<20, size/maxParts+1)
	case n <= 6400:
		return 16 << 20
	}
	return 256 << 20
}

// Put implements Bucket. It doesn't use the library's PutObject. That takes io.ErrUnexpectedEOF from the reader for the end
// of the content, and can't abort an upload whose context has ended.
func (s *S3) Put(ctx context.Context, name string, r io.Reader, size int64, lockUntil time.Time) error {
	if err := checkName(name); err != nil {
		return err
	}
	var options minio.PutObjectOptions
	op := writing
	if !lockUntil.IsZero() {
		op = locking
		if err := s.checkLockable(ctx); err != nil {
			return s.explain(op, name, err)
		}
		options.Mode = minio.Compliance
		options.RetainUntilDate = lockUntil.UTC()
	}
	content := &parts{r: &source{ctx: ctx, r: r, size: size}, size: size}
	first, err := content.next()
	if err != nil {
		return s.explain(op, name, err)
	}
	return s.explain(op, name, s.upload(ctx, s.prefix+name, first, content, options, true))
}

// upload writes an object in one request if it has only one part.
func (s *S3) upload(ctx context.Context, key string, first []byte, rest *parts, options minio.PutObjectOptions, replace bool) error {
	options.DisableContentSha256 = true // each request has an MD5 instead, which Object Lock requires anyway
	if !rest.ended {
		return s.putParts(ctx, key, first, rest, options, replace)
	}
	return s.commit(ctx, key, replace, options, func(o minio.PutObjectOptions) error {
		_, err := s.core.PutObject(ctx, s.bucket, key, bytes.NewReader(first), int64(len(first)), checksum(first), "", o)
		return err
	})
}

// putParts uploads an object in several requests. The object appears with the last one.
func (s *S3) putParts(ctx context.Context, key string, part []byte, rest *parts, options minio.PutObjectOptions, replace bool) (err error) {
	var id string
	err = s.change(ctx, func() (err error) {
		id, err = s.core.NewMultipartUpload(ctx, s.bucket, key, options)
		return err
	})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			s.abort(ctx, key, id)
		}
	}()
	var done []minio.CompletePart
	for len(part) > 0 {
		if len(done) == maxParts {
			return errors.New("an upload is limited to 1,000 GiB: write a file, and copy it with another tool")
		}
		var sent minio.ObjectPart
		err := s.change(ctx, func() (err error) {
			sent, err = s.core.PutObjectPart(ctx, s.bucket, key, id, len(done)+1, bytes.NewReader(part), int64(len(part)),
				minio.PutObjectPartOptions{Md5Base64: checksum(part), DisableContentSha256: true})
			return err
		})
		if err != nil {
			return err
		}
		done = append(done, minio.CompletePart{PartNumber: len(done) + 1, ETag: sent.ETag})
		if part, err = rest.next(); err != nil {
			return err
		}
	}
	return s.commit(ctx, key, replace, minio.PutObjectOptions{}, func(o minio.PutObjectOptions) error {
		_, err := s.core.CompleteMultipartUpload(ctx, s.bucket, key, id, done, o)
		return err
	})
}

// abort ends an upload. If that fails, its parts stay invisible until Abort or a lifecycle rule removes them.
func (s *S3) abort(ctx context.Context, key, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	_ = s.core.AbortMultipartUpload(ctx, s.bucket, key, id)
}

func checksum(b []byte) string {
	sum := md5.Sum(b)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// parts cuts content into the parts of an upload.
type parts struct {
	r      io.Reader
	size   int64
	n      int
	buffer []byte
	ended  bool
}

// next returns a part, which is valid until the next call. After the last part, it returns an empty one.
func (p *parts) next() ([]byte, error) {
	p.n++
	want := partSize(p.size, p.n)
	if p.size >= 0 {
		want = min(want, p.size+1) // the extra byte finds the end
	}
	if int64(len(p.buffer)) != want {
		p.buffer = make([]byte, want)
	}
	filled := 0
	for filled < len(p.buffer) && !p.ended {
		n, err := p.r.Read(p.buffer[filled:])
		filled += n
		p.ended = err == io.EOF
		if err != nil && !p.ended {
			return nil, err
		}
	}
	return p.buffer[:filled], nil
}

// lockConfig returns the state of the bucket's Object Lock, and the mode of its default retention, which may be nil.
func (s *S3) lockConfig(ctx context.Context) (state string, mode *minio.RetentionMode, _ error) {
	err := s.persist(ctx, func() (err error) {
		state, mode, _, _, err = s.core.GetObjectLockConfig(ctx, s.bucket)
		return err
	})
	return state, mode, err
}

// checkLockable returns an error unless the bucket has Object Lock. Some stores would ignore the request for a lock.
func (s *S3) checkLockable(ctx context.Context) error {
	if s.lockable.Load() {
		return nil
	}
	enabled, _, err := s.lockConfig(ctx)
	const remedy = "the bucket has no Object Lock: enable it, or ask for no lock"
	answer := minio.ToErrorResponse(err)
	switch {
	case answer.Code == "ObjectLockConfigurationNotFoundError" || answer.StatusCode == http.StatusNotImplemented:
		return s.advise(err, remedy, nil)
	case err == nil && enabled != "Enabled":
		return errors.New(remedy)
	}
	s.lockable.Store(err == nil)
	return err
}

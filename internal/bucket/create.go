package bucket

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7"
)

// Create is like Put, but returns an error that wraps fs.ErrExist if the object exists. The object may then be
// this call's own, if an answer was lost. In a store without conditional writes, Create can still replace an object
// that appears during its last request.
func (s *S3) Create(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := s.create(ctx, s.prefix+name, &parts{r: &source{ctx: ctx, r: r, size: size}, size: size})
	if conditionFailed(err) {
		err = fs.ErrExist
	}
	return s.explain(writing, name, err)
}

func (s *S3) create(ctx context.Context, key string, content *parts) error {
	first, err := content.next()
	if err != nil {
		return err
	}
	// This can save a long upload. The answer also shows whether the store is Google's.
	if err := s.checkAbsent(ctx, key); err != nil {
		return err
	}
	if s.isGoogle() {
		// A gateway in front of the store may fail on Google's form in any way, and still accept Amazon's.
		err := s.createOnGoogle(ctx, key, first, content)
		understood := err == nil || conditionFailed(err) || tooSoon(minio.ToErrorResponse(err))
		firstIsGone := content.n > 1
		if understood || firstIsGone {
			return err
		}
	}
	return s.upload(ctx, key, first, content, minio.PutObjectOptions{}, false)
}

// checkAbsent returns fs.ErrExist if the store shows an object. It leaves a refusal for the write to explain.
func (s *S3) checkAbsent(ctx context.Context, key string) error {
	err := s.send(ctx, func() error {
		_, err := s.core.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{})
		return err
	})
	if err == nil {
		return fs.ErrExist
	}
	if answer, refused := errors.AsType[minio.ErrorResponse](err); refused && !busy(answer) {
		return nil
	}
	return err
}

// commit sends the request that makes an object appear.
func (s *S3) commit(ctx context.Context, key string, replace bool, options minio.PutObjectOptions, request func(minio.PutObjectOptions) error) error {
	if replace {
		return s.change(ctx, func() error { return request(options) })
	}
	attempt := func(o minio.PutObjectOptions) error {
		return s.change(ctx, func() error {
			// Some stores ignore the condition. Each attempt looks anew, since its wait may have been for another writer.
			if err := s.checkAbsent(withoutPatience(ctx), key); err != nil {
				return err
			}
			return request(o)
		})
	}
	conditional := options
	conditional.SetMatchETagExcept("*")
	if err := attempt(conditional); !conditionRefused(err) {
		return err
	}
	return attempt(options)
}

// conditionFailed reports whether a conditional write has found an object.
func conditionFailed(err error) bool {
	answer := minio.ToErrorResponse(err)
	return answer.Code == minio.PreconditionFailed || // possible with status 200, when an upload is completed
		answer.StatusCode == http.StatusPreconditionFailed ||
		answer.StatusCode == http.StatusNotModified
}

// conditionRefused reports whether a store may accept a write without its condition. An error that can pass, such as
// RequestTimeout, doesn't count: the next attempt would succeed unprotected.
func conditionRefused(err error) bool {
	answer := minio.ToErrorResponse(err)
	return answer.StatusCode == http.StatusNotImplemented || slices.Contains(conditionRefusals, answer.Code)
}

var conditionRefusals = []string{
	"NotImplemented", "NotSupported", "UnsupportedHeader", "UnsupportedArgument", "UnsupportedOperation",
	"InvalidArgument", "InvalidRequest",
}

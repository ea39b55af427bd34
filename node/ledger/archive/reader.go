package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/exonode/exonode/internal/bucket"
)

// requestTimeout is how long a read waits for one answer of the archive.
const requestTimeout = 15 * time.Second

// Reader reads objects for package segments.
type Reader struct {
	bucket bucket.Bucket
	// ctx ends when the reader is closed.
	ctx    context.Context
	cancel context.CancelFunc
}

// NewReader returns a reader of a bucket.
func NewReader(b bucket.Bucket) *Reader {
	ctx, cancel := context.WithCancel(context.Background())
	return &Reader{b, ctx, cancel}
}

// Close ends the requests in progress, and fails later ones.
func (r *Reader) Close() { r.cancel() }

// limitSilence returns a context that ends if a bucket doesn't answer for some time. The wait for a busy store doesn't
// count. Call answered to start the time afresh.
func limitSilence(ctx context.Context, b bucket.Bucket, limit time.Duration) (_ context.Context, answered, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { cancel(fmt.Errorf("%v has not answered within %v", b, limit)) })
	answered = func() { timer.Reset(limit) }
	stop = func() {
		timer.Stop()
		cancel(nil)
	}
	return bucket.OnBusy(ctx, answered), answered, stop
}

// ask runs one request. If that times out, the error wraps no context's error, which callers would take for their own.
func (r *Reader) ask(ctx context.Context, request func(context.Context) error) error {
	ctx, _, stop := limitSilence(ctx, r.bucket, requestTimeout)
	defer stop()
	err := request(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%v has not answered within %v", r.bucket, requestTimeout)
	}
	// A broken connection can cause these errors. Hide them, since package segments would report a changed object.
	looksLikeDamage := errors.Is(err, io.EOF) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG)
	if looksLikeDamage && err != io.EOF {
		return errors.New(err.Error())
	}
	return err
}

// Size implements segments.Archive.
func (r *Reader) Size(name string) (size int64, err error) {
	err = r.ask(r.ctx, func(ctx context.Context) error {
		object, err := r.bucket.Stat(ctx, name)
		size = object.Size
		return err
	})
	return size, err
}

// ReadAt implements segments.Archive.
func (r *Reader) ReadAt(name string, b []byte, at int64) error {
	return r.read(r.ctx, name, b, at)
}

// ReadAhead is ReadAt for a plan. At a busy store, it yields to other reads until needed returns true.
func (r *Reader) ReadAhead(name string, b []byte, at int64, needed func() bool) error {
	return r.read(bucket.Ahead(r.ctx, needed), name, b, at)
}

func (r *Reader) read(ctx context.Context, name string, b []byte, at int64) error {
	return r.ask(ctx, func(ctx context.Context) error {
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

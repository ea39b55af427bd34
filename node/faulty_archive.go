package node

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/faults"
)

// openArchive implements ledger.Options.OpenBucket. It adds the archive's faults.
func (p *process) openArchive(location string) (bucket.Bucket, error) {
	b, err := bucket.Open(location)
	if err != nil || p.faults == nil {
		return b, err
	}
	return faultyBucket{b, p.faults}, nil
}

// faultyBucket is a bucket that may be down, slow or full.
type faultyBucket struct {
	bucket.Bucket
	faults *faults.Set
}

func (b faultyBucket) Put(ctx context.Context, name string, r io.Reader, size int64, lockUntil time.Time) error {
	if err := b.faults.Request(ctx, true); err != nil {
		return err
	}
	return b.Bucket.Put(ctx, name, r, size, lockUntil)
}

func (b faultyBucket) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if err := b.faults.Request(ctx, false); err != nil {
		return nil, err
	}
	return b.Bucket.Get(ctx, name, offset, length)
}

func (b faultyBucket) Stat(ctx context.Context, name string) (bucket.Object, error) {
	if err := b.faults.Request(ctx, false); err != nil {
		return bucket.Object{}, err
	}
	return b.Bucket.Stat(ctx, name)
}

func (b faultyBucket) List(ctx context.Context, prefix, after string) iter.Seq2[bucket.Object, error] {
	return func(yield func(bucket.Object, error) bool) {
		if err := b.faults.Request(ctx, false); err != nil {
			yield(bucket.Object{}, err)
			return
		}
		b.Bucket.List(ctx, prefix, after)(yield)
	}
}

func (b faultyBucket) OldVersions(ctx context.Context, name string) (int, error) {
	if err := b.faults.Request(ctx, false); err != nil {
		return 0, err
	}
	return b.Bucket.OldVersions(ctx, name)
}

func (b faultyBucket) DropOldVersions(ctx context.Context, name string) error {
	if err := b.faults.Request(ctx, false); err != nil {
		return err
	}
	return b.Bucket.DropOldVersions(ctx, name)
}

func (b faultyBucket) Hidden(ctx context.Context, prefix string) ([]bucket.Hidden, error) {
	hider, ok := b.Bucket.(bucket.Hider)
	if !ok {
		return nil, nil
	}
	if err := b.faults.Request(ctx, false); err != nil {
		return nil, err
	}
	return hider.Hidden(ctx, prefix)
}

func (b faultyBucket) Uploads(ctx context.Context, name string) ([]bucket.Upload, error) {
	if err := b.faults.Request(ctx, false); err != nil {
		return nil, err
	}
	return b.Bucket.Uploads(ctx, name)
}

func (b faultyBucket) Abort(ctx context.Context, u bucket.Upload) error {
	if err := b.faults.Request(ctx, false); err != nil {
		return err
	}
	return b.Bucket.Abort(ctx, u)
}

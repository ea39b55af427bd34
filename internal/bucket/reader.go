package bucket

import (
	"context"
	"io"
)

// NewReader reads a whole object, however long that takes. If the connection breaks, it continues on a new one.
// It fails if the object no longer has the given tag.
func (s *S3) NewReader(ctx context.Context, o Object) io.ReadCloser {
	return &resuming{ctx: ctx, s: s, object: o}
}

type resuming struct {
	ctx    context.Context
	s      *S3
	object Object
	body   io.ReadCloser // nil between connections
	// offset is that of the next byte, and began that of the connection's first.
	offset, began int64
	err           error
}

func (r *resuming) Read(p []byte) (n int, err error) {
	for n == 0 && len(p) > 0 && r.err == nil {
		if r.body == nil {
			r.began = r.offset
			r.body, r.err = r.s.get(r.ctx, r.object.Name, r.object.Tag, r.offset, -1)
			continue
		}
		n, r.err = r.body.Read(p)
		r.offset += int64(n)
		if r.err != nil && r.err != io.EOF && r.offset > r.began { // give up once a connection yields nothing
			_ = r.body.Close()
			r.body = nil
			r.err = nil
		}
	}
	return n, r.err
}

func (r *resuming) Close() error {
	if r.body == nil {
		return nil
	}
	return r.body.Close()
}

package server

import (
	"compress/gzip"
	"io"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
)

// gzipped makes Connect decompress requests with inflaters. Its own decompressor would read an oversized
// request to its end to report the size. A few megabytes can expand to many gigabytes.
func gzipped(all *bodies, limit int) connect.HandlerOption {
	return connect.WithCompression("gzip",
		func() connect.Decompressor { return &inflater{all: all, limit: int64(limit)} },
		func() connect.Compressor { return gzip.NewWriter(io.Discard) })
}

// inflater decompresses one message at a time, of at most limit bytes. The message counts towards the memory
// of all bodies.
type inflater struct {
	gzip.Reader
	all   *bodies
	limit int64
	held  int64
}

// Read implements io.Reader. Errors that are not about gzip are *connect.Error.
func (z *inflater) Read(p []byte) (int, error) {
	n, err := z.Reader.Read(p)
	if z.held+int64(n) > z.limit {
		return 0, api.ToConnect(errTooLarge(int(z.limit)))
	}
	if !z.all.large.take(int64(n)) {
		return 0, api.ToConnect(errBodies())
	}
	z.held += int64(n)
	return n, incomplete(err)
}

// Close implements connect.Decompressor.
func (z *inflater) Close() error {
	z.release()
	return z.Reader.Close()
}

// Reset implements connect.Decompressor.
func (z *inflater) Reset(r io.Reader) error {
	z.release()
	return incomplete(z.Reader.Reset(r))
}

func (z *inflater) release() {
	z.all.large.used.Add(-z.held)
	z.held = 0
}

package server

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"

	"github.com/exonode/exonode/api"
)

// TestInflate checks that a message that is too large when decompressed is read only up to the
// limit.
func TestInflate(t *testing.T) {
	deflate := func(size int) *bytes.Buffer {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		if _, err := w.Write(make([]byte, size)); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		return &b
	}
	all := newBodies()
	z := &inflater{all: all, limit: 1 << 20}
	for range 2 { // a decompressor is used for many messages
		if err := z.Reset(deflate(1 << 20)); err != nil {
			t.Fatal(err)
		}
		if n, err := io.Copy(io.Discard, z); n != 1<<20 || err != nil {
			t.Errorf("got %d bytes, %v", n, err)
		}
		if used := all.large.used.Load(); used != 1<<20 {
			t.Errorf("%d bytes are taken", used)
		}
		if err := z.Close(); err != nil {
			t.Fatal(err)
		}
	}
	bomb := 64 << 20
	if testing.Short() {
		bomb = 2 << 20
	}
	if err := z.Reset(deflate(bomb)); err != nil {
		t.Fatal(err)
	}
	if n, err := io.Copy(io.Discard, z); n > 1<<20 || api.AsError(err).Code != api.TooLarge {
		t.Errorf("got %d bytes, %v", n, err)
	}
	all.large.limit = 100
	if err := z.Reset(deflate(1000)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, z); api.AsError(err).Code != api.NotReady {
		t.Errorf("without memory: %v", err)
	}
	_ = z.Close()
	if used := all.large.used.Load(); used != 0 {
		t.Errorf("%d bytes are still taken", used)
	}
}

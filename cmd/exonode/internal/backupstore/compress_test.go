package backupstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
)

func manyLines() []byte {
	var b []byte
	for i := range 20_000 {
		b = fmt.Appendf(b, `{"sequence":%d,"kind":"order.placed","hash":"%x"}`+"\n", i, uint64(i)*0x9e3779b97f4a7c15)
	}
	return b
}

// flipper changes the last byte of each write.
type flipper struct{ io.Writer }

func (f flipper) Write(b []byte) (int, error) {
	b = bytes.Clone(b)
	b[len(b)-1] ^= 1
	return f.Writer.Write(b)
}

// pieced is an encoder whose methods come from two others.
type pieced struct {
	io.Writer
	io.Closer
}

func TestFaultyCompressor(t *testing.T) {
	content := manyLines()
	write := func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}
	for name, encoder := range map[string]func(io.Writer) (io.WriteCloser, error){
		"a valid stream of other bytes": func(w io.Writer) (io.WriteCloser, error) {
			e, err := newEncoder(w)
			return pieced{flipper{e}, e}, err
		},
		"an invalid stream": func(w io.Writer) (io.WriteCloser, error) { return newEncoder(flipper{w}) },
		"a stream without its end": func(w io.Writer) (io.WriteCloser, error) {
			e, err := newEncoder(w)
			return pieced{e, io.NopCloser(nil)}, err
		},
	} {
		if err := compress(io.Discard, encoder, write); !errors.Is(err, errMiscompressed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	var packed, unpacked bytes.Buffer
	if err := errors.Join(compress(&packed, newEncoder, write), decompress(&unpacked, &packed)); err != nil || !bytes.Equal(unpacked.Bytes(), content) {
		t.Errorf("a sound compressor gives %d of %d bytes: %v", unpacked.Len(), len(content), err)
	}
	failure := errors.New("the node is gone")
	if err := compress(io.Discard, newEncoder, func(w io.Writer) error { return errors.Join(write(w), failure) }); !errors.Is(err, failure) {
		t.Errorf("the source's error becomes %v", err)
	}
}

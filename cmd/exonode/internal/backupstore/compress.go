package backupstore

import (
	"errors"
	"fmt"
	"io"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"
)

// window is the most memory that a part's compression needs.
const window = 4 << 20

func newEncoder(w io.Writer) (io.WriteCloser, error) {
	return zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window), zstd.WithLowerEncoderMem(true))
}

func newDecoder(r io.Reader) (*zstd.Decoder, error) {
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
}

// errMiscompressed means that the compressor or the machine is faulty. The part must not count.
var errMiscompressed = errors.New("the compressed part does not decode to its entries; test this machine's memory, and report a bug")

// compress compresses what write writes, and checks that the result decodes to the same bytes. That happens on the way,
// since the writer can't read an encrypted part back, and deletes older series once a new one is complete.
func compress(w io.Writer, encoder func(io.Writer) (io.WriteCloser, error), write func(io.Writer) error) error {
	toCheck, copied := io.Pipe()
	decoded := xxhash.New()
	checked := make(chan error, 1)
	go func() {
		checked <- decompress(decoded, toCheck)
		_, _ = io.Copy(io.Discard, toCheck) // the encoder must not block; a pipe's reader can't fail
	}()
	original := xxhash.New()
	compressed, err := encoder(io.MultiWriter(w, copied))
	if err == nil {
		err = write(io.MultiWriter(compressed, original))
	}
	if err == nil {
		err = compressed.Close()
	}
	_ = copied.Close() // it never fails
	undecodable := <-checked
	switch {
	case err != nil:
		return err
	case undecodable != nil:
		return fmt.Errorf("%w: %w", errMiscompressed, undecodable)
	case decoded.Sum64() != original.Sum64():
		return errMiscompressed
	}
	return nil
}

func decompress(w io.Writer, r io.Reader) error {
	decoder, err := newDecoder(r)
	if err != nil {
		return err
	}
	defer decoder.Close()
	_, err = decoder.WriteTo(w)
	return err
}

package index

import (
	"bytes"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// rowCodec stores the search index's rows of names and IDs as zstd frames. Pebble's own compression would leave random text
// as it is. The zero value is ready to use.
type rowCodec struct {
	once    sync.Once
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

// applies reports whether the row of a key is compressed, and prepares the codec if it is.
func (z *rowCodec) applies(key []byte) bool {
	if c := column(key[len(key)-1]); !bytes.HasPrefix(key, []byte(rowPrefix)) || c == columnTime || c == columnEventTime {
		return false
	}
	z.once.Do(func() { // the options are valid
		z.encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithAllLitEntropyCompression(true),
			zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<16), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
		z.decoder, _ = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(64<<20))
	})
	return true
}

// encode returns the stored form of a row.
func (z *rowCodec) encode(key, row []byte) []byte {
	if z.applies(key) {
		return z.encoder.EncodeAll(row, make([]byte, 0, len(row)))
	}
	return row
}

// decode undoes encode. It returns nil if the bytes are malformed.
func (z *rowCodec) decode(key, stored []byte) []byte {
	if !z.applies(key) {
		return stored
	}
	if row, err := z.decoder.DecodeAll(stored, nil); err == nil {
		return row
	}
	return nil
}

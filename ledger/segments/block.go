package segments

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/lanes"
)

// A compressed segment, or pack, has two halves: one file for the headers, and one for the envelopes. Each is a
// series of blocks, followed by a table (table.go). A block can be read by itself:
//
//	entries:2  size:4  zstd frame:size  checksum:4
//
// No block crosses a multiple of 256 entries. Blocks of headers end only there, or with the segment. So all
// nodes make the same blocks of the same headers.
//
// In the frame, each header is
//
//	length:uvarint  place:uvarint  bytes:length
//
// The hash of the previous header is left out, and belongs at that place. Every 16th header of a block is whole,
// starting with the first, so that a reader can hash 16 runs of headers at once.
//
// The other half has two envelopes for each entry, which are empty if they are absent or erased:
//
//	length:uvarint  envelope:length  length:uvarint  beside:length

// half identifies one of the two files of a pack.
type half int

const (
	headers half = iota
	payloads
	halves
)

// halfOf returns the half that has a part.
func halfOf(p Part) half {
	if p == Envelope || p == Beside {
		return payloads
	}
	return headers
}

const (
	blockEntries = chain.TileWidth
	// blockBytes is the size at which a block of envelopes ends early, so that a read of one entry stays cheap.
	blockBytes = 256 << 10
	// maxBlock keeps a forged block from exhausting memory. It is far above the limits for payloads and headers.
	maxBlock  = 64 << 20
	blockHead = 2 + 4
	hashSize  = len(chain.Hash{})
)

// zstdCodec makes its encoder and decoder when they are first needed.
type zstdCodec struct {
	encoder func() (*zstd.Encoder, error)
	decoder func() (*zstd.Decoder, error)
}

func newCodec() zstdCodec {
	return zstdCodec{
		encoder: sync.OnceValues(func() (*zstd.Encoder, error) {
			return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
		}),
		decoder: sync.OnceValues(func() (*zstd.Decoder, error) { return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxBlock)) }),
	}
}

// packChecksum returns the checksum of a block that begins at entry first, or of a table. Bytes in the wrong
// place don't pass.
func packChecksum(first uint64, h half, b []byte) uint32 {
	return crc32.Update(^(uint32(first)<<1 | uint32(h)), castagnoli, b)
}

// appendBlock compresses the content of a block.
func (c zstdCodec) appendBlock(b []byte, h half, entries Range, content []byte) ([]byte, error) {
	encoder, err := c.encoder()
	if err != nil {
		return nil, err
	}
	start := len(b)
	b = encoder.EncodeAll(content, append(b, make([]byte, blockHead)...))
	binary.LittleEndian.PutUint16(b[start:], uint16(entries.To-entries.From))
	binary.LittleEndian.PutUint32(b[start+2:], uint32(len(b)-start-blockHead))
	return binary.LittleEndian.AppendUint32(b, packChecksum(entries.From, h, b[start:])), nil
}

// blockSize decodes the head of a block. The size includes head and checksum.
func blockSize(head []byte) (entries uint16, size int64) {
	return binary.LittleEndian.Uint16(head), blockHead + int64(binary.LittleEndian.Uint32(head[2:])) + sumSize
}

// content checks a block, and decompresses it into an empty buffer.
func (c zstdCodec) content(buffer []byte, h half, first uint64, block []byte) (content []byte, ok bool) {
	end := len(block) - sumSize
	decoder, err := c.decoder()
	if err != nil || packChecksum(first, h, block[:end]) != binary.LittleEndian.Uint32(block[end:]) {
		return nil, false
	}
	content, err = decoder.DecodeAll(block[blockHead:end], buffer)
	return content, err == nil
}

// runEntries is the distance between the whole headers of a block.
const runEntries = blockEntries / lanes.Width

// appendHeader appends header i of a block. ok is false if the header doesn't contain the hash of its predecessor,
// which is unknown for the first one.
func appendHeader(content []byte, i uint64, header []byte, previous *chain.Hash) (_ []byte, ok bool) {
	before, after, ok := bytes.Cut(header, previous[:])
	if i%runEntries == 0 {
		before, after = nil, header
	}
	content = binary.AppendUvarint(content, uint64(len(before)+len(after)))
	return append(append(binary.AppendUvarint(content, uint64(len(before))), before...), after...), ok || i == 0
}

var headerHasher = lanes.DeriveKey(chain.ContextHeader)

// splitHeaders restores the n headers of a block. It returns nil if the content is malformed.
func splitHeaders(content []byte, n int) [][]byte {
	list, whole := make([][]byte, n), make([]byte, 0, len(content)+n*hashSize)
	var places [blockEntries]uint64
	for i := range list {
		length, a := binary.Uvarint(content)
		if a <= 0 {
			return nil
		}
		place, b := binary.Uvarint(content[a:])
		if b <= 0 || length == 0 || length > uint64(len(content)-a-b) || place > length {
			return nil
		}
		content, places[i] = content[a+b:], place
		start := len(whole)
		if whole = append(whole, content[:place]...); i%runEntries != 0 {
			whole = whole[:len(whole)+hashSize]
		}
		whole, content = append(whole, content[place:length]...), content[length:]
		list[i] = whole[start:]
	}
	var inputs [lanes.Width][]byte
	var sums [lanes.Width][hashSize]byte
	for step := 1; step < runEntries; step++ {
		runs := 0
		for i := step; i < n; i, runs = i+runEntries, runs+1 {
			inputs[runs] = list[i-1]
		}
		headerHasher.SumAll(sums[:], inputs[:runs])
		for run := range runs {
			i := run*runEntries + step
			copy(list[i][places[i]:], sums[run][:])
		}
	}
	return list
}

func appendEnvelope(content, envelope []byte) []byte {
	return append(binary.AppendUvarint(content, uint64(len(envelope))), envelope...)
}

// splitEnvelopes returns two envelopes for each of the n entries of a block, or nil if the content is malformed.
func splitEnvelopes(content []byte, n int) [][]byte {
	list := make([][]byte, 2*n)
	for i := range list {
		length, size := binary.Uvarint(content)
		if size <= 0 || length > uint64(len(content)-size) {
			return nil
		}
		if content = content[size:]; length > 0 {
			list[i], content = content[:length], content[length:]
		}
	}
	return list
}

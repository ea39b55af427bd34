package segments

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/crypto/blake3lanes"
)

// A compressed segment, or pack, has two halves: one file for the headers, and one for the envelopes. Each is a
// series of blocks, followed by a table (table.go). A block can be read by itself:
//
//	entries:2  size:4  zstd frames:size  checksum:4
//
// No block crosses a multiple of 256 entries. Blocks of headers end only there, or with the segment. So all
// nodes put the same headers into each block.
//
// A block's content is cut between entries into frames, so that a read of one entry decompresses only one of them.
// If there are several, a skippable frame comes first, which zstd ignores. For each of the others, it has
//
//	entries:uvarint  size:uvarint
//
// In the content, each header is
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
	// blockBytes limits a block of several envelopes, so that an entry's two blocks stay below 256 KiB unless it is large itself.
	blockBytes = 192 << 10
	// frameBytes is the size at which a frame ends with its current run. Smaller frames take more space, and slow scans down.
	frameBytes = 12 << 10
	// skippable begins a skippable frame. Its size follows in four bytes.
	skippable = "\x50\x2a\x4d\x18"
	// maxBlock keeps a forged block from exhausting memory. It is far above the limits for payloads and headers.
	maxBlock  = 64 << 20
	blockHead = 2 + 4
	hashSize  = len(chain.Hash{})
)

// zstdCodec makes its encoder and decoder when they are first needed.
type zstdCodec struct {
	encoder func() (frameEncoder, error)
	decoder func() (*zstd.Decoder, error)
}

// frameEncoder appends one zstd frame with the content src to dst. Its bytes may differ between releases.
type frameEncoder interface {
	EncodeAll(src, dst []byte) []byte
}

func newCodec() zstdCodec {
	return zstdCodec{
		encoder: sync.OnceValues(func() (frameEncoder, error) {
			return zstd.NewWriter(nil,
				// The next level saves 3% of the bytes, but its tables take a megabyte of the processor's cache.
				zstd.WithEncoderLevel(zstd.SpeedFastest),
				zstd.WithEncoderConcurrency(1),
				zstd.WithWindowSize(1<<20),
				zstd.WithEncoderCRC(false),
				zstd.WithLowerEncoderMem(true))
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
	b = append(b, make([]byte, blockHead)...)
	var list []byte
	frames := 0
	for left := entries.len(); left > 0; {
		n, size := nextFrame(h, content, left)
		frameStart := len(b)
		b = encoder.EncodeAll(content[:size], b)
		list = binary.AppendUvarint(list, uint64(n))
		list = binary.AppendUvarint(list, uint64(len(b)-frameStart))
		content = content[size:]
		left -= n
		frames++
	}
	if frames > 1 {
		listFrame := binary.LittleEndian.AppendUint32([]byte(skippable), uint32(len(list)))
		listFrame = append(listFrame, list...)
		b = slices.Insert(b, start+blockHead, listFrame...)
	}
	binary.LittleEndian.PutUint16(b[start:], uint16(entries.To-entries.From))
	binary.LittleEndian.PutUint32(b[start+2:], uint32(len(b)-start-blockHead))
	return binary.LittleEndian.AppendUint32(b, packChecksum(entries.From, h, b[start:])), nil
}

// errMiscompressed means that the compressor or the machine is faulty. The plain data must stay.
var errMiscompressed = errors.New("the compressed form does not decode to the original, so the node keeps the original")

// checkBlock decodes a new block as a reader would, and compares it with its content. All nodes run the same compressor
// on the same entries, so its bug would spoil every copy, and each would have a valid checksum. buffer is as for content.
func (c zstdCodec) checkBlock(buffer *[]byte, h half, entries Range, block, content []byte) error {
	if decoded, ok := c.content(buffer, h, entries, entries, block); !ok || !bytes.Equal(decoded, content) {
		return fmt.Errorf("%s from entry %d on: %w", packSuffixes[h], entries.From, errMiscompressed)
	}
	return nil
}

// nextFrame returns how many of the content's entries belong in its first frame, and their size.
func nextFrame(h half, content []byte, entries int) (n, size int) {
	for n < entries {
		size += len(leading(h, content[size:], 1))
		n++
		if size >= frameBytes && n%runEntries == 0 {
			break
		}
	}
	return n, size
}

// blockSize decodes the head of a block. The size includes head and checksum.
func blockSize(head []byte) (entries uint16, size int64) {
	return binary.LittleEndian.Uint16(head), blockHead + int64(binary.LittleEndian.Uint32(head[2:])) + sumSize
}

// frame is a zstd frame with its entries.
type frame struct {
	Range
	stored []byte
}

// splitFrames checks a block, and returns its frames. It returns nil if the block is malformed.
func splitFrames(h half, entries Range, block []byte) []frame {
	end := len(block) - sumSize
	count, _ := blockSize(block)
	if int(count) != entries.len() {
		return nil
	}
	if packChecksum(entries.From, h, block[:end]) != binary.LittleEndian.Uint32(block[end:]) {
		return nil
	}
	body, several := bytes.CutPrefix(block[blockHead:end], []byte(skippable))
	if !several {
		return []frame{{entries, body}}
	}
	if len(body) < 4 || uint64(binary.LittleEndian.Uint32(body)) > uint64(len(body)-4) {
		return nil
	}
	frames := make([]frame, 0, 8)
	listEnd := 4 + int(binary.LittleEndian.Uint32(body))
	list := body[4:listEnd]
	body = body[listEnd:]
	for entries.From < entries.To || len(body) > 0 {
		n, width := binary.Uvarint(list)
		if width <= 0 || n == 0 || n > uint64(entries.len()) {
			return nil
		}
		list = list[width:]
		size, width := binary.Uvarint(list)
		if width <= 0 || size > uint64(len(body)) {
			return nil
		}
		list = list[width:]
		frames = append(frames, frame{Range{entries.From, entries.From + n}, body[:size]})
		body = body[size:]
		entries.From += n
	}
	return frames
}

// content checks a block, and returns the content of some of its entries. It uses the buffer, and may replace it.
//
// Each frame must have exactly the listed entries. Otherwise a forged list could show one entry to a scan, which verifies
// it, and another to a read of that entry alone.
func (c zstdCodec) content(buffer *[]byte, h half, entries, wanted Range, block []byte) (content []byte, ok bool) {
	decoder, err := c.decoder()
	frames := splitFrames(h, entries, block)
	if err != nil || frames == nil {
		return nil, false
	}
	start := 0
	end := 0
	for _, f := range frames {
		if !f.Overlaps(wanted) {
			continue
		}
		content, err = decoder.DecodeAll(f.stored, (*buffer)[:end])
		if err != nil || len(content) > maxBlock {
			return nil, false
		}
		own := content[end:]
		if len(own) == 0 || len(leading(h, own, f.len())) != len(own) {
			return nil, false
		}
		if f.From < wanted.From {
			start = len(leading(h, own, int(wanted.From-f.From)))
		}
		if f.To > wanted.To {
			own = leading(h, own, int(wanted.To-f.From))
		}
		*buffer = content
		end += len(own)
	}
	return content[start:end], true
}

// leading returns the first n entries of a block's content, or nil if it has fewer.
func leading(h half, content []byte, n int) []byte {
	if h == payloads {
		n *= 2
	}
	at := 0
	for range n {
		length, size := binary.Uvarint(content[at:])
		if size > 0 && h == headers {
			at += size
			_, size = binary.Uvarint(content[at:])
		}
		if size <= 0 || length > uint64(len(content)-at-size) {
			return nil
		}
		at += size + int(length)
	}
	return content[:at]
}

// runEntries is the distance between the whole headers of a block.
const runEntries = blockEntries / blake3lanes.Width

// appendHeader appends header i of a block. ok is false if the header doesn't contain the hash of its predecessor,
// which is unknown for the first one.
func appendHeader(content []byte, i uint64, header []byte, previous *chain.Hash) (_ []byte, ok bool) {
	before, after, ok := bytes.Cut(header, previous[:])
	if i%runEntries == 0 {
		before = nil
		after = header
	}
	content = binary.AppendUvarint(content, uint64(len(before)+len(after)))
	content = binary.AppendUvarint(content, uint64(len(before)))
	content = append(content, before...)
	content = append(content, after...)
	return content, ok || i == 0
}

var headerHasher = blake3lanes.DeriveKey(chain.ContextHeader)

// splitHeaders restores n headers, of which the first begins a run. It returns nil if the content is malformed.
func splitHeaders(content []byte, n int) [][]byte {
	list := make([][]byte, n)
	whole := make([]byte, 0, len(content)+n*hashSize)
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
		content = content[a+b:]
		places[i] = place
		start := len(whole)
		whole = append(whole, content[:place]...)
		if i%runEntries != 0 {
			whole = whole[:len(whole)+hashSize]
		}
		whole = append(whole, content[place:length]...)
		content = content[length:]
		list[i] = whole[start:]
	}
	var inputs [blake3lanes.Width][]byte
	var sums [blake3lanes.Width][hashSize]byte
	for step := 1; step < runEntries; step++ {
		runs := 0
		for i := step; i < n; i += runEntries {
			inputs[runs] = list[i-1]
			runs++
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
	content = binary.AppendUvarint(content, uint64(len(envelope)))
	return append(content, envelope...)
}

// splitEnvelopes returns two envelopes for each of n entries, or nil if the content is malformed.
func splitEnvelopes(content []byte, n int) [][]byte {
	list := make([][]byte, 2*n)
	content = bytes.Clone(content)
	for i := range list {
		length, size := binary.Uvarint(content)
		if size <= 0 || length > uint64(len(content)-size) {
			return nil
		}
		content = content[size:]
		if length > 0 {
			list[i] = content[:length]
			content = content[length:]
		}
	}
	return list
}

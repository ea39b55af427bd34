package diskqueue

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"sync"
)

// A segment is a file. It is named after the ID of its first item, as 16 hexadecimal digits and
// ".seg". All numbers are little-endian. CRC is CRC-32C.
//
//	segment   magic[8] "exooutb1" | first u64 | acked u64 | salt u32 | CRC u32   then batches
//	batch     magic[4] "batc" | body u32 | first u64 | acked u64 | count u32 | CRC u32   then body
//	record    size u32 | CRC u32 | data[size]
//
// A header's CRC covers the 28 bytes before it. A batch's CRC also covers the salt (u32). The salt
// is random, so no item can contain data that passes for a batch of its own segment. A batch's body
// is body bytes long. It contains count records, for the items first, first+1 and so on. acked is
// the last item that was acknowledged when the header was written. A record's CRC covers the item's
// ID (u64), size and data.
//
// A batch is synced before the next one is written, so a crash can tear only the last batch of the
// last segment. If a valid batch follows an invalid one, the segment is damaged. A segment's header
// and the directory are synced before its first batch is written.
const (
	segmentMagic  = "exooutb1"
	batchMagic    = "batc"
	segmentHeader = 32
	batchHeader   = 32
	recordHeader  = 8

	// maxBody is the maximum size of a batch's body in bytes.
	maxBody = 64 << 20

	segmentSuffix = ".seg"
)

var crcTable = sync.OnceValue(func() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) })

func segmentName(first uint64) string { return fmt.Sprintf("%016x", first) + segmentSuffix }

// parseSegmentName returns the ID of the first item from a segment's name.
func parseSegmentName(name string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, segmentSuffix)
	if !ok {
		return 0, false
	}
	first, err := strconv.ParseUint(digits, 16, 64)
	return first, err == nil && segmentName(first) == name
}

func appendSegmentHeader(b []byte, first, acked uint64, salt uint32) []byte {
	start := len(b)
	b = append(b, segmentMagic...)
	b = binary.LittleEndian.AppendUint64(b, first)
	b = binary.LittleEndian.AppendUint64(b, acked)
	b = binary.LittleEndian.AppendUint32(b, salt)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], crcTable()))
}

func appendBatchHeader(b []byte, salt, body uint32, first, acked uint64, count uint32) []byte {
	start := len(b)
	b = append(b, batchMagic...)
	b = binary.LittleEndian.AppendUint32(b, body)
	b = binary.LittleEndian.AppendUint64(b, first)
	b = binary.LittleEndian.AppendUint64(b, acked)
	b = binary.LittleEndian.AppendUint32(b, count)
	return binary.LittleEndian.AppendUint32(b, batchCRC(b[start:], salt))
}

// batchCRC returns the CRC of a batch header's first 28 bytes and the salt.
func batchCRC(head []byte, salt uint32) uint32 {
	return crc32.Update(crc32.Checksum(head, crcTable()), crcTable(), binary.LittleEndian.AppendUint32(nil, salt))
}

func appendRecord(b []byte, id uint64, data []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(data)))
	b = binary.LittleEndian.AppendUint32(b, recordCRC(id, uint32(len(data)), data))
	return append(b, data...)
}

func recordCRC(id uint64, size uint32, data []byte) uint32 {
	var head [12]byte
	binary.LittleEndian.PutUint64(head[:], id)
	binary.LittleEndian.PutUint32(head[8:], size)
	return crc32.Update(crc32.Checksum(head[:], crcTable()), crcTable(), data)
}

// CorruptError reports damage that no crash explains. Items after it can't be trusted. Restore the
// directory, or call Repair to keep the intact items.
type CorruptError struct {
	File   string
	Offset int64
	What   string
}

// Error implements error.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("outbox: %s is damaged at offset %d: %s", e.File, e.Offset, e.What)
}

// A record locates an item in a segment.
type record struct {
	offset int64 // of its data
	size   uint32
}

// parsed is a segment's content.
type parsed struct {
	first   uint64
	salt    uint32
	acked   uint64   // the highest in any header
	records []record // of the items first, first+1, ...
	end     int64    // of the last good batch
}

// errTorn means that a header or a batch is invalid, as a crash may leave it.
var errTorn = errors.New("torn")

// parseSegment reads a segment. If the segment ends in a torn batch, or is only a torn header, the
// error wraps errTorn, and parseSegment returns the content before the torn part. Other damage is a
// *CorruptError without File.
func parseSegment(data []byte) (parsed, error) {
	var p parsed
	if len(data) < segmentHeader || string(data[:8]) != segmentMagic ||
		binary.LittleEndian.Uint32(data[28:]) != crc32.Checksum(data[:28], crcTable()) {
		if len(data) <= segmentHeader {
			return p, fmt.Errorf("segment header: %w", errTorn)
		}
		return p, &CorruptError{What: "bad segment header"}
	}
	p.first = binary.LittleEndian.Uint64(data[8:])
	p.acked = binary.LittleEndian.Uint64(data[16:])
	p.salt = binary.LittleEndian.Uint32(data[24:])
	p.end = segmentHeader
	if p.first == 0 || p.acked >= p.first {
		return p, &CorruptError{What: "impossible segment header"}
	}
	for int(p.end) < len(data) {
		n, err := p.batch(data[p.end:])
		if err != nil {
			if at, ok := findBatch(data[p.end+1:], p.salt); ok {
				return p, &CorruptError{Offset: p.end, What: fmt.Sprintf("%v, but a valid batch follows after %d bytes", err, at+1)}
			}
			return p, fmt.Errorf("%w: %w", errTorn, err)
		}
		p.end += n
	}
	return p, nil
}

// batch reads the batch at the start of data and returns its size. If it fails, p is unchanged.
func (p *parsed) batch(data []byte) (int64, error) {
	size, err := checkBatch(data, p.salt)
	if err != nil {
		return 0, err
	}
	next := p.first + uint64(len(p.records))
	first := binary.LittleEndian.Uint64(data[8:])
	acked := binary.LittleEndian.Uint64(data[16:])
	count := binary.LittleEndian.Uint32(data[24:])
	if first != next {
		return 0, fmt.Errorf("batch starts with item %d, want %d", first, next)
	}
	if acked >= first+uint64(count) {
		return 0, errors.New("batch acknowledges items that do not exist yet")
	}
	offset := int64(batchHeader)
	for range count {
		r := record{offset: p.end + offset + recordHeader, size: binary.LittleEndian.Uint32(data[offset:])}
		p.records = append(p.records, r)
		offset += recordHeader + int64(r.size)
	}
	p.acked = max(p.acked, acked)
	return size, nil
}

// checkBatch checks the header and the records of the batch at the start of data, and returns its
// size.
func checkBatch(data []byte, salt uint32) (int64, error) {
	if len(data) < batchHeader || string(data[:4]) != batchMagic ||
		binary.LittleEndian.Uint32(data[28:]) != batchCRC(data[:28], salt) {
		return 0, errors.New("bad batch header")
	}
	size := batchHeader + int64(binary.LittleEndian.Uint32(data[4:]))
	if size > batchHeader+maxBody || size > int64(len(data)) {
		return 0, errors.New("batch ends early")
	}
	id := binary.LittleEndian.Uint64(data[8:])
	count := binary.LittleEndian.Uint32(data[24:])
	body := data[batchHeader:size]
	for range count {
		if len(body) < recordHeader {
			return 0, errors.New("bad record")
		}
		length := binary.LittleEndian.Uint32(body)
		n := int64(length)
		if n > int64(len(body))-recordHeader ||
			binary.LittleEndian.Uint32(body[4:]) != recordCRC(id, length, body[recordHeader:recordHeader+n]) {
			return 0, errors.New("bad record")
		}
		body = body[recordHeader+n:]
		id++
	}
	if len(body) != 0 {
		return 0, errors.New("batch is longer than its records")
	}
	return size, nil
}

// isCutOff reports whether a segment's bad end was certainly never synced: it lacks a part, or has only zeros.
func isCutOff(end []byte, salt uint32) bool {
	if len(end) < batchHeader || len(bytes.Trim(end, "\x00")) == 0 {
		return true
	}
	headerIsIntact := binary.LittleEndian.Uint32(end[28:]) == batchCRC(end[:28], salt)
	return headerIsIntact && batchHeader+int64(binary.LittleEndian.Uint32(end[4:])) > int64(len(end))
}

// findBatch returns the offset of the first valid batch in data.
func findBatch(data []byte, salt uint32) (int, bool) {
	for at := 0; ; at++ {
		i := bytes.Index(data[at:], []byte(batchMagic))
		if i < 0 {
			return 0, false
		}
		at += i
		if _, err := checkBatch(data[at:], salt); err == nil {
			return at, true
		}
	}
}

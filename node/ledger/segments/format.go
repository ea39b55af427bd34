// Package segments stores a chain's entries by sequence.
//
// A segment has adjacent entries, and never crosses a multiple of 65,536. It begins *plain*: entries are
// appended to its files. Once it is closed, it can be *compressed* (block.go), and its files can be replaced by a
// stub that points to a copy in an *archive* (archived.go). The names of the files say which entries they have
// (layout.go).
//
// # Plain segments
//
// A plain segment has two files, which are named after its first sequence. The index file has one record of
// 28 bytes per entry. Numbers are little-endian:
//
//	offset:8  size of each part:4×4  checksum:4
//
// At that offset, the data file has the entry's parts in order. Each is followed by its own
// checksum, but a part of size 0 takes no bytes. Checksums are CRC-32C. They start from the
// sequence and the part's number, so that bytes in the wrong place don't pass.
//
// An erased part consists of zeros, with the complement of their checksum. Zeros that a failing
// disk leaves therefore count as damage.
//
// The files don't say how many entries are valid: after a crash, they may end with a part of a
// write. The caller stores that number elsewhere, and only after Sync.
package segments

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"syscall"
)

// Part identifies one of an entry's parts.
type Part int

// These are the parts of an entry.
const (
	Header Part = iota
	Envelope
	// Beside is the second envelope of an escalation.
	Beside
	// Tiles are the Merkle tiles that the entry completes, starting with level 0. Zeros may
	// follow them (see Files.Rewrite). The tile of level 0 may be in its short form (see IsShort).
	Tiles
	parts
)

// Entry has the parts of an entry. A part is nil if it is absent or erased.
type Entry [parts][]byte

const (
	// Length is the greatest number of entries in a segment.
	Length = 1 << 16
	// maxPart keeps a forged index from exhausting memory. It is far above the limit for payloads.
	maxPart    = 1 << 28
	sumSize    = 4
	recordSize = 8 + 4*int(parts) + sumSize
)

// DamageError means that bytes on disk are missing, can't be read, or don't match their checksum.
type DamageError struct {
	Sequence uint64
	// Part is Header if the entry's record in the index is damaged.
	Part Part
	// File is the name of the file, without its directory.
	File string
}

// unreadable reports whether the error of a read means that the disk has lost the bytes. File systems
// with checksums of their own return EIO or EBADMSG.
func unreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG)
}

// Error implements error.
func (e *DamageError) Error() string {
	return fmt.Sprintf("bytes in %s are missing, unreadable or do not match their checksum", e.File)
}

// file identifies one of a plain segment's two files.
type file int

const (
	indexFile file = iota
	dataFile
	files
)

// name returns the file's name in the segment that begins at first.
func (k file) name(first uint64) string {
	return fmt.Sprintf("%016d.%s", first, [...]string{"index", "data"}[k])
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the checksum of a part or, if p is parts, of a record in the index.
func checksum(seq uint64, p Part, b []byte) uint32 {
	return crc32.Update(uint32(seq)<<3|uint32(p), castagnoli, b)
}

// location is a record in the index.
type location struct {
	// first is the first sequence of the segment.
	first  uint64
	seq    uint64
	offset int64
	sizes  [parts]uint32
}

// start returns the offset of a part in the data file or, if p is parts, that of the next entry.
func (l *location) start(p Part) int64 {
	at := l.offset
	for _, size := range l.sizes[:p] {
		if size > 0 {
			at += int64(size) + sumSize
		}
	}
	return at
}

// recordOffset returns the offset of an entry's record in the index file.
func recordOffset(first, seq uint64) int64 { return int64(seq-first) * int64(recordSize) }

func (l *location) appendRecord(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(l.offset))
	for _, size := range l.sizes {
		b = binary.LittleEndian.AppendUint32(b, size)
	}
	return binary.LittleEndian.AppendUint32(b, checksum(l.seq, parts, b[len(b)-recordSize+sumSize:]))
}

// decodeRecord decodes the record at the start of b.
func decodeRecord(first, seq uint64, b []byte) (l location, ok bool) {
	const body = recordSize - sumSize
	l = location{first: first, seq: seq, offset: int64(binary.LittleEndian.Uint64(b))}
	for p := range l.sizes {
		l.sizes[p] = binary.LittleEndian.Uint32(b[8+4*p:])
	}
	return l, checksum(seq, parts, b[:body]) == binary.LittleEndian.Uint32(b[body:]) &&
		l.offset >= 0 && l.offset < 1<<62 && l.sizes[Header] > 0 && slices.Max(l.sizes[:]) <= maxPart
}

// part checks and returns a part. data has the bytes of the data file from offset base on.
func (l *location) part(p Part, data []byte, base int64) ([]byte, error) {
	size := l.sizes[p]
	if size == 0 {
		return nil, nil
	}
	data = data[l.start(p)-base:]
	b := data[:size:size]
	switch sum := checksum(l.seq, p, b); binary.LittleEndian.Uint32(data[size:]) {
	case sum:
		return b, nil
	case ^sum:
		if (p == Envelope || p == Beside) && slices.Max(b) == 0 {
			return nil, nil
		}
	}
	return nil, &DamageError{l.seq, p, dataFile.name(l.first)}
}

// erased returns the bytes that replace a part and its checksum.
func (l *location) erased(p Part) []byte {
	zeros := make([]byte, l.sizes[p], l.sizes[p]+sumSize)
	return binary.LittleEndian.AppendUint32(zeros, ^checksum(l.seq, p, zeros))
}

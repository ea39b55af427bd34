package delivered

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/exonode/exonode/internal/files/diskqueue"
)

// This file finds the records of a file, so that damage costs only those that it touches.

// maxRecord is above the size of any record.
const maxRecord = diskqueue.MaxItem + 1<<10

// parseRecords returns the intact records, and the number of bytes that are torn or damaged.
func parseRecords(b []byte) (records []Record, unread int) {
	for len(b) >= frameSize {
		body, ok := bodyOf(b, binary.LittleEndian.Uint32(b))
		if !ok {
			body, ok = bodyDespiteSize(b)
		}
		if !ok {
			next := nextRecord(b)
			unread += next
			b = b[next:]
			continue
		}
		records = append(records, parseBody(body))
		b = b[frameSize+len(body):]
	}
	return records, unread + len(b)
}

// bodyOf returns the body of the record at the start of b, if it has a size and fits its checksum.
func bodyOf(b []byte, size uint32) ([]byte, bool) {
	if size < fixedSize || int64(size) > int64(len(b)-frameSize) {
		return nil, false
	}
	body := b[frameSize:][:size]
	return body, crc32.ChecksumIEEE(body) == binary.LittleEndian.Uint32(b[4:])
}

// bodyDespiteSize returns the body of a record in whose size one byte has changed.
func bodyDespiteSize(b []byte) ([]byte, bool) {
	stored := binary.LittleEndian.Uint32(b)
	for shift := 0; shift < 32; shift += 8 {
		for value := range uint32(256) {
			if body, ok := bodyOf(b, stored&^(0xff<<shift)|value<<shift); ok {
				return body, true
			}
		}
	}
	return nil, false
}

// nextRecord returns the offset of the first intact record after a bad one, or len(b). It skips the bad record's body if
// it can, since a payload may contain bytes that look like a record.
func nextRecord(b []byte) int {
	at := 1
	if size := binary.LittleEndian.Uint32(b); size >= fixedSize && size <= maxRecord {
		at = frameSize + int(size)
	}
	for ; at+frameSize <= len(b); at++ {
		if _, ok := bodyOf(b[at:], binary.LittleEndian.Uint32(b[at:])); ok {
			return at
		}
	}
	return len(b)
}

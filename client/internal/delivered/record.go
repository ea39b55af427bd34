package delivered

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// Record is an item that has left a durable queue.
type Record struct {
	Item chain.Item
	// Sequence is that of the newest entry about the item: its own, or its outbox.skip.
	Sequence uint64
	// Entry is the sequence of the event's own entry or request, and Time is when the ledger recorded that.
	Entry uint64
	Time  time.Time
	// HasSkip is set if the item has an outbox.skip.
	HasSkip bool
	// Refused is the code of a final refusal, or "". Data then has no payload.
	Refused api.Code
	// Data is the encoded event.
	Data []byte
}

// A file is a series of records, with integers in little-endian order:
//
//	size      4 bytes, of all that follows the checksum
//	checksum  4 bytes, CRC-32 of the same
//	sequence  8 bytes
//	number    8 bytes
//	flags     1 byte
//	entry     8 bytes, if flags has hasEntry; otherwise, it is the sequence
//	time      8 bytes of Unix nanoseconds, if flags has hasEntry
//	queue     1 byte of length, and text
//	refused   1 byte of length, and text
//	data      the rest
const (
	frameSize = 8
	fixedSize = 17
	entrySize = 16
)

// The flags.
const (
	hasSkip = 1 << iota
	hasEntry
)

func appendRecord(b []byte, r *Record) []byte {
	start := len(b)
	b = binary.LittleEndian.AppendUint64(b, 0) // the frame
	b = binary.LittleEndian.AppendUint64(b, r.Sequence)
	b = binary.LittleEndian.AppendUint64(b, r.Item.Number)
	flags := byte(hasEntry)
	if r.HasSkip {
		flags |= hasSkip
	}
	b = append(b, flags)
	b = binary.LittleEndian.AppendUint64(b, r.Entry)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Time.UnixNano()))
	b = appendText(b, r.Item.Queue)
	b = appendText(b, string(r.Refused))
	b = append(b, r.Data...)
	body := b[start+frameSize:]
	binary.LittleEndian.PutUint32(b[start:], uint32(len(body)))
	binary.LittleEndian.PutUint32(b[start+4:], crc32.ChecksumIEEE(body))
	return b
}

func appendText(b []byte, text string) []byte {
	text = text[:min(len(text), 255)]
	b = append(b, byte(len(text)))
	return append(b, text...)
}

func parseBody(body []byte) (r Record) {
	r.Sequence = binary.LittleEndian.Uint64(body)
	r.Item.Number = binary.LittleEndian.Uint64(body[8:])
	flags := body[16]
	r.HasSkip = flags&hasSkip != 0
	r.Entry = r.Sequence
	rest := body[fixedSize:]
	if flags&hasEntry != 0 && len(rest) >= entrySize {
		r.Entry = binary.LittleEndian.Uint64(rest)
		r.Time = time.Unix(0, int64(binary.LittleEndian.Uint64(rest[8:])))
		rest = rest[entrySize:]
	}
	r.Item.Queue, rest = cutText(rest)
	refused, data := cutText(rest)
	r.Refused = api.Code(refused)
	r.Data = data
	return r
}

func cutText(b []byte) (text string, rest []byte) {
	if len(b) == 0 {
		return "", nil
	}
	end := min(1+int(b[0]), len(b))
	return string(b[1:end]), b[end:]
}

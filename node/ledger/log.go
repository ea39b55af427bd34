package ledger

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
)

// A killed process leaves its last batches in Pebble's log. If a record of the log is damaged,
// Pebble stops reading there. It returns an error if the record had been synced. Otherwise it
// assumes that the log ends there, as it may after a power failure. A verifier can't take that for
// the end of the chain, so it checks whether the log continues after the damage.

// logEnd describes the end of the logs.
type logEnd struct {
	// size is the chain's size after the last readable batch.
	size    uint64
	hasSize bool
	// damage describes a record that exists but can't be read. It is empty if there is none.
	damage string
	// path is the log that was read last.
	path string
	// next is Pebble's sequence number after the last batch, or 0 before the first one.
	next uint64
}

// readLogs reads the logs that the database still needs, up to the first damage. It returns an error
// if batches are missing between the tables and the last readable batch.
func readLogs(fs vfs.FS, dir string, m *manifest) (end logEnd, err error) {
	logs, err := wal.Scan(wal.Dir{FS: fs, Dirname: dir})
	if err != nil {
		return logEnd{}, err
	}
	logs = slices.DeleteFunc(logs, func(log wal.LogicalLog) bool { return log.Num < m.oldestLog })
	if !m.atOpen && (len(logs) == 0 || logs[0].Num != m.oldestLog) {
		return end, m.gap(fs.PathJoin(dir, m.oldestLog.String()+".log"), "log %d is missing", uint64(m.oldestLog))
	}
	for i, log := range logs {
		_, end.path = log.SegmentLocation(log.NumSegments() - 1)
		last, err := readLog(log, &end, func(first uint64) error {
			if end.next == 0 && first > m.nextBatch || end.next != 0 && first != end.next {
				return m.gap(dir, "batches are missing before log %d", uint64(log.Num))
			}
			return nil
		})
		switch {
		case err == nil && i < len(logs)-1:
			if err := checkTrailer(fs, end.path, log.Num, last); err != nil {
				return end, err
			}
			continue
		case err == nil:
			continue
		case errors.Is(err, record.ErrUnexpectedEOF) && i == len(logs)-1:
			end.damage, err = findDamage(log, last)
			return end, err
		case errors.Is(err, record.ErrUnexpectedEOF), errors.Is(err, record.ErrInvalidChunk), errors.Is(err, record.ErrZeroedChunk):
			end.damage = fmt.Sprintf("log %d is damaged after offset %d", uint64(log.Num), last)
			return end, nil
		}
		return end, err
	}
	return end, nil
}

// checkTrailer returns an error if a readable log was cut between two records. Pebble ends a log with an
// empty chunk before it begins the next one. from is the offset of a record.
func checkTrailer(fs vfs.FS, path string, number wal.NumWAL, from int64) error {
	data, err := readWhole(fs, path)
	if err != nil {
		return err
	}
	if chunksEnd(data, int(from), uint32(number))+chunkHeader > len(data) {
		return damaged(path, corrupt("database", nil, "log %d is cut short", uint64(number)))
	}
	return nil
}

func readWhole(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(f)
	return data, errors.Join(err, f.Close())
}

// readLog stores the chain's size as of each batch in end. It returns the offset of the last
// readable record. It calls check with the sequence number of each batch's first row.
func readLog(log wal.LogicalLog, end *logEnd, check func(first uint64) error) (last int64, err error) {
	r := log.OpenForRead()
	defer func() { err = errors.Join(err, r.Close()) }()
	var batch bytes.Buffer
	for {
		body, offset, err := r.NextRecord()
		if err == nil {
			batch.Reset()
			_, err = io.Copy(&batch, body)
		}
		if errors.Is(err, io.EOF) {
			return last, nil
		}
		if err != nil {
			return last, err
		}
		last = offset.Physical
		header, ok := batchrepr.ReadHeader(batch.Bytes())
		if !ok {
			continue
		}
		if err := check(uint64(header.SeqNum)); err != nil {
			return last, err
		}
		end.next = uint64(header.SeqNum) + uint64(header.Count)
		ops := batchrepr.Read(batch.Bytes())
		for {
			_, key, value, ok, err := ops.Next()
			if err != nil || !ok {
				break
			}
			if len(key) == 1 && table(key[0]) == tableMeta {
				if row, ok := decodeMeta(value); ok {
					end.size = row.Head.Size
					end.hasSize = true
				}
			}
		}
	}
}

// The log consists of blocks of chunks. A chunk is checksum:4 length:2 type:1 log number:4, then
// synced offset:8 in newer types, then the payload. Numbers are little-endian. The checksum is a
// masked CRC-32C from the type to the end of the payload.
const (
	chunkHeader     = 11
	chunkHeaderSync = 19
	chunkOldest     = 5 // first type with a log number
	chunkSync       = 9 // first type that also has a synced offset
	chunkNewest     = 12
	logBlock        = 32 << 10
)

// findDamage starts at a readable record and finds the chunk at which the log ends. If the log was
// written beyond that, it returns a description of the damage.
func findDamage(log wal.LogicalLog, from int64) (string, error) {
	fs, name := log.SegmentLocation(log.NumSegments() - 1)
	data, err := readWhole(fs, name)
	if err != nil {
		return "", err
	}
	number := uint32(log.Num)
	at := chunksEnd(data, int(from), number)
	found := fmt.Sprintf("log %d is damaged at offset %d", number, at)
	if size, _ := chunk(data, at, number); size > 0 && data[at+size-1] != 0 {
		return found, nil // the chunk was written to its end
	}
	for next := at + 1; next+chunkHeader <= len(data); next++ {
		if _, valid := chunk(data, next, number); valid {
			return found + ", and has valid data after it", nil
		}
	}
	return "", nil
}

// chunksEnd returns the offset after the run of valid chunks that begins at an offset.
func chunksEnd(data []byte, at int, number uint32) int {
	for {
		left := logBlock - at%logBlock
		if left < chunkHeaderSync && at+left <= len(data) && bytes.Count(data[at:at+left], []byte{0}) == left {
			at += left // the block's unused end
		}
		size, valid := chunk(data, at, number)
		if !valid {
			return at
		}
		at += size
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// chunk returns the size of the given log's chunk at an offset, and whether its checksum is valid.
// The size is 0 if there is no such chunk.
func chunk(data []byte, at int, number uint32) (size int, valid bool) {
	if at+chunkHeader > len(data) {
		return 0, false
	}
	c := data[at:]
	kind := c[6]
	if kind < chunkOldest || kind > chunkNewest || binary.LittleEndian.Uint32(c[7:]) != number {
		return 0, false
	}
	size = chunkHeader
	if kind >= chunkSync {
		size = chunkHeaderSync
	}
	size += int(binary.LittleEndian.Uint16(c[4:]))
	if size > len(c) || at%logBlock+size > logBlock {
		return 0, false
	}
	crc := crc32.Checksum(c[6:size], castagnoli)
	masked := (crc>>15 | crc<<17) + 0xa282ead8
	return size, masked == binary.LittleEndian.Uint32(c)
}

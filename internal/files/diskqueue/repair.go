package diskqueue

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
)

// Check reads the queue in a directory, and changes nothing. The error is a *CorruptError if Open would
// return one. It wraps fs.ErrNotExist if the directory has no segment: once opened, a queue always has one.
func Check(dir string, options Options) error {
	q := &Queue{fs: options.files(dir)}
	firsts, err := q.list()
	if err == nil && len(firsts) == 0 {
		err = fmt.Errorf("%s has no segment: %w", dir, fs.ErrNotExist)
	}
	if err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	q.fs = unchanged{q.fs}
	defer q.retireAll()
	contents, err := q.loadAll(firsts)
	if err != nil || len(contents) == 0 {
		return err
	}
	return q.index(contents)
}

// unchanged is a directory that ignores the changes with which load repairs a torn end.
type unchanged struct{ FS }

func (unchanged) Remove(string) error { return nil }

func (u unchanged) Open(name string, _ bool) (File, int64, error) {
	f, size, err := u.FS.Open(name, false)
	return unchangedFile{f}, size, err
}

type unchangedFile struct{ File }

func (unchangedFile) Truncate(int64) error { return nil }

// Repair replaces the segments of a closed queue with one that has all of their intact waiting items,
// under new IDs. Damaged items are lost, and delivered ones may return. After a crash, Check finds
// damage again, or the queue has those items.
func Repair(dir string, options Options) error {
	q := &Queue{fs: options.files(dir)}
	if err := q.repair(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("outbox: repair: %w", err)
	}
	return nil
}

func (q *Queue) repair() error {
	firsts, err := q.list()
	if err != nil || len(firsts) == 0 {
		return err
	}
	found := salvaged{items: make(map[uint64][]byte), last: slices.Max(firsts)}
	for _, first := range firsts {
		f, size, err := q.fs.Open(segmentName(first), false)
		if err != nil {
			return err
		}
		data := make([]byte, size)
		n, _ := f.ReadAt(data, 0) // what can't be read is lost
		found.add(data[:n])
		if err := f.Close(); err != nil {
			return err
		}
	}
	if err := q.rewrite(&found); err != nil {
		return err
	}
	for _, first := range firsts {
		if err := q.fs.Remove(segmentName(first)); err != nil {
			return err
		}
	}
	return q.fs.Sync()
}

// rewrite writes the waiting items to a new segment. The commit point is its last batch, which
// acknowledges their previous IDs.
func (q *Queue) rewrite(found *salvaged) (err error) {
	s, err := q.createSegment(found.last+1, found.acked)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.file.Close()) }()
	var items []byte
	next := s.first
	for _, id := range slices.Sorted(maps.Keys(found.items)) {
		data := found.items[id]
		if id > found.acked {
			items = appendBatchHeader(items, s.salt, uint32(recordHeader+len(data)), next, found.acked, 1)
			items = appendRecord(items, next, data)
			next++
		}
	}
	for _, b := range [][]byte{items, appendBatchHeader(nil, s.salt, 0, next, found.last, 0)} {
		if _, err := s.file.WriteAt(b, s.size); err != nil {
			return err
		}
		if err := s.file.Sync(); err != nil {
			return err
		}
		s.size += int64(len(b))
	}
	return nil
}

// salvaged is what damaged segments still contain. last is the highest ID in use.
type salvaged struct {
	items       map[uint64][]byte
	acked, last uint64
}

// add collects a segment's intact records. Their checksums cover their IDs, so it doesn't matter whether
// their batch's header is intact. Acknowledgements count only from intact headers.
func (s *salvaged) add(data []byte) {
	if len(data) < segmentHeader {
		return
	}
	salt := binary.LittleEndian.Uint32(data[24:])
	for {
		at := bytes.Index(data, []byte(batchMagic))
		if at < 0 || len(data)-at < batchHeader {
			return
		}
		head := data[at : at+batchHeader]
		if binary.LittleEndian.Uint32(head[28:]) == batchCRC(head[:28], salt) {
			s.acked = max(s.acked, binary.LittleEndian.Uint64(head[16:]))
			s.last = max(s.last, s.acked)
		}
		data = data[at+batchHeader:]
		body := data
		for id := binary.LittleEndian.Uint64(head[8:]); len(body) >= recordHeader; id++ {
			size := binary.LittleEndian.Uint32(body)
			if int64(size) > int64(len(body)-recordHeader) {
				break
			}
			item := body[recordHeader:][:size]
			sum := binary.LittleEndian.Uint32(body[4:])
			body = body[recordHeader+len(item):]
			if sum == recordCRC(id, size, item) {
				s.items[id] = item
				s.last = max(s.last, id)
				data = body
			}
		}
	}
}

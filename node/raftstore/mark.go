package raftstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// markFile says how far the log must reach. Raising it costs no sync: it survives a killed
// process, and may be older after a power failure. It contains, in big-endian,
//
//	applied u64 | synced u64 | CRC-32C u32
//
// or only the first number until EnableChecksums is called.
const markFile = "applied"

// The sizes of markFile, in bytes.
const (
	plainMark  = 8
	summedMark = 20
)

// progress is the content of markFile.
type progress struct {
	// applied is the index that the node applied last. A recovery learns from it which part of the
	// log was committed and acknowledged.
	applied uint64
	// synced is the last index that was synced to the log. It tells a damaged last write from a torn one.
	synced uint64
	summed bool
}

func (p progress) encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, summedMark), p.applied)
	if !p.summed {
		return b
	}
	b = binary.BigEndian.AppendUint64(b, p.synced)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readMark reads a directory's mark. A power failure can leave the file missing or empty.
func readMark(dir string) (progress, error) {
	path := filepath.Join(dir, markFile)
	b, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && len(b) == 0:
		return progress{}, nil
	case err != nil:
		return progress{}, asDamage(path, err)
	case len(b) == plainMark:
		return progress{applied: binary.BigEndian.Uint64(b)}, nil
	case len(b) != summedMark:
		return progress{}, damaged(path, "it has %d bytes", len(b))
	case crc32.Checksum(b[:16], castagnoli) != binary.BigEndian.Uint32(b[16:]):
		return progress{}, damaged(path, "it fails its checksum")
	}
	return progress{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), true}, nil
}

// mark writes markFile.
type mark struct {
	dir string

	mu sync.Mutex // guards the fields below, and the file's content
	progress
	file *os.File // nil if the mark is only in memory
}

// open reads the mark, or creates it. last is the log's last index, which must be synced. A damaged
// mark is discarded.
func (m *mark) open(dir string, last uint64) (err error) {
	flags := os.O_CREATE | os.O_WRONLY
	if m.progress, err = readMark(dir); errors.Is(err, ErrDamaged) {
		flags |= os.O_TRUNC
	} else if err != nil {
		return err
	}
	m.dir = dir
	m.synced = max(m.synced, last)
	m.file, err = os.OpenFile(filepath.Join(dir, markFile), flags, 0o600)
	return err
}

// write stores the mark without a sync. The caller holds mu.
func (m *mark) write() error {
	if m.file == nil {
		return nil
	}
	_, err := m.file.WriteAt(m.encode(), 0)
	return err
}

// afterAppend records the log's last index after a sync.
func (m *mark) afterAppend(last uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.synced = last
	if m.summed {
		_ = m.write() // the previous mark stays, and is still true
	}
}

// beforeDelete must succeed before entries are deleted. If they include the log's end, it lowers
// the mark durably. A mark beyond the log's end stays: it is evidence of damage.
func (m *mark) beforeDelete(lo, hi uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.synced == 0 || m.synced < lo || m.synced > hi {
		return nil
	}
	m.synced = max(lo, 1) - 1
	if !m.summed {
		return nil
	}
	return errors.Join(m.write(), m.file.Sync())
}

// replace stores a mark in a new file, since a power failure can tear a write that changes the
// file's size. The caller holds mu.
func (m *mark) replace(next progress) error {
	path := filepath.Join(m.dir, markFile)
	if err := atomicfile.Replace(atomicfile.OS{}, path, next.encode()); err != nil {
		return fmt.Errorf("raftstore: %w", err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("raftstore: %w", err)
	}
	_ = m.file.Close() // its content is obsolete
	m.progress = next
	m.file = f
	return nil
}

// Close implements io.Closer.
func (m *mark) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.file == nil {
		return nil
	}
	return m.file.Close()
}

// Applied returns the highest index that was passed to SetApplied, also by an earlier process.
// After a power failure, it may be lower.
func (s *Stores) Applied() uint64 {
	s.mark.mu.Lock()
	defer s.mark.mu.Unlock()
	return s.mark.applied
}

// SetApplied records that the node has applied an index. It never lowers the mark, since a node
// that was killed reapplies the entries that its ledger lost.
func (s *Stores) SetApplied(index uint64) {
	s.mark.mu.Lock()
	defer s.mark.mu.Unlock()
	if index > s.mark.applied {
		s.mark.applied = index
		_ = s.mark.write() // the previous mark stays, and is still true
	}
}

// EnableChecksums gives the mark a checksum, and makes it follow the log's end. Builds that don't
// support rules version 5 can't read it afterwards. It may be called again, and while raft runs.
// After an error, the stores must not be used.
func (s *Stores) EnableChecksums() error {
	s.mark.mu.Lock()
	defer s.mark.mu.Unlock()
	if s.mark.summed || s.disk == nil {
		return nil
	}
	return s.mark.replace(progress{s.mark.applied, s.mark.synced, true})
}

// ResetMark lowers the mark to the end of the log and the manifests. A recovery calls it after it
// has written its manifest, since it accepts the loss of later entries.
func (s *Stores) ResetMark() error {
	st, err := s.State()
	if err != nil || s.disk == nil {
		return err
	}
	s.mark.mu.Lock()
	defer s.mark.mu.Unlock()
	return s.mark.replace(progress{min(s.mark.applied, max(st.LastLog, st.SnapshotIndex)), st.LastLog, s.mark.summed})
}

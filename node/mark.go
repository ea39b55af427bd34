package node

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// mark is the raft index that the node applied last, in a file that is never synced. A killed process
// loses the end of its ledger, but not the mark. A recovery learns from it which part of raft's log
// was committed and acknowledged. After a power failure, the mark may be older.
type mark struct {
	file  *os.File
	index uint64
}

// markFile is in raft's directory: it applies only to that log.
const markFile = "applied"

func openMark(dir string) (*mark, error) {
	index, err := readMark(dir)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, markFile), os.O_CREATE|os.O_WRONLY, 0o600)
	return &mark{f, index}, err
}

// set writes an index. If that fails, the previous one stays. So does a greater one: after it was
// killed, a node applies the entries that its ledger lost again.
func (m *mark) set(index uint64) {
	if index > m.index {
		m.index = index
		_, _ = m.file.WriteAt(binary.BigEndian.AppendUint64(nil, index), 0)
	}
}

// Close may be called twice.
func (m *mark) Close() error {
	if err := m.file.Close(); !errors.Is(err, fs.ErrClosed) {
		return err
	}
	return nil
}

// readMark returns a stopped node's mark, or 0 if it has none.
func readMark(dir string) (uint64, error) {
	b, err := os.ReadFile(filepath.Join(dir, markFile))
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(b) != 8 {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(b), nil
}

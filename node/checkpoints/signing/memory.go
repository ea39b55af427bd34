// Package signing keeps the signing keys of a node, and a record of the trees that it has signed.
// With that record the node never signs two statements about a log that contradict each other,
// even after a crash.
package signing

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Head identifies a tree by its size and RFC 6962 root.
type Head struct {
	Size uint64     `json:"size"`
	Root chain.Hash `json:"root"`
}

// ErrDamaged: the file of a Memory is damaged. If the file is moved away, the node continues as
// if the file was lost. What that requires depends on the keys, so the caller must explain it.
var ErrDamaged = errors.New("is damaged, so this node's signing history is lost")

// Errors of Memory.Advance.
var (
	// ErrOlder: a larger tree of this log has already been signed. Nothing is wrong, and the
	// caller can request a signature of a newer tree.
	ErrOlder = errors.New("a larger tree is already signed")
	// ErrContradicts: the requested tree and the signed one don't belong to the same append-only
	// log. One of the chains was forged or damaged.
	ErrContradicts = errors.New("contradicts an earlier signature")
	// ErrBroken: the file may have been replaced or not, so the contents of the disk are unknown.
	// Nothing is signed until the node restarts.
	ErrBroken = errors.New("the newest signature may not be on disk: this node signs nothing until it is restarted")
)

// memoryVersion is the version of the file's format.
const memoryVersion = 1

// maxOrigins is the maximum number of logs in a Memory. A node's log has a new origin per epoch,
// so there are few. A witness has as many as it is configured with.
const maxOrigins = 1024

// Memory records the last signed tree of each log. Its file is replaced as a whole. The file
// belongs to one signer, and must never be shared or restored from a backup. Safe for concurrent
// use.
type Memory struct {
	path string
	fs   atomicfile.FS

	mu    sync.Mutex // guards the fields below, and the file
	heads map[string]Head
	// kept reports whether the file exists, and written whether this Memory has written it. A
	// file that was only read may exist in the system's cache alone: after a failed sync, later
	// syncs succeed without writing anything.
	kept, written bool
	broken        error
}

type memoryFile struct {
	Version int             `json:"version"`
	Heads   map[string]Head `json:"heads"`
	// Digest detects changes to the file. It is the SHA-256 leaf hash over the JSON of Heads.
	Digest chain.Hash `json:"digest"`
}

func digest(heads map[string]Head) chain.Hash {
	b, _ := json.Marshal(heads) // always encodes, with sorted keys
	return chain.LeafHash(b)
}

// OpenMemory reads a file, or starts an empty memory if there is none. The directory must exist.
// A nil fsys means the operating system's.
func OpenMemory(path string, fsys atomicfile.FS) (*Memory, error) {
	fsys = atomicfile.OrOS(fsys)
	m := &Memory{path: path, fs: fsys, heads: map[string]Head{}}
	b, err := fsys.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("signing: read %s: %w", path, err)
	default:
		if m.heads, err = decodeMemory(b); err != nil {
			return nil, fmt.Errorf("signing: %s %w: %w", path, ErrDamaged, err)
		}
		m.kept = true
	}
	// A crash may have interrupted the last replacement between the rename and the sync of the
	// directory. Sync the directory before relying on the file.
	if err := fsys.SyncDir(filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("signing: sync the directory of %s: %w", path, err)
	}
	return m, nil
}

func decodeMemory(b []byte) (map[string]Head, error) {
	var f memoryFile
	if err := json.Unmarshal(b, &f); err != nil {
		return nil, err
	}
	if f.Version != memoryVersion {
		return nil, fmt.Errorf("version %d, want %d", f.Version, memoryVersion)
	}
	if f.Heads == nil {
		return nil, errors.New("it has no heads")
	}
	if digest(f.Heads) != f.Digest {
		return nil, errors.New("its content does not match its digest")
	}
	return f.Heads, nil
}

// Last returns the last signed tree of a log. It returns false if there is none.
func (m *Memory) Last(origin string) (Head, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h, ok := m.heads[origin]
	return h, ok
}

// Heads returns the last signed tree of each log, in no particular order.
func (m *Memory) Heads() []Head {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.heads))
}

// Advance records that a tree is about to be signed, and returns once the record is on disk. The
// caller signs after that, and must not sign if Advance returns an error. The same tree may be
// signed again.
//
// If a smaller tree with at least one leaf was signed last, Advance calls consistent to check
// that the new tree extends it. If consistent returns an error that wraps chain.ErrProof, the
// error of Advance wraps ErrContradicts.
//
// The sync of the directory is the commit point. After a crash before it, the file may have the
// tree or not, but nothing was signed.
func (m *Memory) Advance(origin string, next Head, consistent func(last Head) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.broken != nil {
		return m.broken
	}
	last, known := m.heads[origin]
	switch {
	case !known && len(m.heads) == maxOrigins:
		return fmt.Errorf("signing: %d logs are already known, which is the limit", maxOrigins)
	case known && next == last:
		if m.written {
			return nil
		}
	case known && next.Size < last.Size:
		return fmt.Errorf("signing: %w: it has %d entries, the requested one %d", ErrOlder, last.Size, next.Size)
	case known && next.Size == last.Size:
		return fmt.Errorf("signing: %w: root %v of %d entries, it was %v", ErrContradicts, next.Root, next.Size, last.Root)
	case known && last.Size > 0:
		if err := consistent(last); errors.Is(err, chain.ErrProof) {
			return fmt.Errorf("signing: %w: the tree of %d entries does not extend the one of %d: %w", ErrContradicts, next.Size, last.Size, err)
		} else if err != nil {
			return fmt.Errorf("signing: check the tree of %d entries against the one of %d: %w", next.Size, last.Size, err)
		}
	}
	heads := maps.Clone(m.heads)
	heads[origin] = next
	if err := m.write(heads); errors.Is(err, atomicfile.ErrUnwritten) {
		return fmt.Errorf("signing: %w", err)
	} else if err != nil {
		m.broken = fmt.Errorf("signing: %w: %w", ErrBroken, err)
		return m.broken
	}
	m.heads = heads
	return nil
}

func (m *Memory) write(heads map[string]Head) error {
	b, err := json.Marshal(memoryFile{Version: memoryVersion, Heads: heads, Digest: digest(heads)})
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(m.fs, m.path, b); err != nil {
		return err
	}
	m.kept = true
	m.written = true
	return nil
}

// Begin creates the memory's file if there is none. Before that, it removes the keys that the
// memory belongs to, in the given order: the record of what they signed is lost, so their next
// signature might contradict an earlier one. forgot reports whether there were any. Callers read
// or generate keys after Begin, so that no key is older than its memory.
func (m *Memory) Begin(keys ...string) (forgot bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.kept {
		return false, nil
	}
	if forgot, err = GiveUp(m.fs, keys...); err != nil {
		return false, err
	}
	if err := m.write(m.heads); err != nil {
		return false, fmt.Errorf("signing: create %s: %w", m.path, err)
	}
	return forgot, nil
}

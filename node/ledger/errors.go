package ledger

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/ledger/segments"
)

// These errors are returned when a ledger is created or opened, wrapped in an *OpenError.
var (
	// ErrNotExist: the directory doesn't contain a ledger. Create one, or correct the path.
	ErrNotExist = errors.New("there is no ledger in this directory")
	// ErrExist: Create found an existing ledger. Open it.
	ErrExist = errors.New("a ledger already exists")
	// ErrForeign: the directory contains something else. Choose another one.
	ErrForeign = errors.New("the directory contains something that is not a ledger")
	// ErrNewer: a newer version wrote the ledger. Upgrade the program.
	ErrNewer = errors.New("the ledger was written by a newer version")
	// ErrLocked: this or another process has the ledger open. Close it first.
	ErrLocked = errors.New("the ledger is in use")
)

// ErrClosed is returned by a store after Close.
var ErrClosed = errors.New("ledger: closed")

// ErrReadOnly is returned by writes to a store from OpenReadOnly.
var ErrReadOnly = errors.New("ledger: opened read-only")

// ErrFailingDisk fails a store whose repairs don't last. Replace the disk.
var ErrFailingDisk = errors.New("the disk keeps failing")

// IsEntryDamage reports whether a read failed because an entry is damaged, and no peer supplied it, or
// because the archive didn't supply it. The store hasn't failed. Retry later, or ask another node.
func IsEntryDamage(err error) bool {
	d, failed := errors.AsType[*damage.Error](err)
	return (damagedFile(err) != "" || IsArchiveFailure(err)) && (!failed || d.Remedy == damage.Fetch)
}

// IsArchiveFailure reports whether a read failed because the archive didn't supply an entry.
func IsArchiveFailure(err error) bool { return errors.As(err, new(*segments.ArchiveError)) }

// damagedFile returns the name of the segment file whose damage caused err, or "".
func damagedFile(err error) string {
	if c, ok := errors.AsType[*CorruptError](err); ok {
		return c.file
	}
	return ""
}

// OpenError names the directory that couldn't be created or opened. It wraps one of the errors
// above, a *CorruptError or an error of the file system.
type OpenError struct {
	Dir string
	Err error
}

// Error implements error.
func (e *OpenError) Error() string { return fmt.Sprintf("ledger %s: %v", e.Dir, e.Err) }

// Unwrap returns the cause.
func (e *OpenError) Unwrap() error { return e.Err }

// CorruptError means that the store's parts disagree, or that bytes on disk don't match their
// checksum. A damaged entry only fails the read (see IsEntryDamage). Anything else fails the store.
type CorruptError struct {
	// Part is the damaged part: "header", "envelope", "tile", "index", "meta", "state", "staging"
	// or "database".
	Part string
	// Sequence is the first affected entry. It is valid if HasSequence is set.
	Sequence    uint64
	HasSequence bool
	// Found describes what was found and what was expected.
	Found string
	// Err is the cause. It is nil if one of the store's own checks failed.
	Err error

	// file is the segment file that has lost the bytes, if any.
	file string
}

// Error implements error.
func (e *CorruptError) Error() string {
	s := "corrupt " + e.Part
	if e.HasSequence {
		s += fmt.Sprintf(" at sequence %d", e.Sequence)
	}
	s += ": " + e.Found
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Err }

// RaftMismatchError means that raft's state and the ledger don't belong together. The node must not
// start.
type RaftMismatchError struct {
	// Applied is the ledger's applied raft index.
	Applied uint64
	// Found describes the difference and the remedy.
	Found string
}

// Error implements error.
func (e *RaftMismatchError) Error() string {
	return fmt.Sprintf("ledger (applied raft index %d) and raft state disagree: %s", e.Applied, e.Found)
}

// corruptAt returns a CorruptError that names an entry.
func corruptAt(part string, seq uint64, cause error, format string, args ...any) *CorruptError {
	return &CorruptError{Part: part, Sequence: seq, HasSequence: true, Found: fmt.Sprintf(format, args...), Err: cause}
}

// corrupt returns a CorruptError that names no entry.
func corrupt(part string, cause error, format string, args ...any) *CorruptError {
	return &CorruptError{Part: part, Found: fmt.Sprintf(format, args...), Err: cause}
}

// withRemedy wraps the cause of a failure in a *damage.Error if it is damage.
func (s *Store) withRemedy(err error) error {
	if errors.As(err, new(*damage.Error)) || errors.Is(err, ErrFailingDisk) {
		return err
	}
	d := &damage.Error{Path: s.path(dbDir), Remedy: damage.Rebuild, Err: err}
	c, isCorrupt := errors.AsType[*CorruptError](err)
	read, _ := errors.AsType[*fs.PathError](err)
	switch info := pebble.ExtractDataCorruptionInfo(err); {
	case info != nil:
		d.Path = info.Path
	case pebble.IsCorruptionError(err):
	case read != nil && read.Op == "read" && errors.Is(read, syscall.EIO):
		d.Path = read.Path
	case !isCorrupt:
		return err
	case c.Part == "header" || c.Part == "envelope" || c.Part == "tile":
		// A write needed the entry, or the entry is wrong although its checksums match.
		d.Path = s.fs.PathJoin(s.path(entriesDir), c.file)
		d.Remedy = damage.Rejoin
	}
	return d
}

// entryError describes damage in the segments.
func entryError(d *segments.DamageError) *CorruptError {
	seq := d.Sequence
	if d.Part == segments.Tiles {
		seq -= seq % chain.TileWidth
	}
	c := corruptAt(partNames[d.Part], seq, nil, "%v", d)
	c.file = d.File
	return c
}

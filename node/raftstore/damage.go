package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime/debug"
	"sync/atomic"
	"syscall"

	wal "github.com/hashicorp/raft-wal"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/exonode/exonode/internal/files/damage"
)

// damageError says what is wrong with a file. It matches ErrDamaged without repeating its text.
type damageError struct{ error }

func (damageError) Is(target error) bool { return target == ErrDamaged }
func (e damageError) Unwrap() error      { return e.error }

// damaged returns the error for a file that doesn't contain what was written.
func damaged(path, format string, args ...any) error {
	return &damage.Error{Path: path, Remedy: damage.Rejoin, Err: damageError{fmt.Errorf(format, args...)}}
}

// asDamage turns an error from reading a file that must exist into damage, unless the cause lies
// elsewhere: in permissions, for example, or in a closed store.
func asDamage(path string, err error) error {
	var errno syscall.Errno
	switch {
	case err == nil, errors.Is(err, errStopWalk), errors.As(err, new(*damage.Error)):
		return err
	case errors.Is(err, fs.ErrNotExist):
		return damaged(path, "it is missing")
	case errors.As(err, &errno):
		// Linux's file systems report a failed checksum as EBADMSG.
		if errno != syscall.EIO && errno != syscall.EBADMSG {
			return err
		}
	case errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrClosed), errors.Is(err, wal.ErrClosed), errors.Is(err, bolterrors.ErrDatabaseNotOpen):
		return err
	}
	return damaged(path, "%w", err)
}

// fence turns panics in calls to an open bbolt database into errors. bbolt maps its file into
// memory, so damage causes a panic or a memory fault.
type fence struct {
	path string
	// broken is set after a panic. bbolt may then hold its locks for ever, so it must not be closed.
	broken atomic.Bool
}

func (f *fence) run(call func() error) (err error) {
	if f.broken.Load() {
		return damaged(f.path, "it can't be read")
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			f.broken.Store(true)
			err = damaged(f.path, "it can't be read: %.80v", p)
		}
	}()
	return call()
}

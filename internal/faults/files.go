//go:build unix

package faults

import (
	"fmt"
	"os"
	"sync"
	"syscall"
)

// files holds this process's limit on open files before a fault lowered it, or nil.
var files struct {
	sync.Mutex
	before *syscall.Rlimit
}

// exhaustFiles stops this process from opening more files and connections, or restores the old
// limit. Open files stay open, and closing one allows another to be opened.
func exhaustFiles(exhausted bool) error {
	files.Lock()
	defer files.Unlock()
	if exhausted == (files.before != nil) {
		return nil
	}
	if !exhausted {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, files.before); err != nil {
			return fmt.Errorf("raise the limit on open files: %w", err)
		}
		files.before = nil
		return nil
	}
	before := new(syscall.Rlimit)
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, before); err != nil {
		return fmt.Errorf("read the limit on open files: %w", err)
	}
	// The next file would get the lowest free descriptor.
	next, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	low := *before
	set(&low.Cur, next.Fd())
	if err := next.Close(); err != nil {
		return err
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low); err != nil {
		return fmt.Errorf("lower the limit on open files: %w", err)
	}
	files.before = before
	return nil
}

// set assigns a limit, whose type differs between systems.
func set[T int64 | uint64](limit *T, n uintptr) { *limit = T(n) }

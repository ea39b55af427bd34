package raftstore

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// ErrFailed is wrapped by every error after a store has failed once. The process must exit, since
// the contents of the disk are unknown.
var ErrFailed = errors.New("raft store failed")

// Guard runs writes under a deadline, and latches the first failure. The log and the stable store
// of a node share one Guard: if one fails, the other must stop too.
type Guard struct {
	timeout time.Duration
	fatal   func(error)
	// dead and noLatch come from Model. They are only set in simulations.
	dead    func()
	noLatch bool

	mu     sync.Mutex // guards failed
	failed error
}

// NewGuard returns a guard with the given deadline per write. It calls fatal once, on the first
// failure, from the goroutine of the failed write or from a timer's. fatal should stop the
// process, and may return.
func NewGuard(timeout time.Duration, fatal func(error)) (*Guard, error) {
	if timeout <= 0 || fatal == nil {
		return nil, errors.New("raftstore: a guard requires a timeout and a fatal function")
	}
	return &Guard{timeout: timeout, fatal: fatal}, nil
}

// Err returns the failure, or nil if there is none.
func (g *Guard) Err() error {
	if g.dead != nil {
		return nil
	}
	return g.latched()
}

// latched returns the failure, even in a simulation.
func (g *Guard) latched() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.failed
}

func (g *Guard) fail(err error) error {
	if g.noLatch {
		return err
	}
	g.mu.Lock()
	first := g.failed == nil
	if first {
		g.failed = fmt.Errorf("%w: %w", ErrFailed, err)
	}
	failed := g.failed
	g.mu.Unlock()
	if first {
		g.fatal(failed)
	}
	if g.dead != nil {
		g.dead()
		return nil
	}
	return failed
}

// do runs write on the caller's goroutine while a timer watches the deadline. Another goroutine
// would add thread switches to every commit.
//
// If a write hangs, so does its caller. Only the end of the process can stop that, and the failed
// guard ends it. A write that completes after its deadline still returns the failure.
func (g *Guard) do(op string, write func() error) error {
	if err := g.Err(); err != nil {
		return err
	}
	done := Watch(g.timeout, func() {
		_ = g.fail(fmt.Errorf("%s took longer than %v", op, g.timeout)) // do returns it
	})
	err := write()
	done()
	if err != nil {
		return g.fail(fmt.Errorf("%s: %w", op, err))
	}
	return g.Err()
}

// Watch calls stalled, from its own goroutine, unless done is called within limit. After limit,
// it waits for another tenth of limit. When a suspended process resumes, its timers have expired
// before the watched operation had a chance to finish.
func Watch(limit time.Duration, stalled func()) (done func()) {
	var mu sync.Mutex // guards timer
	var timer *time.Timer
	ended := false
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(limit, func() {
		mu.Lock()
		defer mu.Unlock()
		if !ended {
			timer = time.AfterFunc(limit/10, stalled)
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		ended = true
		timer.Stop()
	}
}

// Log is a raft.LogStore under a guard. It forwards IsMonotonic, which decides what raft does
// with the log after a snapshot install (installSnapshot in raft.go).
type Log struct {
	under raft.LogStore
	guard *Guard
	key   Key
	dir   string // for errors
}

// NewLog wraps a log store. The checksums of its entries depend on key.
func NewLog(under raft.LogStore, guard *Guard, key Key) *Log {
	return &Log{under: under, guard: guard, key: key}
}

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) { return l.index(l.under.FirstIndex) }

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.index(l.under.LastIndex) }

// index reads the log's first or last index. raft-boltdb panics if a key is damaged.
func (l *Log) index(read func() (uint64, error)) (index uint64, err error) {
	if err := l.guard.Err(); err != nil {
		return 0, err
	}
	defer func() {
		if p := recover(); p != nil {
			index = 0
			err = l.guard.fail(fmt.Errorf("read the raft log: %w", damaged(l.dir, "its end can't be read: %.80v", p)))
		}
	}()
	if index, err = read(); errors.Is(err, ErrDamaged) {
		return 0, l.guard.fail(fmt.Errorf("read the raft log: %w", err))
	}
	return index, err
}

// GetLog implements raft.LogStore. If the entry is missing, the error is raft.ErrLogNotFound
// itself, since replication compares it. Any other error fails the guard: a log that can't be
// read is as bad as one that can't be written.
func (l *Log) GetLog(index uint64, log *raft.Log) error {
	if err := l.guard.Err(); err != nil {
		return err
	}
	err := ReadLog(l.under, l.key, index, log)
	if err == nil || err == raft.ErrLogNotFound { //nolint:errorlint // the exact error
		return err
	}
	return l.guard.fail(fmt.Errorf("read the raft log: %w", asDamage(l.dir, err)))
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It returns after the entries are fsynced.
func (l *Log) StoreLogs(logs []*raft.Log) error {
	stored := withSums(l.key, logs)
	if err := l.guard.do("append to the raft log", func() error { return l.under.StoreLogs(stored) }); err != nil {
		return err
	}
	// A simulation must report a failed append too. Otherwise, raft panics when it reads the entries back.
	return l.guard.latched()
}

// DeleteRange implements raft.LogStore.
func (l *Log) DeleteRange(lo, hi uint64) error {
	return l.guard.do("truncate the raft log", func() error { return l.under.DeleteRange(lo, hi) })
}

// IsMonotonic implements raft.MonotonicLogStore.
func (l *Log) IsMonotonic() bool {
	m, ok := l.under.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// stable is a raft.StableStore under a guard.
type stable struct {
	raft.StableStore
	guard *Guard
}

func (s *stable) Set(key, val []byte) error {
	return s.guard.do("write the vote", func() error { return s.StableStore.Set(key, val) })
}

func (s *stable) SetUint64(key []byte, val uint64) error {
	return s.guard.do("write the vote", func() error { return s.StableStore.SetUint64(key, val) })
}

var (
	_ raft.LogStore          = (*Log)(nil)
	_ raft.MonotonicLogStore = (*Log)(nil)
)

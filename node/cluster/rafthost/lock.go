package rafthost

import "sync"

// longLock is a mutex whose holder may wait, as for raft's last write. In a synctest bubble, a goroutine that waits for
// a sync.Mutex stops the clock, so that write would never end. The zero value is unlocked.
type longLock struct {
	once sync.Once
	held chan struct{}
}

// Lock implements sync.Locker.
func (l *longLock) Lock() {
	l.once.Do(func() { l.held = make(chan struct{}, 1) })
	l.held <- struct{}{}
}

// Unlock implements sync.Locker.
func (l *longLock) Unlock() { <-l.held }

//go:build !linux

package raftstore

// syncData syncs a file's content.
func syncData(f osFile) error { return f.Sync() }

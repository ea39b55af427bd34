// Package lockfile gives one owner at a time an exclusive lock, both across processes and within a
// process. Nodes, outboxes and monitors, among others, lock their directories with it.
package lockfile

import "errors"

// ErrLocked means that another owner holds the lock.
var ErrLocked = errors.New("somebody else uses it")

// Package backup reads and writes backups of a chain. A backup is a series of one or more parts, each
// of which continues the previous one. A part consists of sections: a binary export, and the
// checkpoint that covers it. Unlike an export, a part can be written to a stream while the chain
// grows. docs/FORMAT.md describes the bytes.
//
// The caller opens, syncs and closes the files. This package doesn't verify the chain itself: pass a
// [Series], which is a [chain.Source], to a verifier.
package backup

import "errors"

// ErrDamaged means that a part is damaged, incomplete or not a backup. Use another copy of it.
var ErrDamaged = errors.New("the backup is damaged")

// ErrSeries means that a part doesn't continue the previous one. Pass all parts of one series, in order.
var ErrSeries = errors.New("the parts are not one series")

// DamageError locates damage in a file. It wraps ErrDamaged.
type DamageError struct {
	// From (inclusive) and To (exclusive) are offsets in the file.
	From, To int64
	problem  string
}

// Error implements error.
func (e *DamageError) Error() string { return e.problem }

// Unwrap returns ErrDamaged.
func (e *DamageError) Unwrap() error { return ErrDamaged }

// systemWorkspace has the entries that redact others. They keep their own payloads.
const systemWorkspace = "system"

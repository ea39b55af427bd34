// Package damage describes damaged files of a data directory, and their repair. The stores report
// damage with its types, package datadir chooses the remedy, and the server shows the outcome. It
// reads and changes no file.
package damage

import "fmt"

// Remedy is a way to repair damage.
type Remedy string

// The remedies. Their names are recorded in the chain, so they never change.
const (
	// Fetch rewrites entries with a peer's copy.
	Fetch Remedy = "fetch"
	// Rebuild derives data from the entries again.
	Rebuild Remedy = "rebuild"
	// Reset drops a file. The node gets its content from a peer, or continues without it.
	Reset Remedy = "reset"
	// Rejoin sets the node's state aside. The node joins again under a new ID.
	Rejoin Remedy = "rejoin"
)

// Error means that a file is missing, or doesn't contain what was written to it.
type Error struct {
	// Path is the file, as it was opened. It is a directory if the file isn't known.
	Path string
	// Remedy is the mildest one that can repair the damage.
	Remedy Remedy
	// Err describes the damage. Its text is recorded in the chain, so it must not quote a payload or a key.
	Err error
	// Intact is set if the files are as they were written, but out of date, as after a return to a snapshot.
	Intact bool
}

// Error implements error.
func (e *Error) Error() string {
	if e.Intact {
		return e.Err.Error()
	}
	return fmt.Sprintf("%s is damaged: %v", e.Path, e.Err)
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

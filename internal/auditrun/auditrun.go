// Package auditrun lets the processes that `exonode audit run` starts report to it. They append
// lines to a file that an environment variable names. Without that variable, nothing is reported.
package auditrun

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
)

// Env names the environment variable that contains the mode and the file, separated by a colon.
const Env = "EXONODE_AUDIT_RUN"

// Mode says how private ledgers treat events.
type Mode string

// The modes.
const (
	Accept Mode = "accept"
	Refuse Mode = "refuse" // every gate denies
	Away   Mode = "away"   // no node answers
)

// Note is one report. The fields that don't apply are empty.
type Note struct {
	// Kind is the kind of an event or permit.
	Kind string `json:"kind,omitempty"`
	// Entries is how many entries of the kind a ledger of the tests received.
	Entries int `json:"entries,omitempty"`
	// Failed is how many calls of the client returned an error, and so left no entry.
	Failed int `json:"failed,omitempty"`
	// Unknown reports that they failed because policy refuses unknown kinds, which leaves no denial in the ledger.
	Unknown bool `json:"unknown,omitempty"`
	// Settled is how many events left no new entry for another good reason: they were duplicates, or wait
	// in a queue or for approval.
	Settled int `json:"settled,omitempty"`
	// Change is a change that a test of package clienttest found.
	Change *Change `json:"change,omitempty"`
}

// Change is a change of state that left no entry.
type Change struct {
	Test string `json:"test"`
	File string `json:"file"`
	Line int    `json:"line"`
	// Kinds names the kinds of entry that were expected, such as "a.b or a.c". "" means any kind.
	Kinds string `json:"kinds,omitempty"`
	// Refused reports that policy denied these kinds.
	Refused bool `json:"refused,omitempty"`
}

// Value returns the value of Env.
func Value(mode Mode, file string) string { return string(mode) + ":" + file }

// Running returns the mode and the file, if this process runs under `exonode audit run`.
func Running() (mode Mode, file string, ok bool) {
	m, file, ok := strings.Cut(os.Getenv(Env), ":")
	return Mode(m), file, ok
}

// counted holds the addresses of nodes whose entries are counted in this process.
var counted sync.Map

// Count notes that the entries of the node at an address are counted, so that clients needn't do it.
func Count(address string) { counted.Store(address, true) }

// Counted reports whether the entries of the node at an address are already counted: either Count
// was called for it, or it is the private ledger of `exonode audit run`.
func Counted(address string) bool {
	_, ok := counted.Load(address)
	return ok || address == os.Getenv("EXONODE_ADDR")
}

// Add reports notes.
func Add(notes ...Note) error {
	_, file, ok := Running()
	if !ok || len(notes) == 0 {
		return nil
	}
	var b bytes.Buffer
	for _, n := range notes {
		if err := json.NewEncoder(&b).Encode(n); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(file, os.O_APPEND|os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("report to `exonode audit run`: %w", err)
	}
	_, err = f.Write(b.Bytes()) // one write, so that lines of several processes don't mix
	return errors.Join(err, f.Close())
}

// Read returns all notes in a file.
func Read(file string) ([]Note, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var notes []Note
	for line := range bytes.Lines(text) {
		var n Note
		if err := json.Unmarshal(line, &n); err != nil {
			return nil, fmt.Errorf("read the tests' reports: %w", err)
		}
		notes = append(notes, n)
	}
	return notes, nil
}

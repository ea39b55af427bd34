package faults

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"time"
)

// This file has the journal, from which the lab learns what the application sent and what it was told.

// Note is a line of the journal.
type Note struct {
	At     time.Time `json:"at"`
	Stage  Stage     `json:"stage"`
	Events []Event   `json:"events"`
	// Delay is how long a fault held up the message. So the application sent a Received note's request at At minus
	// Delay. An Answered note's answer left at At; if it had a Delay, the application may have stopped waiting.
	Delay time.Duration `json:"delay,omitempty"`
}

// Stage says what happened to the events of a Note.
type Stage string

// The stages. An event that is Received and gets no further note had no answer.
const (
	Received Stage = "received"
	Answered Stage = "answered" // the answer has crossed the link, and the client's connection was still open
	Lost     Stage = "lost"     // the node had an answer, and reset the connection instead
)

// Event is an event in a Note. The journal has no payloads.
type Event struct {
	Workspace string `json:"w,omitempty"`
	Source    string `json:"s,omitempty"`
	ID        string `json:"i"`
	// Call marks the request for a permit, or its outcome. The chain has those under other IDs.
	Call bool `json:"call,omitempty"`

	// Kind and Content are set when the event is received. Equal events have the same Content.
	Kind    string `json:"k,omitempty"`
	Content uint64 `json:"c,omitempty"`

	// Sequence is the entry that an answer names, and Hash the first bytes of its hash, or 0.
	Sequence uint64 `json:"n,omitempty"`
	Hash     uint64 `json:"h,omitempty"`
	// Error is the text of a refusal. Open means that the event may be in the chain all the same.
	// Retry means that the refusal asks for a retry, as the statuses 429 and 503 do.
	Error string `json:"error,omitempty"`
	Open  bool   `json:"open,omitempty"`
	Retry bool   `json:"retry,omitempty"`
}

// KeepJournal makes the Set write a Note to w for each step of the application's events. Call it before
// the node serves. If a write fails, the request fails: the lab must know of every answer.
func (s *Set) KeepJournal(w io.Writer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.journal = nil
	if w != nil {
		s.journal = &journal{w: w}
	}
}

// journal lets concurrent requests share a writer.
type journal struct {
	mu sync.Mutex
	w  io.Writer
}

func (j *journal) write(b []byte) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	_, err := j.w.Write(b)
	return err
}

// ReadJournal calls each for the notes of a journal. It skips a note that a crash has torn, since the
// node stopped before it acted on that note.
func ReadJournal(r io.Reader, each func(*Note)) error {
	lines := bufio.NewReaderSize(r, 1<<20)
	for {
		line, err := lines.ReadBytes('\n')
		if n := new(Note); len(line) > 1 && json.Unmarshal(line, n) == nil {
			each(n)
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

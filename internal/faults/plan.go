package faults

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Plan describes all faults of a node. The zero value has none.
type Plan struct {
	// Links are the faults of links to other nodes, by their names in the lab, and of the link to App.
	Links map[string]Link `json:"links,omitempty"`
	Disk  Disk            `json:"disk,omitzero"`
	Clock Clock           `json:"clock,omitzero"`
	Crash Crash           `json:"crash,omitzero"`
	// LoseAnswers makes the node commit some of the application's events, and then reset the connection
	// instead of answering. The answer to a duplicate is never lost, so a retry with the same ID succeeds.
	LoseAnswers bool `json:"lose_answers,omitempty"`
	// Refuse makes the node refuse the application's events with this HTTP status, 429 or 503, and ask for a retry.
	Refuse int `json:"refuse,omitempty"`
	// HangConnects keeps new connections to the API from opening, and resets the application's open ones.
	HangConnects bool    `json:"hang_connects,omitempty"`
	Archive      Archive `json:"archive,omitzero"`
}

// Disk describes the faults of what this node writes.
type Disk struct {
	// Stores are the affected stores; empty means all.
	Stores []Store `json:"stores,omitempty"`
	// Slow is the additional time for each write.
	Slow Duration `json:"slow,omitempty"`
	// Hang makes writes hang until the plan is replaced.
	Hang bool `json:"hang,omitempty"`
	// Error makes writes fail with "EIO" or "ENOSPC". "EMFILE" stops the process from opening more
	// files and connections, whatever Stores contains.
	Error string `json:"error,omitempty"`
}

// Store is one of a node's stores.
type Store string

// The stores.
const (
	RaftLog  Store = "raft-log"
	RaftVote Store = "raft-vote"
	Ledger   Store = "ledger"
)

// Clock describes the error of this node's clock.
type Clock struct {
	// Offset is added to the time.
	Offset Duration `json:"offset,omitempty"`
}

// Crash kills the process, as SIGKILL does, when it reaches a point.
type Crash struct {
	Point Point `json:"point,omitempty"`
	// After is how often the process passes the point first.
	After int `json:"after,omitempty"`
}

// Point is a step at which a node can be made to crash.
type Point string

// The points for a crash.
const (
	BeforeAppend   Point = "before-append"   // to raft's log; a leader may be sending the commands already
	MidAppend      Point = "mid-append"      // half of it is written
	AfterAppend    Point = "after-append"    // it is synced, but nothing has relied on that yet
	BeforeVote     Point = "before-vote"     // or a new term
	AfterVote      Point = "after-vote"      // it is synced, but not answered yet
	BeforeApply    Point = "before-apply"    // of committed entries
	AfterApply     Point = "after-apply"     // the ledger has them, but hasn't synced them
	BeforeSnapshot Point = "before-snapshot" // before the ledger is synced for it
	AfterSnapshot  Point = "after-snapshot"  // it is synced, but the manifest isn't written
	BeforeCosign   Point = "before-cosign"   // a checkpoint; nothing about it is on disk
	AfterCosign    Point = "after-cosign"    // the disk records that it is signed, but the signature wasn't sent
)

// Points returns all points.
func Points() []Point {
	return []Point{BeforeAppend, MidAppend, AfterAppend, BeforeVote, AfterVote, BeforeApply, AfterApply, BeforeSnapshot, AfterSnapshot, BeforeCosign, AfterCosign}
}

// Duration is encoded like "1.5s" in JSON.
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = Duration(v)
	return err
}

// Validate returns an error for the first invalid field.
func (p *Plan) Validate() error {
	for peer, l := range p.Links {
		switch {
		case peer == "":
			return fmt.Errorf("links: a link has no name")
		case l.Delay < 0 || l.Jitter < 0 || l.Rate < 0:
			return fmt.Errorf("links[%s]: delay, jitter and rate must not be negative", peer)
		case !(l.Drop >= 0 && l.Drop <= 1) || !(l.Reorder >= 0 && l.Reorder <= 1):
			return fmt.Errorf("links[%s]: drop and reorder must be between 0 and 1", peer)
		}
	}
	for _, s := range p.Disk.Stores {
		if s != RaftLog && s != RaftVote && s != Ledger {
			return fmt.Errorf("disk.stores: %q is invalid; use %s, %s or %s", s, RaftLog, RaftVote, Ledger)
		}
	}
	if !slices.Contains([]int{0, http.StatusTooManyRequests, http.StatusServiceUnavailable}, p.Refuse) {
		return fmt.Errorf("refuse: %d is invalid; use 429 or 503", p.Refuse)
	}
	if p.Disk.Slow < 0 {
		return fmt.Errorf("disk.slow: it must not be negative")
	}
	if p.Archive.Slow < 0 {
		return fmt.Errorf("archive.slow: it must not be negative")
	}
	if _, ok := diskErrors[p.Disk.Error]; !ok && p.Disk.Error != "" && p.Disk.Error != NoFiles {
		return fmt.Errorf("disk.error: %q is invalid; use EIO, ENOSPC or EMFILE", p.Disk.Error)
	}
	if p.Crash.Point != "" && !slices.Contains(Points(), p.Crash.Point) {
		names := make([]string, 0, len(Points()))
		for _, at := range Points() {
			names = append(names, string(at))
		}
		return fmt.Errorf("crash.point: %q is invalid; use one of %s", p.Crash.Point, strings.Join(names, ", "))
	}
	if p.Crash.After < 0 {
		return fmt.Errorf("crash.after: it must not be negative")
	}
	return nil
}

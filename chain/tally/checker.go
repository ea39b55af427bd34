package tally

import (
	"maps"
	"strings"

	"github.com/exonode/exonode/chain"
)

// Checker recomputes the tallies of a chain from its headers. A monitor stores it as JSON.
type Checker struct {
	Counts   Counts   `json:"counts"`
	Progress Progress `json:"progress"`
	// Root is the root for the newest begin.
	Root chain.Hash `json:"root"`
}

// NewChecker returns a Checker that starts at entry 0.
func NewChecker() *Checker { return &Checker{Counts: make(Counts)} }

// Clone returns an independent copy.
func (c *Checker) Clone() *Checker {
	return &Checker{Counts: maps.Clone(c.Counts), Progress: c.Progress, Root: c.Root}
}

// Add takes the next header, both decoded and encoded. The error wraps ErrFalse, and the Checker can continue after it.
func (c *Checker) Add(h *chain.Header, encoded []byte) error {
	err := c.apply(h, encoded)
	c.Counts[strings.Clone(h.Workspace)]++ // the key must not keep its header in memory
	return err
}

func (c *Checker) apply(h *chain.Header, encoded []byte) error {
	if h.Workspace != system || len(c.Counts) == 0 {
		return nil
	}
	switch h.Kind {
	case "chain.recover":
		c.Progress.Recover(h.Time)
	case BeginKind:
		c.Progress.Begin(h.Sequence, h.Time)
		c.Root = NewTree(encoded, h.Subject, c.Counts).Root()
	case Kind:
		s, err := c.Progress.Record(h.Subject)
		if err != nil {
			return err
		}
		return s.Compare(c.Root)
	}
	return nil
}

// Package sweeproot has the format of sweeps' roots. With them, an extract proves that payloads have expired, without showing
// another workspace's rules or holds. docs/FORMAT.md specifies them, and docs/decisions/0043-customers-check.md has the
// reasons. The package does no I/O.
package sweeproot

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain"
)

// Kind and Source are those of the entries in workspace system that record a root. A kind of its own would stop the verifiers
// of release 0.5.0, which know this one, and let only the leader write it.
const (
	Kind   = "chain.verify"
	Source = "exonode:expiry"
)

const system = "system"

// ErrFalse means that a root contradicts the entries before it. Don't trust an extract that rests on it.
var ErrFalse = errors.New("the sweep's root is false")

// Is reports whether a header is that of a root.
func Is(h *chain.Header) bool { return h.Workspace == system && h.Kind == Kind && h.Source == Source }

// Statement is what a root says.
type Statement struct {
	// Sweep is the sequence of the chain.expire, and Epoch the epoch in which the leader computed the root.
	Sweep, Epoch uint64
	Root         chain.Hash
}

// ID returns the ID of the statement's entry.
func (s Statement) ID() string { return fmt.Sprintf("expiry-%d-%d", s.Sweep, s.Epoch) }

// Subject returns the statement as the subject of its entry.
func (s Statement) Subject() string { return fmt.Sprintf("%d %d %s", s.Sweep, s.Epoch, s.Root) }

// Read returns the statement of an entry. ok is false if the entry is no root, or is void: it is malformed, or a recovery has
// carried it into another epoch, where its sweep may have another header. A void root proves nothing, and accuses no one.
func Read(h *chain.Header) (s Statement, ok bool) {
	if !Is(h) {
		return Statement{}, false
	}
	var words [3]string
	copy(words[:], strings.Split(h.Subject, " "))
	// An invalid word fails the comparison below.
	s.Sweep, _ = strconv.ParseUint(words[0], 10, 63)
	s.Epoch = h.Epoch
	_ = s.Root.UnmarshalText([]byte(words[2]))
	if s.Subject() != h.Subject || s.Sweep >= h.Sequence {
		return Statement{}, false
	}
	return s, true
}

// Compare returns an error that wraps ErrFalse unless the statement has the root of a tree.
func (s Statement) Compare(t *Tree) error {
	if root := t.Root(); s.Root != root {
		return fmt.Errorf("%w: it is %v, but the sweeps up to entry %d have the root %v", ErrFalse, s.Root, s.Sweep, root)
	}
	return nil
}

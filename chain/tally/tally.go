// Package tally has the format of tallies, which count the entries of each workspace. With them, an extract proves that it
// is complete. docs/FORMAT.md specifies them, and docs/decisions/0026-tallies.md has the reasons. The package does no I/O.
package tally

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain"
)

// The kinds of a tally's two entries, in the workspace system.
const (
	BeginKind = "chain.tally.begin"
	Kind      = "chain.tally"
)

// Source is the source of a chain.tally. Voters that don't know tallies refuse that combination. So a leader can't
// have them cosign a tally that they haven't checked.
const Source = "exonode:cluster"

const system = "system"

// ErrFalse means that a tally contradicts the entries before it. Don't trust an extract that rests on it.
var ErrFalse = errors.New("the tally is false")

// Is reports whether a header is that of a chain.tally.
func Is(h *chain.Header) bool { return h.Workspace == system && h.Kind == Kind }

// IsBegin reports whether a header is that of a chain.tally.begin.
func IsBegin(h *chain.Header) bool { return h.Workspace == system && h.Kind == BeginKind }

// Moment describes a chain.tally.begin.
type Moment struct {
	// Size is its sequence, and so the number of entries that the tally counts.
	Size uint64 `json:"size"`
	// Time is its time, in Unix nanoseconds.
	Time int64 `json:"time"`
	// Series is the sequence of the first begin since a recovery set the time back past a begin.
	Series uint64 `json:"series"`
}

// ID returns the ID of the chain.tally that answers the begin.
func (m Moment) ID() string { return fmt.Sprint("tally-", m.Size) }

// Statement is what a chain.tally says.
type Statement struct {
	Moment
	Root chain.Hash
}

// Subject returns the statement as the subject of its entry.
func (s Statement) Subject() string {
	return fmt.Sprintf("%d %d %d %s", s.Size, s.Time, s.Series, s.Root)
}

// Parse accepts only what Statement.Subject returns. The error wraps ErrFalse.
func Parse(subject string) (Statement, error) {
	var words [4]string
	copy(words[:], strings.Split(subject, " "))
	// An invalid word fails the comparison below.
	number := func(word string) uint64 {
		n, _ := strconv.ParseUint(word, 10, 63)
		return n
	}
	s := Statement{Moment: Moment{Size: number(words[0]), Time: int64(number(words[1])), Series: number(words[2])}}
	_ = s.Root.UnmarshalText([]byte(words[3]))
	if s.Subject() != subject {
		return Statement{}, fmt.Errorf("%w: its subject is malformed", ErrFalse)
	}
	return s, nil
}

// Compare returns an error that wraps ErrFalse unless the statement has the root that the caller has computed.
func (s Statement) Compare(root chain.Hash) error {
	if s.Root != root {
		return fmt.Errorf("%w: its root is %v, but the counts of the first %d entries have the root %v", ErrFalse, s.Root, s.Size, root)
	}
	return nil
}

// Progress is how far a chain's newest tally has come. A chain without tallies has the zero value.
type Progress struct {
	// Moment describes the newest begin. Its Series is 0 if the next begin starts a series.
	Moment
	// Open is set while that begin waits for its chain.tally, and Recorded afterwards. A recovery clears both.
	Open     bool `json:"open"`
	Recorded bool `json:"recorded"`
}

// Begin applies a chain.tally.begin.
func (p *Progress) Begin(sequence uint64, time int64) {
	series := p.Series
	if series == 0 {
		series = sequence
	}
	*p = Progress{Moment: Moment{Size: sequence, Time: time, Series: series}, Open: true}
}

// Record applies a chain.tally, without checking its root. The error wraps ErrFalse.
func (p *Progress) Record(subject string) (Statement, error) {
	s, err := Parse(subject)
	if err != nil {
		return s, err
	}
	if !p.Open || s.Moment != p.Moment {
		return s, fmt.Errorf("%w: it doesn't answer an open %s", ErrFalse, BeginKind)
	}
	p.Open = false
	p.Recorded = true
	return s, nil
}

// Recover applies a chain.recover.
func (p *Progress) Recover(time int64) {
	p.Open = false
	p.Recorded = false
	if time <= p.Time {
		p.Series = 0
	}
}

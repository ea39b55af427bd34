package gates

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/internal/statecodec"
	"github.com/exonode/exonode/internal/text/plural"
)

func init() {
	// An erasure deletes nothing by itself: it lets the leader redact its entries. So holds apply to each redaction.
	define(Act{
		Kind:     catalog.KindChainErase,
		Gate:     catalog.GateWorkspaceDelete,
		By:       Caller,
		Roles:    []Role{Operator},
		JudgedAs: chain.RedactKind,
		subject:  eraseSubject,
		fold:     foldErase,
	})
	define(Act{Kind: catalog.KindChainEraseEnd, By: Leader, Attested: true, subject: field("erasure"), fold: foldEraseEnd})
	// The statement that every member has carried out some redactions, or a sweep's root. Earlier releases accept it unchecked,
	// so the row must have no fold, and can't be Attested.
	define(Act{Kind: catalog.KindChainVerify, By: Leader})
}

const (
	// maxErasures limits the erasures that the leader hasn't finished.
	maxErasures = 256
	// MaxErasureReason limits the reason of an erasure, in bytes. Each of its redactions repeats it.
	MaxErasureReason = 1024
)

// Erasure is a chain.erase entry that the leader hasn't finished.
type Erasure struct {
	Sequence uint64
	Reason   string
	// Entries is the list of the entries to redact, as the payload has it.
	Entries string
	list    seqlist.List
}

// Erasures returns the unfinished erasures, oldest first. Callers must not change them.
func (s State) Erasures() []Erasure { return s.erasures }

// Erasure returns an erasure by its sequence, or nil if it is finished or doesn't exist.
func (s State) Erasure(seq uint64) *Erasure {
	bySequence := func(e Erasure, seq uint64) int { return cmp.Compare(e.Sequence, seq) }
	if i, ok := slices.BinarySearchFunc(s.erasures, seq, bySequence); ok {
		return &s.erasures[i]
	}
	return nil
}

// Covers reports whether the erasure lists an entry.
func (e *Erasure) Covers(seq uint64) bool { return e.list.Has(seq) }

// eraseSubject returns the number of entries, as in "1550 entries".
func eraseSubject(_ *State, f *Fact) string { return plural.Of(f.Number("count"), "entry") }

// erasedCount returns the count in an erasure's subject, or 0 for other events.
func erasedCount(e *Event) uint64 {
	number, _, _ := strings.Cut(e.Subject, " ")
	if n, err := strconv.ParseUint(number, 10, 32); err == nil && e.Kind == catalog.KindChainErase {
		return n
	}
	return 0
}

func foldErase(s *State, f *Fact) (err error) {
	e := Erasure{Sequence: f.Sequence, Reason: f.Text("reason"), Entries: f.Text("entries")}
	count := f.Number("count")
	kept := f.Text("kept")
	switch {
	case f.Err != nil:
		return f.Err
	case s.Rules() < ErasureRules:
		return fmt.Errorf("%w: an erasure needs rules version %d", ErrOlderRules, ErasureRules)
	case len(s.erasures) == maxErasures:
		return fmt.Errorf("%w: %d erasures are in progress", ErrTooMany, maxErasures)
	}
	if err := e.read(); err != nil {
		return err
	}
	if _, err := seqlist.Parse(kept, f.Sequence); err != nil {
		return fmt.Errorf("kept: %w", err)
	}
	if count == 0 || count != uint64(e.list.Len()) {
		return fmt.Errorf("count is %d, but the list has %d entries", count, e.list.Len())
	}
	s.erasures = append(slices.Clip(s.erasures), e)
	return f.checkSubject(s)
}

// read parses the list, and checks the reason.
func (e *Erasure) read() (err error) {
	if len(e.Reason) > MaxErasureReason {
		return fmt.Errorf("the reason has %d bytes, at most %d", len(e.Reason), MaxErasureReason)
	}
	if e.list, err = seqlist.Parse(e.Entries, e.Sequence); err != nil {
		return fmt.Errorf("entries: %w", err)
	}
	return nil
}

func foldEraseEnd(s *State, f *Fact) error {
	seq := f.Number("erasure")
	if f.Err != nil {
		return f.Err
	}
	if s.Erasure(seq) == nil {
		return fmt.Errorf("erasure %d is not in progress", seq)
	}
	s.erasures = slices.DeleteFunc(slices.Clone(s.erasures), func(e Erasure) bool { return e.Sequence == seq })
	return nil
}

// isErasureStep reports whether an event is a redaction by a node. It passes no gate, since checkErased accepts it only
// as a step of an erasure that has passed one.
func (e *Event) isErasureStep() bool {
	return IsNode(e.Principal) && ActOf(e.Workspace, e.Kind).Redacts
}

// checkErased returns an error if a node's redaction doesn't follow from an erasure, or if a caller's claims to.
func checkErased(s *State, f *Fact, target uint64) error {
	if !IsNode(f.Principal) {
		if s.Rules() >= ErasureRules && f.Has("erasure") {
			return errors.New("only the leader redacts for an erasure")
		}
		return nil
	}
	seq := uint64(f.Integer("erasure", math.MaxInt64))
	e := s.Erasure(seq)
	if e == nil || !e.hasStep(f, target) {
		return fmt.Errorf("%w: no erasure in progress lets %.80s redact entry %d", ErrNotAllowed, f.Principal, target)
	}
	return f.checkSubject(s)
}

// hasStep reports whether a redaction is a step of the erasure: of a listed entry, with the erasure as its only cause,
// and with the same reason.
func (e *Erasure) hasStep(f *Fact, target uint64) bool {
	return e.Covers(target) && slices.Equal(f.Causes, []uint64{e.Sequence}) && f.Text("reason") == e.Reason
}

func (s *State) codeErasures(c *statecodec.Coder) {
	list := s.erasures
	bySequence := func(a, b Erasure) int { return cmp.Compare(a.Sequence, b.Sequence) }
	statecodec.Sorted(c, &list, maxErasures, bySequence, func(e *Erasure, c *statecodec.Coder) {
		c.Uint63(&e.Sequence)
		c.Text(&e.Reason, &e.Entries)
		c.Check(e.read)
	})
	c.Check(func() error {
		s.erasures = list
		return nil
	})
}

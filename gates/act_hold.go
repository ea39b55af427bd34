package gates

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
)

func init() {
	define(Act{
		Kind: catalog.KindChainHold, Gate: catalog.GateConfigMutate, By: Caller, Roles: []Role{Operator, Judge}, Bumps: true,
		subject: field("hold_id"), fold: foldHold,
	})
	// Operators can't release holds, since holds must bind those who redact.
	define(Act{
		Kind: catalog.KindChainRelease, Gate: catalog.GateConfigMutate, By: Caller, Roles: []Role{Judge}, Bumps: true,
		subject: field("hold_id"), fold: foldRelease,
	})
}

// Hold is a legal hold: the entries that it covers can't be redacted until it is released. It
// covers the entries that match all its fields; an empty field matches every entry.
type Hold struct {
	// Kind may end with ".*" to select all kinds that begin like that.
	ID                      string
	Workspace, Source, Kind string
	// From and To limit the times at which the entries were committed, in Unix nanoseconds. From is inclusive, and To is
	// exclusive. If To is 0, there is no upper limit.
	From, To int64
	Reason   string // for people to read
	// Listed is the number of entries that the hold lists, or 0. A hold with a list covers only those entries, which
	// State.ListedBy returns. Its other fields match no entry.
	Listed int
}

const (
	// MaxHolds is the maximum number of active holds. They are part of every manifest.
	MaxHolds = 1024
	// MaxOperatorsHolds is the number of active holds up to which operators can add more. The rest
	// is reserved for judges, who release holds. So operators, who redact, can't use up all holds.
	MaxOperatorsHolds = MaxHolds / 2
	// maxHoldText limits each text of a hold, in bytes.
	maxHoldText = 1024
)

// Covers reports whether the hold's filters match an entry. An empty argument is unknown and matches
// every hold: when in doubt, the entry is kept.
func (h *Hold) Covers(workspace, source, kind string, time int64) bool {
	fits := func(hold, entry string) bool { return hold == "" || entry == "" || hold == entry }
	group, all := strings.CutSuffix(h.Kind, "*")
	return fits(h.Workspace, workspace) && fits(h.Source, source) && (fits(h.Kind, kind) || all && strings.HasPrefix(kind, group)) &&
		time >= h.From && (h.To == 0 || time < h.To)
}

// LegalHolds returns the active holds, sorted by ID. Callers must not change them.
func (s State) LegalHolds() []Hold { return s.legalHolds }

// LegalHold returns the active hold with an ID, and whether there is one.
func (s State) LegalHold(id string) (Hold, bool) {
	if at, found := slices.BinarySearchFunc(s.legalHolds, id, compareHold); found {
		return s.legalHolds[at], true
	}
	return Hold{}, false
}

// WithoutHold returns the state as it would be without a hold.
func (s State) WithoutHold(id string) State {
	s.legalHolds = slices.DeleteFunc(slices.Clone(s.legalHolds), func(h Hold) bool { return h.ID == id })
	s.heldLists = slices.DeleteFunc(slices.Clone(s.heldLists), func(l heldList) bool { return l.id == id })
	return s
}

func compareHold(h Hold, id string) int { return strings.Compare(h.ID, id) }

// foldHold applies a chain.hold entry. It ignores the scope, which only describes the other
// fields in words.
func foldHold(s *State, f *Fact) error {
	h := Hold{
		ID: f.Text("hold_id"), Workspace: f.Text("workspace"), Source: f.Text("source"), Kind: f.Text("kind"),
		From: f.Integer("from", math.MaxInt64), To: f.Integer("to", math.MaxInt64), Reason: f.Text("reason"),
	}
	if f.Err != nil {
		return f.Err
	}
	if err := h.check(); err != nil {
		return err
	}
	if f.Has("entries") {
		return foldListedHold(s, f, h)
	}
	if err := s.addHold(h, f.Principal); err != nil {
		return err
	}
	return s.checkSweepSize()
}

// addHold adds a principal's new hold.
func (s *State) addHold(h Hold, principal string) error {
	at, found := slices.BinarySearchFunc(s.legalHolds, h.ID, compareHold)
	switch {
	case found:
		return fmt.Errorf("hold %q already exists", h.ID)
	case len(s.legalHolds) == MaxHolds:
		return fmt.Errorf("%w: %d active holds; ask a judge to release some", ErrFull, MaxHolds)
	case len(s.legalHolds) >= MaxOperatorsHolds && !s.Holds(principal, Judge, "", "", ""):
		return fmt.Errorf("%w: %d active holds; ask a judge to release some, or to place this one", ErrFull, len(s.legalHolds))
	}
	s.legalHolds = slices.Insert(slices.Clone(s.legalHolds), at, h)
	return nil
}

func foldRelease(s *State, f *Fact) error {
	id := f.Text("hold_id")
	if f.Err != nil {
		return f.Err
	}
	if _, found := s.LegalHold(id); !found {
		return fmt.Errorf("there is no active hold %q", id)
	}
	*s = s.WithoutHold(id)
	return nil
}

func (h *Hold) check() error {
	if h.ID == "" {
		return errors.New("hold_id is empty")
	}
	for _, text := range [...]string{h.ID, h.Workspace, h.Source, h.Kind, h.Reason} {
		if len(text) > maxHoldText {
			return fmt.Errorf("a text has %d bytes, at most %d", len(text), maxHoldText)
		}
	}
	// A hold with an invalid workspace would never match, and nobody would notice.
	if h.Workspace != "" && !ValidWorkspace(h.Workspace) {
		return fmt.Errorf("bad workspace name %.80q", h.Workspace)
	}
	kind, family := strings.CutSuffix(h.Kind, ".*")
	if family {
		kind += ".any" // an example of such a kind
	}
	if h.Kind != "" && !catalog.ValidName(kind) {
		return fmt.Errorf("bad kind %.140q: want a kind, or a prefix followed by .*", h.Kind)
	}
	if h.To != 0 && h.To <= h.From {
		return errors.New("the hold ends before it starts")
	}
	return nil
}

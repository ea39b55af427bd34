package gocode

import (
	"encoding/binary"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// state is what is known at a point of a path through a function. Its slices are copied when they change.
type state struct {
	facts  []fact
	defers []*ssa.Defer
	// record is the last record, permit the last permission, and refused the last record that failed.
	record, permit, refused *recordCall
	// failed: an error was sent as the response, or stored for others.
	failed bool
	loop   progress
	// pending are the changes without a record so far. They don't distinguish states: equal ones are merged.
	pending changes
}

// progress tells a retry, which ends with its first record, from a loop over items, in which the record of one item
// doesn't make up for that of another.
type progress byte

const (
	repeated progress = iota + 1 // a change was made again after its record failed
	caughtUp                     // then a record succeeded
	movedOn                      // then the change was made once more
)

// truth says whether a boolean is true, or whether a value is or contains an error. Of several
// values, one is true if their maximum is.
type truth int8

const (
	unknown truth = 0
	yes     truth = 1
	no            = -yes
)

func truthOf(b bool) truth {
	if b {
		return yes
	}
	return no
}

// fact is the truth of a tracked value, by the value's number. It is never unknown.
type fact struct {
	of int32
	is truth
}

// recordCall is a call that records changes, as the function that contains it sees it.
type recordCall struct {
	id     int32
	at     *site
	kinds  []kind
	permit bool
	silent bool // it succeeded without making a record
	used   bool // it recorded a change
}

// kind is the kind of an entry, and how many callers further up it is named.
type kind struct {
	name string
	up   int
}

func (r *recordCall) number() int64 {
	if r == nil {
		return 0
	}
	return int64(r.id)
}

// forCallers returns a record if it also counts for what the function's callers change: if it didn't record a change
// already, or they name the kind.
func (r *recordCall) forCallers() *recordCall {
	if r == nil || r.used && !slices.ContainsFunc(r.kinds, func(k kind) bool { return k.up > 0 }) {
		return nil
	}
	return r
}

// tracked reports whether paths depend on a type's values: errors, lists of them, and booleans.
func tracked(t types.Type) bool {
	if list, ok := t.Underlying().(*types.Slice); ok {
		return isError(list.Elem())
	}
	b, ok := t.Underlying().(*types.Basic)
	return ok && b.Info()&types.IsBoolean != 0 || isFailure(t)
}

// isFailure reports whether a value other than nil is an error.
func isFailure(t types.Type) bool {
	if list, ok := t.Underlying().(*types.Slice); ok {
		t = list.Elem()
	}
	if ptr, ok := t.(*types.Pointer); ok {
		n, ok := ptr.Elem().(*types.Named)
		return ok && n.Obj().Name() == "Error" && n.Obj().Pkg().Name() == "multierror"
	}
	return isError(t)
}

func (s *state) find(of int32) (int, bool) {
	return slices.BinarySearchFunc(s.facts, of, func(f fact, of int32) int { return int(f.of) - int(of) })
}

// get returns what is known of a value.
func (s *state) get(of int32) truth {
	if i, found := s.find(of); found {
		return s.facts[i].is
	}
	return unknown
}

// set replaces what is known of a value.
func (s *state) set(of int32, is truth) {
	if s.get(of) == is {
		return
	}
	s.facts = slices.DeleteFunc(slices.Clone(s.facts), func(f fact) bool { return f.of == of })
	if is != unknown {
		i, _ := s.find(of)
		s.facts = slices.Insert(s.facts, i, fact{of, is})
	}
}

// key identifies a state, without the pending changes.
func (s *state) key() string {
	k := binary.AppendVarint(nil, s.record.number())
	k = binary.AppendVarint(k, s.permit.number())
	k = binary.AppendVarint(k, s.refused.number())
	k = append(binary.AppendVarint(k, int64(len(s.defers))), byte(truthOf(s.failed)), byte(s.loop))
	for _, d := range s.defers {
		k = binary.AppendVarint(k, int64(d.Pos()))
	}
	return string(appendFacts(k, s.facts))
}

func appendFacts(k []byte, facts []fact) []byte {
	for _, f := range facts {
		k = append(binary.AppendVarint(k, int64(f.of)), byte(f.is))
	}
	return k
}

// branch executes something in each state, and returns the possible states after it.
func branch(all []state, do func(state) []state) []state {
	var after []state
	for _, s := range all {
		after = append(after, do(s)...)
	}
	return merge(after)
}

// merge joins states that differ only in their pending changes.
func merge(all []state) []state {
	if len(all) < 2 {
		return all
	}
	at := map[string]int{}
	merged := all[:0:0]
	for _, s := range all {
		key := s.key()
		if i, found := at[key]; found {
			merged[i].pending, _ = merged[i].pending.union(s.pending)
			continue
		}
		at[key] = len(merged)
		merged = append(merged, s)
	}
	return merged
}

// changes is a sorted set of changes, by their numbers.
type changes []int32

func (c changes) with(id int32) changes {
	i, found := slices.BinarySearch(c, id)
	if found {
		return c
	}
	return slices.Insert(slices.Clone(c), i, id)
}

// union returns both sets, and whether it contains more than c.
func (c changes) union(other changes) (changes, bool) {
	if len(c) == 0 {
		return other, len(other) > 0
	}
	before := len(c)
	for _, id := range other {
		c = c.with(id)
	}
	return c, len(c) > before
}

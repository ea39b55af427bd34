package gocode

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// report collects the result.
type report struct {
	*program
	seen    map[visit]bool
	gaps    map[*change][]gap
	leaking map[*change]map[*ssa.Function][]*summary // the functions that don't record a change themselves
	leaves  map[*ssa.Function][]*change              // the calls whose changes a function doesn't record
}

// visit says whether a function was visited as an entry point.
type visit struct {
	*summary
	entry bool
}

// gap is a function that can succeed without a record of a change, and no caller can make one.
type gap struct {
	*summary
	id int32
}

// visit collects the changes that a function leaves without a record. No caller can record those of an
// entry point.
func (r *report) visit(s *summary, entry bool) {
	if r.seen[visit{s, entry}] {
		return
	}
	r.seen[visit{s, entry}] = true
	for _, o := range s.outcomes {
		r.leak(o.pending, s)
	}
	r.leak(s.final, s)
	r.leak(s.stranded, s)
	if isWrapper(s.fn) { // such as a method that is used as a value
		for called := range s.calls {
			if unsure, ok := r.adopted[s.fn]; ok && entry && !r.entries[called.fn] {
				r.adopted[called.fn] = unsure
				r.handedAt[called.fn] = r.handedAt[s.fn]
			}
			r.visit(called, entry)
		}
		for started := range s.starts {
			r.visit(started, true)
		}
		return
	}
	left := s.final
	if entry {
		left, _ = left.union(s.stranded)
		for _, o := range s.outcomes {
			left, _ = left.union(o.pending)
		}
	}
	for _, id := range left {
		if g := (gap{s, id}); !slices.Contains(r.gaps[r.places[id]], g) { // it may be visited twice
			r.gaps[r.places[id]] = append(r.gaps[r.places[id]], g)
		}
	}
	for id, all := range s.covered {
		for _, by := range all {
			r.addRecords(r.places[id], s, by)
		}
	}
	for id := range s.made {
		r.places[id].made = true
	}
	for called := range s.calls {
		r.visit(called, false)
	}
	for started := range s.starts {
		r.visit(started, true)
	}
}

// leak notes changes that a function doesn't record.
func (r *report) leak(left changes, s *summary) {
	for _, id := range left {
		c := r.places[id]
		if r.leaking[c] == nil {
			r.leaking[c] = map[*ssa.Function][]*summary{}
		}
		if c.callee != nil && r.leaking[c][s.fn] == nil {
			r.leaves[s.fn] = append(r.leaves[s.fn], c)
		}
		if !slices.Contains(r.leaking[c][s.fn], s) {
			r.leaking[c][s.fn] = append(r.leaking[c][s.fn], s)
		}
	}
}

// addRecords adds the records that a call makes of a change, at the calls that name their kinds.
func (r *report) addRecords(c *change, s *summary, by *recordCall) {
	kinds := by.kinds
	if len(kinds) == 0 {
		kinds = []kind{{}}
	}
	for _, k := range kinds {
		call := by.at.call
		for f := s.in; f != nil && k.up > 0; f = f.up {
			call = f.call
			k.up--
		}
		c.Records = append(c.Records, Record{Position: r.position(r.extent(call)), Call: callName(call), Kind: k.name, Permit: by.permit})
	}
}

func (p *program) result() *Result {
	r := &report{program: p, seen: map[visit]bool{}, gaps: map[*change][]gap{}, leaking: map[*change]map[*ssa.Function][]*summary{}, leaves: map[*ssa.Function][]*change{}}
	for _, fn := range p.fns {
		if p.entries[fn] && p.matters[fn] {
			r.visit(p.summarise(fn, nil, nil), true)
		}
	}
	p.markUnreached()
	p.scanSkipped(r.leaky())
	res := &Result{Module: p.path, Root: p.root, Packages: len(p.selected), Changes: []Change{}, Findings: []Finding{}, Exemptions: []Exemption{}, Problems: p.problems, Skipped: p.skippedFiles()}
	var changes []*change
	for _, c := range p.places {
		if f := p.fileOf(c.pos); f != nil && (c.made || c.unanalysed != "") && (!f.generated || r.standsAlone(c)) {
			changes = append(changes, c)
		}
	}
	slices.SortFunc(changes, func(a, b *change) int { return a.Compare(b.Position) })
	identify(changes)
	exempt := r.exempted
	for _, c := range changes {
		c.sortRecords()
		gaps := r.gaps[c]
		if !r.selected[c.Package] && p.fileOf(c.pos).skipped == "" {
			gaps = slices.DeleteFunc(gaps, func(g gap) bool { return !r.isSelected(g) })
			if len(gaps) == 0 {
				continue // other packages' business
			}
		}
		if len(gaps) == 0 && len(c.Records) == 0 && !c.undoes && c.unanalysed == "" {
			c.unanalysed = "The analysis can't follow what happens after this change, so it knows of no record."
		}
		if len(gaps) > 0 || c.unanalysed != "" {
			c.Gap = true
			if i := slices.IndexFunc(exempt, func(e *exemption) bool { return e.covers(c) }); i >= 0 {
				exempt[i].Changes++
				c.Exempt = exempt[i].Reason
			} else if c.Exempt == "" || len(gaps) > 0 {
				c.Exempt = ""
				res.Findings = append(res.Findings, r.finding(c, gaps))
			}
		}
		res.Changes = append(res.Changes, c.Change)
	}
	slices.SortFunc(exempt, func(a, b *exemption) int { return a.Compare(b.Position) })
	without := 0 // exemptions without a reason
	for _, e := range exempt {
		res.Exemptions = append(res.Exemptions, e.Exemption)
		if e.Reason == "" {
			res.Findings = append(res.Findings, unexplained(e.Exemption, without))
			without++
		}
	}
	slices.SortStableFunc(res.Findings, func(a, b Finding) int { return a.Compare(b.Position) })
	return res
}

// standsAlone reports whether a change in generated code has a gap that isn't reported at a call.
func (r *report) standsAlone(c *change) bool {
	return c.unanalysed != "" || slices.ContainsFunc(r.gaps[c], func(g gap) bool {
		_, adopted := r.adopted[g.fn]
		return !c.hoisted || adopted || !r.entries[g.fn] || g.fn.Name() == "main" || g.fn.Name() == "init"
	})
}

// leaky returns the functions that leave the record of a change to their callers.
func (r *report) leaky() map[*types.Func]Effect {
	all := map[*types.Func]Effect{}
	for c, functions := range r.leaking {
		for fn := range functions {
			if f := object(fn); f != nil && c.callee == nil && !slices.ContainsFunc(r.exempted, func(e *exemption) bool { return e.covers(c) }) {
				all[f] = min(cmp.Or(all[f], c.Effect), c.Effect)
			}
		}
	}
	return all
}

// isSelected reports whether a gap's function is in a selected package.
func (r *report) isSelected(g gap) bool {
	f := r.fileOf(outermost(g.fn).Pos())
	return f != nil && r.selected[f.pkg]
}

// identify gives changes their IDs.
func identify(changes []*change) {
	count := map[string]int{}
	for _, c := range changes {
		outer, _, _ := strings.Cut(c.Function, "$")
		key := c.Package + "\n" + outer + "\n" + c.What
		count[key]++
		c.ID = hash(fmt.Sprintf("%s\n%d", key, count[key]))
	}
}

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// sortRecords sorts the records of a change, and derives its kind from them.
func (c *change) sortRecords() {
	slices.SortFunc(c.Records, func(a, b Record) int {
		return cmp.Or(a.Compare(b.Position), strings.Compare(a.Kind, b.Kind))
	})
	c.Records = slices.Compact(c.Records)
	if c.Kind != "" || len(c.Records) == 0 {
		return
	}
	c.Kind = c.Records[0].Kind
	if slices.ContainsFunc(c.Records, func(r Record) bool { return r.Kind != c.Kind }) {
		c.Kind = ""
	}
}

// outermost returns the declared function that contains a closure.
func outermost(fn *ssa.Function) *ssa.Function {
	for fn.Parent() != nil {
		fn = fn.Parent()
	}
	return fn
}

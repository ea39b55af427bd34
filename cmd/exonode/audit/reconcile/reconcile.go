// Package reconcile compares what a program's tests did with what its ledger received. Three numbers
// must agree: how often a state change ran, how often the call that records it ran, and how many entries
// of that kind exist. The first two come from Go's coverage counters, so the program isn't modified.
//
//	code, err := source.Analyse(ctx, source.Config{})
//	...
//	profile, err := reconcile.ReadProfile(file)
//	...
//	result := reconcile.Compare(code, profile, ledger)
//	for _, f := range result.Findings {
//		fmt.Println(f.File, f.Line, f.Why)
//	}
//
// A missing entry is a finding only if no error explains it: the comparison rather misses a gap than
// reports a correct program.
package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
	"github.com/exonode/exonode/internal/auditrun"
)

// Ledger is what the ledgers of a run received.
type Ledger struct {
	Mode auditrun.Mode
	// Entries counts the entries by kind.
	Entries map[string]int
	// Gated are the kinds that have a gate. In mode Refuse, their gates denied them.
	Gated []string
	// Notes are reports by the tests' processes.
	Notes []auditrun.Note
}

// Result is the outcome of a comparison.
type Result struct {
	Module string        `json:"module"`
	Mode   auditrun.Mode `json:"mode"`
	// Denied reports that policy denied events.
	Denied bool `json:"denied"`
	// Changes are those that ran.
	Changes []Change `json:"changes"`
	// Kinds are those that the code records or the ledger has.
	Kinds []Kind `json:"kinds"`
	// Findings are the changes that left no entry.
	Findings []gocode.Finding `json:"findings"`
}

// Change is a state change that ran.
type Change struct {
	gocode.Change
	// Ran is how often it ran, and Recorded how often one of its records did.
	Ran      int `json:"ran"`
	Recorded int `json:"recorded"`
}

// Kind compares the records of one kind with the ledger.
type Kind struct {
	Kind string `json:"kind"`
	// Records is how often the code recorded this kind, at least. Explained is how many of these calls
	// may have failed with an error or repeated an event.
	Records   int `json:"records"`
	Explained int `json:"explained"`
	Entries   int `json:"entries"`
	// Unknown reports that some records may have this or another kind, so the numbers don't have to agree.
	Unknown bool `json:"unknown,omitempty"`
}

// comparison is the state of one call of Compare.
type comparison struct {
	code    *gocode.Result
	profile *Profile
	ledger  Ledger
	syntax  *syntax
	result  *Result
}

// Compare compares a run with the code's changes.
func Compare(code *gocode.Result, p *Profile, l Ledger) *Result {
	c := &comparison{code: code, profile: p, ledger: l, syntax: parse(code.Root, code.Module, p)}
	c.result = &Result{Module: code.Module, Mode: l.Mode, Changes: []Change{}, Kinds: []Kind{}, Findings: []gocode.Finding{}}
	c.result.Denied = l.Entries[catalog.KindGovernanceDeny] > 0 || slices.ContainsFunc(l.Notes, func(n auditrun.Note) bool { return n.Unknown })
	c.addChanges()
	if l.Mode == auditrun.Accept && c.syntax.client { // others keep their records elsewhere
		c.addKinds()
	}
	c.addFound()
	slices.SortStableFunc(c.result.Findings, func(a, b gocode.Finding) int { return a.Compare(b.Position) })
	return c.result
}

// addChanges notes the changes that ran, and those that did so without a record.
func (c *comparison) addChanges() {
	for _, change := range c.code.Changes {
		ran, _ := c.profile.Ran(change.Position)
		if ran == 0 {
			continue
		}
		recorded := 0
		for _, at := range positions(change.Records) {
			n, _ := c.profile.Ran(at)
			if change.Gap { // it succeeds in spite of an error
				n -= c.syntax.failures(at)
			}
			recorded += max(n, 0)
		}
		c.result.Changes = append(c.result.Changes, Change{change, ran, recorded})
		switch {
		case change.Exempt != "":
		case c.ledger.Mode == auditrun.Away:
			c.find(&change, gocode.Unstopped, fmt.Sprintf("It ran %s although no ledger answered.", times(ran)), stopAdvice)
		case c.ledger.Mode == auditrun.Refuse:
			if kinds := c.denied(&change); kinds != "" {
				c.find(&change, gocode.Unstopped, fmt.Sprintf("It ran %s although policy denied %s.", times(ran), kinds), stopAdvice)
			}
		case change.Gap && recorded < ran:
			c.find(&change, gocode.Unrecorded, unrecorded(ran, recorded), "Record it, and fail if that fails.")
		}
	}
}

const stopAdvice = "Change state only after the entry is in the ledger: use Do, or record first and return its error."

// denied returns the kinds that would have allowed a change, if policy denied all of them.
func (c *comparison) denied(change *gocode.Change) string {
	kinds := []string{}
	for _, r := range change.Records {
		kinds = append(kinds, r.Kind)
	}
	if change.Permit {
		kinds = []string{change.Kind}
	}
	if slices.ContainsFunc(kinds, func(kind string) bool { return !slices.Contains(c.ledger.Gated, kind) || c.ledger.Entries[kind] > 0 }) {
		return "" // the tests can have accepted it later
	}
	slices.Sort(kinds)
	return strings.Join(slices.Compact(kinds), " and ")
}

// addFound adds what the tests themselves found.
func (c *comparison) addFound() {
	seen := map[auditrun.Change]bool{}
	for _, n := range c.ledger.Notes {
		if n.Change == nil || seen[*n.Change] {
			continue
		}
		found := *n.Change
		seen[found] = true
		file := strings.TrimPrefix(strings.TrimPrefix(found.File, c.code.Module+"/"), c.code.Root+"/")
		f := gocode.Finding{
			ID: fmt.Sprintf("test-%s-%s", found.Test, found.Kinds), Rule: gocode.Unrecorded,
			Position: gocode.Position{File: file, Line: found.Line, Column: 1, EndLine: found.Line},
			Function: found.Test, What: "state that the test compares",
			Why: "It changed without an entry in the ledger.", Remedy: "Record the change before the operation succeeds.",
		}
		if found.Kinds != "" {
			f.Why = fmt.Sprintf("It changed without an entry of kind %s.", found.Kinds)
		}
		if found.Refused {
			f.ID += "-" + string(gocode.Unstopped)
			f.Rule = gocode.Unstopped
			f.Remedy = stopAdvice
			f.Why = fmt.Sprintf("It changed although policy denied %s.", cmp.Or(found.Kinds, "everything"))
		}
		c.result.Findings = append(c.result.Findings, f)
	}
}

// find adds a finding. If the code alone shows the same gap, the finding has its path.
func (c *comparison) find(change *gocode.Change, rule gocode.Rule, why, remedy string) {
	f := gocode.Finding{
		ID: change.ID, Rule: rule, Position: change.Position, Function: change.Function, What: change.What, Why: why, Remedy: remedy,
	}
	if rule != gocode.Unrecorded { // the same change can be a finding of `exonode audit code`
		f.ID += "-" + string(rule)
	}
	if i := slices.IndexFunc(c.code.Findings, func(known gocode.Finding) bool { return known.ID == change.ID }); i >= 0 {
		known := &c.code.Findings[i]
		f.Path = known.Path
		f.Entries = known.Entries
		if rule == gocode.Unrecorded {
			f.Routes = known.Routes // source.New explains new ones
		}
	}
	c.result.Findings = append(c.result.Findings, f)
}

// unrecorded says how often a change ran without a record.
func unrecorded(ran, recorded int) string {
	if recorded == 0 {
		return fmt.Sprintf("It ran %s without a record.", times(ran))
	}
	return fmt.Sprintf("It ran %s, but was recorded %s.", times(ran), times(recorded))
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

// positions returns the distinct positions of records.
func positions(records []gocode.Record) []gocode.Position {
	var all []gocode.Position
	for _, r := range records {
		if !slices.Contains(all, r.Position) {
			all = append(all, r.Position)
		}
	}
	return all
}

package reconcile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
	"github.com/exonode/exonode/internal/text/plural"
)

// call is a place in the code that records changes.
type call struct {
	gocode.Position
	name  string
	kinds []string // "" is unknown
	ran   int
	inner bool // another call contains it
	outer bool // it contains another call
}

// addKinds compares the numbers of records and entries, unless the same call can record several kinds.
func (c *comparison) addKinds() {
	calls := c.calls()
	kinds := maps.Clone(c.ledger.Entries)
	for _, k := range calls {
		for _, kind := range k.kinds {
			kinds[kind] = c.ledger.Entries[kind]
		}
	}
	delete(kinds, "")
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		c.compareKind(Kind{Kind: kind, Entries: kinds[kind]}, calls)
	}
	c.checkNamed()
}

// calls returns the calls that record changes and ran.
func (c *comparison) calls() []*call {
	at := map[gocode.Position]*call{}
	for _, change := range c.code.Changes {
		for _, r := range change.Records {
			if name := baseName(r.Call); name == "Authorize" || name == "AwaitPermit" {
				continue // another call reports the outcome
			}
			k := at[r.Position]
			if k == nil {
				k = &call{Position: r.Position, name: baseName(r.Call)}
				k.ran, _ = c.profile.Ran(r.Position)
				at[r.Position] = k
			}
			if !slices.Contains(k.kinds, r.Kind) {
				k.kinds = append(k.kinds, r.Kind)
			}
		}
	}
	all := slices.DeleteFunc(slices.Collect(maps.Values(at)), func(k *call) bool { return k.ran == 0 })
	slices.SortFunc(all, func(a, b *call) int { return a.Compare(b.Position) })
	for _, a := range all {
		reach := map[string]bool{}
		c.syntax.reach(a.name, reach)
		for _, b := range all {
			if a != b && reach[c.syntax.functionAt(b.Position)] {
				a.outer = true
				b.inner = true
			}
		}
	}
	return all
}

// compareKind compares the calls that record a kind with its entries.
func (c *comparison) compareKind(kind Kind, calls []*call) {
	var own []*call
	// A call and one inside it leave the same entry: count either the outermost or the innermost.
	outermost := 0
	innermost := 0
	for _, k := range calls {
		if !slices.Contains(k.kinds, kind.Kind) {
			continue
		}
		own = append(own, k)
		kind.Unknown = kind.Unknown || len(k.kinds) > 1
		if !k.inner {
			outermost += k.ran
		}
		if !k.outer {
			innermost += k.ran
		}
	}
	kind.Records = max(outermost, innermost)
	kind.Explained = min(c.explained(kind.Kind, own, calls), kind.Records)
	c.result.Kinds = append(c.result.Kinds, kind)
	if !kind.Unknown && kind.Records > kind.Explained+kind.Entries {
		c.missing(kind, own)
	}
}

// explained returns how many of a kind's calls may have left no entry for a good reason: the client or a
// function of the module returned an error, the event was a duplicate or waits in a queue, or a test replaced
// the function.
func (c *comparison) explained(kind string, own, all []*call) int {
	failed, settled := c.noted([]string{kind})
	count := failed + settled
	names := map[string]int{}
	for _, k := range own {
		names[k.name] += k.ran
	}
	for name, ran := range names {
		var every []string // the kinds that this function records
		for _, k := range all {
			if k.name == name {
				every = append(every, k.kinds...)
			}
		}
		errors, passes := c.syntax.errors(name, map[string]bool{})
		if !passes { // then the client's errors are among them
			failed, _ := c.noted(every)
			errors = max(errors-failed, 0)
		}
		count += c.replaced(name, ran) + errors
	}
	return count
}

// noted returns how many events of some kinds the client failed to record, and how many needed no new entry.
func (c *comparison) noted(kinds []string) (failed, settled int) {
	for _, n := range c.ledger.Notes {
		if slices.Contains(kinds, n.Kind) {
			failed += n.Failed
			settled += n.Settled
		}
	}
	return failed, settled
}

// replaced returns how many calls of a function by the module's code ran no function of the module. Tests
// that replace it by their own make such calls.
func (c *comparison) replaced(name string, ran int) int {
	if len(c.syntax.bodies[name]) == 0 {
		return 0
	}
	own := 0
	for _, fn := range c.syntax.bodies[name] {
		own += c.syntax.ran(fn.file, fn.decl.Body)
	}
	return max(ran-own, 0)
}

// missing reports that entries are missing, at the first change whose record ran.
func (c *comparison) missing(kind Kind, calls []*call) {
	var places []string
	var first *gocode.Change
	for i := range c.result.Changes {
		change := &c.result.Changes[i].Change
		if change.Exempt != "" || !slices.ContainsFunc(change.Records, func(r gocode.Record) bool {
			return slices.ContainsFunc(calls, func(k *call) bool { return k.Position == r.Position })
		}) {
			continue
		}
		if first == nil {
			first = change
		}
		places = append(places, fmt.Sprintf("%s:%d", change.File, change.Line))
	}
	if first == nil {
		return // only records ran
	}
	why := fmt.Sprintf("Its record of kind %s ran %s without an error, but the ledger has %s.", kind.Kind, times(kind.Records), plural.Of(kind.Entries, "entry"))
	if len(places) > 1 {
		why += " Changes with this kind: " + strings.Join(places, ", ") + "."
	}
	c.find(first, gocode.NoEntry, why, "Look for a setting that turns recording off, another kind, or an event that was refused after it was queued.")
}

// checkNamed looks for changes whose kind audit.yaml names, and whose records have another.
func (c *comparison) checkNamed() {
	for i := range c.result.Changes {
		change := &c.result.Changes[i]
		if change.Kind == "" || change.Exempt != "" || change.Recorded == 0 || c.ledger.Entries[change.Kind] > 0 {
			continue
		}
		if slices.ContainsFunc(change.Records, func(r gocode.Record) bool { return r.Kind == "" || r.Kind == change.Kind }) {
			continue
		}
		c.find(&change.Change, gocode.NoEntry, fmt.Sprintf("It needs an entry of kind %s, but was recorded as %s.", change.Kind, change.Records[0].Kind),
			"Record it with the kind that audit.yaml names.")
	}
}

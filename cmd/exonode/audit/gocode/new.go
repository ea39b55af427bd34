package gocode

import "slices"

// New returns the findings that an earlier result lacks. A known change counts again if another function can make
// it without a record. Then the finding is about that function.
func New(findings, earlier []Finding) []Finding {
	known := map[string]Finding{}
	for _, f := range earlier {
		known[f.ID] = f
	}
	fresh := []Finding{}
	for _, f := range findings {
		if old, seen := known[f.ID]; !seen || f.without(old) {
			fresh = append(fresh, f)
		}
	}
	return fresh
}

// without leaves only the functions that an earlier finding lacks, and reports whether there are any.
func (f *Finding) without(old Finding) bool {
	if len(f.Routes) == 0 || len(old.Routes) == 0 { // a program that ran, or an older version, names only entry points
		f.Entries = slices.DeleteFunc(slices.Clone(f.Entries), func(e string) bool { return slices.Contains(old.Entries, e) })
		f.Routes = slices.DeleteFunc(slices.Clone(f.Routes), func(r Route) bool { return !slices.Contains(f.Entries, r.name) })
	} else {
		f.Routes = slices.DeleteFunc(slices.Clone(f.Routes), func(r Route) bool {
			return slices.ContainsFunc(old.Routes, func(o Route) bool { return o.Function == r.Function })
		})
		f.Entries = nil
		for _, r := range f.Routes {
			f.Entries = append(f.Entries, r.name)
		}
	}
	if len(f.Routes) > 0 {
		f.explain(slices.MinFunc(f.Routes, func(a, b Route) int { return comparePaths(a.path, b.path) }))
	}
	return len(f.Entries) > 0
}

// explain makes a route the one that the finding shows.
func (f *Finding) explain(r Route) {
	f.Rule = r.rule
	f.Why = r.why
	f.Remedy = r.remedy
	f.Path = r.path
}

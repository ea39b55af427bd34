package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// manyFindings is the size of a group for which the output says how to exempt it as a whole.
const manyFindings = 10

// printFindings lists findings by function. They are sorted by position.
func printFindings(p *cli.Page, findings []gocode.Finding) {
	for rest := findings; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].File == rest[0].File && groupName(&rest[n]) == groupName(&rest[0]) {
			n++
		}
		printGroup(p, rest[:n])
		rest = rest[n:]
	}
	if slices.ContainsFunc(findings, func(f gocode.Finding) bool { return f.Remedy == gocode.Advice }) {
		p.Printf("If nothing records a change:\n  %s\n  If your own code records it, name the function under `witness:` in audit.yaml.\n\n", gocode.Advice)
	}
}

// groupName returns the function or variable under which a finding is listed. Closures belong to what contains them.
func groupName(f *gocode.Finding) string {
	outer, _, _ := strings.Cut(f.Function, "$")
	return cmp.Or(f.Declaration, outer)
}

// printGroup lists the findings of one function. Those with the same explanation share it.
func printGroup(p *cli.Page, group []gocode.Finding) {
	name := groupName(&group[0])
	if name != "" {
		p.Printf("%s: %s\n", cli.Visible(name), plural.Of(len(group), "finding"))
	}
	var reasons []string
	alike := map[string][]gocode.Finding{}
	for _, f := range group {
		if strings.Contains(f.Function, "$") {
			f.Why = strings.Replace(f.Why, f.Function+" ", name+" ", 1)
		}
		if alike[f.Why] == nil {
			reasons = append(reasons, f.Why)
		}
		alike[f.Why] = append(alike[f.Why], f)
	}
	for _, why := range reasons {
		var entries []string
		for _, f := range alike[why] {
			p.Printf("%s:%d:%d: %s\n", cli.Visible(f.File), f.Line, f.Column, cli.Visible(f.What))
			entries = append(entries, f.Entries...)
		}
		last := alike[why][len(alike[why])-1]
		p.Printf("    %s\n", cli.Visible(why))
		if len(last.Path) > 1 {
			p.Printf("    Path: %s\n", cli.Visible(pathText(last.Path)))
		}
		slices.Sort(entries)
		entries = slices.Compact(entries)
		if len(entries) > 1 {
			p.Printf("    Reached from %s\n", cli.Visible(some(entries, 6)))
		}
		if last.Remedy != gocode.Advice {
			p.Printf("    %s\n", cli.Visible(last.Remedy))
		}
	}
	if name != "" && len(group) >= manyFindings {
		p.Printf("    To exempt all %d, write `//exonode:exempt REASON` above %s.\n", len(group), cli.Visible(name))
	}
	p.Printf("\n")
}

// pathText returns the calls on a path, with the line of each.
func pathText(path []gocode.Step) string {
	var b strings.Builder
	for _, s := range path {
		fmt.Fprintf(&b, "%s (%s:%d) > ", s.Function, s.File, s.Line)
	}
	return b.String() + path[len(path)-1].Call
}

// some joins the first names of a list, and counts the others.
func some(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}

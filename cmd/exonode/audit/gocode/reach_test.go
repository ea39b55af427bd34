package gocode

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
)

// TestReach checks that one caller's record doesn't hide another way to a change.
func TestReach(t *testing.T) {
	res, err := Analyse(t.Context(), Config{Dir: "testdata/reach"})
	if err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(expected(t, "testdata/reach"), found(res)); diff != "" || len(res.Problems) > 0 {
		t.Errorf("problems %v; want -, got +:\n%s", res.Problems, diff)
	}
	if want := []Skipped{{"tagged.go", skipExcluded}, {"tool/main.go", skipExcluded}}; !slices.Equal(res.Skipped, want) {
		t.Errorf("skipped: %v", res.Skipped)
	}
	if i := slices.IndexFunc(res.Findings, func(f Finding) bool { return f.Function == "inLibraryField" }); i < 0 || res.Findings[i].Path[0].Function != "Register" {
		t.Error("the path doesn't begin where the library receives the function")
	}
	for function, why := range map[string]string{
		"unreached": "unanalysed: The analysis found no path", "(*Store).Tagged": "unanalysed: This file wasn't analysed",
		"(*Store).Ask": "unanalysed: The analysis can't read this statement", "inSyncMap": "unanalysed: The analysis can't follow",
		"beforeError": "unrecorded: After this change, Fail fails", "afterScan": "unrecorded: afterScan can succeed",
	} {
		if !slices.ContainsFunc(res.Findings, func(f Finding) bool {
			return f.Declaration == function && strings.HasPrefix(fmt.Sprintf("%s: %s", f.Rule, f.Why), why)
		}) {
			t.Errorf("%s has no finding %q", function, why)
		}
	}
}

// TestNothingIsSafeWithoutRecords checks each change of each test module: without records, none may count as safe.
func TestNothingIsSafeWithoutRecords(t *testing.T) {
	for _, dir := range []string{shop(t), "testdata/reach"} {
		m, err := load(t.Context(), &Config{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		p := build(m, &settings{})
		k := *p.known
		k.Records, k.Permits, k.Surrounds = nil, nil, nil
		p.known, p.bridged = &k, false
		p.scan()
		if err := p.summariseAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		gaps := map[Position]bool{}
		for _, c := range p.result().Changes {
			gaps[c.Position] = c.Gap
		}
		for _, e := range p.sites {
			if c := e.change; c != nil && c.File != "" && (c.made || e.cond == condition(File)) && !isTest(e.at.Parent()) && !gaps[c.Position] {
				t.Errorf("%s:%d: %s counts as safe", c.File, c.Line, c.What)
			}
		}
	}
}

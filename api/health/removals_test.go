package health

import (
	"slices"
	"strings"
	"testing"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// TestDeadVoterBlocksRemoval checks that the status advises removing dead voters only if that brings receipts back.
func TestDeadVoterBlocksRemoval(t *testing.T) {
	for _, c := range []struct {
		running, nodes, leaving string
		// remove has the voters that the status says to remove.
		remove string
	}{
		{"AB", "ABC", "B", "C"},
		{"ABd", "ABCd", "B", "C"},
		{"ABC", "ABCDE", "B", "DE"},
		{"ABCD", "ABCDE", "B", ""},
		{"AB", "ABC", "", ""},
		{"AB", "ABC", "C", ""},
	} {
		report := Judge([]Answer{said("A", "A", c.running, c.nodes, func(s *exonodev1.StatusResponse) {
			s.OtherWarning = "nothing has become final"
			s.OtherWarningCode = string(CodeFinalityStalled)
			for _, m := range s.GetMembers() {
				m.Removing = strings.Contains(c.leaving, m.GetNodeId())
			}
		})})
		if !slices.Contains(codesOf(report), CodeFinalityStalled) {
			t.Fatalf("%+v: the problems are %v", c, codesOf(report))
		}
		var remedies []string
		for _, item := range report.Items {
			if item.Severity == Warning && item.Count == 1 { // the others refer to the problems
				remedies = append(remedies, item.Remedy)
			}
		}
		if len(remedies) == 0 {
			t.Errorf("%+v: the items are %+v", c, report.Items)
		}
		for _, p := range report.Problems {
			if p.Severity == Warning {
				remedies = append(remedies, p.Remedy)
			}
		}
		for _, remedy := range remedies {
			if strings.Contains(remedy, "Keep nB running") != (c.remove != "") {
				t.Errorf("%+v: %s", c, remedy)
			}
			for _, id := range c.remove {
				if !strings.Contains(remedy, "`exonode cluster remove "+string(id)+"`") || strings.Contains(remedy, "recover") {
					t.Errorf("%+v: %s", c, remedy)
				}
			}
		}
	}
}

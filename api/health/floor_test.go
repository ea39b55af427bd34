package health

import (
	"fmt"
	"strings"
	"testing"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/kit/releases"
)

// running sets the rules version in force, and the versions of the members in order.
func running(rules uint64, versions ...string) func(*exonodev1.StatusResponse) {
	return func(s *exonodev1.StatusResponse) {
		s.Rules = rules
		s.Head = &exonodev1.ChainHead{Size: 100}
		for i, m := range s.GetMembers() {
			m.Version = versions[i]
			if m.GetState() != "" {
				m.Rules = rulesFloor
			}
		}
	}
}

func TestFloorIsCurrent(t *testing.T) {
	if rulesFloor != gates.LiveRules || previousRelease != releases.PreviousName() {
		t.Errorf("floor.go must name rules version %d and release %s", gates.LiveRules, releases.PreviousName())
	}
}

func TestOldBuilds(t *testing.T) {
	for version, isOld := range map[string]bool{
		"": true, "0.2.0-dev": true, "0.3.0": true, "0.4.0": true, "0.4.9": true, "0.5.0-dev": true,
		"0.5.0": false, "0.5.1": false, "0.6.0-dev": false, "0.10.0": false, "1.0.0": false, "next": false, "test": false,
	} {
		change := running(rulesFloor, "0.6.0", "0.5.0", version)
		r := Judge([]Answer{said("A", "A", "ABC", "ABC", change)})
		named := r.State == Degraded && r.Problems[0].Code == CodeIncompatibleBuild && r.Problems[0].Node == "nC"
		if named != isOld || !isOld && r.State != Healthy {
			t.Errorf("a member runs %q: %v", version, r)
		}
		r = Judge([]Answer{said("A", "A", "AB", "ABC", change)})
		if len(r.Problems) != 1 || r.Problems[0].Code != CodeNodeDown {
			t.Errorf("a member that ran %q is down: %v", version, r)
		}
	}
}

func TestOldRules(t *testing.T) {
	empty := func(s *exonodev1.StatusResponse) { s.Head = nil }
	mixed := running(4, "0.5.0", "0.5.0", "0.6.0")
	for name, test := range map[string]struct {
		answers []Answer
		remedy  string // "" if there is no such problem
	}{
		"before an upgrade":  {[]Answer{said("A", "A", "ABC", "ABC", running(6, "0.5.0", "0.5.0", "0.5.0"))}, "without --hold-rules"},
		"a new voter":        {[]Answer{said("A", "A", "ABC", "ABC", mixed)}, "`exonode cluster transfer C`"},
		"a new non-voter":    {[]Answer{said("A", "A", "ABc", "ABc", mixed)}, "without --hold-rules"},
		"a new leader":       {[]Answer{said("C", "C", "ABC", "ABC", mixed)}, "Wait"},
		"no leader":          {[]Answer{said("A", "", "ABC", "ABC", mixed)}, ""},
		"no chain yet":       {[]Answer{said("A", "A", "ABC", "ABC", mixed, empty)}, ""},
		"one node is behind": {[]Answer{said("C", "A", "ABC", "ABC", mixed), said("A", "A", "ABC", "ABC", running(rulesFloor, "0.5.0", "0.5.0", "0.6.0"))}, ""},
	} {
		r := Judge(test.answers)
		text := fmt.Sprint(r.Problems)
		if strings.Contains(text, string(CodeRulesTooOld)) != (test.remedy != "") || !strings.Contains(text, test.remedy) {
			t.Errorf("%s: %s", name, text)
		}
	}
}

package audit

import (
	"strings"
	"testing"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain/checkpoint"
)

func TestTrustWarnings(t *testing.T) {
	type member = exonodev1.Member
	const voter, nonvoter = exonodev1.Suffrage_SUFFRAGE_VOTER, exonodev1.Suffrage_SUFFRAGE_NONVOTER
	led := func(others ...*member) *exonodev1.StatusResponse {
		return &exonodev1.StatusResponse{Leader: "a", Members: append(others, &member{NodeId: "a", Suffrage: voter})}
	}
	joining := led()
	joining.Joiners = []*exonodev1.Joiner{{NodeId: "b", Name: "n2"}}
	leaderless := led(&member{NodeId: "b", Suffrage: nonvoter})
	leaderless.Leader = ""
	onlyA := &checkpoint.Policy{Quorum: "cluster", Groups: []checkpoint.PolicyGroup{{Name: "cluster", Threshold: 1, Members: []string{"a"}}}}
	for name, test := range map[string]struct {
		status  *exonodev1.StatusResponse
		former  int
		waits   bool
		warning string
	}{
		"a single node":           {status: led()},
		"a restored single node":  {status: led(), former: 1},
		"a node that is removed":  {status: led(&member{NodeId: "b", Suffrage: voter, Removing: true})},
		"a node that gossips":     {status: led(&member{NodeId: "b", Suffrage: exonodev1.Suffrage_SUFFRAGE_NONE})},
		"a new member":            {led(&member{NodeId: "b", Name: "n2", Suffrage: nonvoter}), 0, true, "a single voter, and lacks the keys of n2;"},
		"a voter without keys":    {led(&member{NodeId: "b", Suffrage: voter}), 0, true, "lacks the keys of b;"},
		"a new member that died":  {led(&member{NodeId: "b", Suffrage: nonvoter, Gossip: "dead"}), 0, false, "lacks the keys of b;"},
		"no leader to promote it": {leaderless, 0, false, "lacks the keys of b;"},
		"a node that joins":       {joining, 0, false, "lacks the keys of n2;"},
		"a founder":               {led(), 2, false, "only 1 signature, but the cluster needed 2 before"},
		"no status":               {nil, 0, false, "may lack some"},
	} {
		file := trust{onlyA, test.status}
		got := strings.Join(file.warnings(test.former), "\n")
		if file.changesSoon() != test.waits || !strings.Contains(got, test.warning) || test.warning == "" && got != "" {
			t.Errorf("%s: waits: %t, warnings: %q", name, file.changesSoon(), got)
		}
	}
}

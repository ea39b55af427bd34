package nodes

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestLabStatusSaysWhatIsWrong checks that status says that nothing is wrong only if the nodes' answers show it.
func TestLabStatusSaysWhatIsWrong(t *testing.T) {
	type node = history.NodeSample
	leads := node{Up: true, Answered: true, Leads: true, Leader: "n1"}
	follows := func(leader string) node { return node{Up: true, Answered: true, Leader: leader} }
	forked := node{Up: true, Answered: true, NotReady: "its chain has forked"}
	warns := node{Up: true, Answered: true, Leader: "n1", Warning: "nothing is final"}
	const well = "Nothing is wrong with the links, and all nodes are ready and agree on the leader."
	const leaderless = "no node says that it leads; if that lasts, run `exonode status`"
	killed := []chaos.LabFault{{ID: 1, Text: "n1 killed", Nodes: []string{"n1"}}}
	for name, test := range map[string]struct {
		nodes []node
		lab   chaos.LabStatus
		want  string
	}{
		"all follow":        {nodes: []node{leads, follows("n1")}, want: well},
		"a removed node":    {[]node{leads, {}}, chaos.LabStatus{Gone: []string{"n2"}}, well},
		"an election":       {nodes: []node{follows(""), follows("")}, want: "Wrong:|" + leaderless},
		"a former leader":   {nodes: []node{follows(""), follows("n1")}, want: "Wrong:|" + leaderless},
		"a removed leader":  {[]node{leads, follows("n1")}, chaos.LabStatus{Gone: []string{"n1"}}, "Wrong:|" + leaderless},
		"two leaders":       {nodes: []node{leads, leads}, want: "Wrong:|several nodes say that they lead: n1, n2"},
		"one has no leader": {nodes: []node{leads, follows("")}, want: "Wrong:|n2 has no leader"},
		"disagreement":      {nodes: []node{leads, follows("n1"), follows("n2")}, want: "Wrong:|n3 follows n2, which doesn't say that it leads"},
		"a fork":            {nodes: []node{leads, forked}, want: "Wrong:|n2 is not ready: its chain has forked"},
		"a warning":         {nodes: []node{leads, warns}, want: "Wrong:|n2 warns: nothing is final"},
		"a paused node":     {nodes: []node{leads, {Paused: true}}, want: "Wrong:|n2 does not answer"},
		"an ailing node":    {[]node{leads, {}}, chaos.LabStatus{Ailing: []string{"n2 is silent"}}, "Wrong:|n2 is silent"},
		"a killed leader":   {[]node{{}, follows("")}, chaos.LabStatus{Faults: killed}, "Wrong:|n1 killed (fault 1)|" + leaderless},
	} {
		s := test.lab
		for i, n := range test.nodes {
			n.Name = []string{"n1", "n2", "n3"}[i]
			s.Sample.Nodes = append(s.Sample.Nodes, n)
			s.Nodes = append(s.Nodes, lab.Node{Name: n.Name})
		}
		var out strings.Builder
		if err := printLabStatus(&cli.Printer{Stdout: &out, Output: "text"}, s); err != nil {
			t.Fatal(err)
		}
		if want := "\n\n" + strings.ReplaceAll(test.want, "|", "\n  ") + "\n"; !strings.HasSuffix(out.String(), want) {
			t.Errorf("%s: want %q at the end of\n%s", name, want, &out)
		}
	}
}

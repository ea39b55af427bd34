//level:full
//race:never

package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// nodeAt returns the answer of a node that survey finds at an address.
func nodeAt(addr, id string, chainID byte, members ...client.Member) answer {
	said := &exonodev1.StatusResponse{NodeId: id, Leader: "a", State: "Follower"}
	if id == "a" {
		said.State = "Leader"
	}
	for _, m := range members {
		state := "Follower"
		if m.NodeID == "a" {
			state = "Leader"
		}
		said.Members = append(said.Members, &exonodev1.Member{NodeId: m.NodeID, State: state, Suffrage: exonodev1.Suffrage_SUFFRAGE_VOTER, ApiAddr: m.APIAddr})
	}
	return answer{
		Answer: health.Answer{Address: addr, Status: said},
		Status: client.Status{NodeID: id, Leader: "a", Address: addr, Members: members, Head: client.Head{Chain: chain.ID{chainID}}},
	}
}

// TestSurvey checks that survey asks the nodes at --addr and the members behind them, each once. It
// must omit a node that answers at a member's announced address but isn't that member.
func TestSurvey(t *testing.T) {
	members := []client.Member{{NodeID: "a", APIAddr: "a:1"}, {NodeID: "b", APIAddr: "b:1"}, {NodeID: "c", APIAddr: "c:1"}, {NodeID: "old", APIAddr: "old:1", Suffrage: "none"}}
	refusing := nodeAt("a:1", "a", 1, members...)
	refusing.Answer.Status.Storage = &exonodev1.StorageStatus{Refusals: []*exonodev1.NodeRefusal{{NodeId: "b", Address: "b:2", Cloned: true}}}
	clone := nodeAt("b:1", "b", 1, members[1], client.Member{NodeID: "c", APIAddr: "clone:1"})
	clone.Answer.Status.Members[0].PeerAddr = "b:2"
	refused := &client.UnreachableError{Tried: []client.Attempt{{Address: "?", Err: errors.New("refused")}}}
	for _, test := range []struct {
		name   string
		addrs  []string
		nodes  map[string]answer // by address; all others refuse the connection
		want   string            // the nodes that answered, or the error
		silent int
	}{
		{"all by one", []string{"b:1"}, map[string]answer{"a:1": nodeAt("a:1", "a", 1, members...), "b:1": nodeAt("b:1", "b", 1, members...), "c:1": nodeAt("c:1", "c", 1, members...)}, "b a c", 0},
		{"the first is gone", []string{"a:1", "b:1"}, map[string]answer{"b:1": nodeAt("b:1", "b", 1, members...)}, "b", 2},
		{"another cluster at an announced address", []string{"a:1"}, map[string]answer{"a:1": nodeAt("a:1", "a", 1, members...), "b:1": nodeAt("b:1", "x", 2)}, "a", 1},
		{"the same node at an announced address", []string{"proxy:1"}, map[string]answer{"proxy:1": nodeAt("proxy:1", "a", 1, members...), "b:1": nodeAt("b:1", "a", 1, members...)}, "a", 1},
		{"a refused clone at an announced address", []string{"a:1"}, map[string]answer{"a:1": refusing, "b:1": clone, "clone:1": nodeAt("clone:1", "c", 1)}, "a", 2},
		{"two clusters", []string{"a:1", "x:1"}, map[string]answer{"a:1": nodeAt("a:1", "a", 1), "x:1": nodeAt("x:1", "x", 2)}, "--addr names nodes of 2 clusters: a:1 has chain 01", 0},
		{"nobody", []string{"a:1", "b:1"}, nil, "no address answered: tried ? (refused), ? (refused)", 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			all := survey(t.Context(), test.addrs, func(s string) string { return s }, func(_ context.Context, addr string) answer {
				if a, ok := test.nodes[addr]; ok {
					return a
				}
				return answer{Answer: health.Answer{Address: addr, Err: "refused"}, err: refused}
			})
			if err := surveyed(t.Context(), all); err != nil {
				if !strings.Contains(err.Error(), test.want) {
					t.Errorf("%v, want %q", err, test.want)
				}
				return
			}
			var ids []string
			for _, a := range all {
				if a.err == nil {
					ids = append(ids, a.NodeID)
				}
			}
			if got := strings.Join(ids, " "); got != test.want || len(all)-len(ids) != test.silent {
				t.Errorf("answers of %s, and %d silent", got, len(all)-len(ids))
			}
		})
	}
}

// TestStatusShows checks that status prints the summary first, and shows the members as the leader
// sees them.
func TestStatusShows(t *testing.T) {
	members := []client.Member{{NodeID: "a", Name: "n1", State: "Leader", Leader: true, Entries: 9}, {NodeID: "b", Name: "n2", State: "Follower", Entries: 7}, {NodeID: "c", Name: "n3"}}
	cut := nodeAt("c:1", "c", 1, client.Member{NodeID: "c"})
	cut.Leader, cut.Answer.Status.Leader, cut.State = "", "", "Candidate"
	leader := nodeAt("a:1", "a", 1, members...)
	leader.Answer.Status.Members[2].State = ""
	cut.named, leader.named = true, true
	var b cli.Page
	v := newClusterView([]answer{cut, leader})
	v.print(&b)
	lines := strings.Split(b.String(), "\n")
	if lines[0] != "The cluster works but needs attention: it stops if another node fails." || lines[2] != "warning: c runs, but is cut off from the leader a [node_cut_off]" {
		t.Errorf("%s", &b)
	}
	if v.Node != "a" || !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, "n3 ") && strings.Contains(l, "Candidate") }) {
		t.Errorf("not the leader's view, with what the third node says itself:\n%s", &b)
	}
}

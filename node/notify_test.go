package node

import (
	"crypto/sha256"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/nodeapi"
)

// TestLinksOutliveElections checks that all leaders link to the same node, unless approvers can't reach it.
func TestLinksOutliveElections(t *testing.T) {
	for name, test := range map[string]struct {
		change func(first *nodeapi.Member)
		want   string
	}{
		"healthy":  {func(*nodeapi.Member) {}, "n1.invalid:7482"},
		"silent":   {func(m *nodeapi.Member) { m.LastContact = time.Second }, "n2.invalid:7482"},
		"dead":     {func(m *nodeapi.Member) { m.Gossip = "dead" }, "n2.invalid:7482"},
		"removed":  {func(m *nodeapi.Member) { m.Removing = true }, "n2.invalid:7482"},
		"loopback": {func(m *nodeapi.Member) { m.APIAddr = "127.0.0.1:7482" }, "n2.invalid:7482"},
	} {
		for _, leader := range []string{"n2", "n3"} {
			var members []nodeapi.Member
			for _, n := range []string{"n3", "n2", "n1"} {
				members = append(members, nodeapi.Member{Name: n, APIAddr: n + ".invalid:7482", Suffrage: "voter", Gossip: "alive", Leader: n == leader})
			}
			test.change(&members[2])
			if got := linkedAddr(members, leader+".invalid:7482"); got != test.want {
				t.Errorf("n1 is %s: the leader %s links to %s, want %s", name, leader, got, test.want)
			}
		}
	}
}

func TestWebhookReasons(t *testing.T) {
	p, _, err := policyfile.Check([]byte(`
teams: {owners: [ann, bob]}
protect:
  - {what: payment.send, description: A large payment, if: amount > 1000, by: owners}
  - {what: payment.send, if: amount > 2000, by: owners}
`), nil)
	if err != nil {
		t.Fatal(err)
	}
	state := gates.NewState(sha256.Sum256).Under(&p)
	for payload, want := range map[string]string{
		`{"amount":1}`: "", `{"amount":3000}`: "A large payment", `{}`: "A large payment (can't be ruled out)",
	} {
		e := gates.Event{Workspace: "default", Kind: "payment.send"}
		r := gates.Request{Workspace: e.Workspace, Kind: e.Kind, Facts: state.FactsOf(&e, []byte(payload))}
		if got := strings.Join(reasons(state, &r), ";"); got != want {
			t.Errorf("%s: got %q, want %q", payload, got, want)
		}
	}
}

package cluster

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/client"
)

func TestObstacles(t *testing.T) {
	silent := func(m *client.Member) { m.State = "" }
	behind := func(m *client.Member) { m.Entries = 200 }
	for _, tt := range []struct {
		name   string
		find   obstacle
		node   string
		change func(s *client.Status, n2, n3 *client.Member)
		want   string
	}{
		{"a healthy transfer", transferObstacle, "n2", func(_ *client.Status, n2, _ *client.Member) { n2.Entries -= 20 }, ""},
		{"a transfer to a node that lags", transferObstacle, "n2", func(_ *client.Status, n2, _ *client.Member) { behind(n2) },
			"n2 is still catching up, with 200 of 3000 entries; only a voter"},
		{"a transfer through the node that lags", transferObstacle, "n2", func(s *client.Status, n2, _ *client.Member) {
			behind(n2)
			s.Head.Size = n2.Entries
		}, "n2 is still catching up, with 200 of 3000 entries; only a voter"},
		{"a transfer beside a node that lags", transferObstacle, "n3", func(_ *client.Status, n2, _ *client.Member) { behind(n2) }, ""},
		{"a transfer to any node", transferObstacle, "", func(_ *client.Status, n2, n3 *client.Member) {
			silent(n2)
			behind(n3)
		}, "n2 doesn't answer, and n3 is still catching up"},
		{"a transfer to a new node", transferObstacle, "n2", func(_ *client.Status, n2, _ *client.Member) { n2.Suffrage = "nonvoter" }, "n2 has only just joined"},
		{"a transfer to a standby", transferObstacle, "n2", func(_ *client.Status, n2, _ *client.Member) {
			n2.Suffrage = "nonvoter"
			n2.Standby = true
		}, ""},
		{"the removal of the only silent node", removalObstacle, "n2", func(_ *client.Status, n2, _ *client.Member) { silent(n2) }, ""},
		{"a removal that is recorded", removalObstacle, "n2", func(_ *client.Status, n2, n3 *client.Member) {
			n2.Removing = true
			behind(n3)
		}, "n3 is still catching up, with 200 of 3000 entries; the recorded removal takes effect by itself"},
		{"a removal that isn't recorded", removalObstacle, "n2", func(_ *client.Status, _, n3 *client.Member) { silent(n3) }, "n3 doesn't answer; retry"},
		{"a removal that has ended", removalObstacle, "n2", func(_ *client.Status, n2, _ *client.Member) { n2.Suffrage = "none" }, "the node has been removed meanwhile"},
		{"a removal without a quorum", removalObstacle, "n2", func(s *client.Status, n2, n3 *client.Member) {
			s.Leader = ""
			silent(n2)
			silent(n3)
		}, "this needs a leader, but n2 doesn't answer, and n3 doesn't answer; start"},
	} {
		s := client.Status{Leader: "n1"}
		s.Head.Size = 3000
		for _, name := range []string{"n1", "n2", "n3"} {
			s.Members = append(s.Members, client.Member{NodeID: name, Name: name, Suffrage: "voter", State: "Follower", Entries: 3000})
		}
		tt.change(&s, &s.Members[1], &s.Members[2])
		got := tt.find(&s, tt.node)
		if !strings.HasPrefix(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

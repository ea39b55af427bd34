package node

import (
	"fmt"
	"testing"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/membership"
)

// TestSightings checks for each method of discovery when an address counts as lost, and as found again.
func TestSightings(t *testing.T) {
	t.Parallel()
	const here, elsewhere = "10.0.0.2", "10.0.0.3"
	const alive, dead, left = membership.GossipAlive, membership.GossipDead, membership.GossipLeft
	for _, method := range []discovery.Method{discovery.BySeed, discovery.ByDNS, discovery.ByMDNS} {
		t.Run(string(method), func(t *testing.T) {
			var s sightings
			c := discovery.Candidate{Addr: here + ":7480", Method: method}
			if method == discovery.ByMDNS {
				c.NodeID = "a"
			}
			if !s.discovered(discovery.Event{Candidate: c}) {
				t.Error("a new address isn't recorded")
			}
			for _, step := range []struct {
				about, id, ip string
				state         membership.GossipState
				want          string
			}{
				{"the peer is heard", "a", here, alive, ""},
				{"another peer dies", "b", elsewhere, dead, ""},
				{"it dies", "a", here, dead, "lost a"},
				{"it is reported again", "a", here, left, ""},
				{"it returns at another address", "a", elsewhere, alive, ""},
				{"it moves back", "a", here, alive, "found a"},
				{"its successor is heard", "c", here, alive, ""},
				{"it is given up", "a", here, dead, ""},
				{"the successor leaves", "c", here, left, "lost c"},
			} {
				m := membership.GossipMember{NodeID: step.id, Addr: step.ip + ":7481", State: step.state}
				m.Meta.PeerAddr = step.id + ".example:7480"
				got := ""
				for _, e := range s.gossiped(m) {
					got += fmt.Sprint(map[bool]string{true: "lost ", false: "found "}[e.Lost], e.NodeID)
					if e.Addr != c.Addr || e.Method != method {
						t.Errorf("%s: %+v, want the address and method of %+v", step.about, e, c)
					}
				}
				if got != step.want {
					t.Errorf("%s: recorded %q, want %q", step.about, got, step.want)
				}
			}
			if s.discovered(discovery.Event{Candidate: c, Lost: true}) {
				t.Error("an address is recorded as lost twice")
			}
			if !s.discovered(discovery.Event{Candidate: c}) || !s.discovered(discovery.Event{Candidate: c, Lost: true}) {
				t.Error("an address that only discovery finds and loses isn't recorded")
			}
		})
	}
}

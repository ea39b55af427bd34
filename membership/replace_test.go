package membership

import (
	"testing"
	"time"

	"github.com/exonode/exonode/internal/standby"
)

// TestReplacement has a machine that lost its disk come back at once with a new identity. The
// cases are the stages that the leader sees, and situations that only look similar.
func TestReplacement(t *testing.T) {
	const (
		gone    = time.Hour
		justNow = 3 * time.Second
	)
	now := time.Unix(1e6, 0)
	voter := func(id, name string) Server {
		return Server{ServerID: "s" + id, NodeID: "n" + id, Name: name, PeerAddr: name + ":1", Voter: true}
	}
	silent := func(s Server, since time.Duration) Server { s.Contact = since; return s }
	joined := func(s Server, votes bool) Server { s.Joined, s.Voter = 9, votes; return s }
	a, b, c := voter("1", "a"), voter("2", "b"), voter("3", "c")
	back := voter("4", "c") // c's machine with a new disk
	other := voter("5", "x")
	moved := back
	moved.PeerAddr = "elsewhere:1"
	renamed := back
	renamed.Name = "c2"
	three := map[string]int{"n3": 3}
	for _, tc := range []struct {
		name    string
		servers []Server
		// gossip is how long ago gossip found n3 dead, or 0 if it still considers n3 alive.
		gossip time.Duration
		led    time.Duration  // how long this node has led; 0 means an hour
		full   map[string]int // voters when n3 was recorded as failed, if it was
		state  PeerState      // expected state of n3
		// promotes and removes are the decisions expected for the newcomer and for n3.
		promotes, removes bool
	}{
		{name: "just lost", servers: []Server{a, b, silent(c, justNow), joined(back, false)}, gossip: time.Second, state: peerDoubtful},
		{name: "gossip still believes in it", servers: []Server{a, b, silent(c, 10*time.Second), joined(back, false)}, state: peerDoubtful},
		{name: "replaced, and failed early", servers: []Server{a, b, silent(c, 6*time.Second), joined(back, false)}, gossip: 6 * time.Second, full: three, state: PeerFailed, promotes: true},
		{name: "same name elsewhere", servers: []Server{a, b, silent(c, 6*time.Second), joined(moved, false)}, gossip: 6 * time.Second, full: three, state: PeerFailed, promotes: true},
		{name: "same address, other name", servers: []Server{a, b, silent(c, 6*time.Second), joined(renamed, false)}, gossip: 6 * time.Second, full: three, state: PeerFailed, promotes: true},
		{name: "another node joins", servers: []Server{a, b, silent(c, 6*time.Second), joined(other, false)}, gossip: 6 * time.Second, state: peerDoubtful},
		{name: "another node joined, and the period is over", servers: []Server{a, b, silent(c, gone), joined(other, false)}, gossip: gone, full: three, state: PeerFailed, promotes: true},
		{name: "another node joined, and the failure isn't recorded yet", servers: []Server{a, b, silent(c, gone), joined(other, false)}, gossip: gone, state: PeerFailed},
		{name: "the successor votes", servers: []Server{a, b, silent(c, gone), joined(back, true)}, gossip: gone, full: three, state: PeerFailed, removes: true},
		{name: "the successor voted before n3 was noted as failed", servers: []Server{a, b, silent(c, gone), joined(back, true)}, gossip: gone, full: map[string]int{"n3": 4}, state: PeerFailed, removes: true},
		{name: "the successor votes, and another voter was removed", servers: []Server{a, b, silent(c, gone), joined(back, true)}, gossip: gone, full: map[string]int{"n3": 5}, state: PeerFailed, removes: true},
		{name: "a new leader, before its first heartbeat fails", servers: []Server{a, b, c, joined(back, true)}, gossip: gone, led: time.Second, full: three, state: peerDoubtful},
		{name: "one of two lost ones is replaced", servers: []Server{a, b, silent(c, gone), silent(voter("6", "d"), gone), voter("7", "e"), joined(back, true)},
			gossip: gone, full: map[string]int{"n3": 5}, state: PeerFailed, promotes: true, removes: true},
		{name: "one of two lost ones, the other is replaced", servers: []Server{a, b, silent(c, gone), silent(voter("6", "d"), gone), voter("7", "e"), joined(voter("4", "d"), true)},
			gossip: gone, full: map[string]int{"n3": 5}, state: PeerFailed, promotes: true},

		{name: "a lost non-voter", servers: []Server{a, b, silent(joined(c, false), gone), other}, gossip: gone, state: PeerFailed},
		{name: "a lost non-voter, replaced", servers: []Server{a, b, silent(Server{ServerID: "s3", NodeID: "n3", Name: "c", Joined: 5}, gone), joined(back, true)}, gossip: gone, state: PeerFailed, removes: true},

		{name: "two live nodes of one name", servers: []Server{a, b, c, joined(back, false)}, state: PeerAlive, promotes: true},
		{name: "the older of them restarts", servers: []Server{a, b, silent(c, 10*time.Second), joined(back, true)}, gossip: 10 * time.Second, state: peerDoubtful},
		{name: "all have one name", servers: []Server{voter("1", "c"), voter("2", "c"), silent(c, 10*time.Second), joined(back, false)}, gossip: 10 * time.Second, state: peerDoubtful},
		{name: "the newcomer is lost, not the old one", servers: []Server{a, b, silent(joined(c, true), 10*time.Second), voter("4", "c")}, gossip: 10 * time.Second, state: peerDoubtful},
		{name: "a lost non-voter, an older node of its name", servers: []Server{a, b, silent(joined(c, false), gone), back}, gossip: gone, state: PeerFailed},
	} {
		in := PlanInput{
			Now: now, Self: "s1", LeaderSince: now.Add(-gone), GossipSince: now.Add(-gone), Policy: DefaultPolicy(), Servers: tc.servers,
			Full: tc.full, Noted: map[string]PeerState{},
		}
		if tc.led > 0 {
			in.LeaderSince = now.Add(-tc.led)
		}
		for id := range tc.full {
			in.Noted[id] = PeerFailed
		}
		g := GossipMember{NodeID: "n3", State: GossipAlive, Since: now.Add(-gone)}
		if tc.gossip > 0 {
			g.State, g.Since = GossipDead, now.Add(-tc.gossip)
		}
		in.Gossip = []GossipMember{g}
		lost, newcomer := tc.servers[2], tc.servers[len(tc.servers)-1]
		if state, why := assess(in, lost); state != tc.state {
			t.Errorf("%s: n3 is %s (%s), want %s", tc.name, state, why, tc.state)
		}
		if !newcomer.Voter {
			if got := MayPromote(in, newcomer.ServerID); got != tc.promotes {
				t.Errorf("%s: promotes the newcomer %t", tc.name, got)
			}
		}
		if _, got := MayRemoveDead(in, "s3"); got != tc.removes {
			t.Errorf("%s: removes n3 %t", tc.name, got)
		}
	}
}

// A former standby has lost its disk, and has come back as a standby.
func TestStandbySucceedsAVoterOnlyOnRequest(t *testing.T) {
	now := time.Unix(1e6, 0)
	lost := Server{ServerID: "s3", NodeID: "n3", Name: "c", Voter: true, Contact: 6 * time.Second}
	back := Server{ServerID: "n4." + standby.Mark("0123456789abcdef"), NodeID: "n4", Name: "c", Joined: 9}
	for asked, promotions := range map[bool][]string{false: nil, true: {"n4"}} {
		in := PlanInput{
			Now: now, Self: "s1", LeaderSince: now.Add(-time.Hour), Policy: DefaultPolicy(), Promotions: promotions,
			Servers: []Server{{ServerID: "s1", NodeID: "n1", Voter: true}, {ServerID: "s2", NodeID: "n2", Voter: true}, lost, back},
			Gossip:  []GossipMember{{NodeID: "n3", State: GossipDead, Since: now.Add(-lost.Contact)}},
			Full:    map[string]int{"n3": 3}, Noted: map[string]PeerState{"n3": PeerFailed},
		}
		if got := MayPromote(in, back.ServerID); got != asked {
			t.Errorf("asked %t, but may promote %t", asked, got)
		}
		if _, removes := MayRemoveDead(in, lost.ServerID); removes {
			t.Errorf("asked %t: the voter is removed before its successor votes", asked)
		}
	}
}

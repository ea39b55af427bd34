package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// said returns the answer of one node. It takes the node's name, the leader that it knows, the
// nodes that it reaches, and all nodes. Names are single letters. Those of voters are capitals.
func said(name, leader, reaches, nodes string, change ...func(*exonodev1.StatusResponse)) Answer {
	s := &exonodev1.StatusResponse{NodeId: name, Leader: leader, State: "Follower", Term: 5, Ready: leader != ""}
	switch leader {
	case name:
		s.State = "Leader"
	case "":
		s.State = "Candidate"
	}
	for _, id := range strings.Split(nodes, "") {
		m := &exonodev1.Member{NodeId: id, Name: "n" + id, ApiAddr: "10.0.0." + id + ":7482", Suffrage: exonodev1.Suffrage_SUFFRAGE_NONVOTER}
		if id == strings.ToUpper(id) {
			m.Suffrage = exonodev1.Suffrage_SUFFRAGE_VOTER
		}
		if strings.Contains(reaches, id) {
			m.State = "Follower"
			if id == leader {
				m.State = "Leader"
			}
		}
		s.Members = append(s.Members, m)
	}
	for _, c := range change {
		c(s)
	}
	return Answer{Address: "10.0.0." + name + ":7482", Status: s}
}

func silent(name string) Answer { return Answer{Address: "10.0.0." + name + ":7482", Err: "timed out"} }

func TestJudge(t *testing.T) {
	behind := func(s *exonodev1.StatusResponse) { s.CatchUp = &exonodev1.Progress{Have: 1, Want: 9} }
	term := func(n uint64) func(*exonodev1.StatusResponse) {
		return func(s *exonodev1.StatusResponse) { s.Term = n }
	}
	large := func(s *exonodev1.StatusResponse) { s.Destinations[0].TooLarge = 3 }
	siem := func(settings, problem string, lag time.Duration) func(*exonodev1.StatusResponse) {
		return func(s *exonodev1.StatusResponse) {
			s.Destinations = []*exonodev1.Destination{{Name: "siem", Settings: settings, Problem: problem, Behind: 2, Lag: durationpb.New(lag)}}
		}
	}
	for _, test := range []struct {
		name     string
		answers  []Answer
		state    State
		survives int
		summary  string
		// problems contains a part of each problem's text, in order.
		problems []string
	}{
		{"three", []Answer{said("A", "A", "ABC", "ABC"), said("B", "A", "ABC", "ABC"), said("C", "A", "ABC", "ABC")}, Healthy, 1, "It keeps working if a node fails", nil},
		{"five", []Answer{said("A", "A", "ABCDE", "ABCDE")}, Healthy, 2, "if 2 nodes fail", nil},
		{"one follower answers", []Answer{said("B", "A", "ABC", "ABC")}, Healthy, 1, "healthy", nil},
		{"one node", []Answer{said("A", "A", "A", "A")}, Healthy, 0, "healthy, but it stops if a node fails", []string{"only 1 voter"}},
		{"two voters", []Answer{said("A", "A", "AB", "AB"), said("B", "A", "AB", "AB")}, Degraded, 0, "stops if another node fails", []string{"only 2 voters, and stops if either fails"}},
		{"two voters and a new node", []Answer{said("A", "A", "ABc", "ABc")}, Healthy, 0, "healthy, but it stops if a node fails", []string{"only 2 voters"}},
		{"one of three is gone", []Answer{said("A", "A", "AB", "ABC"), said("B", "A", "AB", "ABC"), silent("C")}, Degraded, 0, "stops if another node fails", []string{"nC does not answer"}},
		{"two of three are gone", []Answer{said("A", "", "A", "ABC"), silent("B"), silent("C")}, Down, 0, "1 of its 3 voters can be reached, and it needs 2", []string{"nB does not answer", "nC does not answer"}},
		{"a leader that is cut off, first", []Answer{said("A", "A", "A", "ABC"), said("B", "B", "BC", "ABC", term(6)), said("C", "B", "BC", "ABC", term(6))}, Degraded, 0, "works", []string{"nA runs, but is cut off from the leader nB"}},
		{"a leader that is cut off, alone", []Answer{said("A", "A", "A", "ABC")}, Down, 0, "1 of its 3", []string{"nB does not answer", "nC does not answer"}},
		{"followers that believe in a leader that is cut off", []Answer{said("A", "A", "A", "ABC"), said("B", "A", "BC", "ABC"), said("C", "A", "BC", "ABC")}, Down, 0, "no leader", []string{"the cluster has no leader"}},
		{"a candidate that counts up its term", []Answer{said("A", "", "A", "ABC", term(99)), said("C", "B", "BC", "ABC")}, Degraded, 0, "works", []string{"nA runs, but is cut off"}},
		{"all are cut off", []Answer{said("A", "", "A", "ABC"), said("B", "", "B", "ABC"), said("C", "", "C", "ABC")}, Down, 0, "too few of its voters reach each other", []string{"don't reach each other"}},
		{"an election", []Answer{said("A", "", "ABC", "ABC"), said("B", "", "ABC", "ABC")}, Down, 0, "no leader at the moment", []string{"the cluster has no leader"}},
		{"behind NAT", []Answer{said("A", "A", "ABC", "ABC"), silent("B"), silent("C")}, Healthy, 1, "healthy", []string{"nB is running, but returns no status", "nC is running, but returns no status"}},
		{"a wrong address", []Answer{said("A", "A", "ABC", "ABC"), silent("X")}, Healthy, 1, "healthy", []string{"no status from 10.0.0.X"}},
		{"a non-voter", []Answer{said("A", "A", "ABCd", "ABCd"), said("d", "A", "ABCd", "ABCd", behind)}, Healthy, 1, "works, but see the notices", []string{"nd is catching up: it has 1 of 9"}},
		{"a non-voter is gone", []Answer{said("A", "A", "ABC", "ABCd")}, Degraded, 1, "It keeps working if a node fails", []string{"nd does not answer"}},
		{"a voter catches up", []Answer{said("A", "A", "ABC", "ABC"), said("C", "A", "ABC", "ABC", behind)}, Healthy, 0, "stops if a node fails", []string{"nC is catching up"}},
		{"a node that joins", []Answer{said("A", "A", "ABC", "ABC"), said("x", "", "", "", func(s *exonodev1.StatusResponse) { s.NotReady = "fetching the chain" })}, Healthy, 1, "works, but see the notices", []string{"not a member of the cluster: fetching the chain"}},
		{"not formed", []Answer{said("A", "", "", "", func(s *exonodev1.StatusResponse) { s.Members, s.NotReady = nil, "waiting for 2 more nodes" })}, Down, 0, "has not formed yet", []string{"waiting for 2 more nodes"}},
		{"two clusters of one file", []Answer{said("A", "A", "ABC", "ABC"), said("D", "D", "D", "D")}, Down, 0, "reach 2 clusters", []string{"led by nA; one at 10.0.0.D:7482"}},
		{"a warning", []Answer{said("A", "A", "ABC", "ABC", func(s *exonodev1.StatusResponse) { s.OtherWarning = "two chains" })}, Degraded, 1, "needs attention", []string{"two chains"}},
		{"an open cluster", []Answer{said("A", "A", "ABC", "ABC", func(s *exonodev1.StatusResponse) { s.Open = true })}, Healthy, 1, "healthy", []string{"no principals"}},
		{"nothing is final", []Answer{said("A", "A", "ABC", "ABC", func(s *exonodev1.StatusResponse) {
			s.Checkpoint = &exonodev1.CheckpointStatus{Problem: "no key"}
		})}, Healthy, 1, "works, but see the notices", []string{"no newer checkpoint becomes final: no key"}},
		{"nothing is final for long", []Answer{said("A", "A", "ABC", "ABC", func(s *exonodev1.StatusResponse) {
			s.Checkpoint = &exonodev1.CheckpointStatus{Problem: "no key"}
			s.OtherWarning = "nothing has become final for over a minute: no key"
			s.OtherWarningCode = string(CodeFinalityStalled)
			s.Warning = s.OtherWarning
		})}, Degraded, 1, "needs attention", []string{"nothing has become final for over a minute: no key"}},
		{"a destination keeps up", []Answer{said("A", "A", "ABC", "ABC", siem("1", "", time.Second)), said("B", "A", "ABC", "ABC", siem("1", "", 0))}, Healthy, 1, "healthy", nil},
		{"a destination lags", []Answer{said("A", "A", "ABC", "ABC", siem("1", "", time.Hour))}, Healthy, 1, "works, but see the notices", []string{"siem is 2 entries (1h0m0s) behind"}},
		{"a destination fails briefly", []Answer{said("A", "A", "ABC", "ABC", siem("1", "refused", time.Second))}, Healthy, 1, "works, but see the notices", []string{"behind: refused"}},
		{"a destination is down", []Answer{said("A", "A", "ABC", "ABC", siem("1", "refused", time.Hour))}, Degraded, 1, "needs attention", []string{"behind: refused"}},
		{"nodes forward differently", []Answer{said("A", "A", "ABC", "ABC", siem("1", "", 0)), said("B", "A", "ABC", "ABC", siem("2", "", 0)), said("C", "A", "ABC", "ABC")},
			Degraded, 1, "needs attention", []string{"nB and the leader, nA, differ in what they forward to siem", "nC and the leader"}},
		{"two leaders left out payloads", []Answer{said("A", "A", "ABC", "ABC", siem("1", "", 0), large), said("B", "A", "ABC", "ABC", siem("1", "", 0), large)},
			Healthy, 1, "works, but see the notices", []string{"siem got no payload for 6 entries above its max-size"}},
		{"only a follower answers", []Answer{said("B", "A", "ABC", "ABC", siem("1", "", 0))}, Healthy, 1, "works, but see the notices", []string{"omitted payloads of 1 destination are unknown"}},
		{"the leader doesn't forward", []Answer{said("A", "A", "ABC", "ABC"), said("B", "A", "ABC", "ABC", siem("1", "", 0))}, Degraded, 1, "needs attention", []string{"forward to siem"}},
		{"nobody", []Answer{silent("A")}, Down, 0, "no node answered", nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := Judge(test.answers)
			if r.State != test.state || r.Survives != test.survives || !strings.Contains(r.Summary, test.summary) {
				t.Errorf("%s, survives %d: %s", r.State, r.Survives, r.Summary)
			}
			ok := len(r.Problems) == len(test.problems)
			for i := range test.problems {
				ok = ok && strings.Contains(r.Problems[i].Text, test.problems[i])
			}
			if !ok {
				t.Errorf("problems: %s", fmt.Sprintf("%+v", r.Problems))
			}
		})
	}
}

// TestRemedies checks that the commands in the remedies work as printed.
func TestRemedies(t *testing.T) {
	replaced := func(s *exonodev1.StatusResponse) { // the new node has the name of the lost one
		s.Members[3].Name = s.Members[2].Name
	}
	peer := func(s *exonodev1.StatusResponse) { s.Members[0].PeerAddr = "10.0.0.1:7480" }
	for _, test := range []struct {
		name   string
		answer Answer
		want   string
	}{
		{"a lost node and its replacement", said("A", "A", "ABd", "ABCd", replaced), "Its replacement, nC (d), is joining."},
		{"a lost node and a voter with its name", said("A", "A", "ABD", "ABCD", replaced), "If nC (D) replaces it, wait: "},
		{"a lost node and another new one", said("A", "A", "ABd", "ABCd"), "`exonode cluster remove C`"},
		{"two voters and a new node", said("A", "A", "ABc", "ABc"), "nc has joined, and becomes a voter automatically"},
		{"two voters", said("A", "A", "AB", "AB", peer), "add 1 node. On each new machine, copy the cluster file and run `exonode cluster join --seeds 10.0.0.1:7480`"},
	} {
		r := Judge([]Answer{test.answer})
		if len(r.Problems) != 1 || !strings.Contains(r.Problems[0].Remedy, test.want) {
			t.Errorf("%s: %+v, want %q", test.name, r.Problems, test.want)
		}
	}
}

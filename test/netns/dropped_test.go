//go:build linux && netns

package netns_test

import (
	"regexp"
	"strconv"
	"time"
)

// This file has the faults of a firewall that drops established connections, while new ones work.

// lostLeader is the pause that is allowed if dropped connections cost the leader its place.
const lostLeader = 7 * time.Second

// dropInEveryOrder drops three groups of connections in each of their orders, with a gap between the groups. The groups
// are the leader's connections to each follower, and those that the followers have opened.
func (s *stage) dropInEveryOrder(gap time.Duration) {
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		lead, followers := s.leader()
		var cuts []dead
		drop := func(from *nodeAt, to ...*nodeAt) {
			cuts = append(cuts, s.halfOpen(from.process, from.host, peerPort, true, to...))
		}
		groups := []func(){
			func() { drop(lead, followers[0]) },
			func() { drop(lead, followers[1]) },
			func() {
				for _, f := range followers {
					drop(f, s.but(f)...)
				}
			},
		}
		began := time.Now()
		for i, group := range order {
			s.hold(time.Until(began.Add(time.Duration(i) * gap)))
			groups[group]()
		}
		s.outlast(cuts...)
	}
}

// dropPipelines drops only the connections that carry entries. Heartbeats still arrive, so no election helps.
func (s *stage) dropPipelines() {
	for range 3 {
		lead, followers := s.leader()
		var ports []string
		for _, f := range followers {
			ports = append(ports, s.busiest(lead, f))
		}
		for i, f := range followers {
			s.must(f.host.Drop(s.ctx, "-p", "tcp", "--sport", ports[i], "--dport", strconv.Itoa(peerPort)))
		}
		s.outlast()
	}
}

// outlast waits until the cluster has recovered from dropped connections by itself, and then removes the rules.
func (s *stage) outlast(cuts ...dead) {
	for _, cut := range cuts {
		s.noticed(cut)
	}
	s.grown("the workload goes on over new connections")
	s.mend()
	s.hold(time.Second) // until every node has connections to every other again
}

// socketLine matches a connection in the output of ss: its local port, its peer, and the bytes sent.
var socketLine = regexp.MustCompile(`:(\d+) +(\S+:\d+) .*bytes_sent:(\d+)`)

// busiest returns the local port of the connection on which a node sends the most to another's peer port.
func (s *stage) busiest(from, to *nodeAt) string {
	before := s.bytesSent(from, to)
	s.hold(time.Second)
	port := ""
	most := 0
	for p, sent := range s.bytesSent(from, to) {
		if sent-before[p] > most {
			port = p
			most = sent - before[p]
		}
	}
	if port == "" {
		s.t.Fatalf("%s sends nothing to %s", from.name, to.name)
	}
	return port
}

// bytesSent returns how much a node has sent to another's peer port, by local port.
func (s *stage) bytesSent(from, to *nodeAt) map[string]int {
	cmd, err := s.c.net.Exec(s.ctx, from.host.Name(), "ss", "--tcp", "--info", "--numeric", "--oneline", "state", "established")
	s.must(err)
	out, err := cmd.Output()
	s.must(err)
	sent := make(map[string]int)
	for _, match := range socketLine.FindAllStringSubmatch(string(out), -1) {
		if match[2] == to.host.At(peerPort) || match[2] == to.host.At6(peerPort) {
			sent[match[1]], err = strconv.Atoi(match[3])
			s.must(err)
		}
	}
	return sent
}

package health

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

type change = func(*exonodev1.StatusResponse)

// in gives an answer a chain and an epoch.
func in(chain string, epoch uint64) change {
	return func(s *exonodev1.StatusResponse) {
		s.Head = &exonodev1.ChainHead{ChainId: chain, Epoch: epoch, Size: 9}
	}
}

// ran says when the node and the members that it reaches have started, and when they have reported.
func ran(started, at int64) change {
	return func(s *exonodev1.StatusResponse) {
		s.Storage = &exonodev1.StorageStatus{Started: &timestamppb.Timestamp{Seconds: started}, At: &timestamppb.Timestamp{Seconds: at}}
		for _, m := range s.Members {
			if m.State != "" {
				m.Storage = s.Storage
			}
		}
	}
}

// lower moves an answer to another address, which TestSplit shows in lower case.
func lower(a Answer) Answer {
	a.Address = strings.ToLower(a.Address)
	return a
}

// refusesB makes a node refuse a clone of B.
func refusesB(s *exonodev1.StatusResponse) {
	s.Storage.Refusals = []*exonodev1.NodeRefusal{{NodeId: "B", Address: "10.0.0.b:7480", Cloned: true}}
}

// peerAt sets the last part of the host that B announces.
func peerAt(host string) change {
	return func(s *exonodev1.StatusResponse) { s.Members[1].PeerAddr = "10.0.0." + host + ":7480" }
}

func TestDisowns(t *testing.T) {
	reaches := said("A", "A", "ABC", "ABC", ran(10, 100))
	refuses := said("A", "", "A", "ABC", ran(10, 100), refusesB)
	b := func(changes ...change) Answer { return said("B", "", "B", "ABC", changes...) }
	for name, test := range map[string]struct {
		node, other Answer
		want        bool
	}{
		"the process that it reaches": {reaches, b(ran(10, 101)), false},
		"a restart":                   {reaches, b(ran(101, 102)), false},
		"a build without reports":     {reaches, b(), false},
		"no answer":                   {reaches, silent("B"), false},
		"a member that is cut off":    {refuses, b(ran(50, 101), peerAt("B")), false},
		"a second process":            {reaches, b(ran(50, 101)), true},
		"a refused process":           {refuses, b(ran(50, 101), peerAt("b")), true},
		"a refused one behind NAT":    {refuses, lower(b(ran(50, 101), peerAt("inner"))), true},
	} {
		if got := Disowns(test.node, test.other); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestSplit(t *testing.T) {
	ours := in("c", 1)
	a := said("A", "A", "ABC", "ABC", ours, ran(10, 100))
	b := said("B", "A", "ABC", "ABC", ours, ran(10, 100))
	barred := func(s *exonodev1.StatusResponse) { s.Storage.Bar = new(exonodev1.NodeBar) }
	alone := said("A", "", "A", "ABC", ours, ran(10, 100), refusesB)
	clone := said("B", "B", "BC", "ABC", ours, ran(50, 100), peerAt("b"))
	empty := func(chain string) change {
		return func(s *exonodev1.StatusResponse) { s.Head = &exonodev1.ChainHead{ChainId: chain} }
	}
	for name, test := range map[string]struct {
		answers []Answer
		want    string
	}{
		"one cluster":                     {[]Answer{a, silent("C"), b}, "ACB"},
		"one node at two addresses":       {[]Answer{a, lower(a)}, "A"},
		"a partition":                     {[]Answer{said("C", "", "C", "ABC", ours, ran(10, 100)), said("A", "A", "AB", "ABC", ours, ran(10, 100))}, "CA"},
		"a former leader":                 {[]Answer{said("C", "C", "BC", "ABC", ours), a}, "CA"},
		"a restart between the answers":   {[]Answer{a, said("C", "", "C", "ABC", ours, ran(101, 102))}, "AC"},
		"a node that joins":               {[]Answer{said("D", "", "", "", empty("c")), a}, "DA"},
		"a new member without entries":    {[]Answer{a, said("D", "", "D", "ABCd", empty("c"))}, "AD"},
		"all its peers were replaced":     {[]Answer{a, said("X", "", "X", "XYZ", ours, ran(90, 100))}, "AX"},
		"a member before the new epoch":   {[]Answer{said("A", "A", "AB", "ABC", in("c", 2)), said("C", "", "C", "ABC", ours)}, "AC"},
		"a restore":                       {[]Answer{a, said("R", "R", "R", "R", in("c", 10000)), b}, "AB R"},
		"a restore that lost its leader":  {[]Answer{said("R", "", "R", "RS", in("c", 10000)), a}, "A R"},
		"a recovered copy":                {[]Answer{a, lower(said("A", "A", "A", "A", in("c", 2))), b}, "AB a"},
		"survivors of a recovery":         {[]Answer{said("B", "", "B", "ABC", ours), said("A", "A", "A", "A", in("c", 2))}, "A B"},
		"two recoveries":                  {[]Answer{said("A", "A", "A", "A", ours), said("B", "B", "BD", "BDE", ours), said("E", "", "E", "BDE", ours)}, "A BE"},
		"a whole clone":                   {[]Answer{a, lower(said("B", "A", "ABC", "ABC", ours, ran(50, 100))), b, lower(said("A", "A", "ABC", "ABC", ours, ran(50, 100)))}, "AB ba"},
		"a clone without a quorum":        {[]Answer{lower(said("B", "", "B", "ABC", ours, ran(50, 100))), a}, "A b"},
		"a barred copy":                   {[]Answer{lower(said("B", "", "B", "ABC", ours, ran(50, 100), barred)), a, b}, "AB"},
		"a refused clone":                 {[]Answer{alone, lower(clone)}, "b A"},
		"a refused clone that is barred":  {[]Answer{alone, lower(said("B", "", "B", "ABC", ours, ran(50, 100), peerAt("b"), barred))}, "Ab"},
		"the original of a refused clone": {[]Answer{alone, said("B", "", "B", "ABC", ours, ran(10, 100), peerAt("B"))}, "AB"},
		"another chain":                   {[]Answer{a, said("X", "X", "XY", "XYZ", in("d", 1)), silent("Z"), silent("C")}, "AC XZ"},
		"another chain's new node":        {[]Answer{a, said("X", "", "", "", empty("d"))}, "A X"},
		"no answers":                      {nil, ""},
	} {
		var got []string
		for _, cluster := range Split(test.answers) {
			names := ""
			for _, answer := range cluster {
				names += strings.TrimSuffix(strings.TrimPrefix(answer.Address, "10.0.0."), ":7482")
			}
			got = append(got, names)
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestClustersAreJudgedApart checks that a restore's answers cause no problem in the cluster beside it.
func TestClustersAreJudgedApart(t *testing.T) {
	answers := []Answer{said("A", "A", "ABC", "ABC", in("c", 1)), said("R", "R", "R", "R", in("c", 10000))}
	r := Judge(answers)
	if r.State != Down || r.View != "A" || r.Voters != 3 || len(r.Problems) != 1 || r.Problems[0].Code != CodeTwoClusters {
		t.Errorf("%+v", r)
	}
	if nodes := Nodes(answers); len(nodes) != 3 {
		t.Errorf("%+v", nodes)
	}
}

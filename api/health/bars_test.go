package health

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// alone returns the answer of a node without a leader, whose log ends at a position.
func alone(name string, term, index uint64, storage api.StorageStatus) Answer {
	storage.LogEnd = &api.LogPosition{Term: term, Index: index}
	return said(name, "", name, "ABC", func(s *exonodev1.StatusResponse) { s.Storage = api.StorageToProto(&storage) })
}

func TestFencedNodes(t *testing.T) {
	barred := api.StorageStatus{Bar: &api.Bar{Accuser: "nC", Obstacle: "they have no leader"}}
	doubts := api.StorageStatus{Bar: &api.Bar{Accuser: "nC", AccuserAddress: "new:1", AccuserFormerAddress: "old:1"}}
	forked := api.StorageStatus{Forked: "at size 9", Split: &api.Split{Sequence: 7, Others: []string{"nB"}}}
	for name, test := range map[string]struct {
		answers []Answer
		code    Code
		// says and never are parts of the first problem.
		says, never string
	}{
		"one is barred, and another is down": {
			[]Answer{alone("A", 2, 5, barred), alone("C", 2, 9, api.StorageStatus{})}, CodeDiskReverted, "Start the other voters", "recover",
		},
		"two are barred": {
			[]Answer{alone("A", 2, 5, barred), alone("B", 2, 7, barred), alone("C", 2, 9, api.StorageStatus{})}, CodeDisksReverted, "On nC, whose log ends last", "first start",
		},
		"the accuser was behind": {
			[]Answer{alone("A", 2, 9, barred), alone("B", 3, 7, barred), alone("C", 2, 8, api.StorageStatus{})}, CodeDisksReverted, "On nB, whose log ends last", "first start",
		},
		"the accuser is down": {
			[]Answer{alone("A", 2, 5, barred), alone("B", 2, 7, barred)}, CodeDisksReverted, "first start nC", "On nC",
		},
		"the accuser may be a copy": {
			[]Answer{alone("A", 2, 5, doubts), alone("B", 2, 7, doubts)}, CodeDisksReverted, "start the original at old:1", "damage",
		},
		"only the accuser answers": {
			[]Answer{alone("C", 2, 9, api.StorageStatus{Refusals: &[]api.Refusal{{NodeID: "A"}, {NodeID: "B"}}})}, CodeDisksReverted, "On nC, whose log ends last", "first start",
		},
		"the disk is from before the other voters": {
			[]Answer{said("A", "", "A", "A", func(s *exonodev1.StatusResponse) { s.Storage = api.StorageToProto(&barred) })}, CodeDiskReverted, "with their addresses", "recover",
		},
		"a fork has stopped all": {
			[]Answer{alone("A", 2, 5, forked), alone("B", 2, 7, api.StorageStatus{}), alone("C", 2, 7, barred)}, CodeChainSplit, "--from 7", "merely down",
		},
	} {
		got := Judge(test.answers)
		first := got.Problems[0]
		said := first.Text + first.Remedy
		if got.State != Down || first.Code != test.code || !strings.Contains(said, test.says) || strings.Contains(said, test.never) {
			t.Errorf("%s: the cluster is %s, with %+v", name, got.State, first)
		}
		for _, p := range got.Problems[1:] {
			if p.Code != CodeQuorumLost {
				t.Errorf("%s: a further problem has other advice: %+v", name, p)
			}
		}
	}
}

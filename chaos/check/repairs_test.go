package check_test

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
)

func TestRepairs(t *testing.T) {
	for _, test := range []struct {
		name, fault string
		inspected   bool
		damage      []string
		want        []bool // the outcome of the check, if there is one
	}{
		{"no damage", "kill", false, nil, nil},
		{"whole", "corrupt", true, nil, []bool{true}},
		{"not inspected", "corrupt", false, nil, []bool{false}},
		{"still damaged", "corrupt", true, []string{"entry 1 fails its checksum"}, []bool{false}},
	} {
		h, f := of([]int{1})
		p := &f.Replicas[0]
		p.Inspected, p.Damage = test.inspected, test.damage
		h.Faults = []history.Fault{{Kind: test.fault, Nodes: []string{p.Node}}}
		var got []bool
		for _, v := range check.All(h, f, check.Limits{}) {
			if v.Name == check.Repairs {
				got = append(got, v.OK)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

package stories

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/test/sim"
)

// rotateKeys has a principal rotate the keys of some nodes. It returns their results in the same order.
func (p *protected) rotateKeys(k token, nodes ...*sim.Node) []api.NodeKeyResult {
	p.t.Helper()
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.Process().NodeID())
	}
	results, err := p.as(k).RotateNodeKeys(p.t.Context(), ids)
	p.t.Must(err)
	slices.SortFunc(results, func(a, b api.NodeKeyResult) int { return slices.Index(ids, a.NodeID) - slices.Index(ids, b.NodeID) })
	return results
}

// oneRequest returns the request for which all members wait.
func (p *protected) oneRequest(results []api.NodeKeyResult) uint64 {
	p.t.Helper()
	request := p.waits(results[0].Err())
	for _, r := range results {
		if other := p.waits(r.Err()); other != request {
			p.t.Fatalf("the members wait for the requests %d and %d", request, other)
		}
	}
	return request
}

func (p *protected) identityKeys() (keys []string) {
	for _, n := range p.voters {
		keys = append(keys, p.identityKey(n))
	}
	return keys
}

// TestOneApprovalRotatesEachMemberOnce uses an approval in two steps, since a member is cut off at first.
func TestOneApprovalRotatesEachMemberOnce(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 3, protectingAll(t))
		a, b, c := p.voters[0], p.voters[1], p.voters[2]
		first := p.identityKeys()
		request := p.oneRequest(p.rotateKeys(bert, a, b, c))
		if again := p.oneRequest(p.rotateKeys(bert, c, b, a, a)); again != request || len(p.state().Requests()) != 1 {
			t.Errorf("the repeated call has opened request %d beside %d", again, request)
		}
		t.Must(p.decide(anna, request, true))
		p.oneRequest(p.rotateKeys(olga, a, b, c)) // the approval is bert's
		if !slices.Equal(p.identityKeys(), first) {
			t.Fatal("keys have changed before the requester repeated the call")
		}

		heal := t.Cut(c, a, b)
		p.view() // waits for a leader
		results := p.rotateKeys(bert, a, b, c)
		t.Must(results[0].Err())
		t.Must(results[1].Err())
		refuses(t, results[2].Err(), "not rotated")
		half := p.identityKeys()
		if results = p.rotateKeys(bert, a, b, c); !results[0].Earlier || !results[1].Earlier || results[2].Error == nil {
			t.Errorf("while the member is still cut off, the results are %+v", results)
		}
		p.waits(p.as(bert).RotateNodeKey(t.Context(), a.Process().NodeID())) // a second rotation needs a second approval

		heal()
		t.AwaitWhole()
		results = p.rotateKeys(bert, a, b, c)
		t.Must(results[2].Err())
		last := p.identityKeys()
		rotatedOnce := half[0] != first[0] && half[1] != first[1] && half[2] == first[2] && slices.Equal(last[:2], half[:2]) && last[2] != first[2]
		if !rotatedOnce || results[2].Earlier {
			t.Errorf("the keys are %q, %q and %q, and the results are %+v", first, half, last, results)
		}
		if open := p.state().Permits(); len(open) != 0 {
			t.Errorf("permit %d has no outcome", open[0].Sequence)
		}
		p.oneRequest(p.rotateKeys(bert, a, b, c))
	})
}

// TestApprovalCoversNoOtherMember asks for two of three members.
func TestApprovalCoversNoOtherMember(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 3, protectingAll(t))
		third := p.identityKey(p.voters[2])
		t.Must(p.decide(anna, p.oneRequest(p.rotateKeys(bert, p.voters[:2]...)), true))
		results := p.rotateKeys(bert, p.voters...)
		t.Must(results[0].Err())
		t.Must(results[1].Err())
		p.waits(results[2].Err())
		if p.identityKey(p.voters[2]) != third {
			t.Error("the third member has new keys")
		}
	})
}

// TestSharedRequestAvoidsNoCondition has policies that are stricter for the second member.
func TestSharedRequestAvoidsNoCondition(t *testing.T) {
	t.Parallel()
	for name, condition := range map[string]string{"argument": "name == 'n2'", "subject": "event.subject == 'n2'"} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *sim.T) {
				p := startProtected(t, 3, parsePolicy(t, plainPolicy+`protect:
  - {what: cluster.peer.keys}
  - {what: cluster.peer.keys, if: "`+condition+`", by: security, approvals: 2}
`))
				var missing []int
				for _, result := range p.rotateKeys(olga, p.voters...) {
					r, _ := p.state().Request(p.waits(result.Err()))
					missing = append(missing, p.state().Missing(&r).Approvals)
				}
				if !slices.Equal(missing, []int{1, 2, 1}) {
					t.Errorf("the members lack %v approvals", missing)
				}
			})
		})
	}
}

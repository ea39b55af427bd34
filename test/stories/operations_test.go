package stories

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/test/sim"
)

// TestClusterNeverWaitsForPeople lets a cluster repair itself under a policy that protects everything.
func TestClusterNeverWaitsForPeople(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 3, protectingAll(t))
		leader := func() *sim.Node {
			status, err := as(t, olga, p.voters...).Status(t.Context())
			t.Must(err)
			return p.voters[slices.IndexFunc(p.voters, func(n *sim.Node) bool { return n.Process().NodeID() == status.Leader })]
		}

		crashed := leader()
		crashed.Crash()
		t.Start(crashed)
		t.AwaitWhole()

		stopped := leader()
		stopped.Stop()
		others := slices.DeleteFunc(slices.Clone(p.voters), func(n *sim.Node) bool { return n == stopped })
		status, err := as(t, olga, others...).Status(t.Context())
		t.Must(err)
		if status.Leader == stopped.Process().NodeID() || strings.Contains(stopped.Log(), "failed to transfer leadership") {
			t.Error("the leader has stopped without a handover")
		}
		t.Start(stopped)

		p.voters[2].Crash()
		t.Must(os.RemoveAll(p.voters[2].Config.DataDir))
		joined := p.join(p.voters[2]) // the leader admits and promotes it, and removes its former self
		if p.identityKey(joined) == "" {
			t.Error("the chain lacks the keys of the new node")
		}

		forgetful := p.voters[1]
		cosignKey := func() string {
			known, _ := p.view().Node(forgetful.Process().NodeID())
			return known.CosignKey
		}
		before := cosignKey()
		forgetful.Stop()
		forgetful.ExpectDamage()
		t.Must(os.RemoveAll(filepath.Join(forgetful.Config.DataDir, "signed")))
		t.Start(forgetful)
		if !t.Within(time.Minute, func() bool { return cosignKey() != before }) {
			t.Error("the node that has lost its records has no new keys")
		}

		for _, err := range p.as(olga).List(t.Context(), client.ListQuery{Filter: chain.Filter{Kind: catalog.KindGovernanceEscalate}}) {
			t.Errorf("the cluster has asked for an approval (%v)", err)
		}
	})
}

// TestApprovalIsForOneAct tries an approval on other nodes, for other people, and twice.
func TestApprovalIsForOneAct(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 3, protectingAll(t))
		target := p.voters[1]
		rotate := func(k token, n *sim.Node) error { return p.as(k).RotateNodeKey(t.Context(), n.Process().NodeID()) }
		first := p.identityKey(target)

		request := p.waits(rotate(bert, target))
		if again := p.waits(rotate(bert, target)); again != request {
			t.Errorf("the repeated command has opened request %d beside %d", again, request)
		}
		p.shows(request, operations.NodeKeys, target.Process().NodeID())
		refuses(t, p.decide(bert, request, true), "own request")
		refuses(t, rotate(otto, target), "can't ask to rotate a node's keys")
		t.Must(p.decide(anna, request, true))
		p.waits(rotate(bert, p.voters[2]))
		rejected := p.waits(rotate(olga, target))
		if p.identityKey(target) != first {
			t.Fatal("the keys have changed before the requester repeated the command")
		}

		heal := t.Cut(target, p.voters[0], p.voters[2])
		refuses(t, rotate(bert, target), "not rotated")
		heal()
		t.Await(func() error { return rotate(bert, target) })
		second := p.identityKey(target)
		p.waits(rotate(bert, target))
		if second == first || p.identityKey(target) != second {
			t.Errorf("the keys are %q, %q and %q: want one change", first, second, p.identityKey(target))
		}

		t.Must(p.decide(anna, rejected, true)) // it is for keys that are gone
		rejected = p.waits(rotate(olga, target))
		t.Must(p.decide(anna, rejected, false))
		refuses(t, rotate(olga, target), "was rejected by anna")
	})
}

// shows checks that the approvers of a request see the arguments that the table lists, with some texts.
func (p *protected) shows(request uint64, name string, texts ...string) (arguments string) {
	p.t.Helper()
	_, call, err := p.as(anna).RequestedCall(p.t.Context(), request)
	p.t.Must(err)
	var members map[string]any
	p.t.Must(json.Unmarshal(call.Envelope.Payload, &members))
	if got, want := slices.Sorted(maps.Keys(members)), operations.Named(name).Arguments; !slices.Equal(got, want) {
		p.t.Errorf("%s has the arguments %q, but the table lists %q", name, got, want)
	}
	p.t.Must(lacking(string(call.Envelope.Payload), texts))
	return string(call.Envelope.Payload)
}

// TestSecretIsApprovedForItsMembers lets a node join between an approval and the rotation.
func TestSecretIsApprovedForItsMembers(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, protectingAll(t))
		c := p.as(olga)
		request := p.waits(p.rotateSecret(c))
		if shown := p.shows(request, operations.Secret, p.file.Secret.Fingerprint()); strings.Contains(shown, "exosecret") {
			t.Errorf("the request has a secret: %s", shown)
		}
		t.Must(p.decide(anna, request, true))

		standby := p.join(t.AddStandby(p.voters...))
		request = p.waits(p.rotateSecret(c))
		p.shows(request, operations.Secret, standby.Process().NodeID())
		t.Must(p.decide(anna, request, true))
		retired := p.file.Secret.Reveal()
		t.Must(p.rotateSecret(c))
		_, err := c.RotateSecret(t.Context(), retired, p.file.Secret.Reveal()) // as after a lost response
		t.Must(err)
		p.waits(p.rotateSecret(c))
	})
}

// TestFailedPromotionKeepsItsApproval promotes a standby that can't vote at first, since it signs no checkpoints.
func TestFailedPromotionKeepsItsApproval(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, protectingAll(t))
		standby := t.AddStandby(p.voters...)
		standby.Config.Checkpoints.Off = true
		standby.Config.Cluster = p.file
		t.Start(standby)
		c := as(t, olga, standby) // which forwards the call
		promote := func() error { return c.Promote(t.Context(), standby.Process().NodeID()) }
		t.Await(func() error { return lacking(fmt.Sprint(promote()), []string{"requires 1 approval"}) })
		request := p.waits(promote())
		p.shows(request, operations.Promotion, standby.Process().NodeID())
		t.Must(p.decide(anna, request, true))

		refuses(t, promote(), "can't become a voter yet")
		standby.Stop()
		standby.Config.Checkpoints.Off = false
		t.Start(standby)
		t.Await(promote)
		if s := p.state(); len(s.Permits())+len(s.Requests()) > 0 {
			t.Errorf("%d permits and %d requests are left", len(s.Permits()), len(s.Requests()))
		}
	})
}

// TestItemOfAnOlderPolicy begins with a policy as release 0.4.0 writes it.
func TestItemOfAnOlderPolicy(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		older := parsePolicy(t, plainPolicy+"protect: [{what: cluster.peer.keys, by: security}]")
		older.Kinds = nil
		p := startProtected(t, 1, older)
		c := p.as(olga)
		gaps := func() (texts []string) {
			_, answer, err := c.ClusterAnswer(t.Context())
			t.Must(err)
			for _, problem := range health.Judge([]health.Answer{{Status: answer}}).Problems {
				if problem.Code == health.CodePolicyGap {
					texts = append(texts, problem.Text)
				}
			}
			return texts
		}
		t.Must(lacking(fmt.Sprint(gaps()), []string{"cluster.peer.keys takes effect with the next amendment"}))
		if p.explain(operations.NodeKeys).Asks != nil {
			t.Error("the explanation claims an approval")
		}
		t.Must(c.RotateNodeKey(t.Context(), ""))

		older.ReadLogging = []string{"other"} // an older command sends no mark
		_, err := c.Amend(t.Context(), client.Amendment{ID: "next", Document: string(older.Encode()), From: 1, Reason: "any"})
		if api.CodeOf(err) == api.Escalated {
			err = p.decide(anna, p.waits(err), true)
		}
		t.Must(err)
		p.waits(c.RotateNodeKey(t.Context(), ""))
		if left := gaps(); left != nil {
			t.Errorf("the status still says %q", left)
		}
	})
}

// TestNoWayAroundAnOperationsGate tries an emergency, and events and calls that look like the node's.
func TestNoWayAroundAnOperationsGate(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, protectingAll(t))
		c := p.as(olga)
		for _, name := range operations.Selected(p.state().Policy()) {
			event := chain.Event{Workspace: operations.Workspace, Source: operations.Source, ID: name, Kind: name, Payload: []byte("{}")}
			_, _, err := c.DeclareEmergency(t.Context(), &event, client.Emergency{Reason: "a break-in"})
			refuses(t, err, gates.ErrNoEmergency.Error())
			_, err = c.Append(t.Context(), event)
			refuses(t, err, "only nodes record")
			_, err = c.Ask(t.Context(), api.Call{Workspace: operations.Workspace, Source: operations.Source, Kind: name, Arguments: []byte("{}")}, 0)
			refuses(t, err, "only nodes ask")
			_, err = c.Authorize(t.Context(), client.Action{Workspace: operations.Workspace, Source: operations.Source, Kind: name})
			refuses(t, err, "only nodes ask")
		}
	})
}

// TestDeniedPromotion compares the explanation, the check and the call under an override that denies.
func TestDeniedPromotion(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"alone":     "overrides: [{kind: cluster.promote, at_least: deny}]",
		"protected": "overrides: [{kind: cluster.promote, workspace: system, at_least: deny}]\nprotect: [{what: cluster.promote, if: \"name == 'n9'\"}]",
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *sim.T) {
				policy := parsePolicy(t, plainPolicy+text)
				p := startProtected(t, 1, policy)
				standby := p.join(t.AddStandby(p.voters...))
				refuses(t, p.as(olga).Promote(t.Context(), standby.Process().NodeID()), "the policy denies cluster.promote")
				if said := p.explain(operations.Promotion); said.Decision != chain.Deny.String() {
					t.Errorf("the explanation is %+v", said)
				}
				if alone := policyfile.Notes(policy)[0]; strings.Contains(alone, "promote") {
					t.Errorf("the check says that %s", alone)
				}
			})
		})
	}
}

func TestRepeatedOperationNamesAPendingVeto(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, protectingAll(t))
		rotate := func() error { return p.as(olga).RotateNodeKey(t.Context(), "") }
		request := p.waits(rotate())
		_, _, err := p.as(cora).Veto(t.Context(), request, "not now")
		if api.CodeOf(err) != api.Escalated {
			t.Must(err)
		}
		t.Must(p.decide(anna, request, true))
		err = rotate()
		refuses(t, err, "a veto is pending")
		t.Must(lacking(api.AsError(err).Hint, []string{"if the veto fails"}))
	})
}

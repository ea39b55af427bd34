package fsm_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// governs returns the next events with which principals govern a chain, if any: an approval, the
// event of a granted request, an amendment, or a change of roles or suspensions.
func (h *history) governs(t *rapid.T, r *replica) []fsm.Proposal {
	v := r.View()
	state := v.Gates()
	switch rapid.IntRange(0, 7).Draw(t, "governs") {
	case 0:
		policy := *state.Policy()
		policy.Overrides = []gates.Override{rapid.SampledFrom([]gates.Override{
			{Gate: catalog.GateGovernanceAmend, AtLeast: chain.Escalate}, {Kind: "agent.exit", AtLeast: chain.Warn}, {Kind: "tool.execute", AtLeast: chain.Escalate},
		}).Draw(t, "override")}
		who := rapid.SampledFrom([]string{"lena", "luis"}).Draw(t, "amends")
		return h.does(v, who, catalog.KindGovernanceAmend, gates.AmendSubject(state.PolicyRevision()), state.AmendPayload(&policy, "r"))
	case 1:
		role, of := gates.Approver, rapid.SampledFrom([]string{"anna", "abel", "nina"}).Draw(t, "of")
		if rapid.Bool().Draw(t, "revoked") {
			return h.does(v, "olga", catalog.KindAuthRevoke, gates.RoleSubject(role, of), catalog.AuthRevoke{Principal: of, Role: string(role), RevokedBy: "olga"})
		}
		return h.does(v, "olga", catalog.KindAuthGrant, gates.RoleSubject(role, of), catalog.AuthGrant{Principal: of, Role: string(role), GrantedBy: "olga"})
	case 2:
		of := rapid.SampledFrom([]string{"sven", "anna", "luis"}).Draw(t, "of")
		if rapid.Bool().Draw(t, "restored") {
			return h.does(v, "jane", catalog.KindAuthRestore, of, catalog.AuthRestore{Principal: of, Judge: "jane"})
		}
		return h.does(v, "jane", catalog.KindAuthSuspend, of, catalog.AuthSuspend{Principal: of, Until: h.stamp + 1e15})
	case 3:
		return nil
	}
	open := state.Requests()
	if len(open) == 0 {
		return nil
	}
	q := rapid.SampledFrom(open).Draw(t, "request")
	if state.Granted(q.Sequence) == nil {
		return []fsm.Proposal{h.granted(r, q.Sequence)}
	}
	who := rapid.SampledFrom(deciders).Draw(t, "approves")
	branch, err := state.BranchFor(q, who)
	if err != nil {
		return nil
	}
	return []fsm.Proposal{h.approveAs(v, q.Sequence, who, branch)}
}

// does returns an event that a principal submits to workspace system.
func (h *history) does(v *fsm.View, who, kind, subject string, payload any) []fsm.Proposal {
	b, err := json.Marshal(payload)
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	p := h.event(fmt.Sprint("act-", h.index), string(b))
	p.Workspace, p.Source, p.Kind, p.Subject, p.Principal = "system", "exonode:test", kind, subject, who
	h.judge(v, &p)
	return []fsm.Proposal{p}
}

// TestStoriesGovern checks that the stories of tell cover all governance events that must have the
// same effect on every replica.
func TestStoriesGovern(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestAllChainsAreIdentical covers the stories")
	}
	lacks := make(map[uint64]map[string]bool) // by rules version
	for _, rules := range []uint64{gates.FirstRules, gates.ArchiveRules} {
		lacks[rules] = map[string]bool{
			catalog.KindGovernanceApprove: true, catalog.KindGovernanceAmend: true, catalog.KindAuthGrant: true, catalog.KindAuthRevoke: true, catalog.KindAuthRestore: true,
			"a suspension by a judge": true, "a suspension by a rule": true, "an approved event": true, "an approved amendment": true,
			catalog.KindChainRedact: true,
		}
	}
	stories := rapid.Custom(tell)
	for seed := 0; len(lacks) > 0 && seed < 1000; seed++ {
		r := stories.Example(seed).leader
		missing := lacks[r.View().Rules()]
		for seq := range r.store.Meta().Head.Size {
			h := r.header(seq)
			approved := h.Verdict != nil && h.Verdict.Request != 0
			switch {
			case h.Kind == catalog.KindAuthSuspend && h.Principal == "cluster":
				delete(missing, "a suspension by a rule")
			case h.Kind == catalog.KindAuthSuspend:
				delete(missing, "a suspension by a judge")
			case h.Workspace == "app" && approved:
				delete(missing, "an approved event")
			case h.Kind == catalog.KindGovernanceAmend && approved:
				delete(missing, "an approved amendment")
			}
			delete(missing, h.Kind)
		}
		if len(missing) == 0 {
			delete(lacks, r.View().Rules())
		}
	}
	for rules, missing := range lacks {
		t.Errorf("no story under rules version %d has %v", rules, missing)
	}
}

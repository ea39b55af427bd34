package sim

import (
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// signs approves a request as who, with a key and a message of the test's choice.
func (c *court) signs(at *life, who string, request uint64, key, message string) error {
	r, _ := c.request(at, request)
	branch := r.Branch(who)
	_, _, err := at.node.Decide(c.ctx, as(who), nodeapi.Decision{
		Request: request, Approve: true, Branch: branch, KeyID: gates.KeyID(publicOf(key)), Signature: ed25519.Sign(keyOf(key), []byte(message)),
		Message: message,
	})
	return err
}

// changes submits an event that changes roles, tokens, keys or the like, as who.
func (c *court) changes(at *life, who string, payload any) error {
	_, err := at.node.Seal(c.ctx, as(who), nodeapi.Act{Payload: payload})
	return err
}

func (c *court) grants(at *life, by, to string, role gates.Role, scope string) error {
	return c.changes(at, by, catalog.AuthGrant{Principal: to, Role: string(role), Scope: scope, GrantedBy: by})
}

// TestRefusedOnRecord checks that refused callers are told why, and that the chain records each
// refusal under the caller's name.
func TestRefusedOnRecord(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestEveryGate covers the gates")
	}
	policy := testPolicy(t, gates.Approval{Needs: gates.Needs{Count: 2, Roles: []gates.Role{gates.Approver}, TTL: 10 * time.Minute}})
	policy.Separation = gates.StaticSeparation
	inCourt(t, policy, func(t *testing.T, c *court) {
		at := c.follower()
		id, secret := tokenOf("omar")
		hash := gates.TokenHash(id, secret)
		for _, err := range []error{
			c.changes(at, "olga", catalog.AuthTokenIssue{TokenID: id, AgentID: "omar", CredentialName: "his", TokenHash: hex.EncodeToString(hash[:])}),
			c.grants(at, "olga", "sven", gates.Approver, ""),
			c.grants(at, "olga", "omar", gates.Operator, "workspace=app"),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		one, two := c.open(at, asked("one")), c.open(at, asked("two"))
		r, _ := c.request(at, one)
		message := r.ApproveMessage
		other, _ := c.request(at, two)
		c.approve(at, "abel", one)
		withdrawn := c.open(at, asked("withdrawn"))
		if _, err := at.node.Withdraw(c.ctx, as("sven"), withdrawn, "r"); err != nil {
			t.Fatal(err)
		}
		emergency := func(kind string) error {
			_, _, err := at.node.DeclareEmergency(c.ctx, as("olga"), nodeapi.Emergency{
				Event: chain.Event{Workspace: "app", Source: "test", ID: kind, Kind: kind}, Reason: "r", Review: time.Hour,
			})
			return err
		}
		approves := func(who string, request uint64) error {
			_, _, err := at.node.Decide(c.ctx, as(who), nodeapi.Decision{Request: request, Approve: true})
			return err
		}
		for _, test := range []struct {
			name, by string
			err      error
			want     string
		}{
			{"forged", "anna", func() error {
				branch := r.Branch("anna")
				_, _, err := at.node.Decide(c.ctx, as("anna"), nodeapi.Decision{
					Request: one, Approve: true, Branch: branch, KeyID: gates.KeyID(publicOf("anna")), Signature: make([]byte, ed25519.SignatureSize), Message: message,
				})
				return err
			}(), "the signature does not match"},
			{"by who asked", "sven", c.signs(at, "sven", one, "sven", message), "requesters cannot approve"},
			{"replayed for another request", "anna", c.signs(at, "anna", one, "anna", other.ApproveMessage), fmt.Sprintf(`the signature is for "request %d `, two)},
			{"of another chain", "anna", c.signs(at, "anna", one, "anna", strings.Replace(message, "chain ", "chain f", 1)), `the signature is for "chain f`},
			{"of another epoch", "anna", c.signs(at, "anna", one, "anna", strings.Replace(message, "epoch 0", "epoch 1", 1)), `the signature is for "epoch 1", want "epoch 0"`},
			{"twice", "abel", c.signs(at, "abel", one, "abel", message), "has already approved"},
			{"with another's key", "anna", c.signs(at, "anna", one, "abel", message), `"anna" has no key`},
			{"another's key as one's own", "anna", c.changes(at, "anna", catalog.AuthKeyRegister{
				Principal: "anna", KeyID: gates.KeyID(publicOf("abel")), PublicKey: fmt.Sprintf("%x", publicOf("abel")), Proof: hex.EncodeToString(make([]byte, 64)),
			}), "the key is already registered"},
			{"once it was withdrawn", "anna", approves("anna", withdrawn), fmt.Sprintf("request %d was withdrawn by sven: r", withdrawn)},
			{"what there never was", "anna", approves("anna", 1<<40), fmt.Sprintf("no pending request %d", 1<<40)},
			{"while suspended", "anna", func() error {
				scope := catalog.AuthSuspend{Principal: "anna", Scope: ""}
				if err := c.changes(at, "jane", scope); err != nil {
					return err
				}
				return c.signs(at, "anna", one, "anna", message)
			}(), "suspended"},
			{"after an amendment", "abel", func() error {
				next := policy
				next.Norm--
				if _, err := at.node.Amend(c.ctx, as("lena"), nodeapi.Amendment{ID: "a", Document: next.Encode(), From: 1, Reason: "r"}); err != nil {
					return err
				}
				return c.signs(at, "abel", two, "abel", other.ApproveMessage)
			}(), "the policy has changed"},
			{"beyond one's scope", "omar", c.grants(at, "omar", "abel", gates.Reader, "workspace=other"), "omar is not an operator for scope"},
			{"a judge who is a legislator", "olga", c.grants(at, "olga", "lena", gates.Judge, ""), "the policy separates the branches"},
			{"emergency for an amendment", "olga", emergency(catalog.KindGovernanceAmend), "no emergency can be declared for a kind that governs the chain: governance.amend"},
			{"emergency for a grant", "olga", emergency(catalog.KindAuthGrant), "no emergency can be declared for a kind that governs the chain: auth.grant"},
			{"emergency for a redaction", "olga", emergency(catalog.KindChainRedact), "no emergency can be declared for a kind that governs the chain: chain.redact"},
			{"a redaction by a submitter", "sven", c.changes(at, "sven", catalog.ChainRedact{TargetSeq: 3, Reason: "r", Method: "delete"}), "sven needs an unrestricted role: one of [operator]"},
			{"what nodes alone say", "abel", c.changes(at, "abel", catalog.MeshDisconnect{NodeID: "n"}), "abel cannot submit mesh.disconnect"},
			{"into workspace system", "sven", c.submit(at, chain.Event{Workspace: "system", Source: "test", ID: "s", Kind: "tool.register", Payload: []byte(`{"tool_name":"t"}`)})[0].Err,
				"reserved for the cluster"},
			{"a redaction of what is held", "olga", func() error {
				ack := c.submit(at, chain.Event{Workspace: "app", Source: "test", ID: "held", Kind: "agent.exit", Payload: []byte(`{"agent_id":"a","pid":1,"exit_code":0}`)})[0]
				if _, err := at.node.AddHold(c.ctx, as("jane"), catalog.ChainHold{HoldID: "case", Workspace: "app", Reason: "r"}); ack.Err != nil || err != nil {
					t.Fatal(ack.Err, err)
				}
				_, err := at.node.Redact(c.ctx, as("olga"), []uint64{ack.Sequence}, "r")
				return err
			}(), "hold"},
			{"a hold by a submitter", "sven", func() error {
				_, err := at.node.AddHold(c.ctx, as("sven"), catalog.ChainHold{HoldID: "mine", Workspace: "app", Reason: "r"})
				return err
			}(), "sven needs an unrestricted role: one of [operator judge]"},
			{"the end of a hold, by an operator", "olga", func() error {
				_, err := at.node.ReleaseHold(c.ctx, as("olga"), "case", "r")
				return err
			}(), "olga needs an unrestricted role: one of [judge]"},
			{"the end of no hold", "jane", func() error {
				_, err := at.node.ReleaseHold(c.ctx, as("jane"), "other", "r")
				return err
			}(), `no active hold "other"`},
			{"a kind by a judge", "jane", func() error {
				_, err := at.node.RegisterKind(c.ctx, as("jane"), "my.kind", "", []byte(`{"type":"object"}`))
				return err
			}(), "jane needs an unrestricted role: one of [operator]"},
			{"when its time is over", "abel", func() error { // no checkpoint proves it yet
				r, _ := c.request(at, two)
				time.Sleep(time.Until(time.Unix(0, r.ExpiresUnixNano)))
				return approves("abel", two)
			}(), "the deadline was"},
			{"once it has expired", "abel", func() error {
				c.within(time.Hour, func() bool {
					_, waits := c.request(at, two)
					return !waits
				})
				return approves("abel", two)
			}(), fmt.Sprintf("request %d has expired", two)},
		} {
			if test.err == nil || !strings.Contains(test.err.Error(), test.want) {
				t.Errorf("%s: %v, want %q", test.name, test.err, test.want)
				continue
			}
			if !c.within(time.Minute, func() bool { return c.recorded(at, test.by, test.want) }) {
				t.Errorf("%s: it is not on record", test.name)
			}
		}
	})
}

// TestAskedForWhatNobodyDoesAlone checks that an operator can't revoke the role of the only other
// operator alone. If the policy requires approval, the operator can request it.
func TestAskedForWhatNobodyDoesAlone(t *testing.T) {
	policy := testPolicy(t, gates.Approval{Needs: gates.Needs{Count: 1, Roles: []gates.Role{gates.Approver}, TTL: 10 * time.Minute}})
	policy.Overrides = []gates.Override{{Kind: catalog.KindAuthRevoke, AtLeast: chain.Escalate}}
	inCourt(t, policy, func(t *testing.T, c *court) {
		at := c.follower()
		id, secret := tokenOf("omar")
		hash := gates.TokenHash(id, secret)
		for _, err := range []error{
			c.grants(at, "olga", "omar", gates.Operator, ""),
			c.changes(at, "olga", catalog.AuthTokenIssue{TokenID: id, AgentID: "omar", CredentialName: "his", TokenHash: hex.EncodeToString(hash[:])}),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		revokes := func(role gates.Role, from string) error {
			return c.changes(at, "olga", catalog.AuthRevoke{Principal: from, Role: string(role), RevokedBy: "olga"})
		}
		err := revokes(gates.Operator, "omar")
		if api.CodeOf(err) != api.Escalated {
			t.Fatal(err)
		}
		c.approve(at, "abel", api.AsError(err).Sequence)
		all := at.node.View().Gates().Grants()
		if slices.ContainsFunc(all, func(g gates.Grant) bool { return g.Principal == "omar" }) {
			t.Errorf("omar has the role still: %v", all)
		}
		// A change that no approval would allow is refused without a request.
		if err := revokes(gates.Judge, "jane"); api.CodeOf(err) != api.Precondition {
			t.Errorf("the role of the only judge: %v", err)
		}
	})
}

// TestLastHolderAfterApproval checks that an approved revocation is denied if the other holder has
// lost the role since the request.
func TestLastHolderAfterApproval(t *testing.T) {
	policy := testPolicy(t, gates.Approval{Needs: gates.Needs{Count: 1, Roles: []gates.Role{gates.Approver, gates.Judge}, TTL: 10 * time.Minute}})
	policy.Overrides = []gates.Override{{Kind: catalog.KindAuthRevoke, AtLeast: chain.Escalate}}
	inCourt(t, policy, func(t *testing.T, c *court) {
		at := c.follower()
		var requests []uint64
		for _, who := range []string{"abel", "anna"} {
			err := c.changes(at, "olga", catalog.AuthRevoke{Principal: who, Role: "approver", RevokedBy: "olga"})
			if api.CodeOf(err) != api.Escalated {
				t.Fatal(err)
			}
			requests = append(requests, api.AsError(err).Sequence)
		}
		for _, request := range requests {
			c.approve(at, "jane", request)
		}
		grants := make(map[string]int)
		for _, g := range at.node.View().Gates().Grants() {
			grants[g.Principal]++
		}
		if grants["abel"] != 0 || grants["anna"] != 1 {
			t.Errorf("grants by principal: %v; want only anna to be an approver", grants)
		}
	})
}

// recorded reports whether the chain records that a principal was refused for a reason.
func (c *court) recorded(at *life, who, reason string) bool {
	head, err := at.node.Head(c.ctx)
	must(err)
	for rec, err := range at.node.Scan(c.ctx, chain.Filter{Kind: catalog.KindAuthDecision}, 0, head.Size, false) {
		must(err)
		e, err := rec.Decode()
		must(err)
		var d catalog.AuthDecision
		must(json.Unmarshal(e.Envelope.Payload, &d))
		if d.Principal == who && !d.Allowed && strings.Contains(d.Reason, reason) {
			return true
		}
	}
	return false
}

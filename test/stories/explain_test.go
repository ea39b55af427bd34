package stories

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/explain"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/test/sim"
)

// explain returns what `exonode policy explain` says about a name if olga asks.
func (p *protected) explain(name string) explain.Case {
	p.t.Helper()
	e := gates.Event{Workspace: explain.WorkspaceOf(name), Kind: name, Principal: "olga", Time: time.Now().UnixNano()}
	cases := explain.Kind(p.state(), e, api.DefaultWorkspace)
	return cases[slices.IndexFunc(cases, func(c explain.Case) bool { return c.When == "" || c.When == "otherwise" })]
}

// unserved has the operations that a story's nodes don't serve. None of them has a name that a policy could protect.
var unserved = []string{"sign in", "have another log's checkpoint cosigned", "inject faults"}

// TestExplainMatchesEveryOperation performs each operation of the table, and compares that with its explanation.
func TestExplainMatchesEveryOperation(t *testing.T) {
	for name, policy := range map[string]func(*sim.T) *gates.Policy{
		"everything": protectingAll,
		"wildcards": func(t *sim.T) *gates.Policy {
			return parsePolicy(t, plainPolicy+"protect: [{what: '*'}, {what: 'cluster.*'}]")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Test(t, func(t *sim.T) {
				w := &walk{protected: startProtected(t, 1, policy(t)), protectsAll: name == "everything"}
				w.c = w.as(olga)
				w.clusterOperations()
				w.recordOperations()
				w.peopleOperations()
				w.policyOperations()
				for _, o := range operations.All() {
					if slices.Contains(w.done, o.Action) == slices.Contains(unserved, o.Action) {
						t.Errorf("the test must either %s, or list that as unserved", o.Action)
					}
				}
			})
		})
	}
}

// walk goes through the table of operations.
type walk struct {
	*protected
	protectsAll bool
	c           *client.Client
	done        []string
}

// try performs an operation, with its approvals, and compares what happens with the explanation.
func (w *walk) try(action string, call func() error) {
	t := w.t
	t.Helper()
	o := operations.All()[slices.IndexFunc(operations.All(), func(o operations.Operation) bool { return o.Action == action })]
	w.done = append(w.done, action)
	var said explain.Case
	if o.Name != "" || o.Way == operations.Events {
		said = w.explain(cmp.Or(o.Name, "app.step"))
	}
	if w.protectsAll && (said.Asks == nil) != (o.Way == operations.Immediate) {
		t.Errorf("%s: the table says %s, but the explanation is %+v", action, o.Way, said)
	}
	size := w.view().Head().Size
	err := call()
	opened := slices.IndexFunc(w.state().Requests(), func(r *gates.Request) bool { return r.Sequence >= size })
	if said.Asks == nil || opened < 0 {
		if err != nil || opened >= 0 || said.Asks != nil {
			t.Errorf("%s: the explanation is %+v, but the call returns %v, and has opened a request: %t", action, said, err, opened >= 0)
		}
		return
	}
	r := w.state().Requests()[opened]
	needs := w.state().NeedsOf(r.Gate, gates.Event{Workspace: r.Workspace, Kind: r.Kind, Subject: r.Subject, Principal: r.Actor})
	for need := range strings.SplitSeq(needs.Describe(), ", and ") {
		t.Must(lacking(fmt.Sprint(said.Asks), []string{need}))
	}
	w.approve(r.Sequence)
	if o.Way == operations.Guarded || o.Way == operations.Events {
		t.Must(call())
	}
}

// approve gives a request all its approvals.
func (w *walk) approve(request uint64) {
	w.t.Helper()
	for _, k := range []token{anna, bert, cora} {
		if r, pending := w.state().Request(request); pending && w.state().Missing(&r).Approvals > 0 {
			w.t.Must(w.decide(k, request, true))
		}
	}
}

func only[T any](_ T, err error) error { return err }

func (w *walk) clusterOperations() {
	t := w.t
	ctx := t.Context()
	first := w.voters[0]
	first.Stop()
	t.Within(gates.MaxTimeGap+time.Hour, func() bool { return false })
	t.Start(first)
	t.Await(func() error {
		if _, paused := w.state().Jump(); !paused {
			return fmt.Errorf("expiry isn't paused")
		}
		return nil
	})
	w.try("resume expiry", func() error { return only(w.c.ResumeExpiry(ctx, "the cluster was off")) })
	w.try("rotate a node's keys", func() error { return w.c.RotateNodeKey(ctx, "") })
	w.try("rotate the cluster's secret", func() error { return w.rotateSecret(w.c) })
	w.try("rotate the log's key", func() error { return only(w.c.RotateLogKey(ctx)) })
	standby := w.join(t.AddStandby(first))
	id := standby.Process().NodeID()
	w.try("promote a standby", func() error { return w.c.Promote(ctx, id) })
	w.try("scrub a node's files, or refill the archive", func() error { return only(w.c.Scrub(ctx, "")) })
	w.try("profile a node, or set its log level", func() error { return w.c.SetLogLevel(ctx, "", "info") })
	w.try("report a backup", func() error { return w.c.ReportBackup(ctx) })
	w.try("transfer leadership", func() error { return w.c.Transfer(ctx, id) })
	t.AwaitWhole()
	w.try("remove a node", func() error { return w.c.Remove(ctx, id) })
	refuses(t, standby.Ended(), "removed")
}

func stepEvent() chain.Event {
	return chain.Event{Source: "story", ID: rand.Text(), Kind: "app.step", ContentType: "application/json", Payload: []byte(`{"n":1}`)}
}

func (w *walk) recordOperations() {
	ctx := w.t.Context()
	var acks [2]client.Ack
	for i := range acks {
		event := stepEvent()
		w.try("submit an event", func() (err error) {
			acks[i], err = w.c.Append(ctx, event)
			return err
		})
	}
	var permit api.CallPermit
	w.try("ask for a permit", func() (err error) {
		permit, err = w.c.Ask(ctx, api.Call{Source: "story", Kind: "app.step", Arguments: []byte("{}")}, 0)
		return err
	})
	w.try("report a call's outcome", func() error { return only(w.c.Tell(ctx, permit.Permit, api.CallReport{Outcome: api.Succeeded})) })
	w.try("place a legal hold", func() error {
		_, _, err := w.c.AddHold(ctx, client.Hold{ID: "first", Workspace: "other", Reason: "a case"})
		return err
	})
	w.try("place a legal hold", func() error {
		return only(w.c.PlaceHold(ctx, client.HoldRequest{ID: "second", Reason: "a case", Selection: map[string]string{"workspace": "other"}}))
	})
	w.try("release a legal hold", func() error { return only(w.c.ReleaseHold(ctx, "first", "closed")) })
	const erase = "erase payloads or record their loss"
	w.try(erase, func() error { return only(w.c.Redact(ctx, "on request", acks[0].Sequence)) })
	w.try(erase, func() error {
		return only(w.c.Erase(ctx, api.ErasureRequest{Sequences: []uint64{acks[1].Sequence}, Reason: "on request"}))
	})
	w.try("register a kind", func() error { return only(w.c.RegisterKind(ctx, "shop.sale", "", "")) })
	w.try("retire a kind", func() error { return only(w.c.RetireKind(ctx, "shop.sale", "unused")) })
	var review string
	w.try("declare an emergency", func() (err error) {
		_, review, err = w.as(anna).DeclareEmergency(ctx, new(stepEvent()), client.Emergency{Reason: "an outage"})
		return err
	})
	w.try("close a review", func() error { return only(w.c.CloseReview(ctx, review, "justified", "it was urgent")) })
}

func (w *walk) peopleOperations() {
	ctx := w.t.Context()
	w.try("grant a role", func() error { return only(w.c.Grant(ctx, "rita", "reader", "")) })
	w.try("issue a token", func() error {
		return only(w.c.IssueToken(ctx, client.NewToken{ID: string(rita), Principal: "rita", Hash: rita.hash()}))
	})
	key := keyOf("rita")
	public := [32]byte(key.Public().(ed25519.PublicKey))
	id := gates.KeyID(public)
	w.try("register a signing key", func() error {
		proof := ed25519.Sign(key, gates.KeyMessage(w.file.Genesis.ChainID.String(), "rita", public, id))
		return only(w.as(rita).RegisterKey(ctx, client.NewKey{Principal: "rita", ID: id, Public: public[:], Proof: proof}))
	})
	w.try("revoke a signing key", func() error { return only(w.c.RevokeKey(ctx, "rita", id, "stolen")) })
	w.try("suspend a principal", func() error { return only(w.c.Suspend(ctx, "rita", "", time.Now().Add(time.Hour))) })
	w.try("lift a suspension", func() error { return only(w.c.Restore(ctx, "rita", "")) })
	w.try("revoke a token", func() error { return only(w.c.RevokeToken(ctx, string(rita))) })
	w.try("revoke a role", func() error { return only(w.c.Revoke(ctx, "rita", "reader", "")) })
}

func (w *walk) policyOperations() {
	ctx := w.t.Context()
	ask := func(k token) uint64 { return w.waits(only(w.as(k).Append(ctx, stepEvent()))) }
	request := ask(olga)
	w.try("withdraw a request", func() error { return only(w.c.Withdraw(ctx, request, "a mistake")) })
	request = ask(olga)
	w.try("approve or reject a request", func() error { return w.decide(anna, request, true) })
	request = ask(cora)
	w.try("veto a request", func() error {
		_, _, err := w.c.Veto(ctx, request, "harmful")
		return err
	})
	for _, action := range []string{"amend the policy", "supersede the policy"} {
		next := *w.state().Policy()
		next.ReadLogging = []string{action[:5]}
		amendment := client.Amendment{ID: action[:5], Document: string(next.Encode()), From: w.state().PolicyRevision(), Reason: "needed"}
		amendment.Supersede = action == "supersede the policy"
		w.try(action, func() error { return only(w.c.Amend(ctx, amendment)) })
	}
}

package guarded_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// author is the principal of all entries of a guardedtest.Node.
const author = "local"

// caller is an Access whose principal and rights a test chooses.
type caller struct {
	*guardedtest.Access
	name   string
	rights gates.State
}

func (c caller) Caller(context.Context) nodeapi.Caller { return nodeapi.Caller{Principal: c.name} }
func (c caller) Rights() visibility.Rights             { return c.rights }

// callerWith returns a caller who has one role. Jane is a judge.
func callerWith(name string, role gates.Role, scope gates.Scope) caller {
	grants := []gates.Grant{{Principal: name, Role: role, Scope: scope}, {Principal: "jane", Role: gates.Judge}}
	return caller{new(guardedtest.Access), name, gates.Sketch(new(gates.Policy), catalog.Set{}, grants)}
}

func (c caller) suspendedFrom(t *testing.T, workspace string) caller {
	t.Helper()
	payload, err := json.Marshal(catalog.AuthSuspend{Principal: c.name, Scope: "workspace=" + workspace})
	if err == nil {
		c.rights, err = c.rights.Fold(gates.Fact{Workspace: catalog.SystemWorkspace, Kind: catalog.KindAuthSuspend, Principal: "jane", Payload: payload})
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// reads reports whether a caller gets an entry, and checks that a scan agrees.
func (c caller) reads(t *testing.T, node guarded.Node, seq uint64) bool {
	t.Helper()
	reader := guarded.NewReader(node, c, nil)
	_, err := reader.Record(t.Context(), seq)
	if err != nil && api.CodeOf(err) != api.Unauthorized {
		t.Fatal(err)
	}
	listed, scanErr := sequencesOf(reader.Scan(t.Context(), chain.Filter{}, seq, seq+1, false))
	if scanErr != nil || slices.Contains(listed, seq) != (err == nil) {
		t.Errorf("%s, entry %d: a read returns %v, but a scan %v, %v", c.name, seq, err, listed, scanErr)
	}
	return err == nil
}

// reject has the author reject a request, and returns the entry of that.
func reject(node *guardedtest.Node, request uint64) uint64 {
	state := node.View().Gates()
	r, _ := state.Request(request)
	return node.Act(catalog.GovernanceReject{
		RequestID: fmt.Sprint(request), RequestSeq: int64(request), RequestHash: fmt.Sprintf("%x", r.Hash), Digest: r.Digest,
		PolicyHash: fmt.Sprintf("%x", state.PolicyHash()), Approver: author, Decision: gates.Reject, ExpiresAt: r.Expires, Reason: "checked",
	})
}

// TestEndedRequestIsHiddenFromGovernors checks that they keep a request's payload only if they have decided it.
func TestEndedRequestIsHiddenFromGovernors(t *testing.T) {
	node := guardedtest.NewNode(t)
	pending := node.Append("clinic", guardedtest.Protected, `{}`)
	rejected := node.Append("clinic", guardedtest.Protected, `{}`)
	withdrawn := node.Append("clinic", guardedtest.Protected, `{}`)
	reject(node, rejected)
	node.Act(catalog.GovernanceWithdraw{RequestID: fmt.Sprint(withdrawn), RequestSeq: int64(withdrawn), Reason: "r"})
	for _, test := range []struct {
		caller caller
		want   []uint64
	}{
		{callerWith("olga", gates.Operator, gates.Scope{}), []uint64{pending}},
		{callerWith(author, gates.Approver, gates.Scope{}), []uint64{pending, rejected}},
		{callerWith("carl", gates.Reader, gates.Scope{Workspace: "clinic"}), []uint64{pending, rejected, withdrawn}},
		{callerWith("sam", gates.Reader, gates.Scope{Workspace: "shop"}), nil},
	} {
		got := slices.DeleteFunc([]uint64{pending, rejected, withdrawn}, func(seq uint64) bool { return !test.caller.reads(t, node, seq) })
		if !slices.Equal(got, test.want) {
			t.Errorf("%s reads the requests %v, want %v", test.caller.name, got, test.want)
		}
	}
}

// TestSuspensionHidesActsAboutItsWorkspace has entries of workspace system that tell about another workspace.
func TestSuspensionHidesActsAboutItsWorkspace(t *testing.T) {
	node := guardedtest.NewNode(t)
	request := node.Append("clinic", guardedtest.Protected, `{}`)
	builder := ledgertest.NewBuilder(1) // the node's own entries have no subject, by which an approval names its request
	builder.Head = node.View().Head()
	approval := builder.Seal(&chain.Event{
		Workspace: catalog.SystemWorkspace, Source: "test", ID: "approval", Kind: catalog.KindGovernanceApprove, Subject: fmt.Sprint(request),
		Payload: []byte(`{}`), ContentType: "application/json",
	})
	acts := map[string]uint64{
		"request":   request,
		"rejection": reject(node, node.Append("clinic", guardedtest.Protected, `{}`)),
		"hold":      node.Act(catalog.ChainHold{HoldID: "lawsuit", Workspace: "clinic", Reason: "r"}),
	}
	for workspace, want := range map[string]bool{"clinic": false, "shop": true} {
		auditor := callerWith("ada", gates.Auditor, gates.Scope{}).suspendedFrom(t, workspace)
		for name, seq := range acts {
			if got := auditor.reads(t, node, seq); got != want {
				t.Errorf("suspended from the %s, an auditor reads the clinic's %s: %t", workspace, name, got)
			}
		}
		reader := guarded.NewReader(node, auditor, nil)
		if got, err := reader.SeesRecord(t.Context(), reader.Visibility(t.Context()), &approval.Record); err != nil || got != want {
			t.Errorf("suspended from the %s, an auditor sees the clinic's approval: %t, %v", workspace, got, err)
		}
	}
}

// endedNode reports that a request has ended.
type endedNode struct {
	*guardedtest.Node
	request gates.Request
}

func (n endedNode) Ended(context.Context, uint64) (gates.Request, string, error) {
	return n.request, "was rejected", nil
}

// TestEndOfARequestIsForThoseWhoSawIt checks that others can't tell the request from a missing one.
func TestEndOfARequestIsForThoseWhoSawIt(t *testing.T) {
	node := guardedtest.NewNode(t)
	seq := node.Append("clinic", guardedtest.Protected, `{}`)
	request, _ := node.View().Gates().Request(seq)
	request.Actor = "sven"
	reject(node, seq)
	clinic := gates.Scope{Workspace: "clinic"}
	for name, want := range map[string]bool{"sven": true, author: true, "abel": false} {
		reader := guarded.NewReader(endedNode{node, request}, callerWith(name, gates.Approver, clinic), nil)
		if _, how, err := reader.Ended(t.Context(), seq); (err == nil) != want || (how != "") != want {
			t.Errorf("%s gets %q, %v", name, how, err)
		}
	}
}

func TestLookupFindsOnlyVisibleEvents(t *testing.T) {
	node := guardedtest.NewNode(t)
	reader := guarded.NewReader(node, callerWith("sam", gates.Reader, gates.Scope{Workspace: "shop", Kind: "order"}), nil)
	keyOf := func(seq uint64) chain.Key {
		r, err := node.Record(t.Context(), seq)
		if err != nil {
			t.Fatal(err)
		}
		h, err := chain.DecodeHeader(r.Header)
		if err != nil {
			t.Fatal(err)
		}
		return h.Key()
	}
	order := node.Append("shop", "order.placed", `{}`)
	if found, err := reader.Lookup(t.Context(), keyOf(order)); err != nil || found.Sequence != order {
		t.Errorf("a visible event: got %+v, %v", found, err)
	}
	_, hidden := reader.Lookup(t.Context(), keyOf(node.Append("shop", "salary.paid", `{}`)))
	_, missing := reader.Lookup(t.Context(), chain.Key{Workspace: "shop", Source: "test", ID: "unused"})
	if api.CodeOf(hidden) != api.Unauthorized || fmt.Sprint(hidden) != fmt.Sprint(missing) {
		t.Errorf("a hidden event gets %v, and an unused ID %v; want the same refusal", hidden, missing)
	}
}

// TestPublicRootGivesNoOtherEntry matters because PublicRoot checks no rights.
func TestPublicRootGivesNoOtherEntry(t *testing.T) {
	node, _, clinic := shopAndClinic(t)
	reader := guardedtest.With("shop", gates.Reader).Reader(node)
	for seq := range clinic + 1 {
		if r, err := reader.PublicRoot(t.Context(), seq); err == nil || r.Header != nil {
			t.Errorf("entry %d passes for a tally", seq)
		}
	}
}

// TestReasonGuessesNoHiddenName checks that the warning about a reason doesn't confirm a guess about a hidden entry.
func TestReasonGuessesNoHiddenName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // so that the comparison can't run out of time
		node := guardedtest.NewNode(t)
		for _, kind := range []string{"visit.ended", guardedtest.Protected} {
			entry := slices.Values([]uint64{node.Append("clinic", kind, `{"name":"Annabel Lee"}`)})
			for workspace, want := range map[string]bool{"clinic": true, "shop": false} {
				reader := guardedtest.With(workspace, gates.Reader).Reader(node)
				if got := reader.RepeatsName(t.Context(), "letter of Annabel Lee", entry); got != want {
					t.Errorf("%s: the %s's reader is warned: %t", kind, workspace, got)
				}
				if reader.RepeatsName(t.Context(), "ticket 7", entry) {
					t.Errorf("%s: the %s's reader is warned of a ticket", kind, workspace)
				}
			}
		}
	})
}

// TestUseOfAPermitIsSeenWithThePermit has entries that name their operation only through the permit that they cite.
func TestUseOfAPermitIsSeenWithThePermit(t *testing.T) {
	node := newBuiltNode(t)
	const operation = `{"workspace":"clinic","source":"agent","kind":"tool.execute"}`
	entries := make(map[string]uint64)
	for _, kind := range []string{catalog.KindGovernancePermit, catalog.KindGovernanceWarn} {
		permit := node.act(kind, operation)
		entries[kind] = permit
		entries["start of "+kind] = node.act(catalog.KindGovernanceStart, `{}`, permit)
		entries["forgoing of "+kind] = node.act(catalog.KindGovernanceForgo, `{}`, permit)
	}
	clinicAuditor := callerWith("carl", gates.Auditor, gates.Scope{Workspace: "clinic"})
	auditor := callerWith("ada", gates.Auditor, gates.Scope{})
	for who, test := range map[string]struct {
		caller caller
		want   bool
	}{
		"the clinic's auditor":                 {clinicAuditor, true},
		"the clinic's reader":                  {callerWith("rita", gates.Reader, gates.Scope{Workspace: "clinic"}), false},
		"the shop's auditor":                   {callerWith("sam", gates.Auditor, gates.Scope{Workspace: "shop"}), false},
		"an auditor suspended from the shop":   {auditor.suspendedFrom(t, "shop"), true},
		"an auditor suspended from the clinic": {auditor.suspendedFrom(t, "clinic"), false},
	} {
		for name, seq := range entries {
			if got := test.caller.reads(t, node, seq); got != test.want {
				t.Errorf("%s reads the %s: %t", who, name, got)
			}
		}
	}
	if stray := node.act(catalog.KindGovernanceStart, `{}`, node.act(catalog.KindChainEmergency, operation)); clinicAuditor.reads(t, node, stray) {
		t.Error("the clinic's auditor reads a start that cites no permit")
	}
}

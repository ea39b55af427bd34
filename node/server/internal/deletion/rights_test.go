package deletion_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/deletion"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

// clinicEraser reports that each erasure is about one entry of workspace clinic.
type clinicEraser struct {
	deletion.Eraser
	deletion.ErasureHistory
}

func (clinicEraser) Erasure(context.Context, uint64) (api.Erasure, error) {
	return api.Erasure{State: api.ErasureWaiting, Kinds: []api.ErasureKind{{Workspace: "clinic", Kind: "visit.ended", Count: 1}}}, nil
}

func (e clinicEraser) PreviewErasure(ctx context.Context, _ nodeapi.Caller, _ nodeapi.Targets, _ string) (api.Erasure, error) {
	return e.Erasure(ctx, 0)
}

func (clinicEraser) RestOf(context.Context, uint64) (nodeapi.Targets, error) {
	return nodeapi.Targets{}, nil
}

func (clinicEraser) Erasures(context.Context, uint64, int) (api.ErasureList, error) {
	return api.ErasureList{}, nil
}

// The answers that a caller can get about the entries of workspace clinic.
const (
	refusal = "a refusal"
	count   = "a count"
	names   = "the names"
)

func answerOf(t *testing.T, kinds []api.ErasureKind, err error) string {
	t.Helper()
	switch code := api.CodeOf(err); {
	case code == api.Unauthorized, code == api.NotFound:
		return refusal
	case err != nil:
		t.Fatal(err)
	}
	for _, k := range kinds {
		if k.Workspace == "clinic" {
			return names
		}
	}
	return count
}

func requestFor(t *testing.T, seq uint64) *http.Request {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.SetPathValue("sequence", fmt.Sprint(seq))
	return r
}

func TestWhatCallersLearnOfAnErasure(t *testing.T) {
	node := guardedtest.NewNode(t)
	request := node.Append("shop", guardedtest.Protected, `{}`) // it stands for the request of an erasure
	for caller, test := range map[string]struct {
		access                *guardedtest.Access
		preview, rest, report string
	}{
		"an auditor":          {guardedtest.With("", gates.Auditor), names, names, names},
		"an operator":         {guardedtest.With("", gates.Operator), count, count, count},
		"the shop's approver": {guardedtest.With("shop", gates.Approver), count, refusal, names},
		"the bank's approver": {guardedtest.With("bank", gates.Approver), count, refusal, refusal},
	} {
		s := serviceOf(t, node, test.access)
		s.Eraser = clinicEraser{}
		s.History = clinicEraser{}
		check := func(what, want string, e api.Erasure, err error) {
			if got := answerOf(t, e.Kinds, err); got != want {
				t.Errorf("%s gets %s from %s, want %s", caller, got, what, want)
			}
		}
		e, err := s.PreviewErasure(t.Context(), api.ErasureRequest{Sequences: []uint64{1}})
		check("a preview", test.preview, e, err)
		e, err = s.PreviewErasure(t.Context(), api.ErasureRequest{RestOf: 1})
		check("a preview of the rest", test.rest, e, err)
		report, err := s.GetErasure(requestFor(t, request))
		e, _ = report.(api.Erasure)
		check("a report", test.report, e, err)
		if _, err := s.GetErasures(requestFor(t, 0)); (err != nil) != (test.rest == refusal) {
			t.Errorf("%s lists erasures: %v", caller, err)
		}
	}
}

// TestWhatCallersLearnOfAChange previews changes that would delete an event of workspace clinic.
func TestWhatCallersLearnOfAChange(t *testing.T) {
	node := guardedtest.NewNode(t)
	event := node.Append("clinic", "visit.ended", `{}`)
	policies := map[string]gates.Policy{"same": *node.View().Gates().Policy()}
	shorter := policies["same"]
	shorter.Retain = []gates.Retention{{What: "*", For: 24 * time.Hour}}
	policies["shorter"] = shorter
	loss := api.DeletionRequest{Loss: chain.Losses{{First: event, Last: event}}}
	for name, test := range map[string]struct {
		access *guardedtest.Access
		change api.DeletionRequest
		want   string
	}{
		"an auditor, a loss":                     {guardedtest.With("", gates.Auditor), loss, names},
		"an operator, a loss":                    {guardedtest.With("", gates.Operator), loss, count},
		"the shop's operator, a loss":            {guardedtest.With("shop", gates.Operator), loss, refusal},
		"a legislator, shorter periods":          {guardedtest.With("", gates.Legislator), api.DeletionRequest{Policy: "shorter"}, count},
		"an operator, shorter periods":           {guardedtest.With("", gates.Operator), api.DeletionRequest{Policy: "shorter"}, refusal},
		"an operator, the same periods":          {guardedtest.With("", gates.Operator), api.DeletionRequest{Policy: "same"}, count},
		"the shop's legislator, shorter periods": {guardedtest.With("shop", gates.Legislator), api.DeletionRequest{Policy: "shorter"}, refusal},
	} {
		s := serviceOf(t, node, test.access)
		s.ParsePolicy = func(_ context.Context, text []byte) (gates.Policy, []byte, error) {
			return policies[string(text)], nil, nil
		}
		d, err := s.PreviewChange(t.Context(), test.change)
		if got := answerOf(t, d.Kinds, err); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

// TestSecondChangeLendsNoRights checks that the rights for one change don't give the counts of another.
func TestSecondChangeLendsNoRights(t *testing.T) {
	s := serviceOf(t, guardedtest.NewNode(t), guardedtest.With("", gates.Judge))
	for _, change := range []api.DeletionRequest{{}, {Release: "audit", Resume: true}, {Release: "audit", Loss: chain.Losses{{First: 1, Last: 1}}}} {
		if _, err := s.PreviewChange(t.Context(), change); api.CodeOf(err) != api.BadField {
			t.Errorf("%+v: got %v, want %s", change, err, api.BadField)
		}
	}
}

// TestOnlyDecidersPreviewARequest has callers who all see the request for a release.
func TestOnlyDecidersPreviewARequest(t *testing.T) {
	node := guardedtest.NewNode(t)
	node.Act(catalog.ChainHold{HoldID: "lawsuit", Workspace: "clinic", Reason: "r"})
	override(node, catalog.KindChainRelease, chain.Escalate)
	request := node.Act(catalog.ChainRelease{HoldID: "lawsuit", Reason: "r"})
	for role, allowed := range map[gates.Role]bool{gates.Approver: true, gates.Operator: false, gates.Legislator: false} {
		s := serviceOf(t, node, guardedtest.With("", role))
		s.History = clinicEraser{}
		d, err := s.PreviewChange(t.Context(), api.DeletionRequest{Request: request})
		if got := answerOf(t, d.Kinds, err); (got != refusal) != allowed {
			t.Errorf("%s: got %s", role, got)
		}
	}
}

// TestHoldCountIsNoOracle checks that a hold's count tells a limited caller nothing about other workspaces.
func TestHoldCountIsNoOracle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // so that the count can't run out of time
		node := guardedtest.NewNode(t)
		node.Append("shop", "order.placed", `{}`)
		node.Append("clinic", "order.placed", `{}`)
		s := serviceOf(t, node, guardedtest.With("shop", gates.Reader))
		s.Counter = ledgerCounter{node}
		for workspace, want := range map[string]uint64{"shop": 1, "clinic": 0} {
			res, err := s.PlaceHold(t.Context(), &exonodev1.PlaceHoldRequest{Selection: map[string]string{"workspace": workspace}, Preview: true})
			if c := res.GetCoverage(); err != nil || c.GetEntries() != want || c.GetExact() {
				t.Errorf("%s: got %v, %v; want at least %d entries", workspace, c, err, want)
			}
		}
	})
}

// ledgerCounter counts events by the ledger's index.
type ledgerCounter struct{ node *guardedtest.Node }

func (c ledgerCounter) CountEvents(ctx context.Context, f chain.Filter, to uint64) (n, rest uint64, _ error) {
	return c.node.Ledger(ctx).CountEvents(f, to)
}

// privateNode has the state of a chain that began with the newest rules, so its policy is private.
type privateNode struct {
	*guardedtest.Node
	view *fsm.View
}

func (n privateNode) View() *fsm.View { return n.view }

// TestPrivatePolicyStaysPrivate checks that a limited caller can neither read the periods, nor test guesses about them.
func TestPrivatePolicyStaysPrivate(t *testing.T) {
	machine := leaderlog.NewFSM(t, ledgertest.NewMemory(), wait.NewGrowth(0))
	leaderlog.Of(t, gates.NewestRules, raft.Server{ID: "n1.a", Address: "n1"}).Apply(machine, 2)
	node := privateNode{guardedtest.NewNode(t), machine.View()}
	for workspace, want := range map[string]api.Code{"": "", "shop": api.Unauthorized} {
		access := guardedtest.With(workspace, gates.Reader)
		s := serviceOf(t, node.Node, access)
		s.Reader = access.Reader(node)
		s.ParsePolicy = func(context.Context, []byte) (gates.Policy, []byte, error) {
			return *node.view.Gates().Policy(), nil, nil
		}
		if _, err := s.PreviewChange(t.Context(), api.DeletionRequest{Policy: "a right guess"}); api.CodeOf(err) != want {
			t.Errorf("a reader of workspace %q previews an amendment: got %v, want %q", workspace, err, want)
		}
		if _, err := s.GetRetention(requestFor(t, 0)); api.CodeOf(err) != want {
			t.Errorf("a reader of workspace %q asks for the periods: got %v, want %q", workspace, err, want)
		}
	}
}

// cleanDisks reports that one member has purged everything, and counts the searches for copies.
type cleanDisks struct {
	deletion.Acts
	searches int
}

func (*cleanDisks) Purged(context.Context, uint64) ([]nodeapi.MemberPurge, error) {
	return make([]nodeapi.MemberPurge, 1), nil
}

func (d *cleanDisks) ConfirmErasure(context.Context, uint64, uint64, []string) (nodeapi.Confirmation, error) {
	d.searches++
	return nodeapi.Confirmation{Members: make([]nodeapi.MemberPurge, 1)}, nil
}

// TestSearchForCopiesNeedsRights matters because a search is costly, and its answer names the archives.
func TestSearchForCopiesNeedsRights(t *testing.T) {
	node := guardedtest.NewNode(t)
	for name, test := range map[string]struct {
		access             *guardedtest.Access
		answered, searched bool
	}{
		"an operator":       {guardedtest.With("", gates.Operator), true, true},
		"an auditor":        {guardedtest.With("", gates.Auditor), true, true},
		"a submitter":       {guardedtest.With("", gates.Submitter), true, false},
		"the shop's reader": {guardedtest.With("shop", gates.Reader), false, false},
	} {
		disks := new(cleanDisks)
		s := serviceOf(t, node, test.access)
		s.Acts = disks
		s.Confirmer = disks
		res, err := s.GetPurge(t.Context(), &exonodev1.GetPurgeRequest{FirstErased: 1, Sequence: 2})
		if answered := len(res.GetMembers()) > 0; answered != test.answered {
			t.Errorf("%s gets %v, %v", name, res, err)
		}
		if res.GetSearched() != test.searched || (disks.searches > 0) != test.searched {
			t.Errorf("%s gets %v after %d searches", name, res, disks.searches)
		}
	}
}

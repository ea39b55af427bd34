package gates_test

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// TestActsTable compares the table of acts with testdata/acts.txt. Run it with -update after adding
// an act. Other rows must not change, since replicas of all versions must fold a chain alike.
func TestActsTable(t *testing.T) {
	var b bytes.Buffer
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "kind\twritten by\tgate\tadvances revision\tread by")
	for _, a := range gates.Acts() {
		var by []string
		for i, name := range []string{"caller", "leader", "any node", "state machine"} {
			if a.By&(1<<i) != 0 {
				by = append(by, name)
			}
		}
		if a.Roles != nil {
			by[0] += fmt.Sprint(" ", a.Roles)
		}
		readers := "system readers"
		if a.Outcome != "" {
			readers += ", readers of the event"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%t\t%s\n", a.Kind, strings.Join(by, ", "), cmp.Or(a.Gate, "-"), a.Bumps, readers)
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	golden(t, "acts.txt", b.Bytes())
}

// TestActsAreComplete checks each row against the catalog, and for columns that need each other.
func TestActsAreComplete(t *testing.T) {
	for _, a := range gates.Acts() {
		kind, ok := catalog.Lookup(a.Kind)
		switch folds := gates.Folds(catalog.SystemWorkspace, a.Kind, gates.Basis{}); {
		case !ok:
			t.Errorf("%s: add the kind to catalog/data/kinds.tsv, and run make generate", a.Kind)
		case kind.Gate != a.Gate:
			t.Errorf("%s: Gate is %q, but the catalog has %q", a.Kind, a.Gate, kind.Gate)
		case a.By == 0:
			t.Errorf("%s: By is empty, so the act can't be written", a.Kind)
		case a.Roles != nil && a.By&gates.Caller == 0:
			t.Errorf("%s: Roles apply only to callers", a.Kind)
		case a.By&gates.Caller != 0 && a.Roles == nil && !folds:
			t.Errorf("%s: every caller could write it: set Roles, or check the caller in fold", a.Kind)
		case (a.Source != "") != (a.By&gates.Machine != 0):
			t.Errorf("%s: an act has a Source if and only if the state machine writes it", a.Kind)
		case (a.Bumps || a.People || a.Ends()) && !folds:
			t.Errorf("%s: Bumps, People and target have no effect without fold", a.Kind)
		case a.Guarded && a.Gate == "":
			t.Errorf("%s: Guarded has no effect without a gate", a.Kind)
		}
		if other := gates.ActOf("default", a.Kind); other.Kind != "" || gates.Folds("default", a.Kind, gates.Basis{}) {
			t.Errorf("%s is an act outside workspace system", a.Kind)
		}
	}
}

// TestSubjects checks the subjects that follow from payloads. Chains of all versions have them.
func TestSubjects(t *testing.T) {
	s := founded(t, gates.Staging)
	for _, test := range []struct {
		payload any
		want    string
	}{
		{catalog.AuthGrant{Principal: "ann", Role: "judge"}, "judge ann"},
		{catalog.AuthRevoke{Principal: "ann", Role: "judge"}, "judge ann"},
		{catalog.AuthTokenIssue{TokenID: "anntoken", AgentID: "ann"}, "token ann"},
		{catalog.AuthTokenRevoke{TokenID: "anntoken"}, "token anntoken"},
		{catalog.AuthTokenRevoke{TokenID: "anntoken.secret"}, ""},
		{catalog.AuthKeyRegister{Principal: "ann"}, "ann"},
		{catalog.AuthKeyRevoke{Principal: "ann"}, "ann"},
		{catalog.AuthSuspend{Principal: "ann"}, "ann"},
		{catalog.AuthRestore{Principal: "ann"}, "ann"},
		{catalog.CatalogRegister{Kind: "app.note", Gate: catalog.GateToolExecute}, "app.note"},
		{catalog.CatalogRetire{Kind: "app.note"}, "app.note"},
		{catalog.ChainEmergency{Kind: "shell.exec"}, "shell.exec"},
		{catalog.ChainHold{HoldID: "case 7"}, "case 7"},
		{catalog.ChainRelease{HoldID: "7"}, "7"},
		{catalog.ChainRedact{TargetSeq: 7}, "7"},
		{catalog.ChainRotate{NewKey: "aa"}, ""},
		{catalog.ClusterPeerRemove{NodeID: "n1"}, "n1"},
		{catalog.ClusterPeerAdd{NodeID: "n1"}, "n1"},
		{catalog.ClusterPeerState{NodeID: "n1"}, "n1"},
		{catalog.ClusterPromote{NodeID: "n1"}, "n1"},
		{catalog.ClusterDemote{NodeID: "n1"}, "n1"},
		{catalog.ClusterRepair{NodeID: "n1", PreviousNodeID: "n0"}, "n1"},
		{catalog.ClusterTransfer{FromNode: "n1", ToNode: "n2"}, "n2"},
		{catalog.GovernanceExpire{RequestSeq: 7}, "7"},
		{catalog.GovernanceReviewOverdue{SubjectSeq: 7}, "7"},
		{catalog.GovernanceAmend{FromRevision: 2, ToRevision: 3}, "policy 2"},
		{catalog.GovernanceSupersede{FromRevision: 2, ToRevision: 3}, "policy 2"},
		{catalog.GovernanceApprove{RequestSeq: 7}, "7"},
		{catalog.GovernanceReject{RequestSeq: 7}, "7"},
		{catalog.GovernanceWithdraw{RequestSeq: 7}, "7"},
		{catalog.GovernanceVeto{Target: "7"}, "7"},
		{catalog.GovernancePermit{Workspace: "prod", Kind: "shell.exec", Source: "c i", Subject: "db"}, `prod shell.exec "c i" db`},
		{catalog.GovernanceReviewClose{ReviewID: "r"}, "r"},
	} {
		kind := catalog.KindOf(test.payload)
		if got := s.Subject(kind, marshal(t, test.payload)); got != test.want {
			t.Errorf("%s has subject %q, want %q", kind, got, test.want)
		}
	}
}

package operations_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
)

func parse(t *testing.T, text string) (*gates.Policy, []policyfile.Problem) {
	t.Helper()
	p, doubts, err := policyfile.Check([]byte("environment: production\n"+text), nil)
	if err != nil {
		t.Fatal(err)
	}
	return &p, doubts
}

// TestTableAgreesWithActs checks each row's way, and that every act which a protect list can name has a row.
func TestTableAgreesWithActs(t *testing.T) {
	selects := func(kind string) bool { return (&gates.Protection{What: kind}).Matches(catalog.SystemWorkspace, kind) }
	for _, o := range operations.All() {
		if selects(o.Name) != (o.Way == operations.Act) || (o.Reason != "") != (o.Way == operations.Immediate) {
			t.Errorf("%s: the way %s doesn't fit the act %q and the reason %q", o.Action, o.Way, o.Name, o.Reason)
		}
	}
	for _, a := range gates.Acts() {
		if selects(a.Kind) && operations.Named(a.Kind).Way != operations.Act {
			t.Errorf("%s has no row", a.Kind)
		}
	}
}

// TestGaps checks that a policy's check and the status report the same items.
func TestGaps(t *testing.T) {
	for text, want := range map[string]string{
		"protect: [{what: cluster.peer.keys}, {what: cluster.promote, deny: never}, {what: cluster.secret.rotate}]":          "",
		"protect: [{what: 'auth.*'}]\nkinds: {auth.login: {risk: low}}":                                                      "",
		"protect: [{what: auth.grant}, {what: '*'}, {what: 'shop/auth.*'}, {what: shop/auth.suspend}]":                       "",
		"protect: [{what: cluster.peer.keys}]\napprovals: [{kind: cluster.peer.keys, roles: [judge], ttl: 1d}]":              "",
		"protect: [{what: 'cluster.secret.*'}, {what: cluster.secret.rotate}]":                                               "",
		"protect: [{what: auth.granted}]\nkinds: {auth.granted: {risk: low}}":                                                "",
		`protect: [{what: cluster.promote, if: "event.principal == 'olga'"}, {what: cluster.peer.keys, if: "name == 'n1'"}]`: "",

		"protect: [{what: auth.suspend}]":                                                       "to suspend a principal",
		"protect: [{what: system/auth.key.revoke}]":                                             "to revoke a signing key",
		"protect: [{what: cluster.transfer}]":                                                   "to transfer leadership",
		"approvals: [{kind: cluster.transfer, roles: [judge], ttl: 1d}]":                        "to transfer leadership",
		"protect: [{what: governance.amend}]":                                                   "under approvals",
		"protect: [{what: chain.erase}]":                                                        "treats it as chain.redact",
		"protect: [{what: cluster.leader}]":                                                     "by their full names",
		"protect: [{what: 'cluster.*'}]":                                                        "cluster.* selects none",
		"protect: [{what: 'cluster.*', approvals: 3}, {what: cluster.secret.rotate}]":           "also applies to cluster.secret.rotate, but",
		"protect: [{what: cluster.secret}]":                                                     "such as cluster.secret.rotate",
		"protect: [{what: cluster.secret.rotat}]":                                               "such as cluster.secret.rotate",
		`protect: [{what: cluster.promote, if: "event.workspace == 'system'"}]`:                 "has the workspace exonode",
		`protect: [{what: cluster.promote, if: "event.workspace == 'system' && name == 'n4'"}]`: "has the workspace exonode",
		"protect: [{what: system/cluster.promote}]":                                             "without a workspace",
		"protect: [{what: exonode/cluster.peer.keys}]":                                          "without a workspace",
		"approvals: [{kind: cluster.peer.keys, roles: [judge], ttl: 1d}]":                       "only an item of protect",
		"overrides: [{kind: cluster.secret.rotate, at_least: escalate}]":                        "only an item of protect",
	} {
		p, doubts := parse(t, text)
		for view, said := range map[string]string{"check": fmt.Sprint(doubts), "status": fmt.Sprint(operations.Gaps(p))} {
			if strings.Contains(said, "the item for ") != (want != "") || !strings.Contains(said, want) {
				t.Errorf("%s\nthe %s says %s, want %q", text, view, said, want)
			}
		}
	}
}

// TestMark follows a policy from release 0.4.0 through an amendment, and through that release's `policy show`.
func TestMark(t *testing.T) {
	marked, _ := parse(t, "protect: [{what: cluster.peer.keys}]")
	older := *marked
	older.Kinds = nil
	if !operations.Guards(marked, operations.NodeKeys) || operations.Guards(marked, operations.Secret) || operations.Guards(&older, operations.NodeKeys) {
		t.Error("exactly the marked item must be in effect")
	}
	shown, err := policyfile.Brief(&older)
	if err != nil {
		t.Fatal(err)
	}
	next, err := policyfile.Parse(shown)
	if err != nil || !bytes.Equal(next.Encode(), marked.Encode()) {
		t.Errorf("an amendment with the unchanged file gives %s (%v)", next.Encode(), err)
	}
	if d := policyfile.Compare(marked, &older); len(d) != 1 || d[0].Path != "protect[cluster.peer.keys].dormant" {
		t.Errorf("approvers see the loss of the mark as %+v", d)
	}
	stale, _ := parse(t, "kinds: {exonode.operations: {facts: [cluster.peer.keys]}}")
	if plain, _ := parse(t, ""); !bytes.Equal(stale.Encode(), plain.Encode()) {
		t.Errorf("a mark without an item stays: %s", stale.Encode())
	}
}

func TestGapsInForce(t *testing.T) {
	p, _ := parse(t, "protect: [{what: cluster.promote}]")
	operator := gates.Grant{Principal: "olga", Role: gates.Operator}
	submitter := gates.Grant{Principal: "olga", Role: gates.Submitter, Scope: gates.Scope{Workspace: operations.Workspace}}
	for _, test := range []struct {
		grants []gates.Grant
		want   string
	}{
		{[]gates.Grant{operator, submitter}, "[]"},
		{[]gates.Grant{operator}, "no operator can ask to promote a standby"},
	} {
		got := fmt.Sprint(operations.GapsInForce(gates.Sketch(p, catalog.Set{}, test.grants)))
		if !strings.Contains(got, test.want) {
			t.Errorf("got %s, want %q", got, test.want)
		}
	}
}

func TestGrantAdvice(t *testing.T) {
	for separation, another := range map[string]bool{"none": false, "dynamic": true, "static": true} {
		p, _ := parse(t, "protect: [{what: cluster.promote}]\nseparation: "+separation)
		s := gates.Sketch(p, catalog.Set{}, []gates.Grant{{Principal: "olga", Role: gates.Operator}})
		if remedy := operations.RequesterGaps(s)[0].Remedy; strings.Contains(remedy, "another operator") != another {
			t.Errorf("with the separation %s, the remedy is %q", separation, remedy)
		}
	}
}

// TestEveryFamilyHasAGap tries each family that contains a name of the table.
func TestEveryFamilyHasAGap(t *testing.T) {
	for _, o := range operations.All() {
		parts := strings.Split(o.Name, ".")
		for n := 1; n < len(parts); n++ {
			family := strings.Join(parts[:n], ".") + ".*"
			p, doubts := parse(t, "protect: [{what: '"+family+"'}]")
			if len(operations.Gaps(p)) != 1 || !strings.Contains(fmt.Sprint(doubts), "the item for "+family) {
				t.Errorf("%s has the gaps %v and the doubts %v", family, operations.Gaps(p), doubts)
			}
		}
	}
}

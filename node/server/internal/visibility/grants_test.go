package visibility_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// holding returns the visibility of ana, who has a list of grants and suspensions. Bob's own must make no difference.
func holding(t *testing.T, rights string) visibility.Visibility {
	grants := []gates.Grant{grantOf(t, "judge", "judge"), grantOf(t, "bob", "reader workspace=shop"), grantOf(t, "bob", "reader workspace=bank")}
	suspensions := []string{}
	for right := range strings.SplitSeq(rights, ", ") {
		if scope, ok := strings.CutPrefix(right, "suspended "); ok {
			suspensions = append(suspensions, scope)
		} else {
			grants = append(grants, grantOf(t, "ana", right))
		}
	}
	c := clusterWith(t, "", grants)
	c.suspend("bob", "")
	for _, scope := range suspensions {
		c.suspend("ana", scope)
	}
	return c.of("ana")
}

func TestDescribeListsTheRightsThatMatter(t *testing.T) {
	const orders = "reader workspace=shop kind=order"
	for _, test := range []struct{ rights, workspace, want string }{
		{"reader workspace=shop", "shop", "all"},
		{"reader workspace=shop", "", "reader workspace=shop"},
		{"reader workspace=shop", "system", "reader workspace=shop"},
		{"reader workspace=shop", "clinic", ""},
		{"reader kind=order", "shop", "reader kind=order"},
		{"auditor workspace=shop", "", "auditor workspace=shop"},
		{"operator", "", "operator"},
		{"operator, submitter", "", "operator"},
		{"operator, judge workspace=shop", "", "operator"},
		{orders + ", suspended workspace=clinic", "shop", orders},
		{orders + ", suspended gate=tool.execute", "shop", "suspended gate=tool.execute, " + orders},
	} {
		got := holding(t, test.rights).Describe(chain.Filter{Workspace: test.workspace})
		if strings.Join(got, ", ") != test.want {
			t.Errorf("%q in workspace %q: got %q, want %q", test.rights, test.workspace, got, test.want)
		}
	}
}

// TestStreamEndsIfRightsShrink checks that a stream neither skips entries in silence, nor ends without cause.
func TestStreamEndsIfRightsShrink(t *testing.T) {
	const shop, suspended = "reader workspace=shop", ", suspended workspace=shop gate=tool.execute"
	for _, test := range []struct {
		before, after string
		ends          bool
	}{
		{shop, shop, false},
		{shop, "reader", false},
		{shop, "auditor workspace=shop", false},
		{shop + suspended, shop + suspended, false},
		{shop + suspended, shop, false},
		{"operator", "judge", false},
		{"auditor", "auditor", false},
		{"submitter", "submitter" + suspended, false},
		{shop, shop + suspended, true},
		{shop, shop + " kind=order", true},
		{shop, "operator", true},
		{"reader workspace=clinic, " + shop, shop, true},
		{"auditor workspace=shop", shop, true},
		{"operator", "operator workspace=shop", true},
		{"operator", "reader", true},
		{"auditor", "reader, operator workspace=shop", true},
		{"auditor", "auditor" + suspended, true},
	} {
		before := holding(t, test.before).Describe(chain.Filter{})
		if err := holding(t, test.after).Shrunk(before, chain.Filter{}); (err != nil) != test.ends {
			t.Errorf("from %q to %q: got %v, want an error: %t", test.before, test.after, err, test.ends)
		}
	}
}

func TestWorkspaces(t *testing.T) {
	for rights, want := range map[string][]string{
		"reader workspace=shop, auditor workspace=clinic": {"clinic", "shop", "system"},
		"reader workspace=shop, reader kind=order":        nil,
	} {
		if got := holding(t, rights).Workspaces(); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", rights, got, want)
		}
	}
}

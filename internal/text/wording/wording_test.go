//level:full

package wording

import (
	"strings"
	"testing"
)

func TestNeeds(t *testing.T) {
	finance := Team{Teams: []string{"finance"}, Missing: 2, Who: []string{"eve", "joe", "kim"}}
	for want, needs := range map[string]Needs{
		"1 approval by approver":                                        {Missing: 1, Roles: []string{"approver"}},
		"an approval of branch judicial":                                {Branches: []string{"judicial"}},
		"2 approvals by judge, of branch judicial":                      {Missing: 2, Roles: []string{"judge"}, Branches: []string{"judicial"}},
		"2 approvals by finance (eve, joe, kim)":                        {Missing: 2, Teams: []Team{finance}},
		"1 approval by a (members must sign in first)":                  {Missing: 1, Teams: []Team{{Teams: []string{"a"}, Missing: 1, SignsIn: true}}},
		"1 approval by a or b (nobody is eligible)":                     {Missing: 1, Teams: []Team{{Teams: []string{"a", "b"}, Missing: 1}}},
		"1 approval (a, b, c, d, e, f, g, h, i, j and 2 more)":          {Missing: 1, Teams: []Team{{Missing: 1, Who: strings.Split("abcdefghijkl", "")}}},
		"2 approvals by finance (eve, joe, kim), and approval by judge": {Missing: 2, Roles: []string{"judge"}, Teams: []Team{finance}},
	} {
		if got := needs.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestVisible(t *testing.T) {
	if got, want := Visible("Zoë\x1b\n\u202e\u200b\u3164\ufe01"), `Zoë\x1b\n\u202e\u200b\u3164\ufe01`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

package audit

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestReceiptShowsApproval checks that only an entry that a request admitted is called approved.
func TestReceiptShowsApproval(t *testing.T) {
	for _, c := range []struct {
		verdict  *entryjson.Verdict
		approved bool
	}{
		{&entryjson.Verdict{Decision: "permit", Request: 40}, true},
		{&entryjson.Verdict{Decision: "permit"}, false},
		{&entryjson.Verdict{Decision: "deny", Request: 40}, false},
		{nil, false},
	} {
		v := provedView{Sequence: 43, Verdict: c.verdict}
		out := cli.Render(func(p *cli.Page) { v.print(p, "receipt") })
		for _, text := range []string{"\n  approved  ", "names request 40", "`exonode get 43`"} {
			if strings.Contains(out, text) != c.approved {
				t.Errorf("%+v: want %q to be shown: %t\n%s", c.verdict, text, c.approved, out)
			}
		}
	}
}

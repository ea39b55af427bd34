//level:full

package describe_test

import (
	"testing"

	"github.com/exonode/exonode/node/server/describe"
)

func TestTitle(t *testing.T) {
	for _, test := range []struct{ workspace, kind, subject, want string }{
		{"prod", "app.deploy", "billing 2.30", "app.deploy: billing 2.30"},
		{"prod", "app.deploy", "", "app.deploy"},
		{"system", "governance.permit", `prod app.deploy "ci" billing 2.30`, "app.deploy: billing 2.30"},
		{"system", "auth.grant", "operator dan", "Grant operator to dan"},
		{"system", "auth.grant", "$2 $1", "Grant $2 to $1"},
		{"system", "chain.redact", "57", "Redact entry 57"},
		{"system", "chain.erase", "1550 entries", "Erase the payloads of 1550 entries"},
		{"prod", "auth.grant", "operator dan", "auth.grant: operator dan"}, // only acts take effect
	} {
		if got := describe.Title(test.workspace, test.kind, test.subject); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

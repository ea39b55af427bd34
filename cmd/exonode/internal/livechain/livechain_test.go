//level:full

package livechain

import (
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
)

// TestMayReadAll checks that a chain with gaps isn't reported as damaged.
func TestMayReadAll(t *testing.T) {
	auditor := []client.Grant{{Role: "auditor"}}
	until := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, test := range []struct {
		name string
		me   client.Identity
		want string
	}{
		{"open", client.Identity{Open: true}, ""},
		{"auditor", client.Identity{Principal: client.Principal{Grants: auditor}}, ""},
		{"auditor of a part", client.Identity{Principal: client.Principal{Name: "a", Grants: []client.Grant{{Role: "auditor", Scope: "workspace=prod"}}}}, "a may not read all entries"},
		{"suspended", client.Identity{Principal: client.Principal{Name: "a", Grants: auditor, Suspensions: []client.Suspension{{Until: until}}}}, "a is suspended from everything until 2030-01-02T03:04:05Z"},
		{"suspended from a part", client.Identity{Principal: client.Principal{Name: "a", Grants: auditor, Suspensions: []client.Suspension{{Scope: "workspace=prod"}}}}, "a is suspended from workspace=prod, and"},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := mayReadAll(test.me)
			if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
				t.Errorf("%v, want %q", err, test.want)
			}
		})
	}
}

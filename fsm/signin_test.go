package fsm_test

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// TestOnlyLeaderSignsIn checks that a follower can't attest an ID token.
func TestOnlyLeaderSignsIn(t *testing.T) {
	r, h := governed(t, gates.Production)
	p := h.event("sign-in", `{}`)
	p.Workspace, p.Kind, p.Principal = "system", catalog.KindGovernanceSignIn, "node:n2"
	got := r.results(h.batch(r.View().Revision(), p))[0]
	if got.Status != fsm.Refused || !strings.Contains(got.Err.Error(), "node n1 is the leader") {
		t.Errorf("got %+v", got)
	}
}

package fsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

func regrant(principal string, role gates.Role) gates.Regrant {
	return gates.Regrant{
		Principal: principal, Roles: []gates.Role{role}, TokenID: "recovered",
		TokenHash: strings.Repeat("ab", 32), PublicKey: fmt.Sprintf("%x", keyOf("recovered").Public()),
	}
}

// TestRecoverGrants checks that only a recovery grants roles by itself, and that bad grants change
// nothing.
func TestRecoverGrants(t *testing.T) {
	r, h := governed(t, gates.Production)
	r.apply(h.servers("n1"))
	broken := func(change func(*gates.Regrant)) gates.Regrant {
		g := regrant("nina", gates.Operator)
		change(&g)
		return g
	}
	for name, g := range map[string]gates.Regrant{
		"a second branch":      regrant("olga", gates.Judge),
		"an unknown role":      regrant("nina", "king"),
		"the cluster's name":   regrant("cluster", gates.Operator),
		"a short hash":         broken(func(g *gates.Regrant) { g.TokenHash = "ab" }),
		"a key of small order": broken(func(g *gates.Regrant) { g.PublicKey = strings.Repeat("00", 32) }),
	} {
		how := h.recovery(name)
		how.Grants = []gates.Regrant{g}
		if r.View().CheckGrants(how.Grants) == nil || r.Recover(how) == nil || r.View().Epoch() != 0 {
			t.Fatalf("%s is accepted", name)
		}
	}

	how := h.recovery("locked out")
	how.Grants = []gates.Regrant{regrant("nina", gates.Operator)}
	withTail := how
	withTail.Tail = [][]byte{nil}
	if r.Recover(withTail) == nil {
		t.Fatal("grants are accepted together with commands")
	}
	before := r.View()
	r.recover(how)
	v := r.View()
	if !v.Gates().Holds("nina", gates.Operator, "", "", "") || v.Revision() != before.Revision()+1 {
		t.Errorf("revision %d, grants %v", v.Revision(), v.Gates().Grants())
	}
	r.verify()

	p := h.system(v, "proposed", catalog.KindChainRecover, `{"grants":[]}`)
	if got := r.results(h.batch(v.Revision(), p))[0]; !errors.Is(got.Err, fsm.ErrSealedHere) {
		t.Errorf("a leader proposes a recovery: %+v", got)
	}
}

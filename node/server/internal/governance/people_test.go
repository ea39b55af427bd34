package governance

import (
	"context"
	"testing"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// droppingNode has a token until the leader sees the act that would revoke it.
type droppingNode struct {
	Node
	// expired is set if the token then counts as one that has expired lately.
	expired, dropped bool
}

func (n *droppingNode) Seal(context.Context, nodeapi.Caller, nodeapi.Act) (nodeapi.Ack, error) {
	n.dropped = true
	return nodeapi.Ack{}, &api.Error{Code: api.NotFound}
}

func (n *droppingNode) RevokeExpired(context.Context, nodeapi.Caller, string) (uint64, error) {
	if n.dropped && n.expired {
		return 7, nil
	}
	return 0, nil
}

func TestTokenThatLapsesWhileItIsRevoked(t *testing.T) {
	for expired, want := range map[bool]api.Code{true: "", false: api.NotFound} {
		s := &Service{Reader: new(guardedtest.Access).Reader(guardedtest.NewNode(t)), Node: &droppingNode{expired: expired}}
		res, err := s.RevokeToken(t.Context(), &exonodev1.RevokeTokenRequest{TokenId: "old"})
		if api.CodeOf(err) != want || expired && res.GetSequence() != 7 {
			t.Errorf("expired is %v: got %v, %v", expired, res, err)
		}
	}
}

func TestOnlyTheLastLapsedTokenIsListed(t *testing.T) {
	all := map[string]*exonodev1.Principal{"ann": {Name: "ann", Tokens: []*exonodev1.Token{{Id: "valid"}}}, "bob": {Name: "bob"}}
	addLapsed(all, []gates.Token{
		{ID: "valid", Principal: "ann"}, {ID: "replaced", Principal: "ann", Expires: 1}, {ID: "session", Principal: "bob", Expires: 1},
		{ID: "first", Principal: "shop", Expires: 1}, {ID: "last", Principal: "shop", Expires: 2},
	})
	for name, want := range map[string]string{"ann": "valid", "bob": "session", "shop": "last"} {
		if got := all[name].GetTokens(); len(got) != 1 || got[0].GetId() != want {
			t.Errorf("%s has %v, want only %s", name, got, want)
		}
	}
}

package renew

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/client"
)

// node accepts every token, or none if it is cut off.
type node struct {
	exonodev1connect.UnimplementedAccessServiceHandler
	cutOff bool
}

func (n node) WhoAmI(context.Context, *exonodev1.WhoAmIRequest) (*exonodev1.WhoAmIResponse, error) {
	if n.cutOff {
		return nil, connect.NewError(connect.CodeUnauthenticated, errors.New("the token is unknown or revoked"))
	}
	return new(exonodev1.WhoAmIResponse), nil
}

// nodes serves requests by their address.
type nodes map[string]node

func (n nodes) RoundTrip(r *http.Request) (*http.Response, error) {
	_, handler := exonodev1connect.NewAccessServiceHandler(n[r.URL.Host])
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return w.Result(), nil
}

func TestProbeLeavesANodeThatIsCutOff(t *testing.T) {
	probe := AtCluster(client.Config{Addresses: []string{"n1:1", "n2:1"}, Transport: nodes{"n1:1": {cutOff: true}, "n2:1": {}}})
	next := &client.Credential{Token: "exo_new"}
	for trial, accepted := range []bool{false, true, true} {
		if err := probe(t.Context(), next, next); (err == nil) != accepted {
			t.Errorf("trial %d: got %v, want accepted %t", trial, err, accepted)
		}
	}
}

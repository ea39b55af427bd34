package server

import (
	"context"
	"net"
	"slices"

	"connectrpc.com/connect"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
)

// ListProviders implements exonodev1connect.SignInServiceHandler. It omits the items for CI jobs, since anyone may
// call it.
func (s *service) ListProviders(ctx context.Context, _ *exonodev1.ListProvidersRequest) (*exonodev1.ListProvidersResponse, error) {
	res := new(exonodev1.ListProvidersResponse)
	if _, err := s.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err != nil {
		return nil, err
	}
	policy := s.node.View().Gates().Policy()
	if policy == nil {
		return res, nil
	}
	for _, in := range policy.SignIn {
		if in.Domain == "" {
			continue
		}
		i := slices.IndexFunc(res.Providers, func(p *exonodev1.Provider) bool { return p.Issuer == in.Issuer && p.Audience == in.Audience })
		if i < 0 {
			i = len(res.Providers)
			res.Providers = append(res.Providers, &exonodev1.Provider{Issuer: in.Issuer, Audience: in.Audience})
		}
		if len(in.Teams) > 0 || slices.ContainsFunc(in.Match, func(m gates.Pair) bool { return m.Key == "groups" }) {
			res.Providers[i].Groups = true
		}
	}
	return res, nil
}

// SignIn implements exonodev1connect.SignInServiceHandler.
func (s *service) SignIn(ctx context.Context, req *exonodev1.SignInRequest) (*exonodev1.SignInResponse, error) {
	if err := query.Required("id_token", req.GetIdToken(), "send the ID token of your provider, or run `exonode login`"); err != nil {
		return nil, err
	}
	in, err := s.node.SignIn(ctx, nodeapi.Secret(req.GetIdToken()), nodeapi.Secret(req.GetAccessToken()))
	if call, ok := connect.CallInfoForHandlerContext(ctx); ok && err != nil && !s.cfg.Access.Open() {
		host, _, _ := net.SplitHostPort(call.Peer().Addr)
		err = s.cfg.Access.RecordUnauthorized(nodeapi.Caller{Credential: "oidc"}, host, err)
	}
	return &exonodev1.SignInResponse{
		Token: string(in.Token), TokenId: in.TokenID, Principal: in.Principal, Teams: in.Teams,
		ExpiresUnixNano: in.Expires, Sequence: in.Sequence, Warning: in.Warning,
	}, err
}

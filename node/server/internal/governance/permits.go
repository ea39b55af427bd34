package governance

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// Time limits of permits.
const (
	defaultPermit = time.Hour
	maxPermit     = 7 * 24 * time.Hour
)

// maxCall is the maximum size of Authorization.Call, in bytes.
const maxCall = 128

// seconds returns a duration that is given in seconds. 0 selects the default.
func seconds(field string, n int64, otherwise, limit time.Duration) (time.Duration, error) {
	if n < 0 || n > int64(limit/time.Second) {
		return 0, &api.Error{Code: api.BadField, Field: field, Message: field + " is out of range", Hint: "use at most " + limit.String()}
	}
	return cmp.Or(time.Duration(n)*time.Second, otherwise), nil
}

// Authorize implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) Authorize(ctx context.Context, req *exonodev1.AuthorizeRequest) (*exonodev1.AuthorizeResponse, error) {
	ttl, err := seconds("ttl_seconds", req.GetTtlSeconds(), defaultPermit, maxPermit)
	if err != nil {
		return nil, err
	}
	a := nodeapi.Authorization{
		ID: req.GetId(), Workspace: cmp.Or(req.GetWorkspace(), api.DefaultWorkspace), Source: req.GetSource(), Kind: req.GetKind(), Subject: req.GetSubject(),
		ArgsHash: req.GetArgsHash(), Command: req.GetCommand(), Data: req.GetData(), Call: req.GetCall(), TTL: ttl,
	}
	if req.GetArguments() != "" {
		a.Arguments = []byte(req.GetArguments())
	}
	if a.Source == "" {
		return nil, &api.Error{Code: api.BadField, Field: "source", Message: "source is required", Hint: "use the source of the event that will report the operation"}
	}
	if err := checkCallSource(a.Workspace, a.Source); err != nil {
		return nil, err
	}
	if len(a.Call) > maxCall {
		return nil, &api.Error{Code: api.BadField, Field: "call", Message: fmt.Sprintf("call has %d bytes", len(a.Call)), Hint: fmt.Sprintf("use at most %d", maxCall)}
	}
	if want := catalog.ArgsHash(a.Command, a.Data); (len(a.Command) > 0 || a.Data != "") && a.ArgsHash != want {
		return nil, &api.Error{
			Code: api.BadField, Field: "args_hash", Message: "args_hash does not match command and data",
			Hint: "use " + want + ", so that the permit covers what approvers see",
		}
	}
	if a.Effect, err = api.EffectFromProto(req.GetEffect()); err != nil {
		return nil, err
	}
	permit, expires, err := s.Node.Authorize(ctx, s.Reader.Caller(ctx), a)
	return &exonodev1.AuthorizeResponse{Sequence: permit.Sequence, ExpiresUnixNano: expires, Verdict: api.VerdictToProto(permit.Verdict)}, err
}

// ListPermits implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) ListPermits(ctx context.Context, req *exonodev1.ListPermitsRequest) (*exonodev1.ListPermitsResponse, error) {
	view, err := s.view(ctx, req.GetConsistency())
	if err != nil {
		return nil, err
	}
	out := &exonodev1.ListPermitsResponse{Partial: !s.Reader.Visibility(ctx).Docket()}
	now := s.Reader.Now().UnixNano()
	var unread error
	for _, p := range view.Gates().Permits() {
		if shown, err := s.Reader.Shows(ctx, visibility.PermitItem(p), p.Sequence); !shown {
			unread = cmp.Or(unread, err)
			continue
		}
		out.Permits = append(out.Permits, &exonodev1.Permit{
			Sequence: p.Sequence, Principal: p.Principal, Workspace: p.Workspace, Kind: p.Kind, Subject: p.Subject,
			ExpiresUnixNano: p.Expires, Dangling: p.Expires <= now, Emergency: p.Emergency,
		})
	}
	return out, guarded.IfEnded(ctx, unread)
}

// PermitsJSON is the response of GET /v1/permits.
type PermitsJSON struct {
	Permits []permitJSON `json:"permits"`
	Partial bool         `json:"partial,omitempty"`
}

type permitJSON struct {
	Sequence  uint64 `json:"sequence"`
	Principal string `json:"principal"`
	Workspace string `json:"workspace"`
	Kind      string `json:"kind"`
	Subject   string `json:"subject,omitempty"`
	Expires   string `json:"expires"`
	Dangling  bool   `json:"dangling"`
	Emergency bool   `json:"emergency,omitempty"`
}

// GetPermits is ListPermits as a plain route.
func (s *Service) GetPermits(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	req := &exonodev1.ListPermitsRequest{Consistency: q.Consistency()}
	if err := q.Done(); err != nil {
		return nil, err
	}
	res, err := s.ListPermits(r.Context(), req)
	out := PermitsJSON{Permits: []permitJSON{}, Partial: res.GetPartial()}
	for _, p := range res.GetPermits() {
		out.Permits = append(out.Permits, permitJSON{
			p.GetSequence(), p.GetPrincipal(), p.GetWorkspace(), p.GetKind(), p.GetSubject(), entryjson.Time(p.GetExpiresUnixNano()), p.GetDangling(), p.GetEmergency(),
		})
	}
	return out, err
}

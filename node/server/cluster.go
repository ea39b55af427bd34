package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// Status implements exonodev1connect.ClusterServiceHandler.
func (s *service) Status(ctx context.Context, req *exonodev1.StatusRequest) (*exonodev1.StatusResponse, error) {
	status, err := s.status(ctx, req.GetAskMembers())
	out := nodeapi.StatusToProto(status)
	if s.node.Visibility(ctx).Governs() { // as for ListPrincipals
		for _, t := range status.ForgottenTokens {
			out.ForgottenTokens = append(out.ForgottenTokens, &exonodev1.ForgottenToken{Id: t.ID, Principal: t.Principal})
		}
		if !s.node.Limited(ctx) {
			out.UnreadableSources = s.node.senders.Unreadable(time.Now())
		}
	}
	return out, err
}

// status returns the node's status with its readiness. If ask is set, it includes what the members report.
func (s *service) status(ctx context.Context, ask bool) (nodeapi.Status, error) {
	status, err := s.node.Status(ctx)
	if err == nil && ask {
		s.node.AskMembers(ctx, &status)
	}
	status.Ready = true
	if why := api.AsError(s.node.Ready()); why != nil {
		status.Ready = false
		status.NotReady = why.Message
	}
	if v := s.node.Visibility(ctx); !v.Open() && !v.Oversees("") {
		hidden := func(w nodeapi.WorkspaceLoad) bool { return !v.Covers(chain.Filter{Workspace: w.Workspace}) }
		status.Busiest = slices.DeleteFunc(status.Busiest, hidden)
	}
	if status.Upkeep != nil && !s.node.seesPeople(ctx) {
		status.Upkeep = status.Upkeep.Nameless()
	}
	if s.node.Limited(ctx) {
		status = nodeapi.ForFailover(status)
	}
	return status, err
}

// Members implements exonodev1connect.ClusterServiceHandler.
func (s *service) Members(ctx context.Context, _ *exonodev1.MembersRequest) (*exonodev1.MembersResponse, error) {
	status, err := s.status(ctx, false)
	return &exonodev1.MembersResponse{Members: nodeapi.MembersToProto(status.Members)}, err
}

// Remove implements exonodev1connect.ClusterServiceHandler.
func (s *service) Remove(ctx context.Context, req *exonodev1.RemoveRequest) (*exonodev1.RemoveResponse, error) {
	if req.GetNodeId() == "" {
		return nil, &api.Error{Code: api.BadField, Field: "node_id", Message: "node_id is required", Hint: "Members lists the nodes"}
	}
	return &exonodev1.RemoveResponse{}, s.node.Remove(ctx, callerOf(ctx), req.GetNodeId())
}

// Leave implements exonodev1connect.ClusterServiceHandler.
func (s *service) Leave(ctx context.Context, req *exonodev1.LeaveRequest) (*exonodev1.LeaveResponse, error) {
	status, err := s.node.Status(ctx)
	if err != nil {
		return nil, err
	}
	if req.GetNodeId() != status.NodeID {
		return nil, &api.Error{
			Code:    api.Precondition,
			Field:   "node_id",
			Message: fmt.Sprintf("this node is %s, not %q", status.NodeID, req.GetNodeId()),
			Hint:    "send the request to the node that should leave",
		}
	}
	return &exonodev1.LeaveResponse{}, s.node.Leave(ctx, callerOf(ctx))
}

// RotateLogKey implements exonodev1connect.ClusterServiceHandler.
func (s *service) RotateLogKey(ctx context.Context, _ *exonodev1.RotateLogKeyRequest) (*exonodev1.RotateLogKeyResponse, error) {
	key, err := s.node.RotateLogKey(ctx, callerOf(ctx))
	return &exonodev1.RotateLogKeyResponse{PublicKey: key}, err
}

// Transfer implements exonodev1connect.ClusterServiceHandler.
func (s *service) Transfer(ctx context.Context, req *exonodev1.TransferRequest) (*exonodev1.TransferResponse, error) {
	return &exonodev1.TransferResponse{}, s.node.Transfer(ctx, callerOf(ctx), req.GetNodeId())
}

// Promote implements exonodev1connect.ClusterServiceHandler.
func (s *service) Promote(ctx context.Context, req *exonodev1.PromoteRequest) (*exonodev1.PromoteResponse, error) {
	return &exonodev1.PromoteResponse{}, s.node.Promote(ctx, callerOf(ctx), req.GetNodeId())
}

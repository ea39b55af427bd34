package server

import (
	"context"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
)

// healthChecker answers grpc.health.v1.
type healthChecker struct {
	node Operator
}

// Check implements grpchealth.Checker.
func (h healthChecker) Check(ctx context.Context, req *grpchealth.CheckRequest) (*grpchealth.CheckResponse, error) {
	switch req.Service {
	case "", exonodev1connect.LedgerServiceName, exonodev1connect.ClusterServiceName, exonodev1connect.CatalogServiceName,
		exonodev1connect.RedactionServiceName:
	default:
		return nil, connect.NewError(connect.CodeNotFound, nil)
	}
	status := grpchealth.StatusServing
	if ready(ctx, h.node) != nil {
		status = grpchealth.StatusNotServing
	}
	return &grpchealth.CheckResponse{Status: status}, nil
}

// replacementLimit is how long a new node waits for the removal of dead voters. The removal takes up to a minute
// once replacements exist.
const replacementLimit = 3 * time.Minute

// ready returns nil if the node serves and votes. A new node also waits for the removal of the dead voter that it
// may replace. Orchestrators replace the next node once this one is ready, which could otherwise cost the quorum.
func ready(ctx context.Context, node Operator) error {
	if err := node.Ready(); err != nil {
		return err
	}
	status, err := node.Status(ctx)
	if err != nil {
		return err
	}
	votes, dead := false, false
	for _, m := range status.Members {
		if m.Suffrage == "voter" {
			votes = votes || m.NodeID == status.NodeID
			dead = dead || m.NodeID != status.NodeID && m.Gossip != "alive"
		}
	}
	switch {
	case !votes:
		return &api.Error{Code: api.NotReady, Message: "the node is new and is not a voter yet"}
	case dead && status.Joined && time.Since(status.Started) < replacementLimit:
		return &api.Error{Code: api.NotReady, Message: "the node is new and waits for the removal of dead voters"}
	}
	return nil
}

// probe answers "ok", or 503 with the error of check.
func probe(check func(context.Context) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := check(r.Context()); err != nil {
			writeError(w, &statusError{err: api.AsError(err), status: http.StatusServiceUnavailable})
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = w.Write([]byte("ok\n")) // fails only if the client is gone
	}
}

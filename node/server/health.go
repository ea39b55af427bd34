package server

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/api/health/lastcopy"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/limit"
)

// healthChecker answers /readyz and grpc.health.v1.
type healthChecker struct {
	node      nodeapi.Operator
	rehearsal bool
	// voteless is when a check last found the node without a vote, or nil.
	voteless atomic.Pointer[time.Time]
}

// Check implements grpchealth.Checker.
func (h *healthChecker) Check(ctx context.Context, req *grpchealth.CheckRequest) (*grpchealth.CheckResponse, error) {
	switch req.Service {
	case "", exonodev1connect.LedgerServiceName, exonodev1connect.ClusterServiceName, exonodev1connect.CatalogServiceName,
		exonodev1connect.ArchiveServiceName,
		exonodev1connect.RedactionServiceName:
	default:
		return nil, connect.NewError(connect.CodeNotFound, nil)
	}
	status := grpchealth.StatusServing
	if h.ready(ctx) != nil {
		status = grpchealth.StatusNotServing
	}
	return &grpchealth.CheckResponse{Status: status}, nil
}

// replacementLimit is how long a new voter waits for the removal of dead voters. The removal takes up to a minute
// once replacements vote. The time that the node needs to fetch the chain doesn't count.
const replacementLimit = 3 * time.Minute

// ready returns nil if the node serves, and is a voter or a standby. A new voter also waits for the removal of the dead voter that it
// may replace. Orchestrators replace the next node once this one is ready, which could otherwise cost the quorum.
func (h *healthChecker) ready(ctx context.Context) error {
	status, err := h.node.Status(ctx)
	if err != nil {
		return cmp.Or(h.node.Ready(), err)
	}
	votes := false
	standsBy := false
	dead := false
	for _, m := range status.Members {
		standsBy = standsBy || m.Standby && m.NodeID == status.NodeID
		if m.Suffrage == "voter" {
			votes = votes || m.NodeID == status.NodeID
			dead = dead || m.NodeID != status.NodeID && m.Gossip != "alive"
		}
	}
	since := status.Started
	if !votes {
		h.voteless.Store(new(time.Now()))
	} else if t := h.voteless.Load(); t != nil {
		since = *t
	}
	switch err := h.node.Ready(); {
	case err != nil:
		return err
	case !votes && !standsBy:
		return &api.Error{Code: api.NotReady, Message: "the node is new and is not a voter yet"}
	case votes && dead && status.Joined && time.Since(since) < replacementLimit:
		return &api.Error{Code: api.NotReady, Message: "the node is new and waits for the removal of dead voters"}
	case h.rehearsal: // last, so that this error also means that the node is otherwise ready
		return errRehearsal
	}
	return nil
}

// readyz answers /readyz. With ?to=stop, it says whether the cluster can spare the node: 200 if so, 409 if the
// quorum needs it, and 412 if its data is needed. Callers wait only after 409, so that 412 delays no restart.
func (h *healthChecker) readyz() http.HandlerFunc {
	serves := probe(h.ready)
	asking := make(limit.Turn, 1) // callers need no token, so they must not multiply the calls to peers
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("to") != "stop" {
			serves(w, r)
			return
		}
		end, err := asking.Take(r.Context())
		if err != nil {
			return // the caller has left
		}
		status, err := h.node.Status(r.Context())
		if err == nil {
			h.node.AskMembers(r.Context(), &status)
		}
		end()
		if err != nil {
			writeError(w, err)
		} else if needed := mayStop(status); needed != nil {
			writeError(w, &statusError{err: needed, status: http.StatusConflict})
		} else if needed := mayLoseData(status); needed != nil {
			writeError(w, &statusError{err: needed, status: http.StatusPreconditionFailed})
		} else {
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			_, _ = w.Write([]byte("may stop\n")) // fails only if the client is gone
		}
	}
}

// mayStop returns an error if the cluster would lose its quorum without this node, and waiting can change that.
// It can't if the quorum is already lost, or needs every voter. The members' own reports must be in status.
func mayStop(status nodeapi.Status) *api.Error {
	var votes bool
	var voters, running, current int // the last two count only other voters
	for _, m := range status.Members {
		if m.Suffrage != "voter" {
			continue
		}
		voters++
		if m.NodeID == status.NodeID {
			votes = true
		} else if m.State != "" && m.State != "Shutdown" {
			running++
			if m.State != "Candidate" && m.Behind == 0 && !nodeapi.Trails(m, status.AppliedIndex) {
				current++
			}
		}
	}
	quorum := voters/2 + 1
	if !votes || current >= quorum || running+1 < quorum || voters == quorum {
		return nil
	}
	return &api.Error{
		Code:    api.NotReady,
		Message: fmt.Sprintf("the quorum needs this node: it takes %d voters, and only %d of the others can take part", quorum, current),
		Hint:    "start the other voters, and let them catch up; `exonode status` shows which are missing",
	}
}

// mayLoseData returns an error if this node may have the last copy of an entry. status is as for mayStop.
func mayLoseData(status nodeapi.Status) *api.Error {
	var members []lastcopy.Member
	for _, m := range status.Members {
		if m.Suffrage != "none" {
			members = append(members, lastcopy.Member{ID: m.NodeID, Storage: m.Storage, Leaving: m.Removing})
		}
	}
	if !lastcopy.AtRisk(members, status.NodeID) {
		return nil
	}
	return &api.Error{
		Code: api.Precondition, Message: "this node may have the last copy of some entries: " + lastcopy.Reason,
		Hint: "the quorum allows a restart, but keep the node's disk until you have followed `exonode status`",
	}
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

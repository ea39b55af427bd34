package server

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
)

// Maintenance lets operators inspect and adjust running nodes. A nodeID names this node or another member.
// Its methods are safe for concurrent use, and only RotateNodeKeys needs a leader.
type Maintenance interface {
	// Debug returns a node's diagnostic files by name. cpu is the duration of the CPU profile.
	Debug(ctx context.Context, caller nodeapi.Caller, nodeID string, cpu time.Duration) (map[string][]byte, error)
	// SetLogLevel changes a node's log level until it restarts.
	SetLogLevel(ctx context.Context, caller nodeapi.Caller, nodeID string, level slog.Level) error
	// RotateNodeKeys replaces the identity and cosigning keys of some nodes. It returns once the chain has the new
	// ones, and the nodes have deleted the old ones. Unless there is an error, each node has one result.
	RotateNodeKeys(ctx context.Context, caller nodeapi.Caller, nodeIDs []string) ([]api.NodeKeyResult, error)
	// RotateSecret replaces the cluster's secret, which needs a quorum. It returns the IDs of the members that
	// don't have the new one yet.
	RotateSecret(ctx context.Context, caller nodeapi.Caller, current, next nodeapi.Secret) (missing []string, err error)
	// Scrub asks a node for a scrub, the background pass that checks all of its files. It returns the node's state just
	// before the request.
	Scrub(ctx context.Context, caller nodeapi.Caller, nodeID string) (*api.StorageStatus, error)
}

// errNoMaintenance is the error of a server whose Config has no Maintenance.
func errNoMaintenance() error {
	return &api.Error{Code: api.Unimplemented, Message: "this server is not a node"}
}

// maintain is withJSON for the routes of Maintenance.
func maintain[Q any](s *service, do func(context.Context, Maintenance, Q) (any, error)) webRoute {
	if s.cfg.Maintenance == nil {
		return func(http.ResponseWriter, *http.Request) error { return errNoMaintenance() }
	}
	return withJSON(s, func(ctx context.Context, q Q) (any, error) { return do(ctx, s.cfg.Maintenance, q) })
}

// withJSON returns a route that reads a small request in JSON, and answers with the result of do.
func withJSON[Q any](s *service, do func(context.Context, Q) (any, error)) webRoute {
	return asJSON(func(r *http.Request) (any, error) {
		var request *Q
		d := json.NewDecoder(r.Body)
		d.DisallowUnknownFields()
		if err := d.Decode(&request); err != nil {
			return nil, &api.Error{Code: api.BadField, Message: "invalid request: " + api.Blank(err.Error()), Hint: "/openapi.yaml lists the fields"}
		} else if request == nil {
			return nil, &api.Error{Code: api.BadField, Message: "invalid request: it is null", Hint: "send a JSON object"}
		}
		ctx, cancel := context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
		defer cancel()
		return do(ctx, *request)
	})
}

func postDebug(ctx context.Context, m Maintenance, q api.DebugRequest) (any, error) {
	if q.CPUSeconds < 0 || q.CPUSeconds > api.MaxCPUProfile.Seconds() {
		return nil, &api.Error{Code: api.BadField, Field: "cpu_seconds", Message: "a CPU profile takes between 0s and " + api.MaxCPUProfile.String()}
	}
	return m.Debug(ctx, callerOf(ctx), q.NodeID, time.Duration(q.CPUSeconds*float64(time.Second)))
}

func postLogLevel(ctx context.Context, m Maintenance, q api.LogLevelRequest) (any, error) {
	var level slog.Level
	if level.UnmarshalText([]byte(q.Level)) != nil {
		return nil, &api.Error{Code: api.BadField, Field: "level", Message: "unknown log level", Hint: "choose debug, info, warn or error"}
	}
	return struct{}{}, m.SetLogLevel(ctx, callerOf(ctx), q.NodeID, level)
}

func postNodeKey(ctx context.Context, m Maintenance, q api.NodeKeyRequest) (any, error) {
	if q.NodeIDs == nil {
		results, err := m.RotateNodeKeys(ctx, callerOf(ctx), []string{q.NodeID})
		if err != nil {
			return nil, err
		}
		return struct{}{}, results[0].Err()
	}
	if len(q.NodeIDs) == 0 || q.NodeID != "" {
		return nil, &api.Error{Code: api.BadField, Field: "node_ids", Message: "name at least one member in node_ids, and omit node_id"}
	}
	results, err := m.RotateNodeKeys(ctx, callerOf(ctx), q.NodeIDs)
	return api.NodeKeyResponse{Nodes: results}, err
}

func postSecret(ctx context.Context, m Maintenance, q api.SecretRequest) (any, error) {
	missing, err := m.RotateSecret(ctx, callerOf(ctx), nodeapi.Secret(q.Current), nodeapi.Secret(q.Next))
	return api.SecretResponse{Missing: missing}, err
}

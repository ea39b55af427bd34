package server

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/exonode/exonode/api"
)

// Maintenance lets operators inspect and adjust running nodes. A nodeID names this node or another member.
// Its methods are safe for concurrent use, and need no leader.
type Maintenance interface {
	// Debug returns a node's diagnostic files by name. cpu is the duration of the CPU profile.
	Debug(ctx context.Context, caller Caller, nodeID string, cpu time.Duration) (map[string][]byte, error)
	// SetLogLevel changes a node's log level until it restarts.
	SetLogLevel(ctx context.Context, caller Caller, nodeID string, level slog.Level) error
	// RotateSecret replaces the cluster's secret, which needs a quorum. It returns the IDs of the members that
	// don't have the new one yet.
	RotateSecret(ctx context.Context, caller Caller, current, next Secret) (missing []string, err error)
}

// maxMaintenance is the maximum size of a maintenance request, in bytes.
const maxMaintenance = 4 << 10

// maintain returns a route that reads a request in JSON, and answers with the result of do.
func maintain[Q any](s *service, do func(context.Context, Maintenance, Q) (any, error)) webRoute {
	return asJSON(func(r *http.Request) (any, error) {
		if s.cfg.Maintenance == nil {
			return nil, &api.Error{Code: api.Unimplemented, Message: "this server is not a node"}
		}
		var request Q
		d := json.NewDecoder(io.LimitReader(r.Body, maxMaintenance))
		d.DisallowUnknownFields()
		if err := d.Decode(&request); err != nil {
			return nil, &api.Error{Code: api.BadField, Message: "invalid request: " + api.Blank(err.Error()), Hint: "docs/API.md lists the fields"}
		}
		ctx, cancel := context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
		defer cancel()
		return do(ctx, s.cfg.Maintenance, request)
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

func postSecret(ctx context.Context, m Maintenance, q api.SecretRequest) (any, error) {
	missing, err := m.RotateSecret(ctx, callerOf(ctx), Secret(q.Current), Secret(q.Next))
	return api.SecretResponse{Missing: missing}, err
}

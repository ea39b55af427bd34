package api

import "time"

// MaxCPUProfile is the maximum duration of a CPU profile.
const MaxCPUProfile = 20 * time.Second

// DebugRequest is the body of POST /v1/debug. The response maps file names to their contents, in Base64.
type DebugRequest struct {
	// NodeID names a member. "" is the node that receives the request.
	NodeID string `json:"node_id"`
	// CPUSeconds is the duration of the CPU profile; 0 omits it.
	CPUSeconds float64 `json:"cpu_seconds"`
}

// LogLevelRequest is the body of POST /v1/log-level.
type LogLevelRequest struct {
	// NodeID names a member. "" is the node that receives the request.
	NodeID string `json:"node_id"`
	// Level is debug, info, warn or error.
	Level string `json:"level"`
}

// NodeKeyRequest is the body of POST /v1/node-key.
type NodeKeyRequest struct {
	// NodeID names a member. "" is the node that receives the request.
	NodeID string `json:"node_id"`
}

// SecretRequest is the body of POST /v1/secret. Both fields are secrets, as in a cluster file.
type SecretRequest struct {
	Current string `json:"current"`
	Next    string `json:"next"`
}

// SecretResponse is the response to a SecretRequest.
type SecretResponse struct {
	// Missing has the node IDs of the members that get the new secret when they return.
	Missing []string `json:"missing,omitempty"`
}

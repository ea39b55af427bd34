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
	// NodeIDs names several members instead. The response is then a NodeKeyResponse. Nodes of 0.5.0 refuse the field.
	NodeIDs []string `json:"node_ids,omitempty"`
}

// NodeKeyResponse is the response to a NodeKeyRequest with NodeIDs.
type NodeKeyResponse struct {
	Nodes []NodeKeyResult `json:"nodes"`
}

// NodeKeyResult says what became of one member's keys.
type NodeKeyResult struct {
	NodeID string `json:"node_id"`
	// Error is nil if the member has new keys. Members that wait for approval usually name the same request.
	Error *ErrorJSON `json:"error,omitempty"`
	// Earlier is set if an earlier call has made those keys, under an approval that isn't used up.
	Earlier bool `json:"earlier,omitempty"`
}

// Err returns Error as an *Error, or nil.
func (r NodeKeyResult) Err() error {
	j := r.Error
	if j == nil {
		return nil
	}
	e := &Error{Code: j.Code, Reason: j.Reason, Message: j.Message, Hint: j.Hint, Field: j.Field, RetryAfterMillis: j.RetryAfterMillis}
	if j.Sequence != nil {
		e.Sequence = *j.Sequence
		e.HasSequence = true
	}
	return e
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

// Package api has the protobuf schema of the service with its generated code, the errors that server and
// client share, and conversions between the types of the schema and of package chain.
package api

import (
	"errors"
	"fmt"
)

// Error is an error of the API. Programs match its code and reason; people read its message and hint.
type Error struct {
	// Code never changes its meaning.
	Code Code
	// Message says what is wrong, with the field, the value and the limit.
	Message string
	// Hint says what to do next. It is optional.
	Hint string
	// Field is the path of the field that is wrong ("data.pid"), or "".
	Field string
	// RetryAfterMillis is the time to wait before a retry, or 0 if there is no recommendation.
	RetryAfterMillis int64
	// Sequence is the entry that the error is about, such as the record of a denial. It is valid if
	// HasSequence is set.
	Sequence    uint64
	HasSequence bool
	// Reason tells errors with the same code apart, or is "". Read it with ReasonOf.
	Reason Reason `json:",omitempty"`
	// PayloadLimit is the cluster's limit in bytes, if an event's payload was TooLarge.
	PayloadLimit int64 `json:",omitempty"`
}

// Error implements error.
func (e *Error) Error() string {
	if e.Hint == "" {
		return fmt.Sprintf("%s: %s", e.Code, e.Message)
	}
	return fmt.Sprintf("%s: %s (%s)", e.Code, e.Message, e.Hint)
}

// Is makes errors.Is(err, &api.Error{Code: api.NotFound}) match by code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && *t == Error{Code: e.Code}
}

// CodeOf returns the code of the *Error that err wraps, or "".
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

// Code is a stable error code.
type Code string

// The codes. Each comment says what the caller should do.
const (
	Malformed        Code = "malformed"          // fix the request
	BadField         Code = "bad_field"          // fix Field
	UnknownKind      Code = "unknown_kind"       // register the kind
	PayloadInvalid   Code = "payload_invalid"    // fix Field
	TooLarge         Code = "too_large"          // send less
	EffectRange      Code = "effect_range"       // 0 to 1 with four decimals
	ReservedKind     Code = "reserved_kind"      // use another kind: only nodes write this one
	ReservedSpace    Code = "reserved_workspace" // use another workspace: only nodes write to system
	Conflict         Code = "conflict"           // use a new id: another event has this one
	NotComparable    Code = "not_comparable"     // use a new id: the event with this one was denied or redacted
	Taken            Code = "taken"              // another call has the permit: find out whether the operation was done
	GateDenied       Code = "denied"             // change the request or the policy
	Escalated        Code = "escalated"          // wait for approval
	Queued           Code = "queued"             // continue: an agent has the event on disk and delivers it
	QueueFull        Code = "queue_full"         // back off
	NoLeader         Code = "no_leader"          // try again
	UnknownOutcome   Code = "unknown_outcome"    // retry with the same id
	NotReady         Code = "not_ready"          // use another node: this one is starting or stopping
	NotFound         Code = "not_found"          // correct the sequence or id
	Redacted         Code = "redacted"           // the payload was deleted
	BehindSession    Code = "behind"             // wait, or use another node
	NotFinal         Code = "not_final"          // wait, or see `exonode status` for the cause
	Unauthorized     Code = "unauthorized"       // identify yourself, or ask for a role
	Held             Code = "held"               // release the legal hold
	Precondition     Code = "precondition"       // change the state of the cluster first
	DeadlineExceeded Code = "deadline_exceeded"  // a write may still commit: retry with the same id
	Canceled         Code = "canceled"           // a write may still commit: retry with the same id
	Unimplemented    Code = "unimplemented"      // use a path or method that the node has
	Internal         Code = "internal"           // report it
)

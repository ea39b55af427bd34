// Package undelivered counts the events that known senders couldn't deliver, and says what to do about them. The server
// reports each refusal, and the members share their counts. They inform operators, and must not decide anything.
package undelivered

import "github.com/exonode/exonode/api"

// Reason says why events weren't delivered. Its values are part of the API, and label the metric.
type Reason string

// The reasons.
const (
	CredentialExpired Reason = "credential_expired"
	// HookToken: a delivery had the hook's signature, but the hook's own token doesn't work.
	HookToken   Reason = "hook_token"
	NotAllowed  Reason = "not_allowed"
	UnknownKind Reason = "unknown_kind"
	Invalid     Reason = "invalid"
	TooLarge    Reason = "too_large"
	Conflict    Reason = "conflict"
	// Precondition: the cluster's state doesn't allow the event, as at the limit of pending requests.
	Precondition Reason = "precondition"
	// Unavailable: a hook couldn't record a delivery at that moment, and its sender may not retry.
	Unavailable   Reason = "unavailable"
	WorkspaceRate Reason = "workspace_rate"
	QueueFull     Reason = "queue_full"
	// ResendLater: an event that a sender restores must wait for a decision about its payload, or for a rule on rates.
	ResendLater Reason = "resend_later"
)

// Reasons returns all reasons.
func Reasons() []Reason {
	return []Reason{CredentialExpired, HookToken, NotAllowed, UnknownKind, Invalid, TooLarge, Conflict, Precondition, Unavailable, WorkspaceRate, QueueFull, ResendLater}
}

// Outcome is "slowed" if the sender only has to wait or retry, and "refused" otherwise.
func (r Reason) Outcome() string {
	if r == WorkspaceRate || r == QueueFull || r == ResendLater {
		return Slowed
	}
	return Refused
}

// The outcomes.
const Refused, Slowed = "refused", "slowed"

// byCode has every error code. Those with "" don't count.
var byCode = map[api.Code]Reason{
	api.Malformed:      Invalid,
	api.BadField:       Invalid,
	api.PayloadInvalid: Invalid,
	api.EffectRange:    Invalid,
	api.ReservedKind:   Invalid,
	api.ReservedSpace:  Invalid,
	api.UnknownKind:    UnknownKind,
	api.TooLarge:       TooLarge,
	api.Conflict:       Conflict,
	api.Unauthorized:   NotAllowed,
	api.Precondition:   Precondition,

	// Clients retry these, and other alerts cover their causes.
	api.QueueFull:        Unavailable,
	api.NoLeader:         Unavailable,
	api.NotReady:         Unavailable,
	api.UnknownOutcome:   Unavailable,
	api.DeadlineExceeded: Unavailable,
	api.Internal:         Unavailable,

	// The cluster has decided about the event, now or earlier.
	api.GateDenied:    "",
	api.Escalated:     "",
	api.NotComparable: "",
	api.Taken:         "",
	api.Queued:        "",

	// The sender has left, or the code isn't about an event.
	api.Canceled:      "",
	api.NotFound:      "",
	api.Redacted:      "",
	api.BehindSession: "",
	api.NotFinal:      "",
	api.Held:          "",
	api.Unimplemented: "",
}

// ReasonOf returns why an error has kept an event out, or "" if it doesn't count. An unknown or revoked credential never does.
func ReasonOf(err error) Reason {
	switch api.ReasonOf(err) {
	case api.CredentialMissing, api.CredentialUnknown, api.TooManyDenials:
		return ""
	case api.CredentialExpired:
		return CredentialExpired
	case api.WorkspaceRate:
		return WorkspaceRate
	case api.ResendLater:
		return ResendLater
	}
	return byCode[api.AsError(err).Code]
}

package api

import (
	"errors"
)

// Reason tells errors with the same Code apart. Like a code, it never changes its meaning. Most errors have none.
type Reason string

// The reasons of Unauthorized. With the first three, the node has refused the credential itself, and the call had
// no effect.
const (
	CredentialMissing Reason = "credential_missing" // send a token or a certificate
	CredentialUnknown Reason = "credential_unknown" // use another one: this one is malformed, unknown or revoked
	CredentialExpired Reason = "credential_expired" // use another one: this one has expired, or is not valid yet
	NotApprover       Reason = "not_approver"       // ask another principal to decide the request
	NotRequester      Reason = "not_requester"      // ask the requester to withdraw the request
)

// The reasons of Unauthorized for a sign-in. The chain records only these, since the messages may quote a person's claims.
const (
	IDTokenInvalid      Reason = "id_token_invalid"      // get another one: this one is malformed, forged or expired
	IdentityNotAccepted Reason = "identity_not_accepted" // the policy doesn't accept the token's issuer or claims
)

// The reasons of NotComparable say what happened to the earlier event with the ID.
const (
	EventErased  Reason = "event_erased"  // its payload is gone: it was redacted, has expired or is lost
	EventRefused Reason = "event_refused" // it was denied, or its request ended without approval
)

// EventSealed is a reason of Conflict: the event with the ID is in the chain. Without it, that event may still await approval.
const EventSealed Reason = "event_sealed"

// EntryLost is a reason of Precondition: the read needs an entry that the chain records as lost, so don't retry it.
// Error.Sequence is the first entry after that loss.
const EntryLost Reason = "entry_lost"

// EpochLost is a reason of Precondition: the ledger is older than the position's epoch, but never had it. A restore or
// recovery went back to before that epoch. Without this reason or Error.Sequence, the position may be another ledger's.
const EpochLost Reason = "epoch_lost"

// The reasons of Precondition for events that senders restore after a recovery, and for the erasures that they meet.
const (
	ResendLater      Reason = "resend_later"      // keep the event, send the others, and try again
	SelectorGone     Reason = "selector_gone"     // a person must check that no erasure covers the event
	SendersRestoring Reason = "senders_restoring" // repeat the erasure, whose search has missed restored events
)

// NodeStale is a reason of NoLeader, NotReady, BehindSession, NotFinal and UnknownOutcome: the node has been unable to
// get the cluster's newest entries for some seconds, so it has ended a wait. Continue at another node.
const NodeStale Reason = "node_stale"

// StaleHeader is "true" in the response to a watch, or with a checkpoint, a tile or the trust policy, if the node is in that state.
const StaleHeader = "Exonode-Stale"

// LeaderHeader, in the response to /livez, says whether the node knows a leader at this moment: "true" or "false". Relays,
// rehearsals and nodes that have forked omit it.
const LeaderHeader = "Exonode-Has-Leader"

// Rehearsal is a reason of NotReady: the node runs with --rehearsal, and accepts no events. Continue at another address.
const Rehearsal Reason = "rehearsal"

// WorkspaceRate is a reason of QueueFull: the event's workspace exceeds the node's rate. Other workspaces can continue.
const WorkspaceRate Reason = "workspace_rate"

// TooManyDenials is a reason of QueueFull: the gates have denied so many of the sender's events that it must pause.
const TooManyDenials Reason = "too_many_denials"

// PartialHeader is "true" in a batch or a stream whose events are independent. A node then refuses only the events above
// their workspace's rate. Otherwise it refuses the whole batch, or slows the stream down.
const PartialHeader = "Exonode-Partial"

// HandlesHeader lists error codes, separated by commas, after which a sender records an event in another form. Nodes
// don't report those refusals as undelivered events.
const HandlesHeader = "Exonode-Handles"

// SenderHeader, with the value "true", marks a call that precedes events. If its credential has expired, no event
// follows, so nodes count the call as undelivered.
const SenderHeader = "Exonode-Sender"

// WarningHeader has a sentence for people, in the response to a change that leaves too few people for some duty, now or
// once their tokens expire. A change that waits for approval has it too, and so has a call whose reason repeats an erased
// name. It may occur several times.
const WarningHeader = "Exonode-Warning"

// OlderRules is a reason of Precondition: the request needs a later rules version, and has changed nothing.
const OlderRules Reason = "older_rules"

// NotUTF8 is a reason of Malformed: convert the text to UTF-8.
const NotUTF8 Reason = "not_utf8"

// ReasonOf returns the reason of the *Error that err wraps, or "".
func ReasonOf(err error) Reason {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Reason
	}
	return ""
}

// PayloadLimitOf is like ReasonOf for Error.PayloadLimit.
func PayloadLimitOf(err error) int64 {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.PayloadLimit
	}
	return 0
}

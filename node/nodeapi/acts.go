package nodeapi

import (
	"context"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Acts commits entries of workspace system in a caller's name. Each passes its gate like any event. If an act
// requires approval, the error has the code api.Escalated and names the request. The act then takes effect
// once it is approved. Methods return once this node has applied the entry whose sequence they return.
//
// Most acts need only Seal. The other methods derive their payload or ID from the chain.
type Acts interface {
	Seal(ctx context.Context, caller Caller, act Act) (Ack, error)

	// Decide approves or rejects a request. decided reports whether the request now has its final
	// decision.
	Decide(ctx context.Context, caller Caller, d Decision) (seq uint64, decided bool, err error)
	Withdraw(ctx context.Context, caller Caller, request uint64, reason string) (uint64, error)
	// Veto suspends a request, and ends it if no confirmation is required.
	Veto(ctx context.Context, caller Caller, request uint64, reason string) (seq uint64, confirmed bool, err error)
	// Ended returns a request that is no longer pending, and how it ended, such as "was rejected by anna: not
	// on a Friday". Only the request's sequence, key, kind and actor are set. The error is api.NotFound if
	// there was no such request.
	Ended(ctx context.Context, request uint64) (r gates.Request, how string, err error)

	// Authorize returns the sequence and verdict of a permit, and when it expires, in Unix nanoseconds. If
	// another call has the permit, the error is api.Taken.
	Authorize(ctx context.Context, caller Caller, a Authorization) (permit Ack, expires int64, err error)
	// DeclareEmergency returns 0 and declares nothing if the event doesn't require approval.
	DeclareEmergency(ctx context.Context, caller Caller, e Emergency) (seq uint64, review string, err error)
	CloseReview(ctx context.Context, caller Caller, id, verdict, reason string) (uint64, error)

	Amend(ctx context.Context, caller Caller, a Amendment) (uint64, error)
	// RegisterKind returns the earlier entry if the kind is already registered in the same way. Gate "" keeps
	// the kind's gate, and catalog.NoGate removes it.
	RegisterKind(ctx context.Context, caller Caller, name, gate string, schema []byte) (uint64, error)
	RetireKind(ctx context.Context, caller Caller, name, reason string) (uint64, error)

	// Redact commits a redaction for each entry that has none yet. If one of the entries can't be
	// redacted, it redacts none.
	Redact(ctx context.Context, caller Caller, seqs []uint64, reason string) ([]Redaction, error)
	// AddHold has no effect if the same hold is added again.
	AddHold(ctx context.Context, caller Caller, hold catalog.ChainHold) (uint64, error)
	ReleaseHold(ctx context.Context, caller Caller, id, reason string) (uint64, error)
}

// Calls is a node that guards calls.
type Calls interface {
	// Ask records a call and returns its permit, or the error api.Escalated, api.GateDenied or api.Taken. It
	// doesn't wait for approvers. See api.Call for how a call finds an earlier request.
	Ask(ctx context.Context, caller Caller, c Call) (api.CallPermit, error)
	// Tell records the outcome of a call, or gives its permit back.
	Tell(ctx context.Context, caller Caller, permit uint64, r api.CallReport) (Ack, error)
}

// Erasures is a node that erases many entries as one act.
type Erasures interface {
	// ErasedOf returns a principal's entries from a sequence on that the redactions from since on have erased. It has
	// read the redactions before until.
	ErasedOf(ctx context.Context, principal string, from, since uint64) (erased []uint64, until uint64, _ error)
	// PreviewErasure says what Erase would do.
	PreviewErasure(ctx context.Context, caller Caller, of Targets, reason string) (api.Erasure, error)
	// Erase begins an erasure of those targets that no other erasure or request covers. The error is api.Escalated if
	// they wait for approval.
	Erase(ctx context.Context, caller Caller, of Targets, reason string) (api.Erasure, error)
	// Erasure reports on an erasure, given its sequence or that of its request.
	Erasure(ctx context.Context, seq uint64) (api.Erasure, error)
}

// ErasureHistory is a node that knows its erasures, and what they have left.
type ErasureHistory interface {
	// Erasures lists up to limit erasures before an entry. If to is 0, it lists the newest ones, after all that wait.
	Erasures(ctx context.Context, to uint64, limit int) (api.ErasureList, error)
	// RestOf returns the entries that a finished erasure has left, given its sequence or that of its request.
	RestOf(ctx context.Context, seq uint64) (Targets, error)
	// BlockedErasures returns the finished erasures that have left entries for which held is true, oldest first.
	BlockedErasures(ctx context.Context, held func(*chain.Entry) bool) ([]BlockedErasure, error)
}

// BlockedErasure is an erasure that had to leave some entries.
type BlockedErasure struct {
	// Sequence is that of its request, if it had one.
	Sequence uint64
	Entries  int
}

// Targets are the entries of an erasure. The other copies of their payloads belong to it too.
type Targets struct {
	Sequences []uint64 // ascending
	// Size is the number of entries among which they were selected, or 0.
	Size uint64
	// AtMost is the largest number of entries that the caller agrees to erase, or nil.
	AtMost *int
	// Remember is as in api.ErasureRequest.
	Remember bool
	// Selected is zero unless filters have selected the entries.
	Selected Selected
	// Named is set if the caller named each entry. If one can't be erased, none is.
	Named bool
	// InOneWorkspace is set if the selection names a workspace of events.
	InOneWorkspace bool
	// Searched is set if the entries were selected by their payloads. An entry of the cluster's own then has something that
	// the caller wants gone.
	Searched bool
	// ByName is set if they were selected by actor, subject or person. Entries whose names are erased are then missing.
	ByName bool
	// Names are the searched values that may name a person.
	Names []string
	// InReason is set if the reason has a part of those, or a name from the entries.
	InReason bool
	// Others has the subjects of the entries that are about someone or something other than the searched person.
	Others map[uint64]string
	// OthersUnchosen is set unless the caller has said what becomes of those.
	OthersUnchosen bool
	// Related has entries of the searched person whose payloads haven't expired. It has all that aren't in Sequences.
	Related []uint64
	// These are as in api.Erasure and api.ErasureSearch.
	Undecided         int
	Partial           bool
	Hints, NearMisses []string
	// Recorded is set instead of all these for the entries of an earlier erasure.
	Recorded *api.ErasureSearch
}

// Selected has the filters of an erasure, and the range of sequences that they give. To is 0 if there is no limit.
type Selected struct {
	Filters  map[string]string
	From, To uint64
	// Later finds the matches from To on. It is nil if there can be none, or if Targets.Related has them.
	Later func(context.Context) ([]uint64, error)
}

// Losses is a node that records losses.
type Losses interface {
	// RecordLoss records that the data of some entries is lost for good. The ranges are in ascending order. It refuses
	// entries that no member reports as a fault of the archive, or that a member still has. Recording the same
	// ranges again has no effect.
	RecordLoss(ctx context.Context, caller Caller, ranges chain.Losses, reason string) (uint64, error)
	// LostBy returns the entry that records the loss of a record's erasable envelope. It returns 0 if the envelope is
	// there, or was erased before. It never waits for the archive.
	LostBy(r *chain.Record) uint64
}

// Act is an event of workspace system.
type Act struct {
	// Payload is a payload of package catalog. Its type determines the kind, unless Kind is set. The
	// subject follows from the payload; see gates.Act.
	Payload any
	Kind    string
	// ID is random if it is "". A repeated act is then evaluated again.
	ID string
	// Effect is what the caller declared, beyond the gate's effect. It may be nil.
	Effect *chain.Effect
	// Cause is an earlier entry, or 0.
	Cause uint64
}

// Decision is a caller's approval or rejection of a request.
type Decision struct {
	Request       uint64
	Approve       bool
	Reason        string
	Branch, KeyID string
	Signature     []byte
	// Message is the signed text. It is optional.
	Message string
}

// Authorization is a request for a permit.
type Authorization struct {
	ID, Workspace, Source, Kind, Subject, ArgsHash string
	// Command is the command to run, and Data the known part of the reporting event's payload. Approvers see
	// both, and ArgsHash covers them.
	Command []string
	Data    string
	// Arguments is a JSON object, or nil. Under gates.CallRules, it gets an entry of its own and replaces ArgsHash,
	// Command and Data.
	Arguments []byte
	// Call identifies the caller's attempt. Only this attempt gets the permit.
	Call   string
	Effect *chain.Effect
	TTL    time.Duration
}

// Call is an api.Call whose defaults are filled in.
type Call struct {
	ID, Attempt, Workspace, Source, Kind, Subject, Session string
	Arguments, Context                                     []byte
	TTL                                                    time.Duration
}

// Emergency is a declaration that lets one event commit without approval.
type Emergency struct {
	Event  chain.Event
	Reason string
	Review time.Duration
}

// Amendment proposes a new policy; see exonode.v1.AmendRequest.
type Amendment struct {
	ID        string
	Document  []byte
	From      uint64
	Reason    string
	Supersede bool
}

// Redaction names a redacted entry and the entry that redacts it.
type Redaction struct {
	Target   uint64
	Sequence uint64
	// Kept is the permit that still has the command or data of the redacted event, or 0.
	Kept uint64
	// Stays names what headers keep of the event, or is "".
	Stays string
}

// SignedIn describes a new session; see exonode.v1.SignInResponse.
type SignedIn struct {
	// Token is set only by the node that the caller talks to.
	Token              Secret `json:"-"`
	TokenID, Principal string
	Teams              []string
	Expires            int64
	Sequence           uint64
	Warning            string
}

package api

import (
	"encoding/json"
	"time"
)

// PermitsPath is the plain route of permits: POST a Call to ask for one, or GET the open ones. POST a
// CallReport to PermitsPath/SEQUENCE/outcome afterwards.
const PermitsPath = "/v1/permits"

// Call asks for permission to run something. The cluster records its arguments in an entry of their own,
// which can be redacted, whether the policy permits the call or not.
type Call struct {
	// Workspace, Source, Kind and Subject are those of the event that will report the outcome. They are
	// permanent, so keep arguments out of them.
	Workspace string `json:"workspace,omitempty"`
	Source    string `json:"source"`
	Kind      string `json:"kind"`
	Subject   string `json:"subject,omitempty"`
	// Arguments is a JSON object that says what the call would do. Conditions read it, and approvers see it.
	Arguments json.RawMessage `json:"arguments,omitempty"`
	// ID names an operation that may run only once, such as the payment of an invoice. Without it, a call
	// finds the request of an earlier one with the same principal, fields above and arguments, and a call
	// that has run can be made again.
	ID string `json:"id,omitempty"`
	// Attempt is a random text that the caller keeps while it repeats a request whose answer it didn't get. A
	// permit goes to one attempt only.
	Attempt string `json:"attempt,omitempty"`
	// Context is a JSON object that is recorded as the member CallContext, but doesn't tell calls apart. An
	// agent's description of its call belongs here.
	Context json.RawMessage `json:"context,omitempty"`
	// Session groups an agent's calls. It is permanent.
	Session string `json:"session,omitempty"`
	// TTLSeconds is how long the permit lasts, counted from its approval. The default is an hour.
	TTLSeconds int64 `json:"ttl_seconds,omitempty"`
	// WaitSeconds is how long the node waits for approvers before it answers Escalated, up to MaxCallWait.
	WaitSeconds int64 `json:"wait_seconds,omitempty"`
}

// MaxCallWait is the longest time for which one request waits for approvers.
const MaxCallWait = 25 * time.Second

// MaxArguments limits the size of a call's arguments and context together, on a node with the default limit
// for payloads. MaxResult limits its result, which the report holds beside them.
const (
	MaxArguments = 1<<20 - 2*MaxResult
	MaxResult    = 8 << 10
)

// The members that the cluster adds to a call's arguments.
const (
	CallContext = "call_context"
	CallOutcome = "call_outcome"
	// PermitCommand has the command of an action that needs approval, as a list of words.
	PermitCommand = "permit_command"
)

// CallPermit is the answer to a call that may run.
type CallPermit struct {
	// Permit and Call are the entries of the permit and of the arguments.
	Permit uint64 `json:"permit"`
	Call   uint64 `json:"call"`
	// Request is the request that people approved, or 0 if none was needed.
	Request uint64    `json:"request,omitempty"`
	Expires time.Time `json:"expires"`
}

// Outcome says what became of a permitted call.
type Outcome string

// The outcomes. NotRun gives the permit back, and records no event of the call's kind.
const (
	Succeeded    Outcome = "succeeded"
	Failed       Outcome = "failed"
	Undetermined Outcome = "unknown"
	NotRun       Outcome = "not-run"
)

// CallReport reports the outcome of a call. The event has the call's arguments, the members of Result, and
// the outcome as the member CallOutcome.
type CallReport struct {
	Outcome Outcome `json:"outcome"`
	// Result is a JSON object, or empty. For NotRun, it isn't recorded.
	Result json.RawMessage `json:"result,omitempty"`
}

// CallReported is the answer to a CallReport.
type CallReported struct {
	Sequence  uint64 `json:"sequence"`
	Duplicate bool   `json:"duplicate,omitempty"`
}

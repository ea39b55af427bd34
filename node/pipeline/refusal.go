package pipeline

import (
	"errors"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// refusals maps the state machine's errors about principals and requests to API errors.
var refusals = []struct {
	err   error
	code  api.Code
	hint  string
	field string
}{
	{fsm.ErrCause, api.BadField, "use only earlier entries as causes", "causes"},
	{fsm.ErrRequestHeld, api.Held, "if the hold is meant for something else, check `exonode status`: nodes can tell that once all are upgraded, unless the archive has lost the request; or ask a judge to add holds for the times before and after the request was committed (`exonode hold add --from`, `--to`), then to release this one", ""},
	{fsm.ErrHeld, api.Held, "ask a judge to release the hold first; `exonode hold list` shows all holds", ""},
	{fsm.ErrNotRedactable, api.Precondition, "keep the entry: verification needs the entries of workspace system", ""},
	{fsm.ErrUndecided, api.Precondition, "end the request first with `exonode request reject` or `exonode request withdraw`", ""},
	{fsm.ErrUnderReview, api.Precondition, "ask a judge to close the review first; `exonode review list` shows the open reviews", ""},
	{fsm.ErrLastVoter, api.Precondition, "wait until another node is a voter; `exonode status` shows the voters", ""},
	{gates.ErrNoRequest, api.NotFound, "run `exonode request list` to see the pending requests", ""},
	{gates.ErrOwnRequest, api.Unauthorized, "ask another principal to approve the request", ""},
	{gates.ErrNotApprover, api.Unauthorized, "run `exonode request show` to see who can decide it", ""},
	{gates.ErrSuspended, api.Unauthorized, "ask a judge to lift the suspension", ""},
	{gates.ErrNotRequester, api.Unauthorized, "use `exonode request reject` for the request of another principal", ""},
	{gates.ErrNotSubmitter, api.Unauthorized, "ask an operator for the submitter role: `exonode grant add`", ""},
	{gates.ErrNotJudge, api.Unauthorized, "ask someone who was a judge before the emergency; if none of them is left, ask a newer judge", ""},
	{gates.ErrNoEmergency, api.Unauthorized, "submit the operation without an emergency, and wait for its approval", ""},
	{gates.ErrForeignKey, api.BadField, "use the token and the key of the same principal, such as --token-file credentials/approver.token --key-file credentials/approver.key; `exonode key list` shows registered keys", ""},
	{gates.ErrSignature, api.BadField, "sign the request's current message with one of your registered keys (`exonode key list`)", ""},
	{gates.ErrOtherDecision, api.BadField, "read the request again, and sign its current message", ""},
	{gates.ErrDecidedTwice, api.Precondition, "ask another principal to approve: each principal and each key counts once", ""},
	{gates.ErrExpired, api.Precondition, "ask the requester to submit it again; if the expiry time is still in the future, the leader's clock is ahead: retry once it is correct", ""},
	{gates.ErrPolicyMoved, api.Precondition, "read the request again, and decide it under the policy in force", ""},
	{gates.ErrTooMany, api.Precondition, "ask approvers to decide the pending requests, or withdraw some: `exonode request list`", ""},
	{gates.ErrVeto, api.Precondition, "run `exonode request list` to see the pending requests", ""},
	{gates.ErrOpen, api.Precondition, "create a cluster with principals: `exonode init --people ann,bob,cho`", ""},
	{gates.ErrNotAllowed, api.Unauthorized, "ask a principal whose grants cover it: `exonode principal list`", ""},
	{gates.ErrSeparation, api.Precondition, "grant the role to another principal", ""},
	{gates.ErrLastHolder, api.Precondition, "first give another principal the role, a token and a key, or replace the token or key before you revoke it (docs/govern/APPROVALS.md, Last holders). " +
		"If that needs the approval of someone who has left, stop the nodes, appoint a successor with " +
		"`exonode cluster recover --data-dir DIR --grant NAME=operator,approver,legislator,judge,auditor,reader,submitter`, " +
		"and try again (docs/repair/recover.md, When one of two people leaves)", ""},
	{gates.ErrTokenKept, api.Precondition, "revoke that token first (`exonode token revoke`), and issue a new one afterwards", ""},
	{gates.ErrBranch, api.Unauthorized, "ask a principal of that branch to approve", ""},
	{gates.ErrNeedsGate, api.Precondition, "register the kind with a gate, or ask a legislator to amend the policy first", "gate"},
	{gates.ErrKeyTaken, api.Conflict, "create a new key: `exonode key new`", ""},
	{gates.ErrKeyProof, api.BadField, "sign with the new key and with one of your older keys, or ask a judge to vouch for it", ""},
	{gates.ErrVouched, api.Unauthorized, "sign with an older key; if none is left, add the person under a new name", ""},
	{gates.ErrTooFew, api.Precondition, "ask an operator who is not one of the approvers, or change the teams with `exonode policy amend`", ""},
	{gates.ErrListed, api.Unauthorized, "remove the name under teams, and run `exonode policy amend`; to lock the person out at once, revoke their tokens", ""},
	{gates.ErrKeyless, api.Precondition, KeylessHint, ""},
	{gates.ErrUnknown, api.NotFound, "run `exonode principal list` for all principals, or `exonode principal show NAME` for one's grants, tokens, keys and suspensions", ""},
	{gates.ErrExists, api.Conflict, "run `exonode principal show NAME` to see the principal's grants, tokens, keys and suspensions", ""},
	{gates.ErrFull, api.Precondition, "revoke or release what is no longer used", ""},
	{gates.ErrLocked, api.Precondition, "leave a way to amend the policy; `exonode policy check` shows its verdicts", ""},
	{gates.ErrUnchecked, api.Precondition, "leave judges a way to veto; `exonode policy check` shows what denies it", ""},
	{gates.ErrUntried, api.Precondition, "amend with `shadow: true` first, check its effect with `exonode policy try`, then amend again", ""},
	{gates.ErrNoPermit, api.Precondition, "run `exonode permit list` to see the open permits", ""},
	{gates.ErrOlderRules, api.Precondition, "upgrade all nodes, and run none with --hold-rules; `exonode status` shows their versions", ""},
	{gates.ErrNoJump, api.Precondition, "run `exonode status` to see whether expiry is still paused", ""},
	{gates.ErrNoReview, api.NotFound, "run `exonode review list` to see the open reviews", ""},
}

// reasons has the refusals that programs must tell apart.
var reasons = map[error]api.Reason{
	gates.ErrNotApprover: api.NotApprover, gates.ErrNotRequester: api.NotRequester, gates.ErrOlderRules: api.OlderRules,
}

// Refusal converts the state machine's reason for refusing an event to an API error.
func Refusal(err error) *api.Error {
	for _, r := range refusals {
		if errors.Is(err, r.err) {
			return &api.Error{Code: r.code, Reason: reasons[r.err], Field: r.field, Message: cause(err).Error(), Hint: r.hint}
		}
	}
	return &api.Error{Code: api.BadField, Message: cause(err).Error()}
}

// cause removes the wrapping that says which entry could not be applied: callers know what they
// sent.
func cause(err error) error {
	for errors.Is(err, gates.ErrFold) || errors.Is(err, fsm.ErrFold) {
		switch e := err.(type) {
		case interface{ Unwrap() error }:
			err = e.Unwrap()
		case interface{ Unwrap() []error }:
			all := e.Unwrap()
			err = all[len(all)-1]
		default:
			return err
		}
	}
	return err
}

// KeylessHint says how to prepare a new member of a team.
const KeylessHint = "check the names; a new person gets a token from an operator (`exonode token issue NAME --out FILE`), and runs `exonode key new FILE` and `exonode key register FILE`"

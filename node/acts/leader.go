package acts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// codeAPI marks a remote error whose message is an api.Error in JSON.
const codeAPI = "api"

// Operation is something that the leader does for a caller.
type Operation[Q, A any] func(context.Context, nodeapi.Caller, Q) (A, error)

// asked is a member's request to the leader on behalf of a caller. The token has its own field
// because the JSON of a caller omits it.
type asked struct {
	Caller  nodeapi.Caller  `json:"caller"`
	Token   []byte          `json:"token,omitempty"`
	Request json.RawMessage `json:"request"`
}

// AtLeader serves an operation to other members, and returns a function that performs it on whichever node
// leads. Request and answer travel as JSON. The error is api.NoLeader if no leader is known or reachable. The
// operation may then have taken place.
func AtLeader[Q, A any](a *Acts, method string, do Operation[Q, A]) Operation[Q, A] {
	return atLeader(a, method, a.cfg.Check, do)
}

// atLeader is AtLeader with another check of forwarded callers.
func atLeader[Q, A any](a *Acts, method string, check func(nodeapi.Caller, nodeapi.Secret) error, do Operation[Q, A]) Operation[Q, A] {
	a.cfg.Transport.Handle(transport.ClassCall, method, func(ctx context.Context, from transport.Peer, b []byte) ([]byte, error) {
		var q asked
		var request Q
		if err := errors.Join(json.Unmarshal(b, &q), json.Unmarshal(q.Request, &request)); err != nil {
			return nil, err
		}
		q.Caller.Via = from.NodeID
		if err := check(q.Caller, nodeapi.Secret(q.Token)); err != nil {
			return nil, toRemote(err)
		}
		answer, err := do(ctx, q.Caller, request)
		if err != nil {
			return nil, toRemote(err)
		}
		return json.Marshal(answer)
	})
	return func(ctx context.Context, caller nodeapi.Caller, request Q) (answer A, err error) {
		text, err := json.Marshal(request)
		if err == nil {
			err = api.CheckSecrets(string(text)) // the chain keeps the text forever
		}
		switch leader := a.cfg.Leader(); {
		case err != nil:
		case leader == a.cfg.NodeID:
			return do(ctx, caller, request)
		case leader == "":
			err = &api.Error{Code: api.NoLeader, Message: "no leader is known", Hint: "retry; if it persists, run `exonode status` to check for a quorum", RetryAfterMillis: 200}
		default:
			err = a.ask(ctx, leader, method, asked{caller, []byte(caller.Token), text}, &answer)
		}
		return answer, err
	}
}

// toRemote lets an api.Error reach the member that asked.
func toRemote(err error) error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		if b, err := json.Marshal(e); err == nil {
			return &transport.RemoteError{Code: codeAPI, Message: string(b)}
		}
	}
	return err
}

func (a *Acts) ask(ctx context.Context, leader, method string, q asked, answer any) error {
	b, err := json.Marshal(q)
	if err != nil {
		return err
	}
	reply, _, err := a.cfg.Transport.Call(ctx, transport.ClassCall, transport.PeerRef{NodeID: leader}, method, b)
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok && remote.Code == codeAPI {
		e := new(api.Error)
		return cmp.Or[error](json.Unmarshal([]byte(remote.Message), e), e)
	}
	if errors.Is(err, transport.ErrTooLarge) { // a retry would not help
		return &api.Error{Code: api.TooLarge, Message: err.Error(), Hint: "send several smaller requests"}
	}
	if err == nil {
		return json.Unmarshal(reply, answer)
	}
	e := &api.Error{Code: api.NoLeader, Message: err.Error(), Hint: "retry", RetryAfterMillis: 200}
	abandoned := ctx.Err() != nil && !errors.Is(err, transport.ErrUnreachable)
	if abandoned || errors.Is(err, transport.ErrInterrupted) {
		return unanswered{e}
	}
	return e
}

// unanswered is api.NoLeader for a request that the leader may have received.
type unanswered struct{ error }

func (u unanswered) Unwrap() error { return u.error }

var errUnanswered = &api.Error{
	Code: api.UnknownOutcome, Message: "the leader didn't answer; the operation may or may not have taken effect",
	Hint: "check at another node before you retry",
}

package acts

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// currentChain has applied every entry.
type currentChain struct{ Chain }

func (currentChain) AwaitSize(context.Context, uint64) error { return nil }

func (currentChain) View() *fsm.View { return new(fsm.View) }

func (currentChain) Await(ctx context.Context, _ nodeapi.Consistency) (uint64, error) {
	return 0, ctx.Err()
}

// TestActThatNeverBegan checks that its caller may use another node, if this one turned stale.
func TestActThatNeverBegan(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(&api.Error{Code: api.NoLeader, Reason: api.NodeStale})
	if _, err := (&Acts{chain: currentChain{}}).Withdraw(ctx, nodeapi.Caller{}, 1, ""); api.CodeOf(err) != api.NoLeader {
		t.Errorf("got %v", err)
	}
}

// TestActsOutlastLeaders checks what a caller hears after several attempts. The last answer repeats.
func TestActsOutlastLeaders(t *testing.T) {
	var (
		noLeader = &api.Error{Code: api.NoLeader}
		deposed  = &api.Error{Code: api.UnknownOutcome, RetryAfterMillis: 200}
		failed   = pipeline.Undecided(&api.Error{Code: api.Internal})
		waits    = &api.Error{Code: api.Escalated, Sequence: 7, HasSequence: true}
		refused  = &api.Error{Code: api.Precondition}
	)
	for name, test := range map[string]struct {
		answers []error
		want    error
	}{
		"an election":                    {[]error{noLeader, nil}, nil},
		"a leader is deposed":            {[]error{deposed, noLeader, nil}, nil},
		"the first attempt asked":        {[]error{deposed, waits}, waits},
		"a refusal":                      {[]error{noLeader, refused, nil}, refused},
		"a refusal may be of the repeat": {[]error{deposed, refused}, deposed},
		"no leader follows":              {[]error{deposed, noLeader}, deposed},
		"the leader falls silent":        {[]error{unanswered{noLeader}, noLeader}, errUnanswered},
		"the next leader refuses":        {[]error{unanswered{noLeader}, refused}, refused},
		"a node fails":                   {[]error{failed, nil}, failed},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			attempts := 0
			do := func(context.Context, nodeapi.Caller, int) (nodeapi.Ack, error) {
				attempts++
				return nodeapi.Ack{}, test.answers[min(attempts, len(test.answers))-1]
			}
			if _, err := throughLeader(ctx, &Acts{chain: currentChain{}}, do, nodeapi.Caller{}, 0, sequenceOf); err != test.want {
				t.Errorf("%s: got %v, want %v", name, err, test.want)
			}
		})
	}
}

package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/node/checkpoints"
)

// ErrorCodes assigns codes and hints to one command's errors. The first match wins.
type ErrorCodes []struct {
	Err  error
	Code Code
	Hint string
}

// Wrap returns err with its code and hint, and a prefix for its text. It returns other errors unchanged.
func (codes ErrorCodes) Wrap(err error, prefix string) error {
	for _, c := range codes {
		if errors.Is(err, c.Err) {
			return Failf(c.Code, c.Hint, "%s%w", prefix, err)
		}
	}
	return err
}

// FollowFrom verifies a chain against a policy and returns the newest policy.
func (a *App) FollowFrom(ctx context.Context, history *checkpoints.History, policy *checkpoint.Policy) (*checkpoints.Followed, error) {
	bar := a.LongProgress("following", 0)
	f, err := history.Follow(ctx, policy, func(p chain.Progress) { bar.Set(p.Done) })
	bar.Done()
	if err = followCodes.Wrap(err, ""); Is[*Failure](err) {
		return nil, err
	}
	if Is[*chain.BadEntryError](err) {
		return nil, Failf(CodeNotVerified, "run `exonode verify` for details, and get the chain from another source", "%w", err)
	}
	return f, err
}

// ErrNoPlace returns the error for a trust file that can't be followed at all.
func ErrNoPlace() error {
	return followCodes.Wrap(fmt.Errorf("%w: the trust file has no size or no group %q", checkpoints.ErrPlace, checkpoint.VotersGroup), "")
}

// followCodes are the codes and hints for a chain that doesn't continue from a policy.
var followCodes = ErrorCodes{
	{checkpoints.ErrNoAnchor, CodeNoQuorum, "if the trust file is from another cluster or epoch, run `exonode trust export` against a node that you trust"},
	{checkpoints.ErrUnsigned, CodeNoQuorum, "the chain may be forged. A cluster records a checkpoint seconds after a change of voters or of the log's key: use a newer export, or get a newer trust file from someone you trust"},
	{checkpoints.ErrPlace, CodePolicy, "start from a file that `exonode trust export` wrote, and keep its first line and its group \"cluster\""},
	{checkpoints.ErrOlder, CodeStale, "keep your trust file, or use a newer export of the chain"},
	{checkpoints.ErrBroken, CodeNotVerified, "too few of the voters that you trust confirmed a change of voters: get a new trust file from a node that you trust; if two roots have the same size, keep both as evidence"},
	{checkpoints.ErrNewEpoch, CodeOlderEpoch, "ask the cluster's operators for the recovery report and a new trust file"},
}

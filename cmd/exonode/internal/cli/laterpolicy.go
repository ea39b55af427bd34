package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/internal/helpers/plural"
	"github.com/exonode/exonode/node/checkpoints"
)

// FollowCopy is FollowFrom for a copy that ends in the past, such as a backup or a report. The policy may have
// been exported later, if it has the keys that were in force at the copy's end. newer is the number of entries
// that the policy knows of, and the copy lacks. Tell the user, with NewerText.
//
// Don't use it for a chain that should be current: there, a later policy shows a rollback.
func (a *App) FollowCopy(ctx context.Context, open func() (chain.Source, func(), error), policy *checkpoint.Policy, beside []*checkpoint.Note) (f *checkpoints.Followed, newer uint64, err error) {
	source, done, err := open()
	if err != nil {
		return nil, 0, err
	}
	size := source.Size()
	done()
	if size == 0 || policy.Size <= size {
		f, err = a.FollowFrom(ctx, open, policy, beside)
		return f, 0, err
	}
	atEnd := *policy
	atEnd.Size = size
	newer = policy.Size - size
	f, unfit := a.FollowFrom(ctx, open, &atEnd, beside)
	for _, note := range beside {
		if unfit == nil { // FollowFrom accepts successors of the log's key, but a later policy would name them
			_, unfit = policy.Verify(note)
		}
	}
	if unfit == nil {
		return f, newer, nil
	}
	const earlier = "use a trust file that was exported before that"
	switch _, err = a.FollowFrom(ctx, open, policy, beside); {
	case errors.Is(err, checkpoints.ErrOlder):
		return nil, 0, Failf(CodeStale, "if voters or keys have changed since, "+earlier+"; otherwise, the chain may be forged",
			"the trust file knows of %s, and its keys have not signed this chain's end: %s", plural.Of(newer, "newer entry"), PlainText(unfit))
	case errors.Is(err, checkpoints.ErrNoAnchor):
		return nil, 0, Failf(CodeNoQuorum, "if the cluster was restored or recovered since, "+earlier+"; otherwise, the trust file is from another cluster", "%s", PlainText(err))
	case err == nil: // the source has changed
		err = unfit
	}
	return nil, 0, err
}

// NewerText says what a later policy shows about a copy, such as "backup", and what it doesn't.
func NewerText(newer uint64, what string) string {
	return fmt.Sprintf("the trust file knows of %s, which the %s lacks; not checked: that the newer chain continues this one (a trust file has no hashes)",
		plural.Of(newer, "newer entry"), what)
}

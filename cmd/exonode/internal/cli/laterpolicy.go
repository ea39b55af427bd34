package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/checkpoints"
)

// FollowedCopy is the result of FollowCopy.
type FollowedCopy struct {
	// Signed is the size of the largest checkpoint that satisfies the policy.
	Signed uint64
	// Newer is the number of entries that the policy knows of, and the copy lacks. Tell the user, with NewerText.
	Newer uint64
	// Retired is set if only retired keys have signed the copy. Tell the user, with its Warning.
	Retired *checkpoint.Retired
}

// FollowCopy is FollowFrom for a copy that ends in the past, such as a backup or a report. The policy may be
// later, if it has the keys that were in force at the copy's end, as current or as retired ones.
//
// Don't use it for a chain that should be current: there, a later policy shows a rollback.
func (a *App) FollowCopy(ctx context.Context, history *checkpoints.History, policy *checkpoint.Policy) (FollowedCopy, error) {
	size, err := history.Size()
	if err != nil {
		return FollowedCopy{}, err
	}
	if size == 0 || policy.Size <= size {
		f, err := a.FollowFrom(ctx, history, policy)
		if err != nil {
			return FollowedCopy{}, err
		}
		return FollowedCopy{Signed: f.Signed}, nil
	}
	// signedAtEnd takes no change of keys from the chain, so retired keys can't name successors there.
	signedAtEnd := func(keys checkpoint.Policy) (*checkpoints.Followed, error) {
		keys.Size = size
		f, err := a.FollowFrom(ctx, history, &keys)
		for _, note := range history.Beside() {
			if err == nil { // FollowFrom accepts successors of the log's key, but a later policy would name them
				_, err = keys.Verify(note)
			}
		}
		return f, err
	}
	newer := policy.Size - size
	f, unfit := signedAtEnd(*policy)
	if unfit == nil {
		return FollowedCopy{Signed: f.Signed, Newer: newer}, nil
	}
	for _, r := range retiredAt(policy, size) {
		if f, err := signedAtEnd(*policy.Before(&r)); err == nil && f.Time <= r.Time {
			return FollowedCopy{Signed: f.Signed, Newer: newer, Retired: &r}, nil
		}
	}
	const earlier = "use a trust file that was exported before that, or the result of `exonode trust follow` for such a file"
	switch _, err = a.FollowFrom(ctx, history, policy); {
	case errors.Is(err, checkpoints.ErrOlder):
		return FollowedCopy{}, Failf(CodeStale, "if voters or keys have changed since, "+earlier+"; otherwise, the chain may be forged",
			"the trust file knows of %s, and its keys have not signed this chain's end: %s", plural.Of(newer, "newer entry"), PlainText(unfit))
	case errors.Is(err, checkpoints.ErrNoAnchor):
		return FollowedCopy{}, Failf(CodeNoQuorum, "if the cluster was restored or recovered since, "+earlier+"; otherwise, the trust file is from another cluster", "%s", PlainText(err))
	case err == nil: // the source has changed
		err = unfit
	}
	return FollowedCopy{}, err
}

// retiredAt returns the retired keys that may have been in force at a size. There are two sets, since a change comes a few
// entries before its step.
func retiredAt(policy *checkpoint.Policy, size uint64) []checkpoint.Retired {
	later := slices.DeleteFunc(slices.Clone(policy.Retired), func(r checkpoint.Retired) bool { return r.Size < size })
	return later[:min(len(later), 2)]
}

// RetiredTime returns when the keys were retired, for JSON, or "" if current keys have signed.
func (f FollowedCopy) RetiredTime() string {
	if f.Retired == nil {
		return ""
	}
	return entryjson.Time(f.Retired.Time)
}

// NewerText says what a later policy shows about a copy, such as "backup", and what it doesn't.
func NewerText(newer uint64, what string) string {
	return fmt.Sprintf("the trust file knows of %s, which the %s lacks; not checked: that the newer chain continues this one (a trust file has no hashes)",
		plural.Of(newer, "newer entry"), what)
}

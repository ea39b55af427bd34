package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// Every change to the bucket, except a contest, first checks that this history still owns the archive.

// publishEvery is the longest time for which a leader publishes no checkpoint although its chain has grown. A clone
// that starts sooner after it was made may find nothing that it lacks.
const publishEvery = 10 * time.Minute

var (
	// These errors mean that the round must begin again.
	errNotLeading = errors.New("this node no longer leads")
	errOvertaken  = errors.New("the archive has changed in the meantime")
	// errNotFinal means that there is no checkpoint to publish yet.
	errNotFinal = errors.New("erasures wait for a final checkpoint, which is published first")
)

// judge compares the published checkpoints with the chain. foreign is set if the chain lacks one of them. That proves
// nothing unless this node has applied all that was committed when they were listed.
func (a *Archiver) judge(ctx context.Context, l *Listing) (foreign *ForeignError, err error) {
	head, _ := a.Store.Sizes()
	if head == 0 { // the epoch isn't known yet
		return nil, nil
	}
	published, err := a.checkpoints.Compare(ctx, a.Bucket, l, Chain{a.Epoch(), head, a.Store.Root})
	if foreign, ok := errors.AsType[*ForeignError](err); ok {
		return foreign, nil
	}
	if err != nil {
		return nil, err
	}
	a.published = published
	if published > 0 {
		a.agreed = l.Owners
	}
	return nil, nil
}

// confirm returns errOvertaken unless the archive's owner is still the same, and no other history uses it.
func (r *round) confirm(ctx context.Context) error {
	l, err := r.Bucket.read(ctx, r.checkpoints.after, false)
	if err != nil {
		return err
	}
	foreign, err := r.judge(ctx, l)
	if err != nil {
		return err
	}
	owner := r.checkpoints.Owner(l, r.epoch)
	if foreign != nil || l.Owners != r.listing.Owners || owner != r.owner {
		return errOvertaken
	}
	return nil
}

// write makes a change to the bucket, unless this node has lost the right to since the round began.
func (r *round) write(ctx context.Context, change func() error) error {
	if !r.entitled(ctx) {
		return errNotLeading
	}
	if err := r.confirm(ctx); err != nil {
		return err
	}
	return change()
}

// erase is like write, for a change that may remove payloads. It first publishes a checkpoint with the entries that
// caused it. So if two histories erase at the same time, at least one of them sees the other. But a cluster that makes
// nothing final for a minute may never do so again, and must still be able to erase.
func (r *round) erase(ctx context.Context, change func() error) error {
	err := r.publish(ctx, max(r.Store.Marked(), r.ledFrom))
	stalledForLong := errors.Is(err, errNotFinal) && time.Since(r.stalled) >= leaderDelay
	if err != nil && !stalledForLong {
		return err
	}
	return r.write(ctx, change)
}

// toPublish returns how many entries the published checkpoints should cover.
func (a *Archiver) toPublish(s *snapshot) uint64 {
	if time.Since(a.periodBegan) >= publishEvery {
		a.periodBegan = time.Now()
		a.periodSize = s.head
	}
	return max(a.Store.Marked(), a.ledFrom, a.periodSize, s.compressed())
}

// publish makes sure that a published checkpoint covers some entries, unless the cluster makes no checkpoints.
func (r *round) publish(ctx context.Context, entries uint64) error {
	if r.published >= entries {
		return nil
	}
	if r.Finalize != nil {
		if err := r.Finalize(ctx, entries); err != nil {
			r.stalled = cmp.Or(r.stalled, time.Now())
			return fmt.Errorf("%w: %v", errNotFinal, err)
		}
		r.stalled = time.Time{}
	}
	size, note := r.Checkpoint()
	if size < entries {
		return nil
	}
	r.relist = time.Time{} // a listing that is used again would lack it
	return r.write(ctx, func() error {
		if err := r.Bucket.PutCheckpoint(ctx, size, note, r.lockUntil()); err != nil {
			return err
		}
		r.published = size
		return nil
	})
}

package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/exonode/exonode/ledger/segments"
)

// FreshFor is how recently its packs must have been read back before a segment is evicted.
const FreshFor = 10 * time.Minute

var (
	// errNotLeading stops a write to the archive.
	errNotLeading = errors.New("this node no longer leads")
	// errVersionsRemain means that old versions wait for the leader, or for the next round.
	errVersionsRemain = errors.New("old versions remain")
)

// isInterruption reports whether an error only means that the round must begin again.
func isInterruption(err error) bool {
	return errors.Is(err, errNotLeading) || errors.Is(err, segments.ErrOvertaken)
}

// apply carries out an action. counts is set if it has used up some of the round's share for such actions.
func (r *round) apply(ctx context.Context, a action) (counts bool, err error) {
	switch a.kind {
	case verify:
		err = r.verify(ctx, a.pack)
		return err == nil && a.pack.complete(), err // a wrong pack must not keep the others waiting
	case replace:
		return false, r.replace(ctx, a.pack)
	case dropVersions:
		return false, r.dropVersions(ctx, a.pack)
	case claim:
		r.behind = true
		r.ForgetListing()
		return false, r.write(ctx, func() error { return r.Bucket.Claim(ctx, r.listing, r.epoch) })
	case upload:
		// The headers go first, so that an interrupted upload never leaves payloads that erasures would miss.
		r.behind = true
		return false, r.put(ctx, &pack{Pack: Pack{Range: a.segment.Range}}, segments.Header, segments.Envelope)
	case publish:
		r.ForgetListing()
		return false, r.write(ctx, func() error { return r.Bucket.PutCheckpoint(ctx, r.checkpoint, r.note, r.lockUntil()) })
	case evict:
		return r.evict(ctx, a.segment)
	}
	return false, fmt.Errorf("unknown action %d", a.kind)
}

// write makes a change to the bucket, unless this node has stopped leading since the round began.
func (r *round) write(ctx context.Context, change func() error) error {
	if !r.Leads(ctx) {
		return errNotLeading
	}
	return change()
}

// verify downloads a pack, compares it with the chain, and sets its state. If nothing is missing, it saves the stub.
func (r *round) verify(ctx context.Context, p *pack) error {
	began, expiry, extra := time.Now(), r.Erasures.Expiry(), false
	defer r.Files.Hold(p.Range)()
	stub, err := r.Files.Expect(p.Range, p.Name, r.Store.Source(ctx))
	if err == nil && r.Bucket.Name(p.Range, stub.Last) != p.Name {
		err = segments.ErrOvertaken
	}
	if err == nil {
		extra, err = stub.Compare(func() error { return r.Store.Pace(ctx) })
	}
	if err == nil {
		// The stub has no tags yet. So a start checks the pack again, even if the redactions' rows are gone.
		p.stub, err = nil, stub.Save("")
	}
	switch fault, _ := errors.AsType[*segments.ArchiveError](err); {
	case fault != nil && fault.Wrong():
		p.state, p.fault, p.harmless = wrong, fault, r.wasClean(p, r.redacted)
	case err != nil:
		return r.Store.NoteDamage(err)
	case extra:
		p.state = surplus
	default:
		p.state = oldVersions
		clear(p.retries[:])
	}
	p.tags, p.checked, p.expiry, p.since = p.Tags(), began, expiry, cmp.Or(p.since, began)
	return nil
}

// replace uploads the objects of a pack that are wrong, or have envelopes that are gone.
func (r *round) replace(ctx context.Context, p *pack) error {
	for range 2 { // each of the two objects may be wrong
		part := segments.Envelope
		if p.state == wrong {
			if p.fault.Object == p.Object(segments.Header) {
				part = segments.Header
			}
			r.Log.Warn("replacing an object of the archive that is missing or changed", "object", p.fault.Object, "error", p.fault.Err)
		}
		if err := r.put(ctx, p, part); err != nil || !r.replaceable(p) {
			return err
		}
	}
	if p.state == wrong {
		return fmt.Errorf("%s is wrong right after its upload: %w", p.fault.Object, p.fault.Err)
	}
	return nil
}

// put uploads objects of a pack, in the given order, and then verifies it. That also finds the redactions that
// came during the upload. If the pack has no name yet, put sets it.
func (r *round) put(ctx context.Context, p *pack, parts ...segments.Part) error {
	r.ForgetListing()
	err := r.Store.WithDraft(ctx, p.Range, func(d *segments.Draft) (err error) {
		p.Name = r.Bucket.Name(p.Range, d.Last)
		for _, part := range parts {
			object, lock := &p.Payloads, time.Time{}
			if part == segments.Header {
				object, lock = &p.Headers, r.lockUntil()
			}
			// An interrupted upload may have left the headers. A second version would be locked, and could never be deleted.
			if part == segments.Header && len(parts) > 1 {
				if *object, err = r.Bucket.Stat(ctx, p.Object(part)); err == nil {
					continue
				} else if !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			err = d.Send(part, func(content io.Reader, size int64) error {
				return r.write(ctx, func() error { return r.Bucket.Put(ctx, p.Object(part), content, size, lock) })
			})
			if err != nil {
				return err
			}
			if *object, err = r.Bucket.Stat(ctx, p.Object(part)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.known[p.Name] = p
	return r.verify(ctx, p)
}

func (r *round) lockUntil() time.Time {
	if r.Lock == 0 {
		return time.Time{}
	}
	// Not the node's adjustable clock: a lock can't be shortened.
	return time.Now().Add(r.Lock)
}

// dropVersions makes a pack verified if its payloads have no old versions. The leader deletes them.
func (r *round) dropVersions(ctx context.Context, p *pack) error {
	name := p.Object(segments.Envelope)
	n, err := r.Bucket.OldVersions(ctx, name)
	if err == nil && n > 0 {
		if !r.mayWrite(p.Range) {
			return errVersionsRemain
		}
		err = r.write(ctx, func() error {
			// If the object has been replaced since it was checked, an old version may be the only right one.
			if now, err := r.Bucket.Stat(ctx, name); err != nil || now.Tag != p.Payloads.Tag {
				return cmp.Or(err, errVersionsRemain)
			}
			return r.Bucket.DropOldVersions(ctx, name)
		})
	}
	if err != nil {
		return fmt.Errorf("old versions of %s may have redacted or expired payloads: %w", name, err)
	}
	if err := r.Files.SetTags(p.Range, p.tags); err != nil {
		return err
	}
	p.state, p.since = verified, time.Time{}
	return nil
}

// evict removes a local segment if complete packs cover it. It reads them back first, unless that was done recently.
func (r *round) evict(ctx context.Context, segment segments.Segment) (done bool, err error) {
	packs := r.copiesOf(segment.Range)
	for _, p := range packs {
		if !p.complete() || time.Since(p.checked) > FreshFor {
			if err := r.verify(ctx, p); err != nil {
				return false, err
			}
		}
	}
	if packs == nil || slices.ContainsFunc(packs, func(p *pack) bool { return !p.complete() }) {
		return false, nil
	}
	if err := r.Release(); err != nil {
		return false, err
	}
	if err = r.Files.Evict(segment); errors.Is(err, segments.ErrOvertaken) {
		return false, nil
	}
	return err == nil, err
}

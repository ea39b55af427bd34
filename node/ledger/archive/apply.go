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

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/segments"
)

// FreshFor is how recently its packs must have been read back before a segment is evicted.
const FreshFor = 10 * time.Second

// errVersionsRemain means that old versions wait for the leader, or for the next round.
var errVersionsRemain = errors.New("old versions remain")

// isInterruption reports whether an error only means that the round must begin again.
func isInterruption(err error) bool {
	return errors.Is(err, errNotLeading) || errors.Is(err, errOvertaken) || errors.Is(err, segments.ErrOvertaken)
}

// apply carries out an action. counts is set if it has used up some of the round's share for such actions.
func (r *round) apply(ctx context.Context, a action) (counts bool, err error) {
	switch a.kind {
	case inspect:
		return false, r.inspect(ctx, a.pack)
	case verify:
		err = r.verify(ctx, a.pack)
		return err == nil && a.pack.complete(), err // a wrong pack must not keep the others waiting
	case replace:
		return false, r.replace(ctx, a.pack, r.Store.Source(ctx), false)
	case dropVersions:
		return false, r.dropVersions(ctx, a.pack)
	case claim:
		r.behind = true
		r.ForgetListing()
		return false, r.write(ctx, func() error { return r.Bucket.Claim(ctx, r.listing, r.epoch) })
	case contest:
		r.ForgetListing()
		return false, r.Bucket.contest(ctx, r.listing)
	case upload:
		r.behind = true
		return false, r.upload(ctx, a.segment.Range)
	case publish:
		err = r.publish(ctx, r.due)
		if errors.Is(err, errNotFinal) {
			return false, nil // that is no problem of the archive
		}
		return false, err
	case evict:
		return r.evict(ctx, a.segment)
	}
	return false, fmt.Errorf("unknown action %d", a.kind)
}

// replace uploads the objects of a pack that are wrong, or have envelopes that are gone. Unless erased is set, it puts
// back no payload that was erased elsewhere. It verifies each upload, which also finds the redactions that came meanwhile.
func (r *round) replace(ctx context.Context, p *pack, source segments.Source, erased bool) error {
	r.ForgetListing()
	return r.Store.WithDraft(p.Range, source, func(d *segments.Draft) error {
		if err := d.Matches(); err != nil {
			return err
		}
		if r.Bucket.Name(p.Range, d.Last) != p.Name {
			return segments.ErrOvertaken
		}
		if slices.ContainsFunc(p.faults, func(f segments.Fault) bool { return f.Headers }) {
			if err := r.replaceObject(ctx, d, p, segments.Header); err != nil {
				return err
			}
		}
		repairable := p.state == wrong && (erased || !p.erasedElsewhere())
		if p.state == surplus || repairable {
			if err := r.replaceObject(ctx, d, p, segments.Envelope); err != nil {
				return err
			}
		}
		if p.state == wrong && !p.erasedElsewhere() {
			return fmt.Errorf("%s is wrong right after its upload: %w", p.fault.Object, p.fault.Err)
		}
		return nil
	})
}

// replaceObject uploads one object of a pack again, and verifies the pack, which updates its state.
func (r *round) replaceObject(ctx context.Context, d *segments.Draft, p *pack, part segments.Part) error {
	wasWrong := p.state == wrong
	if wasWrong {
		r.Log.Warn("replacing an object of the archive that is missing or changed", "object", p.Object(part), "error", p.fault.Err)
	}
	if err := r.put(ctx, d, p, part); err != nil {
		return err
	}
	if err := r.verify(ctx, p); err != nil {
		return err
	}
	if wasWrong && p.state != wrong {
		r.replaced.Add(1)
	}
	return nil
}

// upload adds a pack, and verifies it.
func (r *round) upload(ctx context.Context, entries segments.Range) error {
	r.ForgetListing()
	p := &pack{Pack: Pack{Range: entries}}
	err := r.Store.WithDraft(entries, r.Store.Source(ctx), func(d *segments.Draft) (err error) {
		p.Name = r.Bucket.Name(entries, d.Last)
		// The headers go first, so that an interrupted upload never leaves payloads that erasures would miss. It may have
		// left the headers. A second version of them would be locked, and could never be deleted.
		p.Headers, err = r.Bucket.Stat(ctx, p.Object(segments.Header))
		if errors.Is(err, fs.ErrNotExist) {
			err = r.put(ctx, d, p, segments.Header)
		}
		if err != nil {
			return err
		}
		return r.put(ctx, d, p, segments.Envelope)
	})
	if err != nil {
		return err
	}
	r.known[p.Name] = p
	return r.verify(ctx, p)
}

// put uploads one object of a pack.
func (r *round) put(ctx context.Context, d *segments.Draft, p *pack, part segments.Part) error {
	object := &p.Payloads
	lock := time.Time{}
	write := r.write
	if part == segments.Header {
		object = &p.Headers
		lock = r.lockUntil()
	} else if p.state == surplus { // a repair must not wait for a checkpoint, whose voters may need the payloads first
		write = r.erase
	}
	err := d.Send(part, func(content io.Reader, size int64) error {
		return write(ctx, func() error { return r.Bucket.Put(ctx, p.Object(part), content, size, lock) })
	})
	if err != nil {
		return err
	}
	*object, err = r.Bucket.Stat(ctx, p.Object(part))
	return err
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
		err = r.erase(ctx, func() error {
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
	tags := p.tags
	if !r.checkUploads(ctx, name) {
		tags += unfinishedMark
	}
	if err := r.Files.SetTags(p.Range, tags); err != nil {
		return err
	}
	p.state = verified
	p.since = time.Time{}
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
	if packs == nil || slices.ContainsFunc(packs, func(p *pack) bool { return !p.complete() || p.lost }) {
		return false, nil
	}
	if segment.From < r.head {
		if agrees, err := r.stillAgrees(ctx, packs); !agrees {
			return false, err
		}
	}
	if err := r.Release(); err != nil {
		return false, err
	}
	err = r.Files.Evict(segment)
	if errors.Is(err, segments.ErrOvertaken) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	r.evicted.Add(segment.To - segment.From)
	return true, nil
}

// stillAgrees reports whether no node has found the archive to disagree with the chain, up to this moment, and whether
// it still has some packs.
func (r *round) stillAgrees(ctx context.Context, packs []*pack) (bool, error) {
	if r.Others != nil && !r.disputed {
		r.disputed, _ = r.Others(ctx)
	}
	if r.disagrees() || r.suspects.any() {
		return false, nil
	}
	for _, p := range packs {
		for _, object := range []bucket.Object{p.Headers, p.Payloads} {
			now, err := r.Bucket.Stat(ctx, object.Name)
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return false, errOvertaken
			case err != nil:
				return false, err
			case now.Tag != object.Tag:
				return false, errOvertaken
			}
		}
	}
	err := r.confirm(ctx)
	return err == nil, err
}

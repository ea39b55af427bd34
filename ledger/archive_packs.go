package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/archive"
	"github.com/exonode/exonode/ledger/segments"
)

const (
	// examineAgain is the pause before a wrong pack is downloaded again although its objects haven't changed.
	examineAgain = 10 * time.Second
	// leaderPatience is how long a node expects that it and the leader will soon agree about an erasure.
	leaderPatience = time.Minute
)

// finding is the result of examining a pack in the archive.
type finding struct {
	// foreign is set if the pack belongs to another history of the chain.
	foreign bool
	// tags identifies the objects that were last examined. at and expiry are the time and the expiry of that
	// examination. at is zero if it took place before the node started.
	tags   string
	at     time.Time
	expiry *chain.Expiry
	// wrong is set if an object was missing, changed or incomplete. surplus is set if it had envelopes that are gone.
	wrong   *segments.ArchiveError
	surplus bool
	// unsettled is set while the archive may have such envelopes, in old versions too.
	unsettled bool
	// since is when the pack was first found wrong or unsettled.
	since time.Time
	// work limits the attempts to examine and correct the pack, and versions the attempts to delete its old versions.
	work, versions setback
}

// setback spaces out attempts that have failed for a while. An attempt may cost several requests, and thousands of
// packs may be affected.
type setback struct {
	err          error
	since, until time.Time
}

// try runs work, or returns its last error.
func (b *setback) try(work func() error) error {
	if time.Now().Before(b.until) {
		return b.err
	}
	err := work()
	if err == nil || isInterruption(err) {
		*b = setback{}
		return err
	}
	if b.err = err; b.since.IsZero() {
		b.since = time.Now()
	}
	if age := time.Since(b.since); age > leaderPatience {
		b.until = time.Now().Add(min(age/4, 10*time.Minute))
	}
	return b.err
}

// settleAll attends to every pack that is listed, or has a stub. If one fails, perhaps because it is in cold storage,
// the others still get their turn. But if the failures take long, the bucket is probably down, and settleAll gives up.
func (r *round) settleAll(ctx context.Context) error {
	packs, stubs, err := r.known()
	var wasted time.Duration
	for i := 0; i < len(packs) && err == nil; i++ {
		p, began := packs[i], time.Now()
		stub, adopted := stubs[p.Name]
		var ours bool
		if ours, err = r.isOurs(p, adopted); !ours {
			continue
		}
		r.packs = append(r.packs, p)
		if err = r.findings[p.Name].work.try(func() error { return r.attend(ctx, p, stub, adopted) }); err == nil {
			continue
		}
		if wasted += time.Since(began); wasted < 15*time.Second && !isInterruption(err) && ctx.Err() == nil {
			r.report(ArchiveUnavailable, err)
			r.unclean, err = true, nil
		}
	}
	if err != nil {
		r.packs, r.unclean = nil, true
	}
	return err
}

// attend examines a pack if that is due, and settles it. adopted is set if the pack has a stub.
func (r *round) attend(ctx context.Context, p *archive.Pack, stub segments.Segment, adopted bool) error {
	f := r.findings[p.Name]
	switch due, err := r.due(p, f, stub, adopted); {
	case err != nil:
		return err
	case due && r.examined == roundPacks:
		r.behind, r.unclean = true, true
		return nil
	case due:
		if err := r.examine(ctx, p); err != nil {
			return err
		}
		if f.wrong == nil { // a wrong one must not keep the others waiting
			r.examined++
		}
	}
	return r.settle(ctx, p, f.wrong != nil && adopted && r.wasClean(stub))
}

// known returns the packs of the listing and of the stubs in order, and the stubs by name.
func (r *round) known() (packs []*archive.Pack, stubs map[string]segments.Segment, err error) {
	list, err := r.store.files.Stubs()
	if err != nil {
		return nil, nil, err
	}
	names, listed := make(map[segments.Segment]string, len(list)), map[string]bool{}
	for _, p := range r.listing.Packs {
		packs, listed[p.Name] = append(packs, &p), true
	}
	stubs = make(map[string]segments.Segment, len(list))
	for _, stub := range list {
		name, ok := r.names[stub]
		if !ok {
			stored, err := r.store.files.CopyOf(stub)
			if err != nil {
				return nil, nil, err
			}
			if name = stored.Name; r.findings[name] == nil {
				r.findings[name] = &finding{tags: stored.Tags}
			}
		}
		if names[stub] = name; name == "" { // damaged: it is made anew, or the repair of its entries removes it
			continue
		}
		if stubs[name] = stub; !listed[name] {
			packs = append(packs, &archive.Pack{Range: stub.Range, Name: name})
		}
	}
	r.names = names
	slices.SortFunc(packs, func(a, b *archive.Pack) int { return strings.Compare(a.Name, b.Name) })
	return packs, stubs, nil
}

// isOurs reports whether a pack belongs to this node's chain.
func (r *round) isOurs(p *archive.Pack, adopted bool) (bool, error) {
	f := r.findings[p.Name]
	switch {
	case adopted:
		return true, nil
	case p.Payloads.Name == "": // its upload has begun, or was interrupted
		return false, nil
	case p.To > r.size:
		if !r.leads { // this node can't tell whether it is behind, but the pack may have entries that it has erased
			r.unclean = r.unclean || p.From < r.size
			return false, nil
		}
		f = &finding{foreign: true}
	case f == nil:
		header, err := r.store.files.Part(p.To-1, segments.Header)
		if err != nil {
			return false, r.store.noted(err)
		}
		f = &finding{foreign: r.objects.Name(p.Range, chain.HeaderHash(header)) != p.Name}
		r.findings[p.Name] = f
	}
	if f.foreign && r.owns {
		r.unclean = true
		r.report(ArchiveErasure, fmt.Errorf("%s belongs to a history that this cluster has left, so redactions and sweeps don't reach it: move or delete it, and its .headers",
			p.Object(segments.Envelope)))
	}
	return !f.foreign, nil
}

// due reports whether a pack must be examined.
func (r *round) due(p *archive.Pack, f *finding, stub segments.Segment, adopted bool) (bool, error) {
	expiry := r.store.erasures.Expiry()
	switch {
	case f.tags != p.Tags():
		return true, nil
	case f.wrong != nil:
		return time.Since(f.at) >= min(max(examineAgain, f.at.Sub(f.since)), time.Hour), nil
	case !adopted || r.holdsGone(stub):
		return true, nil
	case f.expiry == expiry:
		return false, nil
	}
	reached, err := r.store.files.Reached(stub, expiry, f.expiry)
	if err == nil && !reached {
		f.expiry = expiry
	}
	return reached, err
}

func bySequence(a, b segments.Place) int { return cmp.Compare(a.Sequence, b.Sequence) }

// wasClean reports whether a pack was found free of envelopes that are gone, and none has gone since.
func (r *round) wasClean(stub segments.Segment) bool {
	stored, err := r.store.files.CopyOf(stub)
	if err != nil || stored.Tags == "" || r.holdsGone(stub) {
		return false
	}
	reached, err := r.store.files.Reached(stub, r.store.erasures.Expiry(), nil)
	return err == nil && !reached
}

// holdsGone reports whether a stub expects a redacted envelope.
func (r *round) holdsGone(stub segments.Segment) bool {
	i, _ := slices.BinarySearchFunc(r.redacted, segments.Place{Sequence: stub.From}, bySequence)
	for ; i < len(r.redacted) && r.redacted[i].Sequence < stub.To; i++ {
		if r.store.files.Holds(stub, r.redacted[i]) {
			return true
		}
	}
	return false
}

// examine downloads a pack, and compares it with the chain. If nothing is missing, it saves the pack's stub.
func (r *round) examine(ctx context.Context, p *archive.Pack) error {
	s, f := r.store, r.findings[p.Name]
	next := finding{tags: p.Tags(), at: time.Now(), expiry: s.erasures.Expiry(), since: f.since, work: f.work}
	defer s.files.Hold(p.Range)()
	stub, err := s.files.Expect(p.Range, p.Name, r.pacer.source(ctx))
	if err == nil && r.objects.Name(p.Range, stub.Last) != p.Name {
		err = segments.ErrOvertaken
	}
	if err == nil {
		next.surplus, err = stub.Compare(func() error { return r.pacer.step(ctx) })
	}
	if wrong, ok := errors.AsType[*segments.ArchiveError](err); ok && wrong.Wrong() {
		next.wrong, err = wrong, nil
	} else if err == nil {
		// The stub has no tags yet. So a start examines the pack again, even if the redactions' rows are gone.
		next.unsettled, err = true, stub.Save("")
	}
	if err != nil {
		return s.noted(err)
	}
	if next.since.IsZero() {
		next.since = next.at
	}
	*f = next
	return nil
}

// settle corrects an examined pack if this node may write, and reports the problem that remains. harmless is set if
// the pack is wrong, but can't have envelopes that are gone.
func (r *round) settle(ctx context.Context, p *archive.Pack, harmless bool) error {
	f := r.findings[p.Name]
	if err := r.correct(ctx, p, f); err != nil {
		return err
	}
	if f.wrong == nil && !f.unsettled {
		return nil
	}
	var obstacle error
	if f.wrong == nil && !f.surplus {
		if obstacle = f.versions.try(func() error { return r.dropVersions(ctx, p) }); obstacle == nil {
			f.unsettled, f.since = false, time.Time{}
			return r.store.files.SetTags(p.Range, f.tags)
		}
	}
	r.unclean = r.unclean || !harmless
	patient := time.Since(f.since) < leaderPatience
	switch {
	case !r.owns:
	case f.wrong != nil && !(patient && errors.Is(f.wrong, segments.ErrLacks) && !r.leads):
		r.report(ArchiveObject, fmt.Errorf("%s, with entries %d to %d: %w", f.wrong.Object, p.From, p.To-1, f.wrong.Err))
	case obstacle != nil && !errors.Is(obstacle, errVersionsRemain):
		r.report(ArchiveErasure, obstacle)
	case f.wrong == nil && !patient:
		r.report(ArchiveErasure, fmt.Errorf("the leader has not removed redacted or expired payloads from %s, or from its old versions", p.Object(segments.Envelope)))
	}
	return nil
}

// mayWrite reports whether this node may try to write a range.
func (r *round) mayWrite(entries segments.Range) bool {
	return r.owns && r.leads && !r.failed && entries.To <= r.head
}

// correct replaces the objects of a pack that are wrong, or have envelopes that are gone.
func (r *round) correct(ctx context.Context, p *archive.Pack, f *finding) error {
	for range 2 { // each of the two objects may be wrong
		if f.wrong == nil && !f.surplus || !r.mayWrite(p.Range) {
			return nil
		}
		part := segments.Envelope
		if f.wrong != nil {
			if _, evicted := firstEvicted(r.store.files, p.Range); evicted {
				return nil // this node has no other copy
			}
			if f.wrong.Object == p.Object(segments.Header) {
				part = segments.Header
			}
			r.store.log.Warn("replacing an object of the archive that is missing or changed", "object", f.wrong.Object, "error", f.wrong.Err)
		}
		if err := r.put(ctx, p, part); err != nil {
			return err
		}
	}
	if f.wrong != nil {
		return fmt.Errorf("%s is wrong right after its upload: %w", f.wrong.Object, f.wrong.Err)
	}
	return nil
}

// errVersionsRemain means that old versions wait for the leader, or for the next round.
var errVersionsRemain = errors.New("old versions remain")

// dropVersions returns nil if a pack's payloads have no old versions. The leader deletes them.
func (r *round) dropVersions(ctx context.Context, p *archive.Pack) error {
	name := p.Object(segments.Envelope)
	n, err := r.objects.OldVersions(ctx, name)
	if err == nil && n > 0 && r.mayWrite(p.Range) {
		// If the object has been replaced since it was examined, an old version may be the only right one.
		if now, err := r.objects.Stat(ctx, name); err != nil || now.Tag != p.Payloads.Tag {
			return cmp.Or(err, errVersionsRemain)
		}
		n, err = 0, r.objects.DropOldVersions(ctx, name)
	}
	if err != nil {
		return fmt.Errorf("old versions of %s may have redacted or expired payloads: %w", name, err)
	}
	if n > 0 {
		return errVersionsRemain
	}
	return nil
}

// put uploads objects of a pack, in the given order, and then examines it. That also finds the redactions that
// came during the upload. If the pack has no name yet, put sets it.
func (r *round) put(ctx context.Context, p *archive.Pack, parts ...segments.Part) error {
	r.stale = time.Time{}
	err := r.store.withDraft(p.Range, r.pacer.source(ctx), func(d *segments.Draft) error {
		p.Name = r.objects.Name(p.Range, d.Last)
		for _, part := range parts {
			object, lock := &p.Payloads, time.Time{}
			if part == segments.Header {
				object, lock = &p.Headers, r.lockUntil()
			}
			// An interrupted upload may have left the headers. A second version would be locked, and could never be deleted.
			if part == segments.Header && len(parts) > 1 {
				if found, err := r.objects.Stat(ctx, p.Object(part)); err == nil {
					*object = found
					continue
				} else if !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			if !r.Leads(ctx) {
				return errNotLeading
			}
			err := d.Send(part, func(content io.Reader, size int64) error {
				return r.objects.Put(ctx, p.Object(part), content, size, lock)
			})
			if err == nil {
				*object, err = r.objects.Stat(ctx, p.Object(part))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if r.findings[p.Name] == nil {
		r.findings[p.Name] = &finding{}
	}
	return r.examine(ctx, p)
}

func (r *round) lockUntil() time.Time {
	if r.Lock == 0 {
		return time.Time{}
	}
	// Not the node's adjustable clock: a lock can't be shortened.
	return time.Now().Add(r.Lock)
}

// upload adds the compressed entries that no pack has. The headers go first, so that an interrupted upload never
// leaves payloads that erasures would miss.
func (r *round) upload(ctx context.Context) error {
	list, err := r.store.files.Below(r.head)
	uploaded, next, packs := 0, uint64(0), r.packs
	for _, segment := range list {
		for next = max(next, segment.From); err == nil && segment.Tier == segments.Compressed && next < segment.To; {
			if len(packs) > 0 && packs[0].From <= next {
				next, packs = max(next, packs[0].To), packs[1:]
				continue
			}
			p := &archive.Pack{Range: segments.Range{From: next, To: segment.To}}
			if len(packs) > 0 {
				p.To = min(p.To, packs[0].From)
			}
			if !r.mayWrite(p.Range) || uploaded == roundPacks {
				return nil
			}
			next = p.To
			if _, damaged := r.store.healing.overlap(span{p.From, p.To}); damaged {
				r.report(ArchiveUnavailable, fmt.Errorf("entries %d to %d can't be uploaded until the damage on this node's disk is repaired", p.From, p.To-1))
				continue
			}
			// The next round settles the pack, and may evict it.
			r.behind, r.unclean = true, true
			uploaded, err = uploaded+1, r.put(ctx, p, segments.Header, segments.Envelope)
		}
	}
	return err
}

// checkpoint uploads a final checkpoint over all packs, unless the archive has one.
func (r *round) checkpoint(ctx context.Context) error {
	if len(r.packs) == 0 || r.behind {
		return nil
	}
	last := r.packs[len(r.packs)-1].Range
	size, note := r.Checkpoint()
	if note == nil || size < last.To || r.listing.Checkpoint >= last.To || !r.mayWrite(last) {
		return nil
	}
	r.stale = time.Time{}
	return r.objects.PutCheckpoint(ctx, size, note, r.lockUntil())
}

package archive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// survey gathers what a round needs to know. It downloads no pack, and changes nothing in the bucket or on the disk.
func (a *Archiver) survey(ctx context.Context) (s *snapshot, err error) {
	s = &snapshot{leads: a.Leads(ctx), location: a.Bucket.String(), window: a.Window, keep: cmp.Or(a.Keep, KeepEntries)}
	if cuts := a.Store.Cuts(); cuts != a.cuts {
		a.known = nil
		a.names = nil
		a.cuts = cuts
	}
	s.head, s.size = a.Store.Sizes()
	if s.leads && !a.led {
		for _, p := range a.known { // this node may now delete the old versions that it was waiting for
			p.retries[dropVersions] = retryState{}
		}
		a.ledFrom = s.head
		a.ForgetListing()
	}
	a.led = s.leads
	if a.known == nil { // the bucket may take long to answer
		a.reportKnownFaults()
	}
	if s.listing, err = a.list(ctx, a.Bucket, a.checkpoints.after); err != nil {
		return nil, err
	}
	s.foreign, s.unjudged = a.judge(ctx, s.listing)
	if s.foreign != nil && s.leads { // a later leader may have published the checkpoint meanwhile
		s.leads = a.Leads(ctx)
		s.foreign, s.unjudged = a.judge(ctx, s.listing)
	}
	s.now = time.Now()
	s.epoch = a.Epoch()
	s.owner = a.checkpoints.Owner(s.listing, s.epoch)
	s.damaged = a.Store.Damaged()
	s.incumbent = a.agreed == s.listing.Owners
	if s.packs, err = a.knownPacks(s.listing); err != nil {
		return nil, err
	}
	if s.owns() {
		s.hidden, s.unsearched = a.hidden.update(ctx, a.Bucket, s.listing)
	}
	if s.head > 0 {
		a.askOthers(ctx, s.packs)
	}
	s.redacted = slices.SortedFunc(maps.Keys(a.Erasures.Redacted()), bySequence)
	suspects := a.suspects.take()
	for _, p := range s.packs {
		if p.complete() && slices.ContainsFunc(suspects, p.Overlaps) {
			p.tags = suspectTags
		}
		a.classify(p, s.size, s.redacted)
		a.forgetErased(p)
	}
	s.local, err = a.localSegments(s.size)
	if due := a.toPublish(s); due > a.published {
		s.due = due
	}
	return s, err
}

func bySequence(a, b segments.Place) int { return cmp.Compare(a.Sequence, b.Sequence) }

// reportKnownFaults reports the faults that the stubs remember.
func (a *Archiver) reportKnownFaults() {
	packs, _ := a.knownPacks(new(Listing)) // the survey meets the same error
	status := a.Status()
	if !status.Tried && len(a.unfinished.open) > 0 {
		status.Unfinished = errUploadsUnchecked
		a.status.Store(&status)
	}
	if i := slices.IndexFunc(packs, func(p *pack) bool { return p.state == wrong }); i >= 0 {
		problem := Problem{WrongObject, fmt.Errorf("%s: %w", packs[i].Name, errWasWrong)}
		a.report(&Status{Problems: []Problem{problem}, Unfinished: status.Unfinished})
	}
}

// knownPacks returns the packs of the stubs and of a listing in order, and forgets all others.
func (a *Archiver) knownPacks(listing *Listing) ([]*pack, error) {
	stubs, err := a.Files.Stubs()
	if err != nil {
		return nil, err
	}
	packs := make(map[string]*pack, len(stubs))
	names := make(map[segments.Segment]string, len(stubs))
	for _, stub := range stubs {
		name, known := a.names[stub]
		p := a.known[name]
		if !known {
			stored, err := a.Files.CopyOf(stub)
			if err != nil {
				return nil, err
			}
			name = stored.Name
			p = a.known[name]
			if p == nil {
				if tags, marked := strings.CutSuffix(stored.Tags, unfinishedMark); marked {
					stored.Tags = tags
					a.unfinished.require(stored.Object(segments.Envelope))
				}
				p = rememberedPack(stored)
			}
		}
		names[stub] = name
		if name != "" { // otherwise damaged: it is made anew, or the repair of its entries removes it
			p = cmp.Or(p, new(pack))
			p.Pack = Pack{Range: stub.Range, Name: name}
			p.stub = &stub
			packs[name] = p
		}
	}
	for _, listed := range listing.Packs {
		p := packs[listed.Name]
		if p == nil {
			p = cmp.Or(a.known[listed.Name], new(pack))
			p.stub = nil
			packs[listed.Name] = p
		}
		p.Pack = listed
	}
	a.known = packs
	a.names = names
	return slices.SortedFunc(maps.Values(packs), func(a, b *pack) int { return strings.Compare(a.Name, b.Name) }), nil
}

// rememberedPack returns a pack with the result of the last check that its stub has recorded, or nil if there is none.
func rememberedPack(stored segments.Copy) *pack {
	switch stored.Tags {
	case "":
		return nil
	case wrongTags:
		return &pack{state: wrong, tags: stored.Tags, fault: &segments.ArchiveError{Object: stored.Name, Err: errWasWrong}}
	}
	return &pack{state: verified, tags: stored.Tags}
}

// classify brings a pack's state up to date. A pack keeps the result of its last check only if that still holds.
func (a *Archiver) classify(p *pack, size uint64, redacted []segments.Place) {
	unchanged := p.tags == p.Tags()
	now := a.absenceReasons(p, redacted)
	switch {
	case p.stub == nil && p.Payloads.Name == "":
		p.state = headersOnly
	case p.stub == nil && p.To > size:
		p.state = ahead
	case p.state == foreign, p.stub == nil && !p.named && a.isForeign(p):
		p.state = foreign
	case p.state == wrong: // only a check ends a disagreement
		p.harmless = unchanged && a.wasClean(p, redacted)
		newLosses := now.losses != p.known.losses
		newErasures := now != p.known && !p.harmless
		p.stale = !unchanged || newLosses || newErasures
	case p.state == headersLost && unchanged && now.redacted == p.known.redacted:
		p.harmless = a.wasClean(p, redacted)
	case p.complete() && unchanged && p.stub != nil && !a.expectsGone(*p.stub, redacted, now.expiry, p.known.expiry):
		if now.losses != p.known.losses { // this node may have the last copy of what is lost, so it must look before it evicts
			p.checked = time.Time{}
		}
		p.known = now
	default:
		p.state = unchecked
	}
}

// absenceReasons returns what may be absent from a pack now.
func (a *Archiver) absenceReasons(p *pack, redacted []segments.Place) absenceReasons {
	from, _ := slices.BinarySearchFunc(redacted, segments.Place{Sequence: p.From}, bySequence)
	to, _ := slices.BinarySearchFunc(redacted, segments.Place{Sequence: p.To}, bySequence)
	return absenceReasons{a.Erasures.Expiry(), to - from, len(a.Erasures.Losses())}
}

// isForeign reports whether a pack's name shows that it has other entries than this node. If the entry can't be read,
// the pack's check reports that.
func (a *Archiver) isForeign(p *pack) bool {
	header, err := a.Files.Part(p.To-1, segments.Header)
	p.named = err == nil
	return p.named && a.Bucket.Name(p.Range, chain.HeaderHash(header)) != p.Name
}

// wasClean reports whether a pack's stub shows that it was verified, and that none of its envelopes has gone since.
func (a *Archiver) wasClean(p *pack, redacted []segments.Place) bool {
	if p.stub == nil {
		return false
	}
	stored, err := a.Files.CopyOf(*p.stub)
	return err == nil && stored.Tags != "" && !a.expectsGone(*p.stub, redacted, a.Erasures.Expiry(), nil)
}

// expectsGone reports whether a stub may expect an envelope that is redacted, or that expiry covers but older doesn't.
func (a *Archiver) expectsGone(stub segments.Segment, redacted []segments.Place, expiry, older *chain.Expiry) bool {
	i, _ := slices.BinarySearchFunc(redacted, segments.Place{Sequence: stub.From}, bySequence)
	for ; i < len(redacted) && redacted[i].Sequence < stub.To; i++ {
		if a.Files.Holds(stub, redacted[i]) {
			return true
		}
	}
	if expiry == older {
		return false
	}
	reached, err := a.Files.Reached(stub, expiry, older)
	return reached || err != nil
}

// localSegments returns the segments of the first size entries.
func (a *Archiver) localSegments(size uint64) ([]localSegment, error) {
	list, err := a.Files.Below(size)
	local := make([]localSegment, len(list))
	young := 0
	if a.Window.Age != 0 {
		young = sort.Search(len(list), func(i int) bool { return !a.beginsOld(list[i:]) })
	}
	for i, segment := range list {
		local[i].Segment = segment
		if a.Window != (Window{}) && segment.Tier != segments.Archived {
			local[i].bytes = a.Files.Bytes(segment)
			local[i].old = i < young
		}
	}
	return local, err
}

// beginsOld reports whether the first compressed segment of a list whose age can be read is beyond the window's age.
func (a *Archiver) beginsOld(list []segments.Segment) bool {
	for _, segment := range list {
		if segment.Tier != segments.Compressed {
			continue
		}
		newest, err := a.Files.Newest(segment)
		err = a.Store.NoteDamage(err)
		if err == nil { // otherwise, the repair reports it
			return a.Now().Sub(time.Unix(0, newest)) > a.Window.Age
		}
	}
	return false
}

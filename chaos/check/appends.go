package check

import (
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// left checks that an acknowledged operation left the entry that the client was told about.
func (r *run) left(f *collector, op *history.Op) {
	f.Checked++
	if op.Sequence >= r.size() {
		f.wrong("lost: %s; the chain has %d entries", tell(op), r.size())
		return
	}
	e := &r.f.Entries[op.Sequence]
	waits := op.Kind == history.Veto && e.Kind == catalog.KindGovernanceEscalate // until another judge confirms the veto
	if e.Key.Workspace != catalog.SystemWorkspace || e.Act() != op.Kind && !waits {
		f.wrong("lost: %s; entry %d is of %s, a %s", tell(op), op.Sequence, name(e.Key), e.Kind)
	}
}

// acknowledged compares each acknowledgement with the chain. The event must be in the chain once,
// with the sequence, hash and signature that the client knows. All events in the chain,
// acknowledged or not, must have the content that was sent.
//
// If several attempts for one event were acknowledged, all must name the same entry, and at most
// one may say that it appended the event.
func (r *run) acknowledged() history.Verdict {
	f := find(Acknowledged, "Each acknowledged event is in the chain exactly once, with the sequence and hash that its client was told and the content that it sent. The same is true for the entries of acknowledged operator actions.")
	duplicates := 0
	signed := 0
	for i := range r.h.Ops {
		op := &r.h.Ops[i]
		if op.Outcome == history.OK && op.Kind.Governs() {
			r.left(&f, op)
		}
		if op.Kind != history.Append || op.Outcome == history.Failed { // a refused event may be another one with the same key
			continue
		}
		e := &r.events[r.eventOf[i]]
		if e.times > 0 {
			if stands := r.f.Entries[e.first].Content; !stands.IsZero() && stands != op.Content {
				f.wrong("other content: %s; entry %d differs from what it sent", tell(op), e.first)
			}
		}
		if op.Outcome != history.OK {
			continue
		}
		f.Checked++
		if op.Duplicate {
			duplicates++
		}
		if op.SignedBy != "" {
			signed++
		}
		switch {
		case e.times == 0 && op.Sequence >= r.size():
			f.wrong("lost: %s; the chain has %d entries, none with this key", tell(op), r.size())
		case e.times == 0:
			f.wrong("lost: %s; entry %d is of %s", tell(op), op.Sequence, name(r.f.Entries[op.Sequence].Key))
		case e.times > 1:
			f.wrong("duplicated: %s; it is in the chain %d times, first at %d and %d", tell(op), e.times, e.first, e.second)
		case e.first != op.Sequence:
			f.wrong("moved: %s; it is at %d", tell(op), e.first)
		case r.f.Entries[e.first].Hash != op.Hash:
			f.wrong("another hash: %s; it was told %s, but the chain has %s", tell(op), short(op.Hash), short(r.f.Entries[e.first].Hash))
		case r.f.Entries[e.first].SignedBy != op.SignedBy:
			f.wrong("another signature: %s; it was signed with key %q, but entry %d with %q", tell(op), op.SignedBy, e.first, r.f.Entries[e.first].SignedBy)
		}
	}
	for i := range r.events {
		if e := &r.events[i]; e.again != none {
			f.wrong("appended twice: %s and %s; neither was reported as a duplicate", tell(&r.h.Ops[e.fresh]), tell(&r.h.Ops[e.again]))
		}
	}
	f.note("%s, %d of them for duplicates, %d for signed events", plural.Of(f.Checked, "acknowledgement"), duplicates, signed)
	return f.verdict()
}

// atMostOnce checks that each event is in the chain at most once, and not at all if every attempt
// certainly failed. A failed attempt says nothing about other attempts with an unknown outcome.
func (r *run) atMostOnce() history.Verdict {
	f := find(AtMostOnce, "No event is in the chain twice, and none that certainly failed on every attempt.")
	unknown := 0
	kept := 0
	failed := 0
	for i := range r.events {
		e := &r.events[i]
		if e.tried == none && e.failed == none {
			continue // only looked up
		}
		f.Checked++
		one := e.tried
		switch {
		case e.tried == none:
			failed++
			one = e.failed
			if e.times > 0 {
				f.wrong("failed, but in the chain: %s; it is entry %d", tell(&r.h.Ops[e.failed]), e.first)
			}
		case e.acked == none:
			unknown++
			if e.times > 0 {
				kept++
			}
		}
		if e.times > 1 {
			f.wrong("duplicated: %s; it is in the chain %d times, first at %d and %d", tell(&r.h.Ops[one]), e.times, e.first, e.second)
		}
	}
	f.note("%s, %d with an unknown outcome (%d of them in the chain); %d certainly failed", plural.Of(f.Checked, "event"), unknown, kept, failed)
	return f.verdict()
}

package check

import (
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// takeoverLimit is how long a standby may need from the operator's first command to its first write.
const takeoverLimit = 30 * time.Second

// kept returns how many of the lost site's entries the final chain begins with.
func (r *run) kept() uint64 {
	for _, e := range slices.Backward(r.f.Entries) {
		if e.Kind == catalog.KindChainRecover && e.Key.Workspace == catalog.SystemWorkspace {
			return e.Sequence
		}
	}
	return r.size()
}

func acknowledged(op *history.Op) bool { return op.Kind == history.Append && op.Outcome == history.OK }

// surviving returns the run without the results that may depend on the entries that were lost with the site. Such a write
// has an unknown outcome, and such a read is dropped. The checker site judges the appends among them. A refused
// event is unknown too, since an approval may have admitted it.
func (r *run) surviving() *run {
	if r.h.Site == nil {
		return r
	}
	kept := r.kept()
	// The entries after a kept one were committed after its append began. So no earlier result depends on them.
	var safe time.Duration
	for i := range r.events {
		if e := &r.events[i]; e.first < kept && e.tried != none {
			safe = max(safe, r.h.Ops[e.tried].Call)
		}
	}
	h := *r.h
	h.Ops = nil
	for _, op := range r.h.Ops {
		unaffected := op.Return <= safe || op.Call >= h.Site.Command
		writes := op.Kind == history.Append || op.Kind == history.Erase || op.Kind.Governs()
		switch {
		case unaffected, acknowledged(&op) && op.Sequence < kept:
		case op.Code == history.Disbelieved: // there was only one history then
		case writes:
			op.Outcome = history.Unknown
		default:
			continue
		}
		h.Ops = append(h.Ops, op)
	}
	h.Deliveries = slices.DeleteFunc(slices.Clone(h.Deliveries), func(d history.Delivery) bool { return d.Sequence >= kept })
	return read(&h, r.f)
}

// withSite puts the verdict on the loss of the site first, and narrows the claim that no event is lost.
func (r *run) withSite(verdicts []history.Verdict, l Limits) []history.Verdict {
	for i, v := range verdicts {
		if v.Name == Acknowledged {
			verdicts[i].Claim += " That excludes the lost site's last moment, which the check site covers."
		}
	}
	return slices.Insert(verdicts, 0, r.site(l))
}

// site counts the acknowledged events that were lost with the site, and times the takeover.
func (r *run) site(l Limits) history.Verdict {
	f := find(Site, "When a site is lost, only the events of its last moment are lost with it, and the standby soon takes writes.")
	loss := r.h.Site
	lost := 0
	moved := 0
	firstLost := absent
	var lastKept uint64 // as acknowledged
	var oldest, takeover time.Duration
	for i := range r.events {
		e := &r.events[i]
		if e.acked == none {
			continue
		}
		op := &r.h.Ops[e.acked]
		if op.Call >= loss.Command {
			if took := op.Return - loss.Command; takeover == 0 || took < takeover {
				takeover = took
			}
			continue
		}
		f.Checked++
		age := loss.At - op.Return
		if e.times > 0 {
			lastKept = max(lastKept, op.Sequence)
			if e.first != op.Sequence {
				moved++
			}
			continue
		}
		lost++
		firstLost = min(firstLost, op.Sequence)
		oldest = max(oldest, age)
		if age > l.SiteLoss {
			f.wrong("lost: %s, %v before the site; the limit is %v", tell(op), age.Round(time.Millisecond), l.SiteLoss)
		}
	}
	if firstLost < lastKept {
		f.wrong("a gap: entry %d is lost, although the standby had entry %d", firstLost, lastKept)
	}
	f.note("%d of %s lost, from the site's last %v", lost, plural.Of(f.Checked, "acknowledged event"), oldest.Round(time.Millisecond))
	f.note("%s recorded again under another sequence", plural.Of(moved, "event"))
	switch {
	case takeover == 0:
		f.wrong("no event was acknowledged after the takeover")
	case takeover > takeoverLimit:
		f.wrong("the first write came %v after the command; the limit is %v", takeover, takeoverLimit)
	default:
		f.note("the first write came %v after the command", takeover.Round(time.Millisecond))
	}
	return f.verdict()
}

package acts

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// recordedCall is what the chain has of a guarded call. Any event can name these entries as its causes, so a cause
// alone doesn't make an entry part of the call.
type recordedCall struct {
	// copies are the entries with its arguments: first the call's own, then reports of its outcome.
	copies []uint64
	// decisions are its request, permit or denial. They have verdicts, but no arguments.
	decisions []*chain.Header
}

// argumentsOf returns the entry with the arguments of the call to which an entry belongs, or 0.
func (a *Acts) argumentsOf(ctx context.Context, e *chain.Entry) (uint64, error) {
	h := &e.Header
	if h.Kind == catalog.KindGovernanceCall {
		return h.Sequence, nil
	}
	for _, seq := range h.Causes {
		cause, err := a.entry(ctx, seq)
		if api.ReasonOf(err) == api.EntryLost { // it must not prevent the redaction for ever
			continue
		} else if err != nil {
			return 0, err
		}
		switch c := &cause.Header; {
		case c.Kind == catalog.KindGovernanceCall && decides(e, c):
			return seq, nil
		case gates.IsPermit(c.Workspace, c.Kind) && (h.Kind == catalog.KindGovernanceStart || h.Kind == catalog.KindGovernanceForgo || a.reports(e, c)):
			if call, err := a.argumentsOf(ctx, &cause); call != 0 || err != nil {
				return call, err
			}
		}
	}
	return 0, nil
}

// recordedCall finds the entries of a call among the first size entries.
func (a *Acts) recordedCall(ctx context.Context, arguments, size uint64) (c recordedCall, err error) {
	call, err := a.entry(ctx, arguments)
	if err != nil {
		return c, err
	}
	c.copies = []uint64{arguments}
	if c.decisions, err = a.effects(ctx, &call.Header, size, decides); err != nil {
		return c, err
	}
	for _, d := range c.decisions {
		if !gates.IsPermit(d.Workspace, d.Kind) {
			continue
		}
		outcomes, err := a.effects(ctx, d, size, a.reports)
		if err != nil {
			return c, err
		}
		for _, h := range outcomes {
			c.copies = append(c.copies, h.Sequence)
		}
	}
	return c, nil
}

// effects returns the entries below size that name a cause, and are related to it.
func (a *Acts) effects(ctx context.Context, cause *chain.Header, size uint64, related func(*chain.Entry, *chain.Header) bool) (all []*chain.Header, _ error) {
	for record, err := range a.chain.Scan(ctx, chain.Filter{Cause: cause.Sequence, HasCause: true}, min(cause.Sequence, size), size, false) {
		if err != nil {
			return nil, err
		}
		e, err := record.Decode()
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", record.Sequence, err)
		}
		if related(&e, cause) {
			all = append(all, &e.Header)
		}
	}
	return all, nil
}

// decides reports whether an effect of a call is its permit, or the request for or denial of that permit.
func decides(e *chain.Entry, call *chain.Header) bool {
	return e.Header.Principal == call.Principal && submitted(e).IsPermit()
}

// reports reports whether an effect of a permit is the event that it permits, or the request for that event.
func (a *Acts) reports(e *chain.Entry, permit *chain.Header) bool {
	h := &e.Header
	if about.IsDenial(h) || h.Principal != permit.Principal {
		return false
	}
	event := submitted(e)
	if event.Kind == "" { // only the subject is known; if that fits, the request may hold a copy of the arguments
		event = about.Permitted(permit.Subject)
		event.Subject = h.Subject
	}
	return a.isPermitFor(permit, event, e)
}

// isPermitFor reports whether a permit is for an entry's event. If the subject may be in an envelope that is absent, the
// other fields decide.
func (a *Acts) isPermitFor(permit *chain.Header, event about.Event, e *chain.Entry) bool {
	if e.Lacks() && !e.Header.HasNames() && a.chain.View().Gates().HadErasableNames() {
		event.Subject = about.Permitted(permit.Subject).Subject
	}
	return permit.Subject == gates.PermitSubject(event.Workspace, event.Kind, event.Source, event.Subject)
}

// submitted is like about.SubmittedIn. But an unknown event counts as a permit if its subject has the form of a permit's,
// so that a lost payload doesn't hide the other entries of a call from an erasure.
func submitted(e *chain.Entry) about.Event {
	event, err := about.SubmittedIn(e)
	if err != nil && e.Header.OperationSubject() != e.Header.Subject {
		event.Workspace = catalog.SystemWorkspace
		event.Kind = catalog.KindGovernancePermit
	}
	return event
}

package pipeline

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

const (
	// denialsAlike is the number of identical denials per minute that get their own entries.
	// Further ones are counted.
	denialsAlike = 10
	// denialsEach is the number of denials per principal and minute, including counted ones.
	// After that, the principal's gated events must wait for the next minute.
	denialsEach = 100
)

// Denial identifies denials that are counted together. Gate is empty if the event was refused
// before it reached a gate. Only Principal is set if the event was rate-limited.
type Denial struct{ Principal, Workspace, Kind, Gate, Reasons string }

func denialOf(e *fsm.Proposal) Denial {
	about := (&gates.Event{Workspace: e.Workspace, Kind: e.Kind, Subject: e.Subject}).About()
	return Denial{e.Principal, about.Workspace, about.Kind, e.Verdict.Gate, strings.Join(e.Verdict.Reasons, " ")}
}

// denials counts the events that this leader denies per minute, so that a client that keeps
// repeating them can't fill the disks. Only the dispatcher uses it.
type denials struct {
	minute int64
	alike  map[Denial]int // those with entries of their own
	each   map[string]int // by principal
}

func (d *denials) begin(now int64) {
	if minute := now / int64(time.Minute); d.alike == nil || minute != d.minute {
		*d = denials{minute, make(map[Denial]int), make(map[string]int)}
	}
}

func denied(it *item) bool {
	v := it.proposal.Verdict
	return v != nil && v.Decision == chain.Deny
}

// postponed reports whether the event itself won't be recorded now, but only that it was denied
// or waits for approval.
func postponed(it *item) bool {
	v := it.proposal.Verdict
	return denied(it) || v != nil && v.Decision == chain.Escalate
}

// limited reports whether denials of this event are rate-limited: client events and permit
// requests are. Events that govern the chain are not, nor are events with a permit or an
// emergency. If a critical rule fired, each denial gets its own entry. An event that was sent
// before is not limited either: its outcome must come from an entry.
func limited(it *item) bool {
	v := it.proposal.Verdict
	critical := func(r chain.RuleOutcome) bool { return r.Severity == string(gates.Critical) }
	return (!it.internal || gates.IsPermit(it.proposal.Workspace, it.proposal.Kind)) && !it.open && !it.counted &&
		v.Permit == 0 && v.Emergency == 0 && !slices.ContainsFunc(v.Rules, critical)
}

// refuse reports an event that is not accepted, and fails it.
func (p *Pipeline) refuse(it *item, err *api.Error) {
	p.reportRefusal(it, err)
	it.fail(err)
}

// reportRefusal reports a client event that was refused because of its submitter or the policy.
// Malformed events are not reported, nor are events of nodes.
func (p *Pipeline) reportRefusal(it *item, err *api.Error) {
	if it.internal {
		return
	}
	switch err.Code {
	case api.Unauthorized, api.ReservedSpace, api.ReservedKind, api.UnknownKind, api.Precondition:
	default:
		if err.Field != "client_signature" {
			return
		}
	}
	e := &it.proposal
	p.cfg.Denied(Denial{Principal: e.Principal, Workspace: e.Workspace, Kind: e.Kind, Reasons: err.Message})
}

// spare fails an evaluated event that should have no entry, and reports whether it did. Every
// denial either has its own entry, or is counted together with similar ones that have entries.
// After too many denials, a principal's events fail without revealing their verdicts.
func (p *Pipeline) spare(view *fsm.View, it *item, now int64) bool {
	e, v, d := &it.proposal, it.proposal.Verdict, &p.denials
	d.begin(now)
	waits, why := v != nil && d.each[e.Principal] >= denialsEach && limited(it), refused(view, it, now)
	if !waits && why == nil && !denied(it) {
		return false
	}
	if !waits && why != nil {
		p.refuse(it, Refusal(why))
		return true
	}
	switch alike := denialOf(e); {
	case waits:
		p.cfg.Denied(Denial{Principal: e.Principal})
		it.fail(&api.Error{
			Code:             api.QueueFull,
			Message:          fmt.Sprintf("rate limit: %s had %d denials within a minute; this event was not evaluated", e.Principal, denialsEach),
			Hint:             "fix the cause of the denials, then retry after the given delay",
			RetryAfterMillis: max(time.Minute-time.Duration(now)%time.Minute, time.Second).Milliseconds(),
		})
	case denied(it) && d.alike[alike] >= denialsAlike && limited(it) && p.denies(e, now):
		d.each[e.Principal]++
		p.cfg.Denied(alike)
		it.fail(&api.Error{
			Code:    api.GateDenied,
			Message: denial(v, e.Kind) + "; repeated denials like this one are recorded together",
			Hint:    "run `exonode policy show` to see the policy in force; you can use the id again",
		})
	default:
		if !it.counted {
			d.alike[alike]++
			d.each[e.Principal]++
			it.counted = true
		}
		return false
	}
	return true
}

// refused returns the reason why the state machine would refuse a permit, a governance event, or
// a request for which there is no room. The state machine checks this again. But each event that
// it refuses costs a command, which delays other events.
func refused(view *fsm.View, it *item, now int64) (err error) {
	switch e := &it.proposal; {
	case denied(it):
	case postponed(it):
		err = view.Gates().MayAsk(e.Principal, e.Workspace, e.Kind)
	case alone(it), gates.IsPermit(e.Workspace, e.Kind):
		if _, err = view.After(e, now); errors.Is(err, gates.ErrNoRequest) {
			err = nil // another node may have applied it before this one
		}
	}
	return err
}

// denies reports whether the event is denied for the same reasons based on the applied state
// alone. Rules may have counted events in flight that are already in the chain.
func (p *Pipeline) denies(e *fsm.Proposal, now int64) bool {
	v := p.cfg.View().Evaluate(e, now)
	return v != nil && slices.Equal(v.Reasons, e.Verdict.Reasons)
}

// known answers an event if the applied chain already uses its ID. Otherwise the event's payload
// would enter raft's log again, possibly after the entry's redaction, which would not remove it.
// Only duplicates that are in flight together with the event reach the state machine. They come
// before any redaction.
func (p *Pipeline) known(it *item) bool {
	r, err := p.lookUp(&it.proposal)
	switch {
	case err != nil:
		it.fail(&api.Error{Code: api.Internal, Message: fmt.Sprintf("look up the event by its id: %v", err)})
	case r != nil:
		it.finish(ackOf(&it.proposal, r))
	}
	return err != nil || r != nil
}

func (p *Pipeline) lookUp(e *fsm.Proposal) (*fsm.Result, error) {
	slot, taken, err := p.cfg.Find(e.Key())
	if err != nil || !taken {
		return nil, err
	}
	record, err := p.cfg.Record(slot.Sequence)
	if err != nil {
		return nil, err
	}
	r, err := fsm.Known(e, slot, &record)
	return &r, err
}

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
	// maxIdenticalDenials is the number of identical denials per minute that get their own entries.
	// Further ones are counted.
	maxIdenticalDenials = 10
	// maxPrincipalDenials is the number of denials per principal and minute, including counted ones.
	// After that, the principal's gated events must wait for the next minute.
	maxPrincipalDenials = 100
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
	minute      int64
	identical   map[Denial]int // denials that have their own entries
	byPrincipal map[string]int
}

// advance resets the counts if a new minute has begun.
func (d *denials) advance(now int64) {
	if minute := now / int64(time.Minute); d.identical == nil || minute != d.minute {
		*d = denials{minute, make(map[Denial]int), make(map[string]int)}
	}
}

func denied(it *item) bool {
	v := it.proposal.Verdict
	return v != nil && v.Decision == chain.Deny
}

// postponed reports whether the event was denied or needs approval. The chain then records that
// decision instead of the event.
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
	return (!it.internal || gates.IsPermit(it.proposal.Workspace, it.proposal.Kind)) && !it.uncertain && !it.counted &&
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
	if it.internal || err.Reason == api.ResendLater {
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

// aggregateDenial fails an evaluated event that should get no entry, and reports whether it did.
// There are three cases:
//
//   - The principal had too many denials in this minute. The error doesn't reveal the verdict.
//   - The state machine would refuse the event.
//   - Enough identical denials have their own entries, so this denial is only counted.
func (p *Pipeline) aggregateDenial(view *fsm.View, it *item, now int64) bool {
	e := &it.proposal
	v := it.proposal.Verdict
	d := &p.denials
	d.advance(now)
	throttled := v != nil && d.byPrincipal[e.Principal] >= maxPrincipalDenials && limited(it)
	refusal := predictRefusal(view, it, now)
	if !throttled && refusal == nil && !denied(it) {
		return false
	}
	if !throttled && refusal != nil {
		p.refuse(it, Refusal(refusal))
		return true
	}
	switch key := denialOf(e); {
	case throttled:
		p.cfg.Denied(Denial{Principal: e.Principal})
		it.fail(&api.Error{
			Code:             api.QueueFull,
			Reason:           api.TooManyDenials,
			Message:          fmt.Sprintf("rate limit: %s had %d denials within a minute; this event was not evaluated", e.Principal, maxPrincipalDenials),
			Hint:             "fix the cause of the denials, then retry after the given delay",
			RetryAfterMillis: max(time.Minute-time.Duration(now)%time.Minute, time.Second).Milliseconds(),
		})
	case denied(it) && d.identical[key] >= maxIdenticalDenials && limited(it) && p.deniedByAppliedState(e, now):
		d.byPrincipal[e.Principal]++
		p.cfg.Denied(key)
		it.fail(&api.Error{
			Code:    api.GateDenied,
			Message: Denied(view.Findings(e, v), v, actionOf(e)) + "; repeated denials like this one are recorded together",
			Hint:    "run `exonode policy show` to see the policy in force; you can use the id again",
		})
	default:
		if !it.counted {
			d.identical[key]++
			d.byPrincipal[e.Principal]++
			it.counted = true
		}
		return false
	}
	return true
}

// predictRefusal returns why the state machine would refuse a permit, a governance event, or a
// request that exceeds the limit on pending requests. The state machine checks this again, but a
// refusal there costs a command, which delays other events.
func predictRefusal(view *fsm.View, it *item, now int64) (err error) {
	switch e := &it.proposal; {
	case denied(it):
	case postponed(it):
		err = view.Gates().MayAsk(e.Principal, e.Workspace, e.Kind)
	case needsOwnCommand(it), gates.IsPermit(e.Workspace, e.Kind):
		if _, err = view.After(e, now); errors.Is(err, gates.ErrNoRequest) {
			err = nil // another node may have applied it before this one
		}
	}
	return err
}

// deniedByAppliedState reports whether the applied state alone denies the event for the same
// reasons. The forecast may count an event twice, if it is both in flight and in the chain.
func (p *Pipeline) deniedByAppliedState(e *fsm.Proposal, now int64) bool {
	v := p.cfg.View().Evaluate(e, now)
	return v != nil && slices.Equal(v.Reasons, e.Verdict.Reasons)
}

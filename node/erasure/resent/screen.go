package resent

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// Chain is a node's copy of the chain.
type Chain interface {
	View() *fsm.View
	Now() time.Time
	Record(ctx context.Context, sequence uint64) (chain.Record, error)
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
}

// Erasure is an erasure with a selector, or a pending request for one.
type Erasure struct {
	Sequence uint64
	Selector *Selector
	Pending  bool
}

// Config connects this package with its node. Its methods are safe for concurrent use.
type Config struct {
	Chain Chain
	Keys  *Keys
	// Erasures returns those of a view from a sequence on. Those that aren't pending are in order.
	Erasures func(ctx context.Context, view *fsm.View, from uint64) ([]Erasure, error)
	// Compile prepares the selection of an erasure.
	Compile func(selection map[string]string) (nodeapi.Matcher, error)
	// OldestHold returns the entry that placed the oldest hold on an entry, or 0.
	OldestHold func(context.Context, *fsm.View, *chain.Entry) (uint64, error)
}

// Screen judges some resent events by one view of the chain. It has selectors in the clear, so drop it soon. It isn't
// safe for concurrent use.
type Screen struct {
	cfg  *Config
	view *fsm.View
	// sweep says what is due.
	sweep *chain.Sweep
	// losses has what is known about the epochs that acknowledged the events. A value is nil if no recovery has followed.
	losses map[uint64]*loss
}

// loss is a recovery, with the erasures that have followed it.
type loss struct {
	recovery
	erasures []compiled
}

type compiled struct {
	Erasure
	// matcher is nil if the selector can't be read.
	matcher nodeapi.Matcher
}

// NewScreen returns a Screen for the current view.
func (c *Config) NewScreen() *Screen {
	view := c.Chain.View()
	s := &Screen{cfg: c, view: view, losses: make(map[uint64]*loss)}
	if state := view.Gates(); state.Policy().Expires() {
		s.sweep = state.SweepAt(state.Policy(), math.MaxUint64, c.Chain.Now().UnixNano())
	}
	return s
}

// Strips reports whether a resent event must be recorded without its payload and names. An error with the reason
// api.ResendLater or api.SelectorGone refuses the event. After any other error, its sender should retry.
func (s *Screen) Strips(ctx context.Context, p *fsm.Proposal, mark chain.ResentMark) (bool, error) {
	l, err := s.lossOf(ctx, mark.Epoch)
	if err != nil || l == nil {
		return false, err
	}
	lost, err := s.entryOf(p, l.sequence, l.clamp(mark.Time))
	if err != nil {
		return false, err
	}
	f, err := s.examine(ctx, l, lost)
	if err == nil && f != (findings{}) {
		f.hold, err = s.oldestHold(ctx, p, lost)
	}
	if err != nil {
		return false, err
	}
	strip, refusal := decide(f)
	if refusal != nil {
		return false, refusal
	}
	return strip, nil
}

// clamp returns the time nearest to a sender's claim at which a lost entry can have been committed.
func (r *recovery) clamp(claimed time.Time) time.Time {
	if claimed.After(r.continued) {
		claimed = r.continued
	}
	if claimed.Before(r.cut) {
		return r.cut
	}
	return claimed
}

// lossOf reads the recovery that ended an epoch, and the later erasures.
func (s *Screen) lossOf(ctx context.Context, epoch uint64) (*loss, error) {
	if l, known := s.losses[epoch]; known {
		return l, nil
	}
	r, err := s.cfg.recoveryAfter(ctx, epoch)
	if err != nil || r == nil {
		return nil, err
	}
	erasures, err := s.cfg.Erasures(ctx, s.view, r.sequence)
	if err != nil {
		return nil, err
	}
	erasures = slices.DeleteFunc(erasures, func(e Erasure) bool { return e.Selector.Epoch <= epoch })
	lacksKey := func(e Erasure) bool { return s.isRemembered(e.Selector) && s.cfg.Keys.open(e.Selector) == nil }
	if slices.ContainsFunc(erasures, lacksKey) {
		s.cfg.Keys.Sync(ctx)
	}
	l := &loss{recovery: *r}
	for _, e := range erasures {
		c := compiled{Erasure: e}
		if selection := s.cfg.Keys.open(e.Selector); selection != nil {
			if c.matcher, err = s.cfg.Compile(selection); err != nil {
				return nil, err
			}
		}
		l.erasures = append(l.erasures, c)
	}
	s.losses[epoch] = l
	return l, nil
}

func (s *Screen) isRemembered(selector *Selector) bool {
	return s.cfg.Chain.Now().Before(selector.Until)
}

// entryOf returns the entry that an event would have at some place and time. Filters and holds apply only to entries.
func (s *Screen) entryOf(p *fsm.Proposal, sequence uint64, at time.Time) (*chain.Entry, error) {
	event := p.Event
	event.Causes = slices.DeleteFunc(slices.Clone(event.Causes), func(cause uint64) bool { return cause >= sequence })
	verdict := s.view.Evaluate(p, at.UnixNano())
	if verdict == nil || verdict.Decision != chain.Permit && verdict.Decision != chain.Warn {
		verdict = nil
		event.DeclaredEffect = nil
	}
	previous := s.view.Head()
	previous.Size = sequence
	previous.Time = at.UnixNano() - 1
	sealed, err := chain.Seal(&chain.SealInput{
		ChainID: s.view.Genesis().ChainID, Epoch: s.view.Epoch(), Prev: previous, Stamp: at.UnixNano(),
		Event: &event, Principal: p.Principal, Verdict: verdict, RaftIndex: 1,
	})
	if err != nil {
		return nil, err
	}
	e, err := sealed.Record.Decode()
	return &e, err
}

// examine compares a lost entry with the erasures and the retention periods.
func (s *Screen) examine(ctx context.Context, l *loss, lost *chain.Entry) (f findings, _ error) {
	for _, e := range l.erasures {
		if e.Selector.Workspace != "" && e.Selector.Workspace != lost.Header.Workspace {
			continue
		}
		if e.matcher == nil {
			remembered := s.isRemembered(e.Selector) && e.Selector.Epoch == s.view.Epoch() // a restore loses the keys
			f.keyMissing = f.keyMissing || remembered
			f.forgotten = f.forgotten || !remembered
			continue
		}
		matches, err := e.matcher.MayMatch(ctx, &lost.Record)
		if err != nil {
			return f, err
		}
		if matches && !e.Pending && f.erasure == 0 {
			f.erasure = e.Sequence
		}
		f.requested = f.requested || matches && e.Pending
	}
	if s.sweep == nil {
		return f, nil
	}
	erasable, ok, err := chain.ErasableOf(&lost.Record)
	if ok && s.sweep.Due(erasable) {
		f.due = true
		f.expiryWaits = expiryWaits(s.view.Gates())
	}
	return f, err
}

// expiryWaits reports whether expiry is paused, or whether a pending amendment might keep payloads longer.
func expiryWaits(state gates.State) bool {
	_, paused := state.Jump()
	return paused || slices.ContainsFunc(state.Requests(), func(r *gates.Request) bool {
		amends := r.Kind == catalog.KindGovernanceAmend || r.Kind == catalog.KindGovernanceSupersede
		return amends && r.Workspace == catalog.SystemWorkspace
	})
}

// oldestHold returns the entry of the oldest hold that covers an event, at its former time or as a new entry. It may be 0.
func (s *Screen) oldestHold(ctx context.Context, p *fsm.Proposal, lost *chain.Entry) (oldest uint64, _ error) {
	if len(s.view.Gates().LegalHolds()) == 0 {
		return 0, nil
	}
	for _, at := range []time.Time{time.Unix(0, lost.Header.Time), s.cfg.Chain.Now()} {
		e, err := s.entryOf(p, s.view.Head().Size, at) // a hold's selector looks only at the entries after its own search
		if err != nil {
			return 0, err
		}
		hold, err := s.cfg.OldestHold(ctx, s.view, e)
		if err != nil {
			return 0, err
		}
		if hold != 0 {
			oldest = min(cmp.Or(oldest, hold), hold)
		}
	}
	return oldest, nil
}

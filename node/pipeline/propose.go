package pipeline

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// command is a command that was passed to raft.
type command struct {
	// taken is what left the queue, and items are those that passed their evaluation.
	taken  group
	items  []*item
	future Future
	// reads wait for the chain's size after this command.
	reads []*read
	// revision is the governance revision at which the events were evaluated.
	revision uint64
	proposed time.Time
}

// proposeNext takes a group from the queue, and proposes it. It returns false if no slot is free.
func (p *Pipeline) proposeNext() bool {
	select {
	case p.slots <- struct{}{}:
	default:
		return false
	}
	p.drain()
	g := p.queue.take(demand{toRaft, p.commandLimit(), together})
	if !p.propose(g) {
		p.release(g, p.slots)
	}
	return true
}

// propose evaluates a group and hands it to raft. It returns false if
// there was nothing to send. The caller holds a slot, which the reaper frees.
//
// An event that changes the governance revision, or that was approved, travels alone or with
// others of its kind. Nothing is in flight when it is finally evaluated, and nothing is evaluated
// until it is applied. So a leader's verdicts are stale only if another leader came in between,
// or if rules counted an event that turned out to be in the chain already.
func (p *Pipeline) propose(g group) bool {
	items := markSent(g.items)
	if len(items) == 0 {
		return false
	}
	view, now, ok := p.forecast(false)
	if !ok {
		p.retry(items, false)
		return false
	}
	items = p.evaluate(view, items, now)
	exclusive := len(items) > 0 && needsOwnCommand(items[0]) && !postponed(items[0])
	if exclusive {
		p.acquire(cap(p.slots) - 1) // all slots, with the caller's
		if view, now, ok = p.forecast(true); !ok {
			p.retry(items, false)
			p.free(cap(p.slots) - 1)
			return false
		}
		items = p.evaluate(view, items, now)
	}
	if exclusive && len(items) > 0 {
		if released := p.releasedBy(view.View, items[0], now); released != nil {
			items = append(items, released)
		}
	}
	if len(items) == 0 {
		if exclusive {
			p.free(cap(p.slots) - 1)
		}
		return false
	}
	encoded, err := p.encode(view.View, items, now)
	if err != nil {
		p.cfg.Logger.Error("failed to encode a command", "events", len(items), "error", err)
		for _, it := range items {
			it.fail(&api.Error{Code: api.Internal, Message: fmt.Sprintf("encode the event: %v", err)})
		}
		if exclusive {
			p.free(cap(p.slots) - 1)
		}
		return false
	}
	c := command{taken: g, items: items, revision: view.Revision(), reads: p.reads.takeAll(), proposed: time.Now()}
	c.future = p.cfg.Log.Apply(encoded, enqueueTimeout)
	p.stats.Commands.Add(1)
	p.stats.Events.Add(uint64(len(items)))
	p.commands <- c
	if exclusive {
		p.acquire(1) // the reaper has freed the caller's slot: the command has ended
		p.resends.round.Add(1)
		p.free(cap(p.slots))
	}
	return true
}

// impossibleCause is a sequence that no chain reaches.
const impossibleCause = 1 << 62

// maxGrowth is how many times Limits.CommandBytes a large command may have. Raft's cache on every node grows with it.
const maxGrowth = 4

// sharedEvents limits a command while quiet lines share the leader with busy ones. They must wait for all commands in flight.
const sharedEvents = 64

// commandLimit returns the limit for the next command.
func (p *Pipeline) commandLimit() amount {
	if p.queue.shared() {
		return amount{sharedEvents, p.cfg.Limits.CommandBytes}
	}
	return amount{math.MaxInt, p.commandBytes()}
}

// commandBytes returns the size of the next command. A large one leaves enough in the queue to fill every slot with
// a usual command. Growing sooner slows down writers that each wait for their answer.
func (p *Pipeline) commandBytes() int {
	usual := p.cfg.Limits.CommandBytes
	if p.cfg.LargeCommands == nil || !p.cfg.LargeCommands() {
		return usual
	}
	surplus := p.queue.size() - cap(p.slots)*usual
	return min(max(usual, surplus), maxGrowth*usual)
}

// encode encodes evaluated items as a command.
func (p *Pipeline) encode(view *fsm.View, items []*item, now int64) ([]byte, error) {
	p.encoding = slices.Grow(p.encoding[:0], len(items))[:len(items)]
	defer clear(p.encoding)
	batch := fsm.Batch{
		Rules:    view.Rules(),
		Stamp:    now,
		Node:     p.cfg.NodeID,
		Revision: view.Revision(),
		Events:   p.encoding,
	}
	salt(items)
	for i, it := range items {
		batch.Events[i] = it.proposal
		batch.Events[i].Target = nil
		if batch.Rules >= gates.ArchiveRules && !postponed(it) {
			batch.Events[i].Target = it.target.header
		}
		batch.Events[i].Request = nil
		if batch.Rules >= gates.HoldRules && !postponed(it) {
			batch.Events[i].Request = it.target.request
		}
		if err := view.Permit(&batch.Events[i]); err != nil {
			return nil, err
		}
		if denied(it) && it.request == 0 { // the payload of a request is already in the chain
			if err := view.Withhold(&batch.Events[i]); err != nil {
				return nil, err
			}
		}
	}
	return (&fsm.Command{Batch: &batch}).AppendBinary(nil)
}

// acquire takes n slots, and waits for commands in flight. They always end: a leader
// that loses its quorum steps down, and raft then fails all of them.
func (p *Pipeline) acquire(n int) {
	for range n {
		p.slots <- struct{}{}
	}
}

func (p *Pipeline) free(n int) {
	for range n {
		<-p.slots
	}
}

// needsOwnCommand reports whether an item's entry changes the governance revision or what becomes of
// resent events, or the item belongs to an approved request, which a redaction in flight may end.
func needsOwnCommand(it *item) bool {
	return it.request != 0 || it.searched != 0 || it.internal && gates.ActOf(it.proposal.Workspace, it.proposal.Kind).Bumps
}

// together reports whether two items may share a command. Expiries of requests may, since
// thousands can be due at once.
func together(a, b *item) bool {
	return !needsOwnCommand(a) && !needsOwnCommand(b) || expires(a) && expires(b)
}

func expires(it *item) bool {
	return it.internal && it.proposal.Workspace == SystemWorkspace && it.proposal.Kind == catalog.KindGovernanceExpire
}

// evaluate admits the items that were not admitted at this revision, sets schema versions, and
// evaluates the gates. It fails the items that are refused, and returns the others.
func (p *Pipeline) evaluate(view *fsm.Forecast, items []*item, now int64) []*item {
	live := items[:0]
	for _, it := range items {
		// The event of a request was admitted when it was submitted. The state machine checks
		// what has changed since then, and records a denial if necessary.
		if it.request != 0 {
			verdict, err := view.Grant(&it.proposal, it.request, now)
			if err != nil {
				it.fail(Refusal(err))
				continue
			}
			it.proposal.Verdict = verdict
		} else {
			if !it.admitted || it.revision != view.Revision() {
				if err := admit(view.View, it); err != nil {
					p.refuse(it, err)
					continue
				}
			}
			if p.answerIfKnown(it) {
				continue
			}
			if err := p.resends.check(it); err != nil {
				it.fail(err)
				continue
			}
			// To ask whether an ID is taken, an import submits it with an impossible cause. That needs neither the gates nor raft.
			if causes := it.proposal.Causes; len(causes) > 0 && causes[len(causes)-1] >= impossibleCause {
				it.fail(Refusal(fmt.Errorf("%w: %d", fsm.ErrCause, causes[len(causes)-1])))
				continue
			}
			if err := checkGate(view.View, it); err != nil {
				p.refuse(it, err)
				continue
			}
			it.proposal.Verdict = view.EvaluateWith(&p.outlook.memo, &it.proposal, now)
			if it.resent && p.onlyTooFast(view.View, it, now) {
				it.fail(errResentTooFast)
				continue
			}
		}
		if it.request == 0 && p.aggregateDenial(view.View, it, now) {
			continue
		}
		if n := len(it.proposal.Causes); n == 0 || it.proposal.Causes[n-1] < view.Head().Size {
			view.Expect(&it.proposal, now) // otherwise the state machine will probably refuse it
		}
		live = append(live, it)
	}
	return live
}

// reap waits for commands in the order in which they were proposed.
func (p *Pipeline) reap() {
	for c := range p.commands {
		p.awaitCommit(c)
		p.release(c.taken, p.slots)
	}
}

// awaitCommit waits for the outcome of a command. It answers the callers if the command was
// applied, and otherwise retries its events and reads.
func (p *Pipeline) awaitCommit(c command) {
	err := c.future.Error()
	if err == nil {
		if p.cfg.Committed != nil {
			p.cfg.Committed(time.Since(c.proposed))
		}
		if result, ok := c.future.Response().(*fsm.BatchResult); ok && len(result.Results) == len(c.items) {
			p.answer(c, result)
			return
		}
		err = fmt.Errorf("unexpected response %T from the state machine", c.future.Response())
	}
	// If raft never accepted the command, the outcome is certain. After any other error, it is
	// unknown.
	determinate := errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrEnqueueTimeout) ||
		errors.Is(err, raft.ErrLeadershipTransferInProgress)
	p.cfg.Logger.Debug("command did not commit", "events", len(c.items), "determinate", determinate, "error", err)
	p.reads.giveBack(c.reads)
	p.retry(c.items, !determinate)
}

// answer passes an applied command's results to its callers, and requeues the events whose
// verdicts were stale.
func (p *Pipeline) answer(c command, result *fsm.BatchResult) {
	for _, r := range c.reads {
		r.finish(result.Head.Size, nil)
	}
	p.loads.count(c.items, result.Results)
	var stale []*item
	view := p.cfg.View()
	policy := view.Gates().Policy()
	for i, it := range c.items {
		r := &result.Results[i]
		if r.Status == fsm.Stale {
			stale = append(stale, it)
			continue
		}
		if r.Status == fsm.Taken {
			p.compare(retry{it, chain.Slot{State: r.Slot, Sequence: r.Sequence}})
			continue
		}
		if r.Status == fsm.DeniedNow && r.Err != nil {
			p.cfg.Logger.Warn("denied an approved event that cannot take effect", "request", it.request, "error", r.Err)
		}
		p.shadows.count(policy, r)
		if it.resent {
			p.resends.size.Store(result.Head.Size)
		}
		it.finish(ackOf(view, &it.proposal, r))
	}
	if len(stale) > 0 {
		p.outlook.wrong.Store(true)
		p.requeue(stale, false)
	}
}

// ackOf converts a result of the state machine to an acknowledgement of the API. This is the only
// place that does.
func ackOf(view *fsm.View, p *fsm.Proposal, r *fsm.Result) nodeapi.Ack {
	ack := nodeapi.Ack{Sequence: r.Sequence, Hash: r.Hash, Time: r.Time, Verdict: r.Verdict}
	about := func(code api.Code, message, hint string) *api.Error {
		return &api.Error{Code: code, Message: message, Hint: hint, Sequence: r.Sequence, HasSequence: true}
	}
	switch r.Status {
	case fsm.Appended:
	case fsm.Duplicate:
		ack.Duplicate = true
	case fsm.Conflict:
		e := about(api.Conflict, fmt.Sprintf("id %q is already used by a different event from source %q in workspace %q: entry %d", p.ID, p.Source, p.Workspace, r.Sequence),
			"use a new id; to retry an event, resend it unchanged")
		if r.Slot == fsm.Sealed {
			e.Reason = api.EventSealed
		}
		ack.Err = e
	case fsm.NotComparable:
		hint := "use a new id; `exonode lookup` shows the outcome of the earlier event"
		if r.Kind == catalog.KindGovernanceDeny { // the submitter may not have got that answer
			hint = "if this is a retry, the denial is its result; use a new id only for another event"
		}
		how, reason := earlierOutcome(view, r)
		if reason == api.EventErased { // a new id would record the erased data again
			hint = "if this is a retry, the event was delivered, so don't send it again; use a new id only for another event"
		}
		e := about(api.NotComparable, fmt.Sprintf("id %q from source %q in workspace %q is already used: its event %s (entry %d)", p.ID, p.Source, p.Workspace, how, r.Sequence), hint)
		e.Reason = reason
		ack.Err = e
	case fsm.DeniedNow, fsm.DeniedBefore:
		ack.Duplicate = r.Status == fsm.DeniedBefore
		ack.Err = about(api.GateDenied, Denied(view.Findings(p, r.Verdict), r.Verdict, actionOf(p)),
			"the denial is recorded; run `exonode policy show` to see the policy in force")
		if r.Err != nil {
			ack.Err = about(api.GateDenied, fmt.Sprintf("%s was approved, but cannot take effect: %v", p.Kind, cause(r.Err)), "fix the cause, then submit the event again with a new id")
		}
	case fsm.Escalated, fsm.StillPending:
		ack.Duplicate = r.Status == fsm.StillPending
		effect := "the event commits"
		if p.Kind == catalog.KindCatalogRegister {
			effect = "the kind is registered"
		}
		ack.Err = about(api.Escalated, fmt.Sprintf("%s requires approval%s: request %d", p.Kind, Doubts(view.Findings(p, r.Verdict)), r.Sequence),
			fmt.Sprintf("%s once request %d is approved; `exonode request show %d` lists the missing approvals", effect, r.Sequence, r.Sequence))
	case fsm.Refused:
		ack.Err = Refusal(r.Err)
	default:
		ack.Err = &api.Error{Code: api.Internal, Message: fmt.Sprintf("unknown status %d", r.Status)}
	}
	return ack
}

// earlierOutcome describes the outcome of an earlier event with the same ID, if it can't be compared
// with the new event.
func earlierOutcome(view *fsm.View, r *fsm.Result) (string, api.Reason) {
	_, lost := view.Losses().Of(r.Sequence, false)
	switch act := gates.ActOf(SystemWorkspace, r.Kind); {
	case act.Redacts:
		return act.Outcome, api.EventErased
	case act.Outcome != "":
		return act.Outcome, api.EventRefused
	case lost:
		return "no longer has its payload", api.EventErased
	case view.Expiry() != nil:
		return "is redacted or has expired", api.EventErased
	}
	return "is redacted", api.EventErased
}

// actionOf returns the kind of an event, or of the operation that it asks to permit.
func actionOf(p *fsm.Proposal) string {
	return (&gates.Event{Workspace: p.Workspace, Kind: p.Kind, Subject: p.Subject}).Action()
}

// Doubts returns a clause that says why conditions could not be evaluated, or "".
func Doubts(findings []gates.Finding) string {
	var all []string
	for _, f := range findings {
		if f.Doubt != "" && !slices.Contains(all, f.Doubt) {
			all = append(all, f.Doubt)
		}
	}
	if all == nil {
		return ""
	}
	return ", since the policy's condition can't be evaluated (" + strings.Join(all, ", ") + ")"
}

// Denied says why a gate denied an event. If an item of the protect list did, that is its message.
func Denied(findings []gates.Finding, v *chain.Verdict, kind string) string {
	if v == nil {
		return "the policy denied " + kind
	}
	for _, sure := range []bool{true, false} {
		for i, f := range findings {
			if f.Deny != "" && sure == (f.Doubt == "") {
				return fmt.Sprintf("the policy denied %s%s: %s", kind, Doubts(findings[i:i+1]), f.Deny)
			}
		}
	}
	text := fmt.Sprintf("gate %s denied %s: %s", v.Gate, kind, gates.Explain(v.Reasons))
	if effect := api.FormatEffect(v.Effective); effect != "" {
		text += " (" + effect + ")"
	}
	return text
}

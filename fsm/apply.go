package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Errors in Result.Err and GenesisResult.Err.
var (
	// ErrNotBegun means that the chain has no genesis yet. Wait for it.
	ErrNotBegun = errors.New("the chain is empty")
	// ErrSealedHere means that only the state machine writes such entries. Choose another kind or
	// source.
	ErrSealedHere = errors.New("only the cluster itself writes such entries")
	// ErrRevision means that the verdict was evaluated at a different governance revision than the
	// command's. The leader is at fault.
	ErrRevision = errors.New("the verdict belongs to another policy revision")
	// ErrCause means that a cause is not an earlier entry. Name entries that exist.
	ErrCause = errors.New("a cause must be an earlier entry")
	// ErrWithheld means that an event has no payload although it wasn't denied. The leader is at
	// fault.
	ErrWithheld = errors.New("the payload is missing, though the event was not denied")
)

// errOnBehalf means that an event uses the reserved field on_behalf_of.
var errOnBehalf = fmt.Errorf("%w on behalf of another", gates.ErrNotSubmitter)

// applier applies the log entries of one ApplyBatch call and commits the result as one Update. It
// works on copies, so nothing is visible before the commit.
type applier struct {
	f       *FSM
	meta    Meta
	state   state
	owner   *gates.Owner // owns the meter in state until it is published
	changed bool         // state changed since the last commit in a way that no entry records
	head    chain.Head
	update  Update
	// overlay holds the slots that the update changes. The store doesn't have them yet.
	overlay map[chain.Key]Slot
	// wrapped is the envelope of the current proposal, or nil.
	wrapped *chain.Wrapped
	// verdict is the current proposal's verdict as it was decoded. It may be nil or zero.
	verdict *chain.DecodedVerdict
	// target and request are the Target and Request of the current proposal.
	target, request []byte
	// stage is nil unless the applier applies large commands.
	stage *linkedStage
}

// newApplier returns an applier that starts from the current state. The caller holds f.mu, and
// clears f.overlay afterwards.
func (f *FSM) newApplier() applier {
	view := f.view.Load()
	return applier{f: f, meta: view.meta, state: view.state, owner: new(gates.Owner), head: view.meta.Head, overlay: f.overlay}
}

// ApplyBatch implements raft.BatchingFSM. Each response is a *BatchResult, *GenesisResult,
// *ConfigurationResult, *Skipped or *Halted. All results are committed to the store as one Update.
// If the node halts, none of them are.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	err := f.Halted()
	if err == nil {
		err = f.applyBatch(logs, responses)
	}
	if err != nil {
		// Nothing is committed, not even the log entries before the failed one. The next start
		// applies them, or fails again at the same entry.
		f.halt(err)
		for i := range responses {
			responses[i] = &Halted{Err: err}
		}
	}
	return responses
}

func (f *FSM) applyBatch(logs []*raft.Log, responses []any) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	view := f.view.Load()
	a := f.newApplier()
	a.update.Entries = f.spare.entries
	a.stage = f.stageFor(logs)
	defer func() {
		a.stage.finish()
		clear(f.overlay)
		clear(a.update.Entries)
		f.spare.entries = a.update.Entries[:0]
	}()
	// After a restart, raft replays the log from the snapshot's index, but the store is ahead of the
	// snapshot. Gaps between indexes are normal: raft doesn't pass on no-ops and barriers.
	for len(logs) > 0 && logs[0].Index <= a.meta.Applied {
		responses[0] = &Skipped{Applied: view.meta.Applied}
		logs = logs[1:]
		responses = responses[1:]
	}
	for i, p := range f.prepare(logs) {
		l := p.log
		response, err := a.apply(p)
		if err != nil {
			return fmt.Errorf("fsm: apply log entry %d of term %d: %w", l.Index, l.Term, err)
		}
		responses[i] = response
		a.meta.Applied = l.Index
		a.meta.AppliedTerm = l.Term
	}
	if a.meta.Applied == view.meta.Applied {
		return nil
	}
	a.stage.finish()
	return a.commit()
}

func (a *applier) apply(p *prepared) (any, error) {
	l := p.log
	switch l.Type {
	case raft.LogCommand:
		if p.err != nil {
			return nil, p.err
		}
		if p.command.Genesis != nil {
			return a.genesis(p.command.Genesis)
		}
		return a.wrappedBatch(p.command.Batch, p.wrapped, p.events.verdicts)
	case raft.LogConfiguration:
		c, err := DecodeConfiguration(l.Index, l.Data)
		if err != nil {
			return nil, err
		}
		return a.configuration(c)
	}
	return nil, fmt.Errorf("unexpected raft log entry of type %v", l.Type)
}

// commit writes the update to the store and publishes the new view. The store's Commit is the
// commit point. Raft's log makes it durable.
func (a *applier) commit() error {
	f := a.f
	a.update.Applied = a.meta.Applied
	a.update.AppliedTerm = a.meta.AppliedTerm
	a.update.RaftEpoch = a.meta.RaftEpoch
	for i := range a.update.Entries {
		f.saved.since += bytesOf(&a.update.Entries[i].Record)
	}
	if a.changed || f.saved.due() {
		var err error
		if a.update.State, err = f.save(&a.state, a.head.Size); err != nil {
			return err
		}
	}
	if err := f.cfg.Store.Commit(&a.update); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	meta := f.cfg.Store.Meta()
	if meta.Head != a.head {
		return fmt.Errorf("the store has %d entries with hash %v, want %d with hash %v",
			meta.Head.Size, meta.Head.Hash, a.head.Size, a.head.Hash)
	}
	f.publish(&View{meta: meta, state: a.state})
	return nil
}

func (a *applier) batch(b *Batch) (*BatchResult, error) {
	return a.wrappedBatch(b, wrap(nil, b.Events, a.state.policyErasesNames()), make([]chain.DecodedVerdict, len(b.Events)))
}

// wrappedBatch applies a batch, given the envelopes and the decoded verdicts of its events.
func (a *applier) wrappedBatch(b *Batch, wrapped []chain.Wrapped, verdicts []chain.DecodedVerdict) (*BatchResult, error) {
	a.update.Entries = slices.Grow(a.update.Entries, len(b.Events))
	r := &BatchResult{Results: make([]Result, len(b.Events))}
	stored, err := a.findAll(b.Events)
	if err != nil {
		return nil, err
	}
	for i := range b.Events {
		a.wrapped = &wrapped[i]
		a.verdict = &verdicts[i]
		a.target = b.Events[i].Target
		a.request = b.Events[i].Request
		if err := a.event(b, &b.Events[i], stored[i], &r.Results[i]); err != nil {
			return nil, err
		}
		a.stage.offer(a.update.Entries)
	}
	r.Head = a.head
	r.Revision = a.state.gates.Revision()
	return r, nil
}

// event decides the outcome of one proposal. stored is the slot of its key in the store. An error
// halts the node; a problem with the proposal itself is reported in r.
func (a *applier) event(b *Batch, p *Proposal, stored Slot, r *Result) error {
	if a.head.Size == 0 {
		*r = Result{Status: Refused, Err: ErrNotBegun}
		return nil
	}
	slot := stored
	if changed, ok := a.overlay[p.Key()]; ok {
		slot = changed
	}
	granted := slot.State == Pending && p.Verdict != nil && p.Verdict.Request == slot.Sequence
	if slot.State != 0 {
		if err := a.answerKnown(p, slot, granted, r); err != nil || !granted || r.Status != StillPending {
			return err
		}
		// An event isn't a duplicate of its own granted request.
		*r = Result{}
	}
	evaluated := b.Revision
	switch {
	case granted: // evaluated after the approval, which may be in the same command
		evaluated = p.Verdict.Revision
	case p.Workspace == catalog.SystemWorkspace && p.Kind == catalog.KindGovernanceExpire:
		// One command may hold many expirations, and each of them raises the revision. Only the
		// fold decides whether they apply.
		evaluated = a.state.gates.Revision()
	}
	if evaluated != a.state.gates.Revision() || !granted && !a.lets(p) || !a.stands(b, p) {
		*r = Result{Status: Stale}
		return nil
	}
	err := a.check(evaluated, p, granted)
	if err == nil && !granted { // a.approved records a denial instead
		e := gateEvent(p, 0)
		err = a.state.gates.Submitted(&e)
	}
	if err != nil {
		*r = Result{Status: Refused, Err: err}
		return nil
	}
	decision := chain.Permit
	if p.Verdict != nil {
		decision = p.Verdict.Decision
	}
	switch {
	case decision == chain.Deny:
		err = a.deny(b, p)
		r.Status = DeniedNow
	case decision == chain.Escalate:
		err = a.escalate(b, p)
		r.Status = Escalated
	case granted:
		r.Status, r.Err, err = a.approved(b, p)
	default:
		err = a.sealEvent(b, p)
		r.Status = Appended
	}
	if fatal, ok := errors.AsType[*fatalError](err); ok {
		return fatal.err
	}
	if errors.Is(err, gates.ErrNewerRules) {
		return err // newer builds append the entry, so refusing it would fork the chain
	}
	if err != nil {
		// Nothing was appended: sealing fails before it changes a.
		*r = Result{Status: Refused, Err: err}
		return nil
	}
	r.Sequence = a.head.Size - 1
	r.Hash = a.head.Hash
	r.Time = a.head.Time
	r.Verdict = p.Verdict
	return a.suspend(b, p)
}

// check rejects proposals that a correct leader never makes. granted means that p is the event of
// the request that its verdict names. A request lets in no other event.
func (a *applier) check(revision uint64, p *Proposal, granted bool) error {
	if p.OnBehalfOf != "" {
		return errOnBehalf
	}
	if p.Workspace == catalog.SystemWorkspace {
		if gates.ActOf(p.Workspace, p.Kind).By == gates.Machine {
			return fmt.Errorf("%w: kind %s", ErrSealedHere, p.Kind)
		}
		if reserved(p.Source, p.Kind) {
			return fmt.Errorf("%w: source %s", ErrSealedHere, p.Source)
		}
	}
	if a.isForeignCheckpoint(p) {
		return errForeignCheckpoint
	}
	if p.Verdict != nil && p.Verdict.Revision != revision {
		return fmt.Errorf("%w: %d, the command's is %d", ErrRevision, p.Verdict.Revision, revision)
	}
	if p.Verdict != nil && slices.Contains(p.Verdict.Reasons, reasonRefused) {
		return fmt.Errorf("%w: a verdict for reason %s", ErrSealedHere, reasonRefused)
	}
	if p.withheld() && (p.Verdict == nil || p.Verdict.Decision != chain.Deny) {
		return ErrWithheld
	}
	if request := gates.BasisOf(p.Verdict).Request; request != 0 {
		if !granted {
			return fmt.Errorf("%w: %d, for the event", gates.ErrNoRequest, request)
		}
		if err := a.state.gates.Granted(request); err != nil {
			return err
		}
	}
	if n := len(p.Causes); n > 0 && p.Causes[n-1] >= a.head.Size {
		return fmt.Errorf("%w: %d", ErrCause, p.Causes[n-1])
	}
	return nil
}

// findAll returns the slots of the events' keys in the store, with a single query. Slots that this
// update changes are in the overlay. The slice is valid until the next call.
func (a *applier) findAll(events []Proposal) ([]Slot, error) {
	s := &a.f.spare
	s.keys = slices.Grow(s.keys[:0], len(events))
	s.slots = slices.Grow(s.slots[:0], len(events))[:len(events)]
	for i := range events {
		s.keys = append(s.keys, events[i].Key())
	}
	defer clear(s.keys)
	if err := a.f.cfg.Store.FindAll(s.keys, s.slots); err != nil {
		return nil, fmt.Errorf("find keys: %w", err)
	}
	return s.slots, nil
}

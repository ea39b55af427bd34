package acts

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/zeebo/blake3"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/nodeapi"
)

const (
	// maxLists limits the two lists of an erasure, in bytes. With the reason, they fit into the smallest limit for acts.
	maxLists = 1_000_000
	// progressEvery is how long a report waits for an erasure to end, before it gives the progress instead.
	progressEvery = 2 * time.Second
)

// PreviewErasure implements nodeapi.Erasures.
func (a *Acts) PreviewErasure(ctx context.Context, caller nodeapi.Caller, of nodeapi.Targets, reason string) (api.Erasure, error) {
	s, err := a.plan(ctx, caller, of, reason)
	if err != nil {
		return api.Erasure{}, err
	}
	s.State = api.ErasurePreview
	return s.Erasure, nil
}

// plan surveys the entries of a new erasure.
func (a *Acts) plan(ctx context.Context, caller nodeapi.Caller, of nodeapi.Targets, reason string) (*survey, error) {
	view, err := a.current(ctx)
	if err != nil {
		return nil, err
	}
	remember, err := a.planSelector(ctx, &of)
	if err != nil {
		return nil, err
	}
	s, err := a.survey(ctx, view, of, a.policyCheck(view, caller, reason).freeFunc())
	if err != nil {
		return nil, err
	}
	s.ReasonIsPrivate, err = a.isReasonPrivate(ctx, of, s.workspaces)
	if err != nil {
		return nil, err
	}
	s.noteSelector(remember)
	repeated := s.Erased > 0 && len(s.free) == 0
	if repeated && s.ErasableNames && of.ByName { // the entries that no longer match may be the last to leave the disks
		s.LastRedaction, err = a.newestRedaction(ctx, s.LastRedaction)
		return s, err
	}
	_, _, err = formatLists(s.free, s.kept)
	return s, err
}

// Erase implements nodeapi.Erasures.
func (a *Acts) Erase(ctx context.Context, caller nodeapi.Caller, of nodeapi.Targets, reason string) (api.Erasure, error) {
	s, err := a.plan(ctx, caller, of, reason)
	switch {
	case err != nil:
		return api.Erasure{}, err
	case of.AtMost != nil && len(s.free) > *of.AtMost:
		return api.Erasure{}, &api.Error{
			Code:    api.Conflict,
			Field:   "at_most",
			Message: fmt.Sprintf("nothing was erased: there are now %d entries to erase, not %d", len(s.free), *of.AtMost),
			Hint:    "a hold was released, or a request has ended; check the selection again",
		}
	case len(s.free) > 0 && of.OthersUnchosen && s.Search.Others > 0:
		return api.Erasure{}, api.OthersUnchosen(s.Search)
	case len(s.free) > 0, !s.SelectorUntil.IsZero() && mayRemember(of):
		return a.eraseSurveyed(ctx, caller, s, of, reason)
	case len(s.requests) > 0:
		return api.Erasure{}, redactionsWait(s.requests)
	case len(s.erasures) > 0:
		return a.Erasure(ctx, s.erasures[len(s.erasures)-1])
	case s.Erased > 0:
		s.State = api.ErasureDone
		s.SelectorUntil = time.Time{} // the caller didn't agree to that
		return s.Erasure, nil
	case s.obstacle != nil:
		return api.Erasure{}, a.refuse(caller, catalog.ChainErase{}, "", obstacleError(s.obstacle))
	case s.remember != nil && s.remember.Repeats != nil:
		earlier := s.remember.Repeats
		if earlier.Pending {
			return api.Erasure{}, redactionsWait([]uint64{earlier.Sequence})
		}
		return a.Erasure(ctx, earlier.Sequence)
	}
	return api.Erasure{}, &api.Error{
		Code: api.NotFound, Field: "selection", Message: "no event matches the selection, so nothing was erased",
		Hint: "check the filters with `exonode list`; a search doesn't find erased payloads, but `exonode list --kind chain.erase` shows past erasures",
	}
}

// mayRemember reports whether the caller agrees to an erasure that only remembers its selector. A command that allows no
// entry may have skipped its confirmation.
func mayRemember(of nodeapi.Targets) bool { return of.Remember || of.AtMost == nil || *of.AtMost > 0 }

// eraseSurveyed commits the erasure that a survey describes, and reports on it.
func (a *Acts) eraseSurveyed(ctx context.Context, caller nodeapi.Caller, s *survey, of nodeapi.Targets, reason string) (api.Erasure, error) {
	if err := checkReason(reason); err != nil {
		return api.Erasure{}, err
	}
	payload := newErasePayload(reason, s.ReasonIsPrivate)
	payload.Search = s.Search
	if err := a.addSelector(ctx, &payload, s.remember, of.Size); err != nil {
		return api.Erasure{}, err
	}
	free, kept := s.free, s.kept
	if len(free) == 0 {
		payload.SelectorOnly = true
		free = []uint64{s.remember.Recovery}
		kept = slices.Concat(kept, s.erased) // the verdict waits until the nodes have deleted those too
		slices.Sort(kept)
	}
	seq, err := a.begin(ctx, caller, free, kept, payload)
	if err != nil {
		return api.Erasure{}, err
	}
	e, err := a.Erasure(ctx, seq)
	e.Undecided = of.Undecided
	return e, err
}

// newestRedaction returns the chain's newest redaction, given any one of them.
func (a *Acts) newestRedaction(ctx context.Context, known uint64) (uint64, error) {
	redactions := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.RedactKind}
	size := a.chain.View().Head().Size
	for record, err := range a.chain.Scan(nodeapi.WithBrief(ctx), redactions, min(known, size), size, true) {
		return record.Sequence, err
	}
	return known, nil
}

// formatLists returns the two lists of an erasure as text.
func formatLists(free, kept []uint64) (entries, others string, _ error) {
	entries = seqlist.Format(free)
	others = seqlist.Format(kept)
	size := len(entries) + len(others)
	count := len(free) + len(kept)
	if size <= maxLists && count <= seqlist.MaxLen {
		return entries, others, nil
	}
	all := slices.Concat(free, kept)
	slices.Sort(all)
	fits := min(count*maxLists/size, seqlist.MaxLen) * 3 / 4
	return "", "", &api.Error{
		Code: api.TooLarge, Field: "selection", Message: fmt.Sprintf("one erasure can't list these %d entries", count),
		Hint: fmt.Sprintf("erase them in parts: first with --to %d, and then with --from %[1]d", all[fits]),
	}
}

// begin adds the lists to an erasure, commits it, and returns its sequence. The error is api.Escalated if it needs approval.
func (a *Acts) begin(ctx context.Context, caller nodeapi.Caller, free, kept []uint64, payload erasePayload) (uint64, error) {
	entries, others, err := formatLists(free, kept)
	if err != nil {
		return 0, err
	}
	payload.Count = int64(len(free))
	payload.Entries = entries
	payload.Kept = others
	// Equal calls get the same ID, so that they open one request. If the erasure with that ID has ended, it had to
	// leave these entries, and another attempt needs a new ID.
	identity := []byte(entries)
	if payload.Selector != nil {
		identity = append(identity, payload.Selector.Box...)
	}
	sum := blake3.Sum256(identity)
	id := fmt.Sprintf("erase/%x", sum[:16])
	for {
		var slot chain.Slot
		id, slot, err = a.attempt(sourceRedaction, id)
		if err != nil {
			return 0, err
		}
		if slot.State != chain.SlotSealed {
			break
		}
		if err := a.chain.AwaitSize(ctx, slot.Sequence+1); err != nil {
			return slot.Sequence, err
		}
		if a.chain.View().Gates().Erasure(slot.Sequence) != nil { // it is still in progress
			return slot.Sequence, nil
		}
		id = fmt.Sprintf("erase/%x/after/%d", sum[:16], slot.Sequence)
	}
	ack, err := a.seal(ctx, caller, sourceRedaction, nodeapi.Act{ID: id, Kind: catalog.KindChainErase, Payload: payload})
	switch api.CodeOf(err) {
	case api.Escalated:
		request := api.AsError(err).Sequence
		message := fmt.Sprintf("the redaction requires approval: request %d", request)
		hint := fmt.Sprintf(
			"the cluster erases the entries once `exonode request approve %d` has been run; `exonode redact --erasure %[1]d` then shows the result", request)
		return 0, errorAt(request, api.Escalated, message, hint)
	case api.Conflict: // another call has just used the ID, with another reason
		_, slot, err := a.attempt(sourceRedaction, id)
		if slot.State == chain.SlotPending {
			return 0, redactionsWait([]uint64{slot.Sequence})
		}
		return slot.Sequence, err
	}
	return ack.Sequence, err
}

// awaitErasure returns a view in which an erasure is no longer in progress.
func (a *Acts) awaitErasure(ctx context.Context, seq uint64) (*fsm.View, error) {
	for {
		view := a.chain.View()
		if view.Gates().Erasure(seq) == nil {
			return view, nil
		}
		if err := a.chain.AwaitSize(ctx, view.Head().Size+1); err != nil {
			return view, err
		}
	}
}

// Erasure implements nodeapi.Erasures.
func (a *Acts) Erasure(ctx context.Context, seq uint64) (api.Erasure, error) {
	if _, err := a.current(ctx); err != nil {
		return api.Erasure{}, err
	}
	r, err := a.recordedErasure(ctx, seq)
	if err != nil {
		return api.Erasure{}, err
	}
	slot, _, err := a.chain.Slot(r.key)
	if err != nil {
		return api.Erasure{}, err
	}
	if err := a.chain.AwaitSize(ctx, slot.Sequence+1); err != nil {
		return api.Erasure{}, err
	}
	e := api.Erasure{State: api.ErasureRefused}
	view := a.chain.View()
	switch slot.State {
	case chain.SlotPending:
		e.State = api.ErasureWaiting
	case chain.SlotSealed:
		e.State = api.ErasureDone
		e.Sequence = slot.Sequence
		soon, cancel := context.WithTimeout(ctx, progressEvery)
		defer cancel()
		if view, err = a.awaitErasure(soon, slot.Sequence); err != nil {
			e.State = api.ErasureRunning
			e.Request = r.request
			e.Reason = r.reason
			e.ReasonIsPrivate = r.reasonIsPrivate
			e.Size = view.Head().Size
			err = a.progress(ctx, &e, r.entries)
			return e, err
		}
	}
	var since aftermath
	if since.end, err = a.endOf(e.Sequence); err != nil {
		return api.Erasure{}, err
	}
	s, err := a.survey(ctx, view, r.targets(), func(t *target) bool {
		since.add(t)
		return e.State == api.ErasureWaiting && t.obstacle == nil && r.entries.Has(t.sequence())
	})
	if err != nil {
		return api.Erasure{}, err
	}
	s.State = e.State
	s.Request = r.request
	s.Sequence = e.Sequence
	s.Reason = r.reason
	s.ReasonIsPrivate = r.reasonIsPrivate
	if r.selector != nil {
		s.SelectorUntil = r.selector.Until
	}
	s.Rest = since.rest
	s.Later = since.later
	s.OwnRedaction = since.ownRedaction
	if s.OwnRedaction != 0 {
		last, err := a.entry(nodeapi.WithBrief(ctx), s.OwnRedaction)
		if err != nil {
			return api.Erasure{}, err
		}
		s.Redacted = time.Unix(0, last.Header.Time).UTC()
	}
	return s.Erasure, nil
}

// progress estimates how many entries of an erasure are redacted, and reads the next one to see if the leader can.
func (a *Acts) progress(ctx context.Context, e *api.Erasure, entries seqlist.List) error {
	e.Entries = entries.Len()
	e.Kinds = []api.ErasureKind{}
	e.Stays = []api.ErasureNote{}
	e.Left = []api.ErasureNote{}
	var rest []uint64 // the batch after the last one that is redacted
	for batch := range slices.Chunk(slices.Collect(entries.All()), eraseBatch) {
		left, err := a.unredacted(batch[len(batch)-1:])
		if err != nil {
			return err
		}
		if len(left) == 0 {
			e.Erased += len(batch)
			rest = nil
		} else if rest == nil {
			rest = batch
		}
	}
	e.ToErase = e.Entries - e.Erased
	soon, cancel := context.WithTimeout(nodeapi.WithBrief(ctx), 5*progressEvery)
	defer cancel()
	if len(rest) > 0 {
		seq := rest[0]
		if _, err := a.chain.Record(soon, seq); err != nil {
			e.Problem = fmt.Sprintf("entry %d can't be read: %v", seq, err)
		}
	}
	return ctx.Err()
}

package acts

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
)

// Redact implements nodeapi.Acts. It checks all redactions before it commits the first one.
func (a *Acts) Redact(ctx context.Context, caller nodeapi.Caller, seqs []uint64, reason string) ([]nodeapi.Redaction, error) {
	view, err := a.current(ctx)
	if err != nil {
		return nil, err
	}
	var done []nodeapi.Redaction
	var todo []nodeapi.Act
	var waiting []uint64 // requests for redactions
	targets, seen := slices.Clone(seqs), make(map[uint64]bool)
	for i := 0; i < len(targets); i++ {
		target := targets[i]
		if seen[target] {
			continue
		}
		seen[target] = true
		h, hash, twin, err := a.redactable(ctx, target)
		if err != nil {
			return nil, err
		}
		if twin != 0 {
			targets = append(targets, twin)
		}
		id, slot, err := a.attempt(sourceRedaction, fmt.Sprintf("redact/%d", target))
		if err != nil {
			return nil, err
		}
		switch slot.State {
		case chain.SlotPending:
			waiting = append(waiting, slot.Sequence)
		case chain.SlotSealed:
			kept, err := a.keptOf(ctx, h)
			if err = cmp.Or(err, a.chain.AwaitSize(ctx, slot.Sequence+1)); err != nil {
				return nil, err
			}
			done = append(done, nodeapi.Redaction{Target: target, Sequence: slot.Sequence, Kept: kept})
		default:
			act := nodeapi.Act{ID: id, Payload: catalog.ChainRedact{
				TargetSeq: int64(target), PayloadHash: hash.String(), Reason: reason, Method: "delete",
			}}
			if err := refusal(view.Redactable(h)); err != nil {
				return nil, a.refuse(caller, act.Payload, fmt.Sprint(target), err)
			}
			todo = append(todo, act)
		}
	}
	switch {
	case len(todo) == 0 && len(waiting) > 0:
		return nil, redactionsWait(waiting)
	case len(todo) == 0:
		return done, nil
	}
	// Each act repeats the reason, so forward about a megabyte of them at a time.
	for acts := range slices.Chunk(todo, 1+(1<<20)/(256+len(reason))) {
		// A conflict means that another call has just redacted the entry.
		if _, err := a.seal(ctx, caller, sourceRedaction, acts...); err != nil && api.CodeOf(err) != api.Escalated && api.CodeOf(err) != api.Conflict {
			return nil, err
		}
	}
	// Check again: the event of a redacted request may have been committed just before the redaction.
	return a.Redact(ctx, caller, seqs, reason)
}

// redactionsWait returns the error for redactions that wait for approval. An approved event has
// two copies to redact, each with its own request.
func redactionsWait(requests []uint64) error {
	texts := make([]string, len(requests))
	for i, seq := range requests {
		texts[i] = fmt.Sprint(seq)
	}
	all, hint := "request "+texts[0], fmt.Sprintf("run `exonode request show %d` to see the missing approvals", requests[0])
	if len(texts) > 1 {
		all = "requests " + strings.Join(texts, ", ")
		hint += "; each request deletes its own copy as soon as it is approved"
	}
	return errorAt(requests[0], api.Escalated, "the redaction requires approval: "+all, hint)
}

// redactable returns an entry's header, the hash of the envelope to delete, and the entry that
// has a copy of it, or 0. An approved event has a copy beside its request.
func (a *Acts) redactable(ctx context.Context, seq uint64) (h *chain.Header, goes chain.Hash, twin uint64, err error) {
	rec, err := a.chain.Record(ctx, seq)
	if api.CodeOf(err) == api.NotFound {
		err = &api.Error{Code: api.NotFound, Field: "sequences", Message: fmt.Sprintf("entry %d does not exist", seq), Sequence: seq, HasSequence: true}
	}
	if err != nil {
		return nil, goes, 0, err
	}
	e, err := rec.Decode()
	if err != nil {
		return nil, goes, 0, fmt.Errorf("entry %d: %w", seq, err)
	}
	h, goes = &e.Header, e.Header.Envelope.Hash
	if rec.Beside != nil {
		goes = chain.EnvelopeHash(rec.Beside)
	}
	if !isRequest(h) {
		if h.Verdict != nil {
			twin = h.Verdict.Request
		}
		return h, goes, twin, nil
	}
	key, err := fsm.KeyOf(&rec)
	if err != nil {
		return nil, goes, 0, fmt.Errorf("entry %d: %w", seq, err)
	}
	slot, _, err := a.chain.Slot(key)
	if slot.State == chain.SlotSealed {
		twin = slot.Sequence
	}
	return h, goes, twin, err
}

// keptOf returns the permit that permanently contains the command or data of an entry's event,
// or 0. Approvers signed that permit. keptOf checks all causes of the event, since the permit
// exists even if the verdict did not use it.
func (a *Acts) keptOf(ctx context.Context, h *chain.Header) (uint64, error) {
	subject := gates.PermitSubject(h.Workspace, h.Kind, h.Source, h.Subject)
	for _, seq := range h.Causes {
		e, err := a.entry(ctx, seq)
		if err != nil {
			return 0, err
		}
		if p := &e.Header; !gates.IsPermit(p.Workspace, p.Kind) || p.Principal != h.Principal || p.Subject != subject {
			continue
		}
		var asked catalog.GovernancePermit
		if err := json.Unmarshal(e.Envelope.Payload, &asked); err != nil {
			return 0, fmt.Errorf("payload of entry %d: %w", seq, err)
		}
		if len(asked.Command) > 0 || asked.Data != "" {
			return seq, nil
		}
	}
	return 0, nil
}

package acts

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/node/nodeapi"
)

// Redact implements nodeapi.Acts. It checks all redactions before it commits the first one. Several entries are
// one erasure, and so need at most one request.
func (a *Acts) Redact(ctx context.Context, caller nodeapi.Caller, seqs []uint64, reason string) ([]nodeapi.Redaction, error) {
	view, err := a.current(ctx)
	if err != nil {
		return nil, err
	}
	pending, err := a.pendingErasures(ctx, view)
	if err != nil {
		return nil, err
	}
	var done []nodeapi.Redaction
	var todo []nodeapi.Act
	var free, waiting []uint64
	var erasure uint64 // one to wait for
	in := workspaces{}
	err = a.eachTarget(ctx, view, pending, seqs, func(t *target) error {
		in.add(t)
		h := &t.entry.Header
		switch {
		case t.redaction != 0:
			kept, err := a.keptOf(nodeapi.WithBrief(ctx), t.entry)
			done = append(done, nodeapi.Redaction{Target: h.Sequence, Sequence: t.redaction, Kept: kept, Stays: stays(h, t.decisions)})
			awaitErr := a.chain.AwaitSize(ctx, t.redaction+1)
			return cmp.Or(err, awaitErr)
		case t.request != 0:
			waiting = insertSorted(waiting, t.request)
		case t.erasure != 0:
			erasure = t.erasure
		case t.obstacle != nil:
			return a.refuse(caller, catalog.ChainRedact{}, fmt.Sprint(h.Sequence), refusal(t.obstacle))
		default:
			free = insertSorted(free, h.Sequence)
			todo = append(todo, nodeapi.Act{ID: t.id, Payload: t.payload(reason)})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	needsErasure := len(todo) > 0 && in.several() // only an erasure can keep the reason private
	fitsErasure := len(todo) > 1 && checkReason(reason) == nil
	switch {
	case (needsErasure || fitsErasure) && !a.policyCheck(view, caller, reason).oneByOne(todo):
		erasure, err = a.begin(ctx, caller, free, nil, newErasePayload(reason, in.several()))
	case needsErasure:
		err = reasonWouldSpread()
	case len(todo) > 0:
		err = a.redactEach(ctx, caller, todo, len(reason))
	case len(waiting) > 0:
		err = redactionsWait(waiting)
	case erasure == 0:
		// Keep the caller's order. Other copies come last, since their index of -1 is the largest uint.
		slices.SortStableFunc(done, func(a, b nodeapi.Redaction) int {
			return cmp.Compare(uint(slices.Index(seqs, a.Target)), uint(slices.Index(seqs, b.Target)))
		})
		return done, nil
	}
	if err != nil {
		return nil, err
	}
	if _, err := a.awaitErasure(ctx, erasure); err != nil {
		return nil, err
	}
	// Check again: a request's event or a call's outcome may have been committed just before the redaction.
	return a.Redact(ctx, caller, seqs, reason)
}

// redactEach submits a caller's own redactions. Each passes the gate by itself.
func (a *Acts) redactEach(ctx context.Context, caller nodeapi.Caller, todo []nodeapi.Act, reasonSize int) error {
	// Each act repeats the reason, so forward about a megabyte of them at a time.
	for acts := range slices.Chunk(todo, 1+(1<<20)/(256+reasonSize)) {
		_, err := a.seal(ctx, caller, sourceRedaction, acts...)
		// A conflict means that another call has just redacted the entry.
		if code := api.CodeOf(err); err != nil && code != api.Escalated && code != api.Conflict {
			return err
		}
	}
	return nil
}

// redactionID returns the ID of the first attempt to redact an entry.
func redactionID(target uint64) string { return fmt.Sprintf("redact/%d", target) }

// redactionsWait returns the error for redactions that wait for approval.
func redactionsWait(requests []uint64) error {
	texts := make([]string, len(requests))
	for i, seq := range requests {
		texts[i] = fmt.Sprint(seq)
	}
	all := "request " + texts[0]
	hint := fmt.Sprintf("run `exonode request show %d` to see the missing approvals", requests[0])
	if len(texts) > 1 {
		all = "requests " + strings.Join(texts, ", ")
		hint += "; each request deletes its own entries as soon as it is approved"
	}
	return errorAt(requests[0], api.Escalated, "the redaction requires approval: "+all, hint)
}

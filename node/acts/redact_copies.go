package acts

import (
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
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/internal/text/plural"
)

// payloadCopy is an envelope to delete.
type payloadCopy struct {
	entry *chain.Entry
	// hash is "" for a request whose own payload can't be read.
	hash string
	// decisions are other entries whose verdicts have read the payload.
	decisions []*chain.Header
}

// copiesOf returns the envelope of an entry, and then all other copies of its payload. It skips the entries in seen, and
// adds those that it reads. An entry of a call that has no arguments, such as its permit, stands for those that have them.
func (a *Acts) copiesOf(ctx context.Context, first, size uint64, seen map[uint64]bool) (all []payloadCopy, _ error) {
	targets := []uint64{first}
	calls := make(map[uint64]recordedCall)
	for i := 0; i < len(targets); i++ {
		seq := targets[i]
		if seen[seq] {
			continue
		}
		seen[seq] = true
		rec, err := a.chain.Record(ctx, seq)
		if api.CodeOf(err) == api.NotFound {
			err = &api.Error{
				Code:        api.NotFound,
				Field:       "sequences",
				Message:     fmt.Sprintf("entry %d does not exist", seq),
				Sequence:    seq,
				HasSequence: true,
			}
		}
		if err != nil {
			return nil, err
		}
		e, err := rec.Decode()
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", seq, err)
		}
		arguments, err := a.argumentsOf(ctx, &e)
		if err != nil {
			return nil, err
		}
		if _, known := calls[arguments]; arguments != 0 && !known {
			if calls[arguments], err = a.recordedCall(ctx, arguments, size); err != nil {
				return nil, err
			}
			targets = append(targets, calls[arguments].copies...)
		}
		if arguments != 0 && submitted(&e).Workspace == catalog.SystemWorkspace {
			continue
		}
		c := payloadCopy{entry: &e, hash: payloadHash(&e)}
		if seq == arguments {
			c.decisions = calls[arguments].decisions
		}
		all = append(all, c)
		twin, err := a.twinOf(ctx, &rec, &e.Header, size)
		if err != nil {
			return nil, err
		}
		if twin != 0 {
			targets = append(targets, twin)
		}
	}
	return all, nil
}

// payloadHash returns the hash of the envelope that a redaction of an entry deletes. See payloadCopy.hash.
func payloadHash(e *chain.Entry) string {
	if !about.IsRequest(&e.Header) {
		return e.Header.Envelope.Hash.String()
	}
	if e.Envelope == nil {
		return ""
	}
	return fields.Read(e.Envelope.Payload).Text("envelope_hash") // the envelope beside the request may have expired
}

// twinOf returns the request of an approved event, the event of a granted request, or 0. Both have the payload.
func (a *Acts) twinOf(ctx context.Context, rec *chain.Record, h *chain.Header, size uint64) (uint64, error) {
	if !about.IsRequest(h) {
		return gates.BasisOf(h.Verdict).Request, nil
	}
	if rec.Envelope == nil {
		return a.grantedBy(ctx, h, size)
	}
	key, err := fsm.KeyOf(rec)
	if err != nil {
		return 0, fmt.Errorf("entry %d: %w", h.Sequence, err)
	}
	slot, _, err := a.chain.Slot(key)
	if slot.State != chain.SlotSealed {
		return 0, err
	}
	return slot.Sequence, err
}

// grantedBy searches the first size entries for the event of a request, whose payload would have named its key.
func (a *Acts) grantedBy(ctx context.Context, request *chain.Header, size uint64) (uint64, error) {
	alike := chain.Filter{Principal: request.Principal, Subject: request.Permanent().Subject}
	for record, err := range a.chain.Scan(ctx, alike, min(request.Sequence+1, size), size, false) {
		if err != nil {
			return 0, err
		}
		h, err := chain.DecodeHeader(record.Header)
		if err != nil {
			return record.Sequence, err
		}
		if !about.IsDenial(&h) && gates.BasisOf(h.Verdict).Request == request.Sequence {
			return record.Sequence, nil
		}
	}
	return 0, nil
}

// keepsNames reports whether the chain keeps an entry's actor or subject after a redaction. A permit has the subject of
// its event.
func keepsNames(h *chain.Header) bool {
	return h.HasNames() && !h.ErasableNames || gates.BasisOf(h.Verdict).Permit != 0
}

// stays names what headers keep of a redacted event, as in "the subject; the fact amount". It gives no values, since
// the caller may have no right to read them.
func stays(h *chain.Header, decisions []*chain.Header) string {
	h = new(h.Permanent())
	subject := h.OperationSubject()
	if h.Kind == catalog.KindGovernanceCall {
		_, subject = about.Called(h.Subject)
	}
	var parts, names []string
	if subject != "" {
		parts = append(parts, "the subject")
	}
	if h.Actor() != "" {
		parts = append(parts, "the actor")
	}
	results := make(map[string]bool)
	for _, h := range append([]*chain.Header{h}, decisions...) {
		if h.Verdict == nil {
			continue
		}
		for _, c := range h.Verdict.Counts {
			if rest, ok := strings.CutPrefix(c.Name, "if:"); ok {
				hash, _, _ := strings.Cut(rest, "=")
				results[hash] = true
			} else if name, value, ok := c.Fact(); ok && value != "" {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) == 1 {
		parts = append(parts, "the fact "+names[0])
	} else if len(names) > 1 {
		parts = append(parts, "the facts "+strings.Join(names, ", "))
	}
	if len(results) > 0 {
		parts = append(parts, "the result of "+plural.Of(len(results), "condition"))
	}
	return strings.Join(parts, "; ")
}

// keptOf returns the permit that permanently contains the command or data of an entry's event,
// or 0. Approvers signed that permit. keptOf checks all causes of the event, since the permit
// exists even if the verdict did not use it.
func (a *Acts) keptOf(ctx context.Context, event *chain.Entry) (uint64, error) {
	h := &event.Header
	for _, seq := range h.Causes {
		e, err := a.entry(ctx, seq)
		if api.ReasonOf(err) == api.EntryLost {
			continue
		}
		if err != nil {
			return 0, err
		}
		if p := &e.Header; !gates.IsPermit(p.Workspace, p.Kind) || p.Principal != h.Principal || !a.isPermitFor(p, about.Own(h), event) {
			continue
		}
		if hasOperation(&e) {
			return seq, nil
		}
	}
	return 0, nil
}

// hasOperation reports whether an entry is a permit that has its operation's command or data, or the request for a permit.
// If its payload can't be read, other copies may have them.
func hasOperation(e *chain.Entry) bool {
	if about.IsRequest(&e.Header) {
		return submitted(e).IsPermit()
	}
	if !about.Own(&e.Header).IsPermit() {
		return false
	}
	var asked catalog.GovernancePermit
	if e.Envelope == nil || json.Unmarshal(e.Envelope.Payload, &asked) != nil {
		return true
	}
	return len(asked.Command) > 0 || asked.Data != ""
}

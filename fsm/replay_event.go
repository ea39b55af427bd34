package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/gates/fields"
)

// checkEvent checks that an entry's event was rightly let in, held back or denied, given the chain
// before it.
func (r *Replay) checkEvent(e *chain.Entry, about subject, payload []byte) error {
	h := &e.Header
	// This comes first because it resets r.suspension, whatever else is wrong.
	if err := r.checkSuspension(h, payload); err != nil {
		return err
	}
	if err := r.checkSubmitter(h, about); err != nil {
		return err
	}
	if err := r.checkNames(h, about); err != nil {
		return err
	}
	if err := r.checkVerdict(e, about); err != nil {
		return err
	}
	if err := r.checkSigned(e, about); err != nil {
		return err
	}
	if err := r.checkRedaction(h, payload); err != nil {
		return err
	}
	if about.state == Sealed {
		return r.checkApproved(e)
	}
	if err := r.checkDecision(h, about, payload); err != nil {
		return err
	}
	return checkAsked(e)
}

// checkDecision compares the payload of a denial or a request with the header and the state. People
// read this payload, and it sets the deadline for approvals. The digest of a denied event can't be
// checked: the chain has nothing else of that event.
func (r *Replay) checkDecision(h *chain.Header, about subject, payload []byte) error {
	p, err := requested(h, payload, new(chain.Envelope))
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	p.Verdict = h.Verdict
	m := fields.Read(payload)
	d := decision{sequence: h.Sequence, time: h.Time, digest: m.Text("digest")}
	if about.state == Pending {
		d.envelope = m.Text("envelope_hash")
		d.size = m.Number("payload_size")
		d.needs = r.state.gates.NeedsOf(h.Verdict.Gate, r.state.eventToEvaluate(&p, 0))
	}
	if m.Err != nil {
		return replayError("entry %d: %w", h.Sequence, m.Err)
	}
	if want := d.payload(r.state.lasting(&p)); !bytes.Equal(payload, want) {
		return replayError("entry %d has a payload that does not match its verdict: %s", h.Sequence, differences(payload, want))
	}
	return nil
}

// verdictText returns a verdict as JSON, for error messages.
func verdictText(v *chain.Verdict) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(entryjson.NewVerdict(v)); err != nil {
		return []byte(err.Error())
	}
	return bytes.TrimSpace(b.Bytes())
}

// differences describes how the members of a JSON object differ from the wanted ones. The result is
// short, because someone who rewrote the chain controls the contents.
func differences(got, want []byte) string {
	list := compareMembers("", got, want)
	if len(list) == 0 {
		return "its encoding differs"
	}
	return fmt.Sprintf("%.2000s", strings.Join(list, "; "))
}

func compareMembers(name string, got, want []byte) (list []string) {
	has, err := catalog.ReadObject(got)
	wants, werr := catalog.ReadObject(want)
	switch {
	case got == nil:
		return []string{fmt.Sprintf("%s is missing, want %.200s", name, want)}
	case want == nil:
		return []string{fmt.Sprintf("%s is %.200s, want none", name, got)}
	case err != nil || werr != nil:
		return []string{fmt.Sprintf("%s is %.200s, want %.200s", name, got, want)}
	}
	all := maps.Clone(has)
	maps.Copy(all, wants)
	for _, member := range slices.Sorted(maps.Keys(all)) {
		if !bytes.Equal(has[member], wants[member]) {
			list = append(list, compareMembers(strings.TrimPrefix(name+"."+member, "."), has[member], wants[member])...)
		}
	}
	return list
}

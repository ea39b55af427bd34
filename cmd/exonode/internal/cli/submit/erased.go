package submit

import (
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// erasedLine is the output of --acks for a line whose entry has no payload any more.
type erasedLine struct {
	linePlace
	Outcome   string `json:"outcome"`
	Sequence  uint64 `json:"sequence"`
	Workspace string `json:"workspace"`
	Source    string `json:"source"`
	ID        string `json:"id"`
}

// skipErased counts a record that was recorded before, and whose payload is gone.
func (r *linesRun) skipErased(h *inputRecord, seq uint64) error {
	if r.f.acks && h.unreadable == nil {
		ev := &h.Event
		if err := r.printErased(erasedLine{r.placeOf(h), "erased", seq, ev.Workspace, ev.Source, ev.ID}); err != nil {
			return err
		}
	}
	r.reached = max(r.reached, seq+1)
	r.state.Erased++
	r.state.answered(h)
	return nil
}

func (r *linesRun) printErased(v erasedLine) (err error) {
	r.bar.Aside(func() {
		if r.a.Output == "json" {
			err = r.a.EmitLine(v)
			return
		}
		_, err = fmt.Fprintf(r.a.Stdout, "%v: %s %d %s\n", v.linePlace, v.Outcome, v.Sequence, v.ID)
	})
	return err
}

// compareErased returns the answer for a record that conflicts with an entry without a payload. The record counts as erased if
// the header shows no difference that matters, as when another principal repeats an import.
func (r *linesRun) compareErased(h *inputRecord, entry *chain.Header, conflict error) error {
	e := *api.AsError(conflict)
	varies := r.mapping != nil && r.mapping.File().Varies != ""
	sizeFits := varies || entry.Envelope.Size == uint64(len(h.Event.Payload))
	if h.Identity.ByContent || sizeFits && h.hasKeptFieldsOf(entry) {
		e.Code = api.NotComparable
		e.Reason = api.EventErased
		return &e
	}
	anotherRecord := entry.ClientTime != 0 && h.Event.ClientTime != 0 && entry.ClientTime != h.Event.ClientTime
	if anotherRecord { // its sender has reused the ID, and --follow must keep it
		return conflict
	}
	h.meetsErased = true
	e.Hint = "that entry's payload was erased or has expired: if this is the same record, leave it out, so that its data doesn't return"
	return &e
}

// hasKeptFieldsOf is like hasFieldsOf, for an erased entry. If that has no names, they may have been erased too.
func (h *inputRecord) hasKeptFieldsOf(entry *chain.Header) bool {
	if entry.HasNames() {
		return h.hasFieldsOf(entry)
	}
	current := h.Event
	current.DropNames()
	former, _ := h.from.Former(h.Item)
	former.DropNames()
	return sameFields(entry, &current) || sameFields(entry, &former)
}

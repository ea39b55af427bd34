package submit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// unrecorded is a FAMILY.unreadable event that the cluster has refused. The state file keeps it for the next start.
type unrecorded struct {
	linePlace
	Refusal   string `json:"refusal"`
	Workspace string `json:"workspace"`
	Source    string `json:"source"`
	ID        string `json:"id"`
	Kind      string `json:"kind"`
	Subject   string `json:"subject,omitempty"`
	Time      int64  `json:"time,omitempty"`
	Payload   string `json:"payload"`
}

// maxUnrecorded limits their payloads, in bytes. Beyond it, --follow stops.
const maxUnrecorded = 4 << 20

// handles returns the refusals after which the run records an event in another form, so that it isn't lost.
func (r *linesRun) handles() []api.Code {
	switch {
	case r.f.follow:
		return append(intake.SpoiltCodes(), api.Conflict)
	case r.mapping != nil:
		return []api.Code{api.Conflict}
	}
	return nil
}

// submitExtra submits one event beside those of the pump.
func (r *linesRun) submitExtra(ctx context.Context, ev chain.Event) (client.Ack, error) {
	ctx, cancel := context.WithTimeout(ctx, r.a.Timeout)
	defer cancel()
	r.sign(&ev)
	return r.c.Append(ctx, ev)
}

// unanswered reports whether an error leaves an event's outcome open.
func unanswered(err error) bool {
	return err != nil && (cli.Is[*client.IncompleteError](err) || api.CodeOf(err) == "")
}

// resolveConflict returns the answer for another form of an item whose ID is taken, if that is a duplicate. Otherwise, it
// returns the conflict.
func (r *linesRun) resolveConflict(ctx context.Context, h *inputRecord, conflict error) (client.Ack, error) {
	recorded := func() []byte {
		ctx, cancel := context.WithTimeout(ctx, r.a.Timeout)
		defer cancel()
		if e, err := r.c.Get(ctx, api.AsError(conflict).Sequence); err == nil && e.Envelope != nil {
			return e.Envelope.Payload
		}
		return nil // the caller may have no right to read it
	}
	for _, ev := range h.from.Repeats(h.Item, recorded) {
		if ack, err := r.submitExtra(ctx, ev); api.CodeOf(err) != api.Conflict {
			return ack, err
		}
	}
	return r.duplicateInOtherForm(ctx, h, conflict)
}

// recordUnreadable takes the answer for a part of a record that couldn't be read, or the refusal of a record's form. It then
// submits the record as unreadable.
func (r *linesRun) recordUnreadable(ctx context.Context, h *inputRecord, ack client.Ack, answer error) error {
	at := r.placeOf(h)
	reason := h.Err
	if h.unreadable != nil {
		if err := r.settleUnreadable(ctx, at, *h.unreadable, ack, answer); err != nil || h.more {
			return err
		}
	} else {
		reason = answer
		for _, ev := range h.from.Unreadable(h.Item, reason) {
			ack, err := r.submitExtra(ctx, ev)
			if err := r.settleUnreadable(ctx, at, ev, ack, err); err != nil {
				return err
			}
		}
	}
	e := *api.AsError(reason)
	e.Message = "unreadable: " + e.Message
	if e.Reason == api.NotUTF8 {
		e.Hint = "" // the entry has the bytes, and a log can't be converted
	}
	r.refuse(at, &e)
	r.state.Unreadable++
	r.state.answered(h)
	return nil
}

// settleUnreadable takes the answer for an unreadable event. If the cluster has refused the event, the state keeps it.
func (r *linesRun) settleUnreadable(ctx context.Context, at linePlace, ev chain.Event, ack client.Ack, err error) error {
	if pieces := intake.Pieces(ev, err); pieces != nil {
		for _, piece := range pieces {
			ack, err := r.submitExtra(ctx, piece)
			if err := r.settleUnreadable(ctx, at, piece, ack, err); err != nil {
				return err
			}
		}
		return nil
	}
	if api.CodeOf(err) == api.Conflict {
		ack, err = r.submitExtra(ctx, intake.Recurrence(ev))
	}
	// A denial or a rejection keeps the ID, but not the bytes. The next ID derives from it, so a repetition finds that again.
	// An event that was redacted must not return.
	for api.ReasonOf(err) == api.EventRefused {
		digest, _, _ := strings.Cut(ev.ID, "/")
		ev.ID = digest + "/" + mapping.Digest(fmt.Append(nil, api.AsError(err).Sequence, ev.Payload))[:16]
		ack, err = r.submitExtra(ctx, ev)
	}
	if !ack.Hash.IsZero() {
		r.reached = max(r.reached, ack.Sequence+1)
	}
	if unanswered(err) {
		return err
	}
	// After these answers, the agent has the event, or the chain has it or its redaction.
	if err == nil || slices.Contains([]api.Code{api.Queued, api.NotComparable}, api.CodeOf(err)) {
		return nil
	}
	size := len(ev.Payload)
	for _, u := range r.state.Unrecorded {
		size += len(u.Payload)
		if u.Payload == string(ev.Payload) { // it names the place
			return nil
		}
	}
	if size > maxUnrecorded {
		return fmt.Errorf("%v is unreadable, and the state file has no room for more such records: %w", at, err)
	}
	text, _ := r.a.Describe(err)
	r.state.Unrecorded = append(r.state.Unrecorded, unrecorded{
		linePlace: at,
		Refusal:   text,
		Workspace: ev.Workspace,
		Source:    ev.Source,
		ID:        ev.ID,
		Kind:      ev.Kind,
		Subject:   ev.Subject,
		Time:      ev.ClientTime,
		Payload:   string(ev.Payload),
	})
	r.a.Note("%v is not in the chain, since the cluster refuses kind %s: %s", at, ev.Kind, cli.Visible(text))
	return nil
}

// retryUnrecorded submits the unreadable events that earlier runs couldn't record.
func (r *linesRun) retryUnrecorded(ctx context.Context) error {
	waiting := r.state.Unrecorded
	if len(waiting) == 0 {
		return nil
	}
	r.state.Unrecorded = nil
	for i, u := range waiting {
		ev := chain.Event{
			Workspace:  u.Workspace,
			Source:     u.Source,
			ID:         u.ID,
			Kind:       u.Kind,
			Subject:    u.Subject,
			ClientTime: u.Time,
			Payload:    []byte(u.Payload),
		}
		ack, err := r.submitExtra(ctx, ev)
		if err := r.settleUnreadable(ctx, u.linePlace, ev, ack, err); err != nil {
			r.state.Unrecorded = append(r.state.Unrecorded, waiting[i:]...)
			return err
		}
	}
	return r.state.save()
}

// unrecordedError returns the error with which --follow ends if the state has unreadable events, or nil.
func (r *linesRun) unrecordedError() error {
	left := r.state.Unrecorded
	if len(left) == 0 {
		return nil
	}
	return cli.Failf(cli.CodeFailed, fmt.Sprintf("allow or approve the kind %s, and follow again; until then, %s keeps them", left[0].Kind, r.state.path),
		"the chain lacks %s: %s", plural.Of(len(left), "unreadable record"), left[0].Refusal)
}

package submit

import (
	"bytes"
	"context"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/resend"
)

// This file gives a refused event another ID if its own is taken. A repeat of the command arrives at the same ID.

// hasTakenID reports whether the event still has the ID for which it was refused, since another event had it.
func (l *deadLetter) hasTakenID() bool {
	_, number := resend.SplitID(l.event.ID)
	return l.refusal.Code == api.Conflict && number == 0
}

// afterDenial returns the next ID, and whether an answer only says that an earlier denial has the present one. If people have
// rejected the event, that stands.
func (l *deadLetter) afterDenial(answer client.Result) (id string, retry bool) {
	switch api.CodeOf(answer.Err) {
	case api.GateDenied:
		retry = answer.Ack.Duplicate
	case api.NotComparable:
		retry = l.refusal.Code != api.Escalated && api.ReasonOf(answer.Err) == api.EventRefused
	case api.Conflict:
		retry = l.refusal.Code == api.GateDenied
	}
	return resend.NextID(l.event.ID), retry
}

// afterConflict decides what it means that an entry has the event's ID. It may be this event from another principal, and is
// then a duplicate. If it is another event, this one gets an ID with the time of its refusal. If neither is known, the conflict stands.
func (r *linesRun) afterConflict(ctx context.Context, l *deadLetter, conflict client.Result) (id string, retry bool, _ client.Result) {
	own, number := resend.SplitID(l.event.ID)
	id = resend.FurtherID(own, uint64(l.refusal.Time.UnixMicro()))
	same, known := r.entryIs(ctx, api.AsError(conflict.Err).Sequence, l)
	if same || id == l.event.ID || !known && number > 0 {
		return "", false, client.Result{Ack: client.Ack{Duplicate: true}}
	}
	return id, known || l.hasTakenID(), conflict
}

// entryIs compares an entry with a refused event, if the caller can read it.
func (r *linesRun) entryIs(ctx context.Context, sequence uint64, l *deadLetter) (same, known bool) {
	if !r.mayRead(ctx) {
		return false, false
	}
	ctx, cancel := context.WithTimeout(ctx, r.a.Timeout)
	defer cancel()
	e, err := r.c.At(client.Linearizable).Get(ctx, sequence)
	if err != nil || e.Envelope == nil {
		return false, false
	}
	h := &e.Header
	sameFields := h.Kind == l.event.Kind && h.Subject == l.event.Subject && h.ClientTime == l.event.ClientTime
	return sameFields && bytes.Equal(e.Envelope.Payload, l.event.Payload), true
}

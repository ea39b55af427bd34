package client

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/resend"
)

// This file removes erased payloads from a Durable's own files.

// Erased lists the caller's own entries, from a sequence on, that the redactions from since on have erased. It needs no right
// to read. Durable senders call it to strip their copies.
func (r Reader) Erased(ctx context.Context, from, since uint64) (resend.Erased, error) {
	req := &exonodev1.HeadRequest{Consistency: r.consistency(), ErasedFrom: from, ErasedSince: &since}
	return fetchAs(ctx, r, brief, (*services).Head, req, func(res *exonodev1.HeadResponse, address string) (resend.Erased, error) {
		h, err := fromHead(res.GetHead())
		if err != nil {
			return resend.Erased{}, &VerifyError{address, h.Size, err.Error()}
		}
		return resend.Erased{History: api.History{Chain: h.Chain, Epoch: h.Epoch}, Entries: res.GetErased(), Until: res.GetErasedUntil(), Size: h.Size}, nil
	})
}

// stripErased strips the copies of the entries that a history has erased since the last call.
func (d *Durable) stripErased(ctx context.Context, current api.History) {
	oldest, ok := d.delivered.Oldest(current)
	if !ok {
		return
	}
	err := d.erased.Advance(ctx, d.c.At(Stale).Erased, current, oldest, func(entries []uint64) error {
		if err := d.delivered.Rewrite(current, entries, stripEncoded); err != nil {
			return err
		}
		return d.shedQueue()
	})
	if err != nil {
		d.log.Warn("failed to delete the copies of erased events; will retry", "dir", d.dir, "error", err)
	}
}

// shedQueue deletes the delivered items that the queue's newest file still has.
func (d *Durable) shedQueue() error {
	if err := d.dropDequeued(); err != nil {
		return err
	}
	return d.q.Shed()
}

// stripEncoded is chain.Event.Strip for an encoded event.
func stripEncoded(data []byte) []byte {
	m := new(exonodev1.Event)
	if proto.Unmarshal(data, m) != nil {
		return nil
	}
	ev, err := api.EventFromProto(m)
	if err != nil {
		return nil
	}
	ev.Strip()
	return encodeItem(&ev)
}

// encodeItem encodes an event that was decoded from a queue's item, and so can't fail to encode.
func encodeItem(ev *chain.Event) []byte {
	data, _ := proto.Marshal(api.EventToProto(ev))
	return data
}

package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/internal/kept"
	"github.com/exonode/exonode/internal/files/atomicfile"
)

// This file keeps what a Durable has delivered. An item leaves the queue's files only once its kept copy is synced.

const (
	keptFolder = "kept"
	doubtsFile = "doubts"
	// releaseEvery is how long items stay in both places. One sync covers them all, and more frequent ones slow Enqueue down.
	releaseEvery = time.Second
)

// skipKept acknowledges the items that a killed process had delivered and kept, but not yet released.
func (d *Durable) skipKept() error {
	newest, ok, err := d.kept.Newest()
	if err != nil || !ok || newest.Item.Queue != d.number.queue {
		return err
	}
	id := newest.Item.Number + d.number.before
	for item, err := range d.q.Items(id - 1) {
		if err != nil || item.ID != id || !bytes.Equal(item.Data, newest.Data) { // an emptied queue gives its IDs again
			return err
		}
		return d.q.Ack(id)
	}
	return nil
}

// keep keeps a settled parcel. sequence is that of the newest entry about it.
func (d *Durable) keep(p *parcel, sequence uint64, refused *api.Error) {
	if !d.kept.Keeps() || p.history == (api.History{}) {
		return
	}
	r := kept.Record{Item: p.item, Sequence: max(sequence, p.skip), Explained: p.skip > 0, Data: p.data}
	if refused != nil && refused.Code != api.Escalated { // only its outbox.skip may be needed again
		bare := chain.Event{Workspace: p.event.Workspace, Source: p.event.Source, ID: p.event.ID, Kind: p.event.Kind, Extensions: itemsOf(&p.event)}
		r.Refused = refused.Code
		r.Data, _ = proto.Marshal(api.EventToProto(&bare)) // its fields have been decoded from this form
	}
	d.kept.Add(p.history, &r)
}

// settled removes an item and all earlier ones from the queue. confirmed is the history that has answered it.
func (d *Durable) settled(id uint64, confirmed api.History) error {
	if !d.kept.Keeps() {
		if err := d.q.Ack(id); err != nil {
			return err
		}
	}
	d.update(func() {
		d.done = id
		d.confirmed = confirmed
		d.last = nil
	})
	select {
	case d.unreleased <- struct{}{}:
	default:
	}
	return nil
}

// release lets the queue's files drop the settled items.
func (d *Durable) release() error {
	d.mu.Lock()
	done := d.done
	d.mu.Unlock()
	d.kept.Sync()
	return d.q.Ack(done)
}

// keepReleasing releases and trims shortly after each delivery, until ctx ends.
func (d *Durable) keepReleasing(ctx context.Context) {
	for {
		select {
		case <-d.unreleased:
		case <-ctx.Done():
			return
		}
		d.mu.Lock()
		confirmed := d.confirmed
		d.mu.Unlock()
		d.kept.Trim(confirmed)
		if sleep(ctx, releaseEvery) != nil || d.release() != nil { // deliver reports a broken queue
			return
		}
	}
}

// doubt says that the items up to an ID were enqueued when entries from a sequence on still had another meaning.
type doubt struct {
	last, shared uint64
}

func (d *Durable) readDoubt() error {
	path := filepath.Join(d.dir, doubtsFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var queue string
	var stored doubt
	if _, err := fmt.Sscanf(string(text), "%s %d %d\n", &queue, &stored.last, &stored.shared); err != nil {
		return fmt.Errorf("%s is damaged: remove it, and waiting events are sent with their causes unchecked", path)
	}
	if queue == d.number.queue {
		d.doubt = stored
	}
	return nil
}

// doubtWaiting marks the waiting items, whose causes from a sequence on may be lost.
func (d *Durable) doubtWaiting(shared uint64) error {
	d.mu.Lock()
	done := d.done
	d.mu.Unlock()
	next := doubt{last: d.lastID(), shared: shared}
	if next.last == done {
		return nil
	}
	if d.doubt.last > done {
		next.shared = min(shared, d.doubt.shared)
	}
	text := fmt.Appendf(nil, "%s %d %d\n", d.number.queue, next.last, next.shared)
	if err := atomicfile.Replace(atomicfile.OS{}, filepath.Join(d.dir, doubtsFile), text); err != nil {
		return err
	}
	d.doubt = next
	return nil
}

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

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/internal/delivered"
	"github.com/exonode/exonode/internal/files/atomicfile"
)

// This file stores copies of the items that a Durable has delivered. A dequeued item stays in the queue's files until its
// copy is synced.

const (
	deliveredFolder   = "kept"
	waitingFolder     = "waiting"
	suspectCausesFile = "doubts"
	// cleanUpEvery is how long a dequeued item stays in the queue's files. One sync covers them all, and more frequent ones slow Enqueue down.
	cleanUpEvery = time.Second
)

// dropDelivered drops the items from the queue's files that a killed process had already delivered and remembered.
func (d *Durable) dropDelivered() error {
	newest, ok, err := d.delivered.Newest()
	if err != nil || !ok || newest.Item.Queue != d.numbering.queue {
		return err
	}
	id := newest.Item.Number + d.numbering.before
	for item, err := range d.q.Items(id - 1) {
		if err != nil || item.ID != id || !bytes.Equal(item.Data, newest.Data) { // an emptied queue gives its IDs again
			return err
		}
		return d.q.Ack(id)
	}
	return nil
}

// remember stores a copy of an answered item, so that it can be sent again after a takeover or a restore. ack has the
// entry of the event, its request or its denial.
func (d *Durable) remember(p *delivery, ack Ack, refused *api.Error) {
	if !d.delivered.Enabled() || p.history == (api.History{}) {
		return
	}
	r := delivered.Record{Item: p.item, Sequence: max(ack.Sequence, p.skip), Entry: ack.Sequence, Time: unix(ack.Time), HasSkip: p.skip > 0, Data: p.data}
	if ack.Time == 0 { // a refusal has none
		r.Time = time.Now()
	}
	if refused != nil && refused.Code != api.Escalated { // only its outbox.skip may be needed again
		bare := chain.Event{Workspace: p.event.Workspace, Source: p.event.Source, ID: p.event.ID, Kind: p.event.Kind, Extensions: itemsOf(&p.event)}
		r.Refused = refused.Code
		r.Data = encodeItem(&bare)
	}
	d.delivered.Add(p.history, &r)
}

// dequeue removes an item and all earlier ones from the queue. If copies are stored, the items stay in the queue's files
// until dropDequeued.
func (d *Durable) dequeue(id uint64, answeredBy api.History) error {
	if !d.delivered.Enabled() {
		if err := d.q.Ack(id); err != nil {
			return err
		}
	}
	d.update(func() {
		d.lastDequeued = id
		d.answeredBy = answeredBy
		d.lastErr = nil
	})
	select {
	case d.cleanUpDue <- struct{}{}:
	default:
	}
	return nil
}

// dropDequeued syncs the copies of the dequeued items, and then drops those items from the queue's files.
func (d *Durable) dropDequeued() error {
	d.mu.Lock()
	done := d.lastDequeued
	d.mu.Unlock()
	d.delivered.Sync()
	return d.q.Ack(done)
}

// cleanUpLoop deletes expired copies and drops dequeued items, shortly after each delivery. It runs until ctx ends.
func (d *Durable) cleanUpLoop(ctx context.Context) {
	for {
		select {
		case <-d.cleanUpDue:
		case <-ctx.Done():
			return
		}
		d.mu.Lock()
		answeredBy := d.answeredBy
		d.mu.Unlock()
		d.delivered.Trim(answeredBy)
		if sleep(ctx, cleanUpEvery) != nil {
			return
		}
		if d.dropDequeued() != nil {
			return // deliver reports a broken queue
		}
	}
}

// suspectCauses marks the items that were waiting during a restore. The restore has given the later sequences to other
// entries, so a cause of such an item may now name the wrong entry.
type suspectCauses struct {
	// last is the ID of the last such item.
	last uint64
	// shared is the first sequence that the restore has lost.
	shared uint64
}

func (d *Durable) readSuspectCauses() error {
	path := filepath.Join(d.dir, suspectCausesFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var queue string
	var stored suspectCauses
	if _, err := fmt.Sscanf(string(text), "%s %d %d\n", &queue, &stored.last, &stored.shared); err != nil {
		return fmt.Errorf("%s is damaged: remove it, and waiting events are sent with their causes unchecked", path)
	}
	if queue == d.numbering.queue {
		d.suspect = stored
	}
	return nil
}

// markSuspectCauses marks the waiting items, whose causes from a sequence on may be lost.
func (d *Durable) markSuspectCauses(shared uint64) error {
	d.mu.Lock()
	done := d.lastDequeued
	d.mu.Unlock()
	next := suspectCauses{last: d.lastID(), shared: shared}
	if next.last == done {
		return nil
	}
	if d.suspect.last > done {
		next.shared = min(shared, d.suspect.shared)
	}
	text := fmt.Appendf(nil, "%s %d %d\n", d.numbering.queue, next.last, next.shared)
	if err := atomicfile.Replace(atomicfile.OS{}, filepath.Join(d.dir, suspectCausesFile), text); err != nil {
		return err
	}
	d.suspect = next
	return nil
}

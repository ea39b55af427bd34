package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

// firstSegment is the file with a node's oldest entries.
const firstSegment = "ledger/entries/0000000000000000.data"

// repair flips a bit in the first commit's entry on one node, reads the entry from that node, and shows
// the record of its repair.
func (d *demo) repair(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	n := d.lab.Nodes()[1]
	step("Damaging an old entry on the disk of %s", n.Name)
	node, err := d.admin.On(n.API)
	if err != nil {
		return err
	}
	event, err := d.event(&d.commits[0])
	if err != nil {
		return err
	}
	before, err := first(ctx, node, chain.Filter{Kind: kind, Subject: event.Subject})
	if err != nil {
		return fmt.Errorf("find the first commit on %s: %w", n.Name, err)
	}
	path := filepath.Join(d.lab.DataDir(n.Name), firstSegment)
	at, err := locate(ctx, path, event.Payload)
	if err != nil {
		return err
	}
	if err := writeByte(path, at, event.Payload[0]^1); err != nil {
		return err
	}
	say("flipped a bit in entry %d: byte %d of %s", before.Sequence, at, firstSegment)

	start := time.Now()
	after, err := node.Get(ctx, before.Sequence)
	if err != nil {
		return fmt.Errorf("read the damaged entry from %s: %w", n.Name, err)
	}
	if after.Hash != before.Hash || !bytes.Equal(after.Record.Envelope, before.Record.Envelope) {
		return fmt.Errorf("%s returned another entry %d", n.Name, before.Sequence)
	}
	say("read it from %s, which returned the original in %v", n.Name, time.Since(start).Round(100*time.Microsecond))

	record, err := first(ctx, node, chain.Filter{Kind: catalog.KindClusterRepair})
	if err != nil {
		return fmt.Errorf("wait for the record of the repair: %w", err)
	}
	if _, err := locate(ctx, path, event.Payload); err != nil {
		return err
	}
	say("the file has the original bytes again, and entry %d (%s) records the repair:", record.Sequence, catalog.KindClusterRepair)
	say("%s", record.Envelope.Payload)
	return nil
}

// pollEvery is the interval for looking for something that a node does in the background.
const pollEvery = 20 * time.Millisecond

// first waits for an entry that matches a filter.
func first(ctx context.Context, c client.Reader, f chain.Filter) (client.Entry, error) {
	for ok := true; ok; ok = wait.For(ctx, pollEvery) {
		for entry, err := range c.List(ctx, client.ListQuery{Filter: f}) {
			return entry, err
		}
	}
	return client.Entry{}, ctx.Err()
}

// locate waits until a file contains a payload, and returns its offset.
func locate(ctx context.Context, path string, payload []byte) (int64, error) {
	for ok := true; ok; ok = wait.For(ctx, pollEvery) {
		b, err := os.ReadFile(path)
		if at := bytes.Index(b, payload); err != nil || at >= 0 {
			return int64(at), err
		}
	}
	return 0, fmt.Errorf("%s lacks the first commit: %w", path, ctx.Err())
}

func writeByte(path string, at int64, b byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte{b}, at)
	return errors.Join(err, f.Close())
}

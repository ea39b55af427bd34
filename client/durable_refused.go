package client

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/resend"
	"github.com/exonode/exonode/internal/files/atomicfile"
)

// This file stores the events that the cluster has refused.

// DeadLetter is an event that can't be delivered as it is. It is invalid, conflicts with another
// event with the same id, was denied, or waits for approval in the cluster (api.Escalated).
type DeadLetter struct {
	Event chain.Event
	Err   *api.Error
	// Duplicate reports that the ledger had recorded this denial or request before.
	Duplicate bool
}

// storeRefused stores a refused event as a dead letter.
func (d *Durable) storeRefused(p *delivery, refused *api.Error) error {
	d.log.Warn("queued event refused; storing it as a dead letter", "source", p.event.Source, "id", p.event.ID, "code", string(refused.Code), "hint", d.resendHint)
	if err := d.opt.DeadLetter(DeadLetter{Event: p.event, Err: refused, Duplicate: p.duplicate}); err != nil {
		return fmt.Errorf("store a refused event as a dead letter: %w", err)
	}
	return nil
}

func (d *Durable) notifyRefused(p *delivery, refused *api.Error) {
	if d.opt.Refused != nil {
		d.opt.Refused(DeadLetter{Event: p.event, Err: refused, Duplicate: p.duplicate})
	}
}

// deadFile is the default file for refused events.
const deadFile = "dead.jsonl"

// appendDeadLetter appends a line to the dead letter file. After a crash the file may contain an event
// twice.
func (d *Durable) appendDeadLetter(l DeadLetter) error {
	if api.ReasonOf(l.Err) == api.EventErased { // no erasure would reach this copy
		l.Event.Payload = nil
		l.Event.DropNames()
	}
	event, err := api.EventToJSON(&l.Event)
	if err != nil {
		return err
	}
	line, err := json.Marshal(resend.Refusal{
		Time: time.Now().UTC(), Code: l.Err.Code, Message: l.Err.Message, Hint: l.Err.Hint, Field: l.Err.Field, Event: event,
	})
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(d.dir, deadFile), os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if endsWithinLine(f) { // after a crash or a full disk
		line = append([]byte("\n"), line...)
	}
	if err := writeAndClose(f, append(line, '\n')); err != nil {
		return err
	}
	return atomicfile.SyncDir(d.dir)
}

// endsWithinLine reports whether a file's last line lacks its line feed.
func endsWithinLine(f *os.File) bool {
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return false
	}
	var last [1]byte
	_, err = f.ReadAt(last[:], info.Size()-1)
	return err == nil && last[0] != '\n'
}

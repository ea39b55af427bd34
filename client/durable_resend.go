package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client/internal/delivered"
	"github.com/exonode/exonode/client/resend"
)

// This file sends delivered items again once the ledger has begun a new epoch.

// Restored reports that a durable sender has caught up with a new epoch, after a takeover or a restore.
type Restored struct {
	History api.History
	// Events counts the events that the ledger had lost, and has recorded again.
	Events int
	// SetAside counts the delivered events that it can't record as they are, or that need approval again.
	SetAside int
}

// continues implements resend.Continues.
func (r Reader) continues(ctx context.Context, epoch, size uint64) (api.History, error) {
	head, err := r.Continues(ctx, Position{Epoch: epoch, Next: size})
	return api.History{Chain: head.Chain, Epoch: head.Epoch}, err
}

// errBehind ends a delivery because the ledger has begun a new epoch.
var errBehind = errors.New("the ledger has begun a new epoch")

// watchHistory checks the ledger's history until ctx ends. An idle queue has no other way to learn of a new epoch.
func (d *Durable) watchHistory(ctx context.Context) {
	for {
		d.checkHistory(ctx)
		if sleep(ctx, resend.CheckEvery) != nil {
			return
		}
	}
}

func (d *Durable) checkHistory(ctx context.Context) {
	defer d.update(func() { d.unchecked = false })
	histories := d.delivered.Histories()
	if len(histories) == 0 {
		return
	}
	survey, err := resend.Ask(ctx, d.c.At(Linearizable).continues, histories)
	if err != nil {
		return // a delivery reports an outage
	}
	if len(survey.Earlier) == 0 {
		d.warnOfForeign(survey)
		d.delivered.Trim(survey.Current)
		return
	}
	d.update(func() {
		if !slices.Contains(d.delivered.Histories(), survey.Earlier[0].History) { // run has caught up meanwhile
			return
		}
		d.behind = true
		select {
		case d.newEpoch <- struct{}{}:
		default:
		}
	})
}

// warnOfForeign logs each history whose events the ledger doesn't get, once.
func (d *Durable) warnOfForeign(survey resend.Survey) {
	for _, h := range survey.Foreign {
		if _, warned := d.warnedOf.LoadOrStore(h, true); !warned {
			d.c.log.Warn("delivered events are not sent again, since the ledger doesn't follow the history that acknowledged them",
				"dir", d.dir, "acknowledged_by", h.String(), "ledger", survey.Current.String())
		}
	}
}

// catchUp sends a ledger what it lacks. It asks the node that has turned events away, if cause names one.
func (d *Durable) catchUp(ctx context.Context, cause error) error {
	reader := d.c.At(Linearizable)
	var named api.History
	if changed, ok := errors.AsType[*resend.Changed](cause); ok {
		named = changed.History
		reader.only, _ = d.c.endpointAt(changed.Address) // without it, any address will do
	}
	survey, err := resend.Ask(ctx, reader.continues, d.delivered.Histories())
	if resend.Refused(err, proxyStatus(err)) {
		d.c.log.Warn(resend.RefusedWarning, "dir", d.dir, "error", err)
		d.expected = &named
		d.resume()
		return nil
	}
	if err != nil {
		return fmt.Errorf("compare the ledger with the delivered events: %w", err)
	}
	d.warnOfForeign(survey)
	d.expected = &survey.Current
	for _, earlier := range survey.Earlier {
		d.update(func() { d.behind = true })
		if err := d.markSuspectCauses(earlier.Shared); err != nil {
			return err
		}
		for _, file := range d.delivered.Files(earlier.History) {
			if err := d.resendFile(ctx, file, earlier.Shared); err != nil {
				return err
			}
		}
	}
	if len(survey.Earlier) > 0 {
		d.reportRestored(survey.Current)
	}
	d.resume()
	return nil
}

// proxyStatus returns the status with which a proxy has answered, or 0.
func proxyStatus(err error) int {
	if proxy := proxyError(err); proxy != nil {
		return proxy.Status
	}
	return 0
}

// resume lets deliveries continue after catching up.
func (d *Durable) resume() {
	d.update(func() {
		d.behind = false
		d.lastErr = nil
		select {
		case <-d.newEpoch: // another catching up would interrupt the deliveries
		default:
		}
	})
}

func (d *Durable) reportRestored(current api.History) {
	report := d.restored
	report.History = current
	d.restored = Restored{}
	d.c.log.Warn("caught up with a new epoch", "dir", d.dir, "history", current.String(), "restored", report.Events, "set_aside", report.SetAside)
	if d.opt.Restored != nil {
		d.opt.Restored(report)
	}
}

// resendFile sends a file's records again, from the sequence shared on. After a failure or a crash, the whole file is repeated.
func (d *Durable) resendFile(ctx context.Context, file delivered.File, shared uint64) error {
	records, others, err := d.delivered.Read(file, shared)
	if err != nil {
		return err
	}
	for window := range slices.Chunk(records, d.opt.Window) {
		if err := d.resendWindow(ctx, window, shared); err != nil {
			return err
		}
	}
	d.delivered.Sync()
	if !others {
		d.delivered.Remove(file)
		return nil
	}
	return d.delivered.Reassign(file, shared, *d.expected)
}

func (d *Durable) resendWindow(ctx context.Context, records []delivered.Record, shared uint64) error {
	window := make([]delivery, len(records))
	defer d.dropCalls(window)
	for i, r := range records {
		window[i] = d.decode(r.Item, r.Data)
		if r.Refused == "" {
			d.send(&window[i], &shared)
		}
	}
	for i, r := range records {
		if err := d.finishResend(ctx, &window[i], r); err != nil {
			return err
		}
	}
	return nil
}

// finishResend waits for the answer to a resent item, and stores a new copy of it.
func (d *Durable) finishResend(ctx context.Context, p *delivery, r delivered.Record) error {
	if r.Refused != "" {
		p.history = *d.expected
		return d.recordAndRemember(ctx, p, Ack{}, &api.Error{Code: r.Refused})
	}
	ack, err := d.awaitAnswer(ctx, p)
	if len(p.event.ClientSignature) > 0 && p.lostCause == nil {
		err = d.probeSigned(ctx, p, err)
	}
	refused, isRefusal := errors.AsType[*api.Error](err)
	switch {
	case wraps[*IncompleteError](err), err != nil && !isRefusal:
		return err
	case api.CodeOf(err) == api.Queued: // a relay keeps it from here on
		return nil
	case resend.Recorded(err) && r.HasSkip:
		return d.recordNumber(ctx, p, Ack{Sequence: refused.Sequence, Duplicate: true}, nil)
	case resend.Recorded(err):
		return nil
	case isRefusal:
		if err := d.storeRefused(p, refused); err != nil {
			return err
		}
		d.restored.SetAside++
		defer d.notifyRefused(p, refused)
	case !ack.Duplicate:
		d.restored.Events++
	case !r.HasSkip: // its entry has its number
		d.remember(p, ack.Sequence, nil)
		return nil
	}
	return d.recordAndRemember(ctx, p, ack, refused)
}

// probeSigned replaces the refusal of a signed event if the ledger has its ID. A node checks the signature first.
func (d *Durable) probeSigned(ctx context.Context, p *delivery, err error) error {
	refusal, ok := errors.AsType[*api.Error](err)
	if !ok || wraps[*IncompleteError](err) || refusal.HasSequence || refusal.Code == api.Queued {
		return err
	}
	_, answer := d.c.Append(ctx, resend.Probe(p.event))
	if resend.Recorded(answer) || wraps[*IncompleteError](answer) {
		return answer
	}
	return err
}

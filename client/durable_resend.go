package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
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
	// Erased counts the events that the ledger has only without their payloads, since those were erased or have expired.
	Erased int
	// Waiting counts the events that the ledger can't take yet. The sender tries them again by itself.
	Waiting int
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
		select {
		case d.retryDue <- struct{}{}:
		default:
		}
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
	if resend.Refused(err, proxyStatus(err)) {
		d.warnOfRefusedCheck(err)
	}
	if err != nil {
		return // a delivery reports an outage
	}
	d.warnedOf.Delete(resend.RefusedWarning)
	if len(survey.Earlier) == 0 {
		d.warnOfForeign(survey)
		d.delivered.Trim(survey.Current)
		d.stripErased(ctx, survey.Current)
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

// warnOfRefusedCheck logs once that the ledger won't say what it has, as when a restore has lost the sender's only role.
func (d *Durable) warnOfRefusedCheck(refusal error) {
	if _, warned := d.warnedOf.LoadOrStore(resend.RefusedWarning, true); !warned {
		d.log.Warn(resend.RefusedWarning, "dir", d.dir, "error", refusal)
	}
}

// warnOfForeign logs each history whose events the ledger doesn't get, once.
func (d *Durable) warnOfForeign(survey resend.Survey) {
	for _, h := range survey.Foreign {
		if _, warned := d.warnedOf.LoadOrStore(h, true); !warned {
			d.log.Warn("delivered events are not sent again, since the ledger doesn't follow the history that acknowledged them",
				"dir", d.dir, "acknowledged_by", h.String(), "ledger", survey.Current.String(),
				"hint", "if this ledger should have them, see \"Which epoch begins\" in docs/repair/recover.md")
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
		d.log.Warn(resend.RefusedWarning, "dir", d.dir, "error", err)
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
		if err := d.retryWaiting(ctx, earlier.Shared); err != nil { // they may have lost their causes too
			return err
		}
		for _, file := range d.delivered.Files(earlier.History) {
			if err := d.resendFile(ctx, file, earlier.Shared); err != nil {
				return err
			}
		}
	}
	if len(survey.Earlier) > 0 {
		if err := d.shedQueue(); err != nil { // it may have payloads that have just been stripped
			return err
		}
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
	report.Waiting = d.waiting.Len()
	d.restored = Restored{}
	d.log.Warn("caught up with a new epoch", "dir", d.dir, "history", current.String(), "restored", report.Events, "set_aside", report.SetAside,
		"erased", report.Erased, "waiting", report.Waiting)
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
		if err := d.resendWindow(ctx, window, &file.History, shared); err != nil {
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

// retryIfDue sends the waiting events again, if their time has come.
func (d *Durable) retryIfDue(ctx context.Context) error {
	if d.waiting.Len() == 0 || time.Now().Before(d.nextRetry) {
		return nil
	}
	d.restored = Restored{}
	err := d.retryWaiting(ctx, math.MaxUint64)
	if r := d.restored; r != (Restored{}) {
		d.log.Warn("sent waiting events again", "dir", d.dir, "restored", r.Events, "set_aside", r.SetAside, "erased", r.Erased, "waiting", d.waiting.Len())
	}
	d.restored = Restored{}
	return err
}

// retryWaiting sends each waiting event once. The ledger has lost the entries from shared on.
func (d *Durable) retryWaiting(ctx context.Context, shared uint64) error {
	d.nextRetry = time.Now().Add(resend.RetryAfter(d.waiting.Len()) - time.Second) // before the next check of the history
	return d.waiting.Take(d.opt.Window, func(records []delivered.Record) error {
		defer d.delivered.Sync()
		return d.resendWindow(ctx, records, nil, shared)
	})
}

// resendWindow sends records again. acknowledgedBy is nil for waiting ones, whose events already have their marks.
func (d *Durable) resendWindow(ctx context.Context, records []delivered.Record, acknowledgedBy *api.History, shared uint64) error {
	window := make([]delivery, len(records))
	defer d.dropCalls(window)
	for i, r := range records {
		window[i] = d.decode(r.Item, r.Data)
		if r.Refused != "" {
			continue
		}
		if acknowledgedBy != nil {
			window[i].event.MarkResent(chain.ResentMark{Epoch: acknowledgedBy.Epoch, Time: r.Time})
		}
		d.send(&window[i], &shared)
	}
	var waiting []delivered.Record
	for i, r := range records {
		err := d.finishResend(ctx, &window[i], r)
		if !errors.Is(err, errMustWait) {
			if err != nil {
				return err
			}
			continue
		}
		if acknowledgedBy != nil && len(waiting) == 0 {
			d.log.Warn(resend.WaitingWarning, "dir", d.dir, "error", err)
		}
		r.Data = encodeItem(&window[i].event)
		waiting = append(waiting, r)
	}
	return d.waiting.Add(waiting)
}

// errMustWait means that the ledger may take a resent event later.
var errMustWait = errors.New("refused for now")

// finishResend waits for the answer to a resent item, and stores a new copy of it.
func (d *Durable) finishResend(ctx context.Context, p *delivery, r delivered.Record) error {
	if r.Refused != "" {
		p.history = *d.expected
		return d.recordAndRemember(ctx, p, Ack{}, &api.Error{Code: r.Refused})
	}
	ack, err := d.awaitAnswer(ctx, p)
	if len(p.event.ClientSignature) > 0 && p.lostCause == nil && !resend.Waits(err) {
		err = d.probeSigned(ctx, p, err)
	}
	refused, isRefusal := errors.AsType[*api.Error](err)
	switch {
	case wraps[*IncompleteError](err), err != nil && !isRefusal:
		return err
	case api.CodeOf(err) == api.Queued: // a relay keeps it from here on
		return nil
	case resend.Recorded(err):
		return d.finishRecorded(ctx, p, r, refused)
	case resend.Waits(err):
		return fmt.Errorf("%w: %w", errMustWait, err)
	case isRefusal:
		if err := d.storeRefused(p, refused); err != nil {
			return err
		}
		d.restored.SetAside++
		defer d.notifyRefused(p, refused)
	case !ack.Duplicate:
		d.restored.Events++
	case !r.HasSkip: // its entry has its number
		d.remember(p, ack, nil)
		return nil
	}
	return d.recordAndRemember(ctx, p, ack, refused)
}

// finishRecorded settles a resent item whose ID the ledger has, though in another form, or erased.
func (d *Durable) finishRecorded(ctx context.Context, p *delivery, r delivered.Record, answer *api.Error) error {
	ack := Ack{Sequence: answer.Sequence, Duplicate: true}
	if r.HasSkip {
		if err := d.recordNumber(ctx, p, ack, nil); err != nil {
			return err
		}
	}
	if _, erased := resend.ErasedAt(answer); erased {
		d.restored.Erased++
		p.data = stripEncoded(p.data)
		d.remember(p, ack, nil)
	}
	return nil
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

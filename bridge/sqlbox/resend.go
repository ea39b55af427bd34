package sqlbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/resend"
)

// This file sends kept events again once the ledger has begun a new epoch.

// upkeep is the pause between two trims, inspections or reminders, and between two looks for a table that can't be used.
const upkeep = time.Minute

// historian is the part of *client.Client that shows what a ledger has lost.
type historian interface {
	Continues(context.Context, client.Position) (client.Head, error)
	On(address string) (client.Reader, error)
}

// prepare finds out whether events can be kept, unless that is known.
func (s *Sender) prepare(ctx context.Context) error {
	_, asks := s.Client.(historian)
	if s.keeps || !asks || time.Now().Before(s.nextLook) {
		return nil
	}
	if s.Keep < 0 {
		_ = s.database().exec(ctx, "DELETE FROM exonode_outbox_kept") // the table may not exist
		s.nextLook = time.Now().Add(time.Hour)
		return nil
	}
	obstacle := createKept(ctx, s.database())
	if obstacle == nil {
		s.keeps = true
		return nil
	}
	// Delivering without copies would be wrong if the database has only been busy or away.
	if err := s.database().exec(ctx, "DELETE FROM exonode_outbox WHERE 1 = 0"); err != nil {
		return fmt.Errorf("use exonode_outbox, which sqlbox.Schema creates: %w", err)
	}
	if obstacle = createKept(ctx, s.database()); obstacle == nil {
		s.keeps = true
		return nil
	}
	if isTemporary(obstacle) {
		return fmt.Errorf("use exonode_outbox_kept: %w", obstacle)
	}
	s.pauseKeeping(ctx, obstacle)
	return nil
}

// pauseKeeping lets the Sender deliver without copies until its next look at the table.
func (s *Sender) pauseKeeping(ctx context.Context, obstacle error) {
	s.keeps = false
	s.nextLook = time.Now().Add(upkeep)
	warnOnce(ctx, "delivered events are not kept, so a takeover or restore can lose them; run sqlbox.KeptSchema, "+
		"protect its table like the outbox, and grant the sender all rights on it",
		obstacle.Error())
}

// warned has the warnings that this process has logged.
var warned sync.Map

func warnOnce(ctx context.Context, message, detail string) {
	if _, again := warned.LoadOrStore(message+detail, true); !again {
		slog.WarnContext(ctx, message, "detail", detail)
	}
}

// check compares the ledger with the kept events, and sends what it lacks. It returns how many events that were.
// If a node has turned events away, it asks that one.
func (s *Sender) check(ctx context.Context, changed *resend.Changed) (int, error) {
	histories, err := keptHistories(ctx, s.database())
	if err != nil {
		return 0, fmt.Errorf("read exonode_outbox_kept: %w", err)
	}
	if len(histories) == 0 && changed == nil {
		return 0, nil
	}
	survey, err := resend.Ask(ctx, s.continues(changed), histories)
	if err != nil && changed == nil {
		// The address may refuse only this question. If it has another history, it turns the next events away.
		if resend.Refused(err, proxyStatus(err)) { // as when a restore has lost the sender's only role
			warnOnce(ctx, resend.RefusedWarning, err.Error())
		}
		s.guard = cmp.Or(s.guard, new(api.History))
		return 0, nil
	}
	if resend.Refused(err, proxyStatus(err)) {
		warnOnce(ctx, resend.RefusedWarning, changed.Address)
		s.guard = &changed.History
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("compare the ledger with the delivered events: %w", err)
	}
	for _, h := range survey.Foreign {
		warnOnce(ctx, "delivered events are not sent again, since the ledger doesn't follow the history that acknowledged them", h.String())
	}
	s.guard = new(api.History) // until the ledger has caught up
	sent := 0
	for _, earlier := range survey.Earlier {
		n, err := s.catchUp(resend.Guard(ctx, survey.Current), earlier, survey.Current)
		sent += n
		if err != nil {
			return sent, err
		}
	}
	s.guard = &survey.Current
	if len(survey.Earlier) > 0 {
		s.report(ctx, survey.Current)
	}
	return sent, errors.Join(s.trim(ctx, survey.Current), s.stripErased(ctx, survey.Current))
}

// proxyStatus returns the status with which a proxy has answered, or 0.
func proxyStatus(err error) int {
	if proxy, ok := errors.AsType[*client.ProxyError](err); ok {
		return proxy.Status
	}
	return 0
}

func (s *Sender) continues(changed *resend.Changed) resend.Continues {
	ledger := s.Client.(historian)
	if changed != nil {
		if node, err := ledger.On(changed.Address); err == nil {
			ledger = node
		}
	}
	return func(ctx context.Context, epoch, size uint64) (api.History, error) {
		head, err := ledger.Continues(ctx, client.Position{Epoch: epoch, Next: size})
		return api.History{Chain: head.Chain, Epoch: head.Epoch}, err
	}
}

func (s *Sender) report(ctx context.Context, current api.History) {
	report := s.restored
	report.History = current
	s.restored = client.Restored{}
	slog.WarnContext(ctx, "caught up with a new epoch", "history", current.String(), "restored", report.Events, "set_aside", report.SetAside,
		"erased", report.Erased, "waiting", report.Waiting)
	if s.Restored != nil {
		s.Restored(report)
	}
}

// trim applies the bounds now and then. Call it only when a history has just answered, so that age doesn't count during an outage.
func (s *Sender) trim(ctx context.Context, current api.History) error {
	if time.Now().Before(s.nextTrim) {
		return nil
	}
	histories, err := keptHistories(ctx, s.database())
	if err != nil {
		return err
	}
	if !resend.Confirms(current, histories) {
		current = api.History{}
	}
	s.nextTrim = time.Now().Add(upkeep)
	return trim(ctx, s.database(), current, cmp.Or(s.Keep, resend.DefaultKeep), cmp.Or(s.KeepBytes, resend.DefaultKeepBytes))
}

// catchUp sends the events of an earlier history again, and returns their number.
func (s *Sender) catchUp(ctx context.Context, earlier resend.Earlier, current api.History) (int, error) {
	if err := s.doubtRefused(ctx, earlier.Shared); err != nil {
		return 0, err
	}
	if err := s.doubtWaiting(ctx, earlier.Shared); err != nil {
		return 0, err
	}
	for sent := 0; ; {
		parcels, err := keptBeyond(ctx, s.database(), earlier)
		if err != nil {
			return sent, err
		}
		if len(parcels) == 0 {
			return sent, adopt(ctx, s.database(), earlier, current)
		}
		done, failed := s.send(ctx, parcels)
		if err := s.settleAgain(ctx, done, current); err != nil {
			return sent, err
		}
		sent += len(done)
		if failed != nil {
			return sent, failed
		}
	}
}

// doubtRefused tells RetryRefused which refused events have lost their causes. It sends no probe: if another
// event has the same ID, the answer would look like a delivery.
func (s *Sender) doubtRefused(ctx context.Context, shared uint64) error {
	return s.withLostCauses(ctx, "NOT "+hasLostCause+" AND refused NOT LIKE '"+waitingPrefix+"%'", shared, func(doubtful []parcel) error {
		for i := range doubtful {
			doubtful[i].Err = doubtful[i].lostCause
		}
		return s.settle(ctx, doubtful)
	})
}

// doubtWaiting marks the waiting events as refused if their causes are lost.
func (s *Sender) doubtWaiting(ctx context.Context, shared uint64) error {
	return s.withLostCauses(ctx, "refused IS NULL OR refused LIKE '"+waitingPrefix+"%'", shared, func(doubtful []parcel) error {
		done, failed := s.send(ctx, doubtful)
		for i := range done {
			if resend.Recorded(done[i].Err) {
				done[i].Result = client.Result{} // delivered, at an unknown place
			} else {
				s.restored.SetAside++
			}
		}
		return errors.Join(s.settle(ctx, done), failed)
	})
}

// withLostCauses finds the outbox's events that meet a condition and have a lost cause. It calls handle for each batch.
func (s *Sender) withLostCauses(ctx context.Context, condition string, shared uint64, handle func([]parcel) error) error {
	for after := ""; ; {
		rows, err := query(ctx, s.database(), `SELECT id, event FROM exonode_outbox
			WHERE id > $1 AND (`+condition+`) AND event LIKE '%"causes"%' ORDER BY id LIMIT $2`, after, batch)
		if err != nil || len(rows) == 0 {
			return err
		}
		after = rows[len(rows)-1].id
		doubtful := slices.DeleteFunc(parse(rows, &shared), func(p parcel) bool { return p.lostCause == nil })
		if err := handle(doubtful); err != nil {
			return err
		}
	}
}

// settleAgain stores the new places of resent events. It returns refused ones to the outbox.
func (s *Sender) settleAgain(ctx context.Context, done []parcel, current api.History) error {
	var statements []statement
	for _, p := range done {
		some, err := s.settleResent(ctx, p, current)
		if err != nil {
			return err
		}
		statements = append(statements, some...)
	}
	return s.database().transact(ctx, statements)
}

// settleResent counts a resent event's outcome, and returns the statements that store it.
func (s *Sender) settleResent(ctx context.Context, p parcel, current api.History) ([]statement, error) {
	if sequence, erased := resend.ErasedAt(p.Err); erased {
		s.restored.Erased++
		p.event.Strip()
		r, err := p.asSent()
		return []statement{keep(r, current, sequence)}, err
	}
	if p.Err == nil {
		if !p.Ack.Duplicate {
			s.restored.Events++
		}
		return []statement{keep(p.row, current, p.Ack.Sequence)}, nil
	}
	forget := statement{"DELETE FROM exonode_outbox_kept WHERE id = $1", []any{p.id}}
	switch {
	case resend.Recorded(p.Err), api.CodeOf(p.Err) == api.Queued:
		return []statement{forget}, nil
	case p.waits():
		s.restored.Waiting++
	default:
		s.restored.SetAside++
		slog.WarnContext(ctx, "a delivered event is lost, and can't be sent again; its row is back in exonode_outbox", "row", p.id, "error", p.Err)
	}
	const putBack = "INSERT INTO exonode_outbox (id, event, refused) VALUES ($1, $2, $3) ON CONFLICT (id) DO NOTHING"
	return []statement{forget, {putBack, []any{p.id, p.text, p.refusal(ctx)}}}, nil
}

// probeSigned replaces the refusal of a signed event if the ledger has its ID. A node checks the signature first.
func (s *Sender) probeSigned(ctx context.Context, p *parcel) {
	if len(p.event.ClientSignature) == 0 || p.Err == nil || !refused(p.Err) || api.AsError(p.Err).HasSequence {
		return
	}
	answer := s.Client.AppendBatch(ctx, []chain.Event{resend.Probe(p.event)})[0].Err
	if resend.Recorded(answer) || !refused(answer) {
		p.Err = answer
	}
}

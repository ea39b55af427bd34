package sqlbox

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client/resend"
)

// This file removes erased payloads from the table of delivered events.

// erasedLister is the part of *client.Client that shows which events a ledger has erased.
type erasedLister interface {
	Erased(ctx context.Context, from, since uint64) (resend.Erased, error)
}

// stripErased strips the copies of the entries that a history has erased since the last call.
func (s *Sender) stripErased(ctx context.Context, current api.History) error {
	ledger, ok := s.Client.(erasedLister)
	if !ok {
		return nil
	}
	if s.oldestOf != current || !time.Now().Before(s.nextOldest) { // no index has the sequences, so this reads the table
		oldest, err := queryValue[sql.NullInt64](ctx, s.database(), "SELECT min(sequence) FROM exonode_outbox_kept WHERE history = $1", current.Header())
		if err != nil || !oldest.Valid {
			return err
		}
		s.oldest = uint64(oldest.Int64)
		s.oldestOf = current
		s.nextOldest = time.Now().Add(upkeep)
	}
	return s.erased.Advance(ctx, ledger.Erased, current, s.oldest, func(entries []uint64) error {
		for some := range slices.Chunk(entries, batch) {
			if err := stripKept(ctx, s.database(), current, some); err != nil {
				return fmt.Errorf("delete the copies of erased events: %w", err)
			}
		}
		return nil
	})
}

// rewindErasures makes the Sender strip all erased copies again. A replica that lagged may still have their payloads.
func (s *Sender) rewindErasures() {
	s.erased = resend.Cursor{}
	s.nextOldest = time.Time{}
}

// stripKept strips the kept events of some entries.
func stripKept(ctx context.Context, db database, h api.History, entries []uint64) error {
	numbers := make([]string, len(entries))
	for i, seq := range entries {
		numbers[i] = strconv.FormatUint(seq, 10)
	}
	rows, err := query(ctx, db, "SELECT id, event FROM exonode_outbox_kept WHERE history = $1 AND sequence IN ("+strings.Join(numbers, ",")+")", h.Header())
	if err != nil {
		return err
	}
	for _, p := range parse(rows, nil) {
		if p.Err != nil { // it can't be sent again either
			continue
		}
		p.event.Strip()
		r, err := p.asSent()
		if err == nil {
			err = db.exec(ctx, "UPDATE exonode_outbox_kept SET event = $1, size = $2 WHERE id = $3", r.text, len(r.text), r.id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

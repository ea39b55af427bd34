package sqlbox

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client/resend"
)

// This file offers refused events again.

// lostCausePrefix begins the column refused if a restore has replaced one of the event's causes. The ledger would accept
// such an event, with another entry as its cause.
const lostCausePrefix = "lost cause: "

// hasLostCause selects those rows. Version 0.5.0 stored them without the prefix.
const hasLostCause = "(refused LIKE '" + lostCausePrefix + "%' OR refused LIKE 'precondition: a restore%')"

// takenSuffix ends the column refused if a denial, a closed request or another event has the event's ID.
const takenSuffix = " (a retry gets another ID)"

func takesID(refusal error) bool {
	denied := api.CodeOf(refusal) == api.GateDenied && api.AsError(refusal).HasSequence
	return denied || api.CodeOf(refusal) == api.Conflict || api.ReasonOf(refusal) == api.EventRefused
}

// RetryRefused offers the refused events again, and returns their number. Call it after you have removed the reason, as by
// registering a kind. A running [Sender] then delivers them, or marks them as refused again.
//
// If a denial or another event has taken an event's ID, the event gets another: 7 becomes 7.again-1. If a restore has
// replaced one of its causes, it loses them all. After either change, it also loses its signature.
func RetryRefused(ctx context.Context, db *sql.DB) (offered int, _ error) {
	d := (&Sender{DB: db}).plainDatabase()
	fields := func(r *refusedRow) []any { return []any{&r.id, &r.text, &r.refusal, &r.lostCause} }
	for after := ""; ; {
		rows, err := queryAll(ctx, d, fields, "SELECT id, event, refused, "+hasLostCause+
			" FROM exonode_outbox WHERE id > $1 AND refused IS NOT NULL ORDER BY id LIMIT $2", after, batch)
		if err != nil {
			return offered, fmt.Errorf("sqlbox: read the refused events: %w", err)
		}
		if len(rows) == 0 {
			return offered, nil
		}
		after = rows[len(rows)-1].id
		statements := make([]statement, len(rows))
		for i, r := range rows {
			const unlessChanged = "UPDATE exonode_outbox SET event = $1, refused = NULL WHERE id = $2 AND event = $3 AND refused = $4"
			statements[i] = statement{unlessChanged, []any{r.mended(), r.id, r.text, r.refusal}}
		}
		if err := d.transact(ctx, statements); err != nil {
			return offered, fmt.Errorf("sqlbox: offer the refused events again: %w", err)
		}
		offered += len(rows)
	}
}

type refusedRow struct {
	row
	refusal   string
	lostCause bool
}

// mended returns the text of the event as the ledger may accept it.
func (r *refusedRow) mended() string {
	taken := strings.HasSuffix(r.refusal, takenSuffix)
	event, err := api.EventFromJSON([]byte(r.text))
	if err != nil || !taken && !r.lostCause {
		return r.text
	}
	if taken {
		event.ID = resend.NextID(event.ID)
	}
	if r.lostCause {
		event.Causes = nil
	}
	event.ClientKeyID = ""
	event.ClientSignature = nil
	mended, err := encode(r.id, &event)
	if err != nil {
		return r.text
	}
	return mended.text
}

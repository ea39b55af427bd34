package client

import (
	"context"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/auditrun"
)

// awayFor is how long a call waits for a node that `exonode audit run --away` keeps from answering. The command's
// help names it.
const awayFor = 100 * time.Millisecond

// hurried returns a context that ends after awayFor if the node never answers. Otherwise, it returns ctx.
func (c *Client) hurried(ctx context.Context) (context.Context, context.CancelFunc) {
	if !c.away {
		return ctx, func() {}
	}
	return c.bound(ctx)
}

// answered tells `exonode audit run` what became of an event: it left an entry, or the caller knows that it
// didn't. Any other missing entry is a finding. Some ledgers count their entries themselves. In others, an
// event in a queue counts as an entry.
func (c *Client) answered(kind string, ack Ack, err error) {
	_, waits := escalatedAs(err)
	switch {
	case !c.audited:
	case waits: // it may be approved later
		c.note(auditrun.Note{Kind: kind, Settled: 1})
	case err != nil:
		c.note(auditrun.Note{Kind: kind, Failed: 1, Unknown: api.CodeOf(err) == api.UnknownKind})
	case ack.Duplicate:
		c.note(auditrun.Note{Kind: kind, Settled: 1})
	case !auditrun.Counted(c.endpoints[0].address):
		c.note(auditrun.Note{Kind: kind, Entries: 1})
	}
}

// undelivered tells `exonode audit run` which events wait for the next start of a queue.
func (d *Durable) undelivered() {
	if !d.c.audited {
		return
	}
	for item, err := range d.q.Items(d.lastID() - uint64(d.Len())) {
		if err != nil {
			return
		}
		if p := d.decode(d.numbering.item(item.ID), item.Data); p.err == nil {
			d.c.note(auditrun.Note{Kind: p.event.Kind, Settled: 1})
		}
	}
}

func (c *Client) note(n auditrun.Note) {
	if err := auditrun.Add(n); err != nil {
		c.log.Warn("failed to report to `exonode audit run`", "error", err)
	}
}

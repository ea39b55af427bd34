package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/diskqueue"
)

// Every event of a durable queue has a number, which its entry carries in chain.OutboxItem. If no
// entry can, the queue adds an outbox.skip entry, which says what became of the event. So a number
// that is missing in the chain is a lost event.

// numbering gives the items of a queue their numbers.
type numbering struct {
	queue string
	// before is the ID of the last item that has no number, since it is older than the identity.
	before uint64
}

func (n numbering) item(id uint64) chain.Item {
	return chain.Item{Queue: n.queue, Number: id - n.before}
}

// identityFile holds a queue's identity and numbering.before.
const identityFile = "queue.id"

// openNumbering reads the queue's identity. A queue without one gets a new one, as does a queue that
// has fewer items than its identity says: the identity is that of another queue.
func openNumbering(dir string, q *diskqueue.Queue, newQueue string) (numbering, error) {
	last, err := q.Append() // nothing: it returns the ID of the last item
	if err != nil {
		return numbering{}, err
	}
	path := filepath.Join(dir, identityFile)
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return numbering{}, err
	}
	if err == nil {
		var n numbering
		if _, err := fmt.Sscanf(string(text), "%s %d\n", &n.queue, &n.before); err != nil || n.queue == "" {
			return n, fmt.Errorf("%s is damaged: remove it, and the queue gets a new identity", path)
		}
		if n.before <= last {
			return n, nil
		}
	}
	n := numbering{queue: newQueue, before: last}
	if waiting, err := q.Peek(1); err != nil {
		return n, err
	} else if len(waiting) > 0 {
		n.before = waiting[0].ID - 1
	}
	return n, atomicfile.Replace(atomicfile.OS{}, path, fmt.Appendf(nil, "%s %d\n", n.queue, n.before))
}

// numbered returns the event with an item added to its extensions. It returns false if the event
// can't have one: it is signed, and the signature covers the extensions, or there is no room.
func numbered(ev chain.Event, item chain.Item) (chain.Event, bool) {
	if len(ev.ClientSignature) > 0 {
		return ev, false
	}
	value := item.String()
	at, found := slices.BinarySearchFunc(ev.Extensions, chain.OutboxItem, func(e chain.Extension, name string) int { return strings.Compare(e.Name, name) })
	list := slices.Clone(ev.Extensions)
	if found {
		// The event comes from another queue, whose number it keeps.
		value = fmt.Sprint(list[at].Value) + " " + value
		list[at].Value = value
	} else {
		list = slices.Insert(list, at, chain.Extension{Name: chain.OutboxItem, Value: value})
	}
	out := ev
	out.Extensions = list
	if out.Validate(math.MaxInt) != nil {
		return ev, false
	}
	return out, true
}

// skip is the payload of an outbox.skip entry.
type skip struct {
	Outcome   string   `json:"outcome"`
	Workspace string   `json:"workspace"`
	Source    string   `json:"source"`
	ID        string   `json:"id"`
	Kind      string   `json:"kind"`
	Code      api.Code `json:"code,omitempty"`
	Entry     *uint64  `json:"entry,omitempty"`
}

// recordNumber makes sure that an entry has the number of a delivered or refused item. If the caller may
// not add an outbox.skip entry, the number is missing for good, and the log says so.
func (d *Durable) recordNumber(ctx context.Context, p *delivery, ack Ack, refused *api.Error) error {
	s := skip{Outcome: "recorded", Workspace: p.event.Workspace, Source: p.event.Source, ID: p.event.ID, Kind: p.event.Kind}
	switch {
	case refused == nil && ack.Duplicate, refused != nil && refused.HasSequence:
		// The entry may be from an earlier attempt to deliver this item, or from another item.
		seq := ack.Sequence
		if refused != nil {
			seq = refused.Sequence
		}
		if d.entryHasNumber(ctx, seq, p.item) {
			return nil
		}
		s.Entry = &seq
	case refused == nil && p.numbered:
		return nil
	case refused == nil && ack.Hash != (chain.Hash{}): // otherwise a relay has it, and there is no entry yet
		s.Entry = &ack.Sequence
	}
	if refused != nil {
		s.Outcome = "refused"
		s.Code = refused.Code
		if refused.Code == api.Escalated {
			s.Outcome = "waiting"
		}
	}
	err := d.appendSkip(ctx, p, s)
	switch code := api.CodeOf(err); {
	case wraps[*IncompleteError](err):
		return err
	case code == api.Conflict, code == api.NotComparable, code == api.Queued:
		return nil // queued by a relay, or explained before a crash, when the reason was another one
	case err != nil:
		d.log.Warn("failed to record what became of a queued event; its number is missing in the chain",
			"item", p.item.String(), "source", p.event.Source, "id", p.event.ID, "error", err)
	}
	return nil
}

// entryHasNumber reports whether an entry has an item's number. If the entry can't be read, one more
// outbox.skip does no harm.
func (d *Durable) entryHasNumber(ctx context.Context, seq uint64, item chain.Item) bool {
	if me, err := d.c.At(Stale).WhoAmI(ctx); err == nil && !me.Open && !slices.ContainsFunc(me.Grants, Grant.reads) {
		return false // the chain would record the attempt as refused
	}
	e, err := d.c.At(Linearizable).Get(ctx, seq) // a session may have seen entries that a new epoch lacks
	return err == nil && slices.Contains(chain.OutboxItems(e.Header.Extensions), item)
}

// reads reports whether a grant allows its holder to read any entries.
func (g Grant) reads() bool {
	return g.Role != "submitter" && g.Role != "emergency" && !strings.HasPrefix(g.Role, "team:")
}

// appendSkip adds the outbox.skip entry of an item. Its ID is the item, so that a repetition after a
// crash is a duplicate.
func (d *Durable) appendSkip(ctx context.Context, p *delivery, s skip) error {
	payload, err := json.Marshal(s)
	if err != nil {
		return err
	}
	ev := chain.Event{Source: cmp.Or(p.event.Source, "exonode-outbox"), ID: p.item.String(), Kind: "outbox.skip", Payload: payload}
	if p.event.Workspace != "system" { // only nodes write there
		ev.Workspace = p.event.Workspace
	}
	ev.Extensions = itemsOf(&p.event)
	ev, _ = numbered(ev, p.item)
	ack, err := d.c.Append(ctx, ev)
	p.skip = ack.Sequence
	return err
}

// itemsOf returns the extension with an event's numbers in earlier queues, if it has any.
func itemsOf(ev *chain.Event) []chain.Extension {
	for _, x := range ev.Extensions {
		if x.Name == chain.OutboxItem {
			return []chain.Extension{x}
		}
	}
	return nil
}

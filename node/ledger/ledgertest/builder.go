package ledgertest

import (
	"encoding/binary"
	"fmt"

	"github.com/exonode/exonode/chain"
)

// Builder makes the Updates of one chain. It is deterministic: the same calls return the same
// bytes. It isn't safe for concurrent use.
type Builder struct {
	// Chain is the chain's ID.
	Chain chain.ID
	// Head is the last entry made.
	Head chain.Head
	// Index is the raft index of the last Update made.
	Index uint64
	// Epoch is the epoch of new entries. Ahead is how far their clock is ahead, in nanoseconds.
	Epoch uint64
	Ahead int64
	// Verdict is the verdict of new entries. It may be nil.
	Verdict *chain.Verdict
	// ErasableNames puts the subjects and actors of new events into their envelopes.
	ErasableNames bool
}

// NewBuilder returns a Builder for a chain whose ID starts with the given byte.
func NewBuilder(id byte) *Builder { return &Builder{Chain: chain.ID{id}} }

// Event returns event n of an endless series with a few kinds, sources and workspaces. The payload
// has size bytes.
func Event(n uint64, size int) chain.Event {
	kinds := [...]string{"agent.spawn", "agent.stop", "agent.tool.call", "deploy.start", "git.commit"}
	payload := make([]byte, size)
	for i := range payload {
		payload[i] = "0123456789abcdef"[(n+uint64(i)*7)%16]
	}
	return chain.Event{
		Workspace:   fmt.Sprintf("team-%d", n%3),
		Source:      fmt.Sprintf("host-%d/agent", n%7),
		ID:          fmt.Sprintf("event-%08d", n),
		Kind:        kinds[n%uint64(len(kinds))],
		Subject:     fmt.Sprintf("subject/%d", n%11),
		Payload:     payload,
		ContentType: "application/json",
	}
}

// Next returns an Update with one entry per event. Its folded state names its raft index.
func (b *Builder) Next(events ...chain.Event) *chain.Update {
	b.Index++
	u := &chain.Update{
		State:       fmt.Appendf(nil, "state at %d", b.Index),
		Applied:     b.Index,
		AppliedTerm: 1 + b.Index/100,
	}
	for i := range events {
		u.Entries = append(u.Entries, b.Seal(&events[i]))
	}
	return u
}

// escalation returns an Update with a governance.escalate entry that has a second envelope.
func (b *Builder) escalation() *chain.Update {
	e := Event(b.Head.Size, 20)
	e.Workspace = "system"
	e.Kind = "governance.escalate"
	u := b.Next(e)
	u.Entries[0].Beside = []byte("the reserved event's envelope")
	return u
}

// Redact returns an entry that redacts target.
func (b *Builder) Redact(target uint64) chain.Sealing {
	e := Event(b.Head.Size, 0)
	e.Workspace = "system"
	e.Kind = "chain.redact"
	e.Payload = fmt.Appendf(nil, `{"target_seq":%d}`, target)
	return b.Seal(&e)
}

// Recover returns the entry that begins the next epoch. Its time is correct again.
func (b *Builder) Recover() chain.Sealing {
	b.Epoch++
	b.Ahead = 0
	e := Event(b.Head.Size, 10)
	e.Workspace = "system"
	e.Kind = "chain.recover"
	return b.Seal(&e)
}

// NextN returns an Update with the n events of Event that follow the head.
func (b *Builder) NextN(n, size int) *chain.Update {
	events := make([]chain.Event, n)
	for i := range events {
		events[i] = Event(b.Head.Size+uint64(i), size)
	}
	return b.Next(events...)
}

// Seal returns the entry of an event and moves the head to it. Entry 0 always becomes the chain's
// genesis, whatever the event's kind and workspace.
func (b *Builder) Seal(event *chain.Event) chain.Sealing {
	e := *event
	if b.Head.Size == 0 {
		e.Workspace = "system"
		e.Kind = "chain.genesis"
	}
	in := chain.SealInput{
		ChainID:     b.Chain,
		Epoch:       b.Epoch,
		Prev:        b.Head,
		Stamp:       1_700_000_000_000_000_000 + int64(b.Head.Size)*1000 + b.Ahead,
		Event:       &e,
		Principal:   fmt.Sprintf("principal-%d", b.Head.Size%2),
		Verdict:     b.Verdict,
		SealingNode: "node-a",
	}
	in.ErasableNames = b.ErasableNames && chain.CanEraseNames(e.Workspace, e.Kind)
	binary.BigEndian.PutUint64(in.Salt[:], b.Head.Size)
	sealed, err := chain.Seal(&in)
	if err != nil {
		panic(err) // the caller's event is invalid
	}
	b.Head = sealed.Head
	return chain.Sealing{
		Record:    sealed.Record,
		Hash:      sealed.Head.Hash,
		Time:      sealed.Head.Time,
		Key:       e.Key(),
		Kind:      e.Kind,
		Principal: in.Principal,
	}
}

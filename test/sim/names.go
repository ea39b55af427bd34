package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file contains what Config.Names adds to the workload.

// subjectEndings are the endings by which the policy of TestNames decides.
var subjectEndings = []string{"", "", "", "/asked", "/asked", "/warned", "/denied", "/blocked"}

// actor returns the actor of the client's event with a number.
func (cl *client) actor(event int) string {
	return fmt.Sprintf("%suser/%d/%d", history.NameMark, cl.id, event/5)
}

// setNames gives names to the client's newest event. Some events get only one of the two.
func (cl *client) setNames(e *chain.Event) {
	// With the client's own salt, the retry of a denied event must be recognised, although its denial has no names.
	e.Salt = new([chain.SaltSize]byte)
	for i := range e.Salt {
		e.Salt[i] = byte(cl.rng.Uint32())
	}
	omit := cl.rng.IntN(10)
	if omit != 0 {
		e.SetActor(cl.actor(cl.next))
	}
	if omit != 1 {
		ending := subjectEndings[cl.rng.IntN(len(subjectEndings))]
		e.Subject = fmt.Sprintf("%schart/%d/%d%s", history.NameMark, cl.id, cl.next, ending)
	}
}

// eraseActor erases the events of one of the client's actors.
func (cl *client) eraseActor() {
	names := history.Names{Actor: cl.actor(cl.rng.IntN(cl.next + 1))}
	_ = cl.change(history.Op{Kind: history.Erase, Names: names}, func(ctx context.Context, l *life, op *history.Op) error {
		targets, err := l.entriesOf(ctx, names.Actor)
		if err != nil || len(targets.Sequences) == 0 {
			return err
		}
		e, err := l.node.Erase(ctx, as(theOperator), targets, "forgotten")
		for err == nil && e.State == api.ErasureRunning {
			e, err = l.node.Erasure(ctx, e.Sequence)
		}
		op.Sequence = e.Sequence
		op.Partial = len(e.Left) > 0
		return err
	})
}

// entriesOf searches all committed entries for an actor.
func (l *life) entriesOf(ctx context.Context, actor string) (found nodeapi.Targets, err error) {
	found.Size, err = l.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable})
	if err != nil {
		return found, err
	}
	for rec, err := range l.node.Search(ctx, seek.Query{Filter: chain.Filter{Actor: actor}, To: found.Size}) {
		if err != nil {
			return found, err
		}
		found.Sequences = append(found.Sequences, rec.Sequence)
	}
	return found, nil
}

// switchNames switches the setting erasable_names. It fails if another client amends the policy at the same time.
func (cl *client) switchNames() {
	_ = cl.amend(func(p *gates.Policy) { p.ErasableNames = !p.ErasableNames })
}

// amend changes the policy in force.
func (cl *client) amend(edit func(*gates.Policy)) error {
	return cl.change(history.Op{Kind: history.Amend}, func(ctx context.Context, l *life, op *history.Op) error {
		_, err := l.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable})
		if err != nil {
			return err
		}
		state := l.node.View().Gates()
		p := *state.Policy()
		edit(&p)
		id := fmt.Sprintf("%d/%d", cl.id, cl.rng.Uint64())
		op.Sequence, err = l.node.Amend(ctx, as(theLegislator), nodeapi.Amendment{ID: id, Document: p.Encode(), From: state.PolicyRevision(), Reason: "wanted"})
		return err
	})
}

// hasSwept reports whether a node knows of a sweep, or of a jump in time that has paused expiry.
func (c *cluster) hasSwept() bool {
	return slices.ContainsFunc(c.all(), func(m *machine) bool {
		l := m.running()
		if l == nil {
			return false
		}
		view := l.node.View()
		_, paused := view.Gates().Jump()
		return paused || len(view.Expiry().Sweeps()) > 0
	})
}

// endExpiry waits for a sweep, and prevents further ones. Those would remove payloads from among the compared entries.
func (c *cluster) endExpiry() {
	for end := time.Now().Add(2 * time.Minute); !c.hasSwept(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			c.problem("minutes after everything was mended, nothing has expired")
			break
		}
	}
	cl := &client{c: c, id: c.cfg.Clients, rng: c.rng(c.cfg.Clients)}
	if err := cl.amend(func(p *gates.Policy) { p.Retain = nil }); err != nil {
		c.problem("end expiry: %v", err)
	}
}

package sim

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file has the steps that a seed of TestMistakes draws: daily work, and mistakes.

// chores are the steps of daily work. Some are listed twice, to be drawn more often.
var chores = []func(*world, *branch){
	(*world).appendSome, (*world).appendSome, (*world).appendSome, (*world).redactOne, (*world).redactOne, (*world).redactOne,
	(*world).toggleHold, (*world).toggleHold, (*world).idle, (*world).restart, (*world).transfer, (*world).outage,
	(*world).readAll, (*world).backUp,
}

var mistakes = []func(*world){(*world).startClone, (*world).startClone, (*world).rollBack, (*world).rollBack, (*world).empty, (*world).flipBit, (*world).flipBit}

var sources = []string{"anna", "bert"}

// work takes up to n steps in the real cluster. A clone erases payloads meanwhile.
func (w *world) work(n int) {
	for range 1 + w.rng.IntN(n) {
		if w.failed() {
			return
		}
		oneOf(w, chores)(w, w.real)
		if w.clone != nil {
			oneOf(w, []func(*world, *branch){(*world).redactOne, (*world).appendSome})(w, w.clone)
		}
		w.pause(oneOf(w, []time.Duration{0, time.Second, 6 * time.Second}))
	}
}

func (w *world) idle(*branch) { w.pause(time.Duration(10+w.rng.IntN(30)) * time.Second) }

func (w *world) newID() int {
	w.ids++
	return w.ids
}

func (w *world) appendSome(b *branch) { w.append(b, oneOf(w, []int{0, keepEntries / 2, keepEntries})) }

// append appends five payloads that the checker follows. The fillers after them let nodes evict earlier entries.
func (w *world) append(b *branch, fillers int) {
	var events []chain.Event
	first := w.ids + 1
	for range 5 {
		id := w.newID()
		events = append(events, chain.Event{
			Workspace: "default", Source: oneOf(w, sources), ID: fmt.Sprint(id), Kind: oneOf(w, []string{lastingKind, lastingKind, lastingKind, briefKind}),
			Payload: payloadText(id), ContentType: "application/json",
		})
	}
	for i := range fillers {
		events = append(events, chain.Event{Workspace: "default", Source: "filler", ID: fmt.Sprint(first, "/", i), Kind: "other.filler"})
	}
	var acks []nodeapi.Ack
	err := w.ask(b, func(ctx context.Context, n *node.Node) error {
		pending, err := n.Submit(ctx, caller, events)
		if err == nil {
			acks, err = pending.Wait(ctx)
		}
		return err
	})
	say("%s appends payloads %d to %d: %v", b.name, first, w.ids, err)
	w.locked(func() {
		for i, ack := range acks[:min(len(acks), 5)] {
			e := &events[i]
			if err == nil && ack.Err == nil {
				p := &payload{id: first + i, wanted: b == w.real}
				p.Erasable = chain.Erasable{Sequence: ack.Sequence, Time: ack.Time, Workspace: e.Workspace, Source: e.Source, Kind: e.Kind}
				w.payloads, b.payloads = append(w.payloads, p), append(b.payloads, p)
			}
		}
	})
}

// kept returns the payloads of a history that it hasn't erased.
func (w *world) kept(b *branch) (list []*payload) {
	w.locked(func() {
		w.noteSweeps()
		list = slices.DeleteFunc(slices.Clone(b.payloads), func(p *payload) bool { return !b.erased[p].IsZero() })
	})
	return list
}

func (w *world) redactOne(b *branch) {
	list := slices.DeleteFunc(w.kept(b), func(p *payload) bool { return b.holds[p.Source].id != "" })
	if len(list) == 0 {
		return
	}
	heldThere := slices.DeleteFunc(slices.Clone(list), func(p *payload) bool { return !w.real.holds[p.Source].certain })
	if len(heldThere) > 0 && w.chance(70) { // only a clone can redact these
		list = heldThere
	} else if w.chance(30) { // the archive may not have these yet
		list = list[max(0, len(list)-5):]
	}
	if p := oneOf(w, list); w.redact(b, p) == nil {
		w.locked(func() { w.reachErasure(b, p, redacted, cloneRedacted) })
	}
}

func (w *world) redact(b *branch, p *payload) error {
	err := w.ask(b, func(ctx context.Context, n *node.Node) error {
		w.locked(func() { w.noteErased(b, p, b.erased[p]) })
		_, err := n.Redact(ctx, caller, []uint64{p.Sequence}, "forgotten")
		return err
	})
	say("%s redacts %v: %v", b.name, p, err)
	if err == nil {
		w.locked(func() { w.noteErased(b, p, time.Now()) })
	}
	return err
}

func (w *world) toggleHold(b *branch) {
	if source := oneOf(w, sources); b.holds[source].id != "" {
		w.release(b, source)
	} else if seq, ok := w.hold(b, source); ok && w.chance(50) {
		w.awaitPublished(b, seq)
	}
}

func (w *world) hold(b *branch, source string) (seq uint64, ok bool) {
	h := legalHold{id: fmt.Sprint("case-", w.newID())}
	err := w.ask(b, func(ctx context.Context, n *node.Node) (err error) {
		seq, err = n.AddHold(ctx, caller, catalog.ChainHold{HoldID: h.id, Source: source, Reason: "wanted"})
		return err
	})
	say("%s holds %s: entry %d, %v", b.name, source, seq, err)
	w.locked(func() {
		w.noteSweeps() // those that came before the hold
		if h.certain = err == nil; h.certain {
			w.reach(held)
		}
		b.holds[source] = h
	})
	return seq, h.certain
}

func (w *world) release(b *branch, source string) {
	id := b.holds[source].id
	w.locked(func() { b.holds[source] = legalHold{id: id} })
	err := w.ask(b, func(ctx context.Context, n *node.Node) error {
		_, err := n.ReleaseHold(ctx, caller, id, "not wanted any more")
		return err
	})
	say("%s releases %s: %v", b.name, source, err)
	if err == nil || api.CodeOf(err) == api.NotFound {
		w.locked(func() { delete(b.holds, source) })
	}
}

// awaitPublished checks that an undisturbed cluster publishes a checkpoint with an entry. Without this check, a cluster that
// publishes nothing would excuse all its copies.
func (w *world) awaitPublished(b *branch, seq uint64) {
	if w.disturbed {
		return
	}
	if !w.await(max(0, time.Until(b.outageEnds))+45*time.Second, func() (found bool) {
		w.locked(func() {
			for _, o := range w.objects {
				found = found || o.by == b && o.tree > seq
			}
		})
		return found
	}) {
		w.fail("%s has published no checkpoint with the hold in entry %d: %s", b.name, seq, b.state())
	}
}

// restart crashes or stops a node. One of three may stay down for some steps.
func (w *world) restart(b *branch) {
	members := b.members()
	m := oneOf(w, members)
	if l := m.running(); l != nil && len(b.running()) == len(members) {
		say("%s of %s goes down", m.name, b.name)
		if w.chance(50) {
			m.crash(l)
		} else {
			m.stop()
			<-l.over
		}
		if len(members) == 3 && w.chance(50) {
			return
		}
	}
	w.startAll(b)
	w.did(restarted)
}

func (w *world) transfer(b *branch) {
	if len(b.members()) > 1 && w.ask(b, func(ctx context.Context, n *node.Node) error { return n.Transfer(ctx, caller, "") }) == nil {
		w.did(leaderMoved)
	}
}

func (w *world) outage(b *branch) {
	length := time.Duration(5+w.rng.IntN(25)) * time.Second
	w.locked(func() { b.outageEnds = time.Now().Add(length) })
	w.did(archiveWas)
}

// readAll reads each payload at one node. A read may fail, but must not return what was erased, or hide a loss.
func (w *world) readAll(b *branch) { w.read(b, w.serving(b)) }

// read returns the first error of the reads, other than for a recorded loss. l may be nil.
func (w *world) read(b *branch, l *life) (failure error) {
	if l == nil {
		return errNobody
	}
	kept := w.kept(b)
	if !b.serves(context.Background(), l) {
		return errNobody
	}
	for _, p := range b.payloads {
		var r chain.Record
		err := l.call(time.Minute, func(ctx context.Context) (err error) {
			r, err = l.node.Record(ctx, p.Sequence)
			return err
		})
		w.locked(func() {
			w.noteSweeps()
			w.noteFailedRead(err)
			_, asked := b.erased[p]
			_, lost := b.losses.Of(p.Sequence, false)
			switch has := bytes.Contains(r.Envelope, payloadText(p.id)); {
			case err != nil && !lost && failure == nil:
				failure = fmt.Errorf("%s can't read %v: %w", l.m.name, p, err)
			case err != nil:
			case has && !slices.Contains(kept, p):
				w.blame("%s of %s returns the erased %v", l.m.name, b.name, p)
			case !has && !asked && !lost:
				w.blame("%s of %s returns no error, but lacks %v", l.m.name, b.name, p)
			}
		})
	}
	say("%s of %s reads all payloads: %v", l.m.name, b.name, failure)
	return failure
}

// records reads a whole chain, as a backup does.
func (w *world) records(b *branch) (all []chain.Record, err error) {
	err = w.ask(b, func(ctx context.Context, n *node.Node) error {
		for r, err := range n.Scan(ctx, chain.Filter{}, 0, n.View().Head().Size, false) {
			if err != nil {
				return err
			}
			all = append(all, chain.Record{Sequence: r.Sequence, Header: bytes.Clone(r.Header), Envelope: bytes.Clone(r.Envelope), Beside: bytes.Clone(r.Beside)})
		}
		return nil
	})
	w.locked(func() { w.noteFailedRead(err) })
	return all, err
}

func (w *world) backUp(b *branch) {
	all, err := w.records(b)
	say("a backup of %s has %d entries: %v", b.name, len(all), err)
	if err == nil {
		w.backups = append(w.backups, backup{b, all})
	}
}

// getAhead may give the real cluster a hold or a redaction that its newest snapshot lacks. Chance alone brings that too rarely.
func (w *world) getAhead() {
	b, source := w.real, oneOf(w, sources)
	switch w.rng.IntN(4) {
	case 0:
		if b.holds[source].id == "" {
			w.hold(b, source)
		}
		w.append(b, keepEntries)
		w.pause(15 * time.Second)
	case 1: // the snapshot has the payload in a segment that isn't archived yet
		w.append(b, 0)
		w.takeSnapshot()
		if w.chance(40) {
			w.outage(b)
		}
		if list := w.kept(b); len(list) > 0 && b.holds[list[len(list)-1].Source].id == "" {
			_ = w.redact(b, list[len(list)-1]) // the operator repeats it if it fails
		}
		w.pause(3 * time.Second)
	}
}

// startClone starts a snapshot beside the real cluster, and erases payloads there.
func (w *world) startClone() {
	w.stopClone()
	w.getAhead()
	s := w.useSnapshot()
	if s == nil {
		return
	}
	say("a clone starts with %d entries of %s", s.size, s.of.name)
	b := w.startBranch(fmt.Sprint("clone ", len(w.branches)), s, &w.clone)
	if w.chance(60) {
		w.redactOne(b)
		w.redactOne(b)
		return
	}
	err := w.ask(b, func(ctx context.Context, n *node.Node) error {
		policy := policyWith(gates.Retention{What: "app.*", For: time.Minute})
		_, err := n.Amend(ctx, caller, nodeapi.Amendment{ID: fmt.Sprint(w.newID()), Document: policy, From: n.View().Gates().PolicyRevision(), Reason: "a trial"})
		return err
	})
	say("%s lets all payloads expire: %v", b.name, err)
	if err == nil {
		w.pause(30 * time.Second)
	}
}

func (w *world) stopClone() {
	if w.clone != nil {
		w.clone.halt()
		w.locked(func() { w.clone = nil })
	}
}

// rollBack replaces the real cluster with a snapshot of itself.
func (w *world) rollBack() {
	w.getAhead()
	s := w.useSnapshot()
	if s == nil {
		return
	}
	old := w.real
	old.quiet(func() { w.locked(w.noteSweeps) })
	old.halt()
	say("%s goes back to %d entries of %s", old.name, s.size, s.of.name)
	w.serving(w.startBranch(fmt.Sprint("rollback ", len(w.branches)), s, &w.real))
}

// noteRollback is called before b replaces the real cluster. The caller holds w.mu.
func (w *world) noteRollback(b *branch) {
	w.reach(rolledBack)
	b.unaccepted, b.lostHolds = true, map[string]bool{}
	for _, source := range sources {
		if (w.real.holds[source].certain || w.real.lostHolds[source]) && !b.holds[source].certain {
			b.lostHolds[source] = true
			w.reach(lostHold)
		}
	}
	for _, p := range b.payloads {
		if _, asked := b.erased[p]; !asked && !p.erased.IsZero() {
			w.reach(lostErasure)
		}
	}
}

// empty removes all objects, as a lifecycle rule does. It may do so just as a node evicts.
func (w *world) empty() {
	w.pause(time.Duration(w.rng.IntN(6)) * time.Second)
	if w.chance(75) {
		w.locked(w.removeObjects)
		return
	}
	w.locked(func() { w.emptyAtEviction = true })
	w.append(w.real, keepEntries)
	w.pause(10 * time.Second)
}

// removeObjects empties the archive. The caller holds w.mu.
func (w *world) removeObjects() {
	for _, p := range w.payloads {
		if len(w.archivedWith(p)) > 0 {
			p.vanished = time.Now()
		}
	}
	clear(w.objects)
	say("%s", emptied)
	w.reach(emptied)
}

// flipBit changes one bit of a segment's object, and leaves its size and tag as they are.
func (w *world) flipBit() {
	fresh := w.chance(40) // between a segment's upload and its eviction
	if fresh {
		w.append(w.real, 0)
		w.pause(7 * time.Second)
	}
	w.locked(func() {
		names := slices.DeleteFunc(sortedKeys(w.objects), func(name string) bool {
			return !strings.Contains(name, "/segments/") || !w.objects[name].intact()
		})
		if len(names) == 0 {
			return
		}
		if fresh {
			names = names[max(0, len(names)-2):]
		}
		o := w.objects[oneOf(w, names)]
		at := w.rng.IntN(len(o.content))
		if o.inTable = w.chance(50); o.inTable {
			at = len(o.content) - 1
		}
		o.content, o.damaged = bytes.Clone(o.content), time.Now()
		o.content[at] ^= 1 << w.rng.IntN(8)
		say("byte %d of %s is changed", at, o.name)
		w.reach(bitFlipped)
	})
	if fresh {
		w.append(w.real, keepEntries)
		w.pause(time.Duration(w.rng.IntN(3)) * time.Second)
	}
	if w.chance(50) {
		w.readAll(w.real)
	}
}

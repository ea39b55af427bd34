package sim

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/losses"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file is the operator of TestMistakes, who follows docs/run/archive.md and the nodes' status.

// mend ends the mistakes, and applies remedies until the real cluster is healthy. It reports whether that has worked.
func (w *world) mend() bool {
	b := w.real
	say("the operator begins")
	w.stopClone()
	w.locked(func() { b.outageEnds, w.emptyAtEviction = time.Time{}, false })
	w.startAll(b)
	// The guide says to repeat redactions before take-archive. Some operators do so afterwards.
	careful := w.chance(70)
	var trouble string
	for try := 0; try < 15 && !w.failed(); try++ {
		if w.serving(b) == nil && !b.refuses() {
			return false
		}
		problems, faults := b.reports()
		say("the operator sees %q, %+v", problems, faults)
		switch conflict := problems[api.ArchiveHistory] != "" || problems[api.ArchiveOwner] != ""; {
		case b.refuses():
			w.did(refusedToStart)
			w.recover()
		case b.unaccepted && conflict:
			w.recover()
		case conflict:
			if careful {
				w.repeatErasures()
			}
			w.takeArchive(map[bool]situation{true: tookEpoch, false: tookHistory}[problems[api.ArchiveOwner] != ""])
		case !w.repeatErasures() && len(faults) == 0:
			trouble = "the lost redactions can't be repeated"
		case problems[api.ArchiveErasure] != "" && w.moveAside():
		case w.deleteOldVersions(problems[api.ArchiveObject]):
		case len(faults) > 0:
			w.mendObjects(faults)
		default:
			if trouble = w.trouble(); trouble == "" {
				w.disturbed = false
				return w.rejoin() && w.evictsAgain()
			}
		}
		w.pause(time.Duration(6+2*try) * time.Second) // the status is up to five seconds old
	}
	if !w.failed() {
		w.fail("no remedy has made %s healthy: %s; %s", b.name, trouble, b.state())
	}
	return false
}

// trouble returns what keeps the real cluster from being healthy, or "". Its reads meet any damage that is left.
func (w *world) trouble() (trouble string) {
	b := w.real
	if _, err := w.records(b); err != nil && len(b.losses) == 0 {
		return fmt.Sprint("a backup fails: ", err)
	}
	for _, m := range b.members() {
		if err := w.read(b, m.running()); err != nil {
			return fmt.Sprintf("%s: %v", m.name, err)
		}
	}
	if problems, _ := b.reports(); len(problems) > 0 {
		return "the nodes report problems"
	}
	w.locked(func() {
		if trouble = cmp.Or(w.checkNoneErased(), w.checkArchived()); trouble == "" && w.warning(b) != "" {
			trouble = "no node reports " + w.warning(b)
		}
		for _, o := range w.objects {
			if entries, _ := entriesOf(o); !o.intact() && !b.foreign(o) && !b.lost(entries) {
				trouble = o.name + " is still damaged"
			}
		}
	})
	if trouble != "" {
		for _, l := range b.running() {
			l.node.RequestScrub()
		}
		return trouble
	}
	w.pause(6 * time.Second) // a leader that was just elected hasn't looked at the archive yet
	if problems, _ := b.reports(); len(problems) > 0 {
		return "the nodes report problems at a second reading"
	}
	return ""
}

// evictsAgain checks that new payloads reach the archive, and leave the disks of all nodes that have a window.
func (w *world) evictsAgain() bool {
	b, before := w.real, len(w.real.payloads)
	w.append(b, 0)
	w.pause(6 * time.Second)
	w.append(b, keepEntries)
	if len(b.payloads) == before {
		w.fail("%s accepts no events: %s", b.name, b.state())
		return false
	}
	p, next := b.payloads[before], time.Now()
	if !w.await(3*time.Minute, func() bool {
		if time.Since(next) > 40*time.Second { // the newest entries stay, and with them their whole segment
			w.append(b, keepEntries)
			next = time.Now()
		}
		return !slices.ContainsFunc(b.running(), func(l *life) bool {
			return w.windows[l.m.at] != 0 && !hasEvicted(l, p.Sequence)
		})
	}) {
		w.fail("%s is healthy, but doesn't evict %v: %s", b.name, p, b.state())
		return false
	}
	w.did(healthyAgain)
	return true
}

// hasEvicted reports whether a node has a stub for an entry, and no compressed segment.
func hasEvicted(l *life, seq uint64) bool {
	has := map[string]bool{}
	for _, name := range entryFiles(l.disk.files, l.m.c.dir) {
		base, suffix, _ := strings.Cut(path.Base(name), ".")
		if entries, ok := segments.ParseRange(base); ok && entries.From <= seq && seq < entries.To {
			has[suffix] = true
		}
	}
	return has["archived"] && !has["payloads"]
}

// recover begins a new epoch on one node. The others lose their disks, and stay away until the archive is whole.
func (w *world) recover() {
	b := w.real
	w.atRest(b, func(uint64) {})
	survivor := oneOf(w, b.members())
	for _, l := range b.running() {
		if chosen := survivor.running(); chosen != nil && l.node.View().Head().Size > chosen.node.View().Head().Size {
			survivor = l.m
		}
	}
	for _, l := range b.running() {
		l.m.stop()
		<-l.over
	}
	w.epoch++
	if err := survivor.recover(w.epoch, memoryBucket{w: w}); err != nil {
		w.fail("the recovery of %s fails: %v", b.name, err)
		return
	}
	for _, m := range b.all() {
		if m != survivor {
			m.wipe()
			m.setGone(true)
		}
	}
	w.did(recovered)
	w.accept()
	w.startAll(b)
}

// rejoin starts the machines that a recovery has left out, and reports whether they have become voters. After a recorded
// loss, no node may be able to join.
func (w *world) rejoin() bool {
	b := w.real
	if len(b.members()) == len(b.all()) || len(b.losses) > 0 {
		return true
	}
	for _, m := range b.all() {
		m.setGone(false)
	}
	w.startAll(b)
	if !w.await(3*time.Minute, func() bool { return b.unmatched() == "" }) {
		w.fail("new nodes don't join %s: %s; %s", b.name, b.unmatched(), b.state())
		return false
	}
	w.did(rejoined)
	return true
}

func (m *machine) setGone(gone bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.gone, m.joins = gone, m.joins || gone
}

// recover runs `exonode cluster recover` on a machine that is down.
func (m *machine) recover(epoch uint64, archive bucket.Bucket) error {
	cfg, _ := m.offline(archive)
	m.mu.Lock()
	m.last = "was recovered"
	m.mu.Unlock()
	_, err := datadir.Recover(cfg, datadir.Recovery{Epoch: epoch})
	return err
}

// accept makes the history of a cluster that was rolled back the real one, with all that it has erased.
func (w *world) accept() {
	b := w.real
	w.locked(func() {
		b.holdsToRepeat = append(b.holdsToRepeat, sortedKeys(b.lostHolds)...)
		b.unaccepted, b.lostHolds = false, nil
		for p, at := range b.erased {
			w.noteErased(b, p, at)
		}
	})
}

// repeatErasures redacts what the real cluster should have erased, repeats the lost holds, and resumes expiry. It reports
// whether all redactions have worked.
func (w *world) repeatErasures() bool {
	b, ok := w.real, true
	w.accept()
	for _, p := range w.kept(b) {
		var wanted bool
		w.locked(func() { wanted = p.wanted })
		if wanted {
			continue
		} else if _, lost := b.losses.Of(p.Sequence, true); lost { // a redaction needs the header
			w.moveAside()
			continue
		}
		if b.holds[p.Source].id != "" {
			w.release(b, p.Source)
		}
		if w.redact(b, p) != nil {
			ok = false
		} else {
			w.did(repeated)
		}
	}
	w.redactionsStand = ok
	if !ok {
		return false
	}
	for _, source := range b.holdsToRepeat {
		if b.holds[source].id == "" {
			w.hold(b, source)
		}
	}
	b.holdsToRepeat = nil
	if w.mending.Before(w.disturbedAt) {
		w.locked(func() { w.mending = time.Now() })
	}
	return w.ask(b, func(ctx context.Context, n *node.Node) (err error) {
		if jump, paused := n.View().Gates().Jump(); paused {
			_, err = n.Seal(ctx, caller, nodeapi.Act{ID: fmt.Sprint(w.newID()), Payload: catalog.ChainExpireResume{JumpSeq: int64(jump.Sequence), Reason: "all is repeated"}})
		}
		return err
	}) == nil
}

// takeArchive runs `exonode cluster take-archive`.
func (w *world) takeArchive(why situation) {
	b := w.real
	a := archive.Bucket{Bucket: memoryBucket{w: w}, ChainID: w.file.Genesis.ChainID.String()}
	err := w.ask(b, func(ctx context.Context, n *node.Node) error {
		l, err := a.Read(ctx)
		if err != nil {
			return err
		}
		head, err := n.Head(ctx)
		if err != nil {
			return err
		}
		w.locked(func() { b.took = true })
		if err := a.Take(ctx, l, head.Epoch, head.Size, head.Root); err != nil {
			return err
		}
		w.locked(func() {
			for name, o := range w.objects {
				if o.by == nil && strings.Contains(name, "/owners/") { // the new claim replaces all checkpoints
					o.by, o.tree = b, head.Size
				} else {
					o.tree = 0
				}
			}
		})
		return nil
	})
	if err != nil {
		say("take-archive fails: %v", err)
		return
	}
	w.did(why)
}

// moveAside takes the objects that redactions don't reach out of the archive: the segments of other histories, and payloads
// whose headers are lost. It reports whether there were any.
func (w *world) moveAside() (moved bool) {
	w.locked(func() {
		for name, o := range w.objects {
			entries, segment := entriesOf(o)
			headerless := strings.HasSuffix(name, ".payloads") && w.real.lost(entries) && !w.headersOf(o).intact()
			if segment && w.real.foreign(o) || headerless {
				delete(w.objects, name)
				moved = true
			}
		}
	})
	if moved {
		w.did(movedAside)
	}
	return moved
}

// deleteOldVersions deletes an object's old versions, if a problem asks for that after a recorded loss. It reports whether it did.
func (w *world) deleteOldVersions(problem string) (deleted bool) {
	if !strings.Contains(problem, "put one back, or else delete them") {
		return false
	}
	w.locked(func() {
		for name, o := range w.objects {
			entries, _ := entriesOf(o)
			if strings.Contains(problem, name) && w.real.lost(entries) && len(o.older) > 0 {
				o.older = nil
				deleted = true
			}
		}
	})
	if deleted {
		say("the operator deletes old versions")
	}
	return deleted
}

// refill runs `exonode cluster refill-archive`, with the nodes' disks and then with each backup. It reports whether the operator
// must read the status again: an object was replaced, or the command refused to begin. erased is the flag --restore-erased.
func (w *world) refill(erased bool) (lookAgain bool) {
	b := w.real
	try := func(request api.Refill, remedy situation) (result api.Refilled) {
		request.RestoreErased = erased
		err := w.ask(b, func(ctx context.Context, n *node.Node) (err error) {
			result, err = n.RefillArchive(ctx, caller, request)
			return err
		})
		say("a refill gives %+v, %v", result, err)
		if api.CodeOf(err) == api.Precondition {
			lookAgain = true
		}
		if result.Entries > 0 {
			w.did(remedy)
			lookAgain = true
			if erased {
				w.did(restoredErased)
			}
		}
		return result
	}
	faults := try(api.Refill{}, refilledNodes).Faults
	for _, backup := range slices.Backward(w.backups) {
		if len(faults) > 0 {
			faults = try(api.Refill{Last: uint64(len(backup.records) - 1), Entries: backup.entries}, refilledBackup).Faults
		}
	}
	return lookAgain
}

// mendObjects tries the remedies for faults, from the least drastic one on.
func (w *world) mendObjects(faults []api.ArchiveFault) {
	if w.refill(false) {
		return
	}
	erased := slices.ContainsFunc(faults, func(f api.ArchiveFault) bool { return f.Erased })
	if erased && w.redactionsStand && w.refill(true) {
		return
	}
	w.recordLoss(faults)
}

// recordLoss runs `exonode cluster record-loss`.
func (w *world) recordLoss(faults []api.ArchiveFault) {
	b := w.real
	report := &api.StorageStatus{Usage: &api.DiskUsage{Archive: &api.ArchiveStatus{Faults: faults}}}
	ranges := losses.Of(report, []*api.StorageStatus{report})
	if len(ranges) == 0 {
		return
	}
	err := w.ask(b, func(ctx context.Context, n *node.Node) error {
		_, err := n.RecordLoss(ctx, caller, ranges, "no copy is left")
		return err
	})
	say("the loss of %+v is recorded: %v", ranges, err)
	if err != nil {
		return
	}
	w.locked(func() {
		if i := slices.IndexFunc(w.backups, func(k backup) bool { return k.covers(b, faults) }); i >= 0 && w.redactionsStand {
			w.blame("a backup with %d entries has all of %+v, but no refill has helped", len(w.backups[i].records), faults)
		}
		b.losses = append(b.losses, ranges...)
		for _, o := range w.objects {
			entries, _ := entriesOf(o)
			if _, lost := ranges.Of(entries.From, false); !lost || o.intact() || b.foreign(o) || !w.redactionsStand {
				continue
			}
			for _, l := range b.running() { // nodes evict their oldest entries first
				if l.node.View().Head().Size >= entries.To && !hasEvicted(l, entries.From) {
					w.blame("%s has the entries of %s, but no refill has helped", l.m.name, o.name)
				}
			}
		}
	})
	w.did(recordedLoss)
	for _, l := range b.running() {
		if l.node.View().Head().Size <= ranges[len(ranges)-1].Last { // it may never catch up
			say("%s of %s is given up", l.m.name, b.name)
			l.m.crash(l)
			l.m.wipe()
			l.m.setGone(true)
		}
	}
}

// covers reports whether a backup has all that some faults of a history lack. The caller holds world.mu.
func (k backup) covers(b *branch, faults []api.ArchiveFault) bool {
	size := min(uint64(len(k.records)), shared(k.of, b))
	return len(k.of.losses) == 0 && !slices.ContainsFunc(faults, func(f api.ArchiveFault) bool { return f.Last >= size }) &&
		!slices.ContainsFunc(b.payloads, func(p *payload) bool {
			return p.Sequence < size && b.erased[p].IsZero() && k.records[p.Sequence].Envelope == nil
		})
}

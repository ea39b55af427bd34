package index

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/timing/wait"
)

// One goroutine writes all volumes of the name index. It adds new sections, and leaves out the names that are gone. A volume is
// replaced as a whole, so no earlier version remains.
//
// The purge keeps no record of its progress. After a start, erasures are pending until it has checked every volume.

const (
	// saveEvery is how long new sections gather in memory. After a crash, the backfill reads them again.
	saveEvery = 5 * time.Second
	// After a pass, the purge rests for purgeRest times as long, within these limits. One rewrite then serves many redactions.
	purgeRest    = 3
	minPurgeRest = 100 * time.Millisecond
	maxPurgeRest = time.Minute
)

// startNamePurge starts that goroutine once the ledger has erasable names. Callers hold work.mu.
func (x *Index) startNamePurge() {
	if x.work.stopped || x.work.cancelPurge != nil || x.names.all() == nil {
		return
	}
	var ctx context.Context
	ctx, x.work.cancelPurge = context.WithCancel(context.Background())
	x.erasures.RecheckNames()
	x.work.purge.Go(func() { x.runNamePurge(ctx) })
}

// stopNamePurge ends it, and saves the sections that wait.
func (x *Index) stopNamePurge() {
	x.work.mu.Lock()
	cancel := x.work.cancelPurge
	x.work.mu.Unlock()
	if cancel == nil {
		return
	}
	cancel()
	x.work.purge.Wait()
	r := x.ownReader(context.Background()).local()
	for number, v := range x.names.all() {
		if v.waits() && !x.storeFailed() {
			_ = r.purgeVolume(uint64(number)) // the backfill reads what isn't saved
		}
	}
}

// waits reports whether a volume has sections to save.
func (v *nameVolume) waits() bool {
	for i := range v.sections {
		if v.sections[i].unsaved != nil && v.sections[i].loss == "" {
			return true
		}
	}
	return false
}

func (x *Index) runNamePurge(ctx context.Context) {
	copies := x.erasures.Names
	for !x.storeFailed() {
		began := time.Now()
		err := x.ownReader(ctx).purgeNames()
		if ctx.Err() != nil {
			return
		}
		if err != nil && copies.Obstacle() == nil {
			x.log.Warn("failed to update the search index of erasable names; will retry", "error", err)
		}
		copies.SetObstacle(err)
		wait.For(ctx, min(max(purgeRest*time.Since(began), minPurgeRest), maxPurgeRest))
		select {
		case <-ctx.Done():
			return
		case <-copies.Woken():
		case <-time.After(saveEvery):
		}
	}
}

// purgeNames passes over all volumes. It continues past one that it can't update, and returns the first error.
func (r Reader) purgeNames() (failure error) {
	x := r.index
	check := x.erasures.Names.Begin()
	for volume := range uint64(len(x.names.all())) {
		if err := r.ctx.Err(); err != nil {
			return err
		}
		if err := r.purgeVolume(volume); err != nil {
			failure = cmp.Or(failure, fmt.Errorf("update %s: %w", volumeName(volume), err))
		}
	}
	if failure != nil || !check.Needed {
		return failure
	}
	// An earlier attempt or run may have replaced or removed a file without getting this far.
	if err := atomicfile.SyncDirWith(x.fs.OpenDir, x.dir); err != nil {
		return err
	}
	check.Verified()
	return nil
}

// purgeVolume brings a volume's file up to date. It removes a damaged one, whose sections the backfill then reads again.
func (r Reader) purgeVolume(volume uint64) error {
	x := r.index
	if !x.names.volume(volume).damaged {
		if err := r.updateVolume(volume); !errors.Is(err, errVolumeDamaged) {
			return err
		}
	}
	x.log.Warn("a file of the search index is damaged; deriving it from the entries again", "path", x.volumePath(volume))
	if err := x.fs.Remove(x.volumePath(volume)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	x.names.update(volume, func(v *nameVolume) {
		v.saved = 0
		v.damaged = false
	})
	x.requestBackfill()
	return r.updateVolume(volume)
}

// volumePlan says what must change in a volume.
type volumePlan struct {
	number uint64
	// before is the state from which the plan was made.
	before *nameVolume
	// keep has the sections that belong in the file. stale has those of them whose hashes don't reflect their marks.
	keep, stale sectionSet
	marks       [volumeSections]erasureMark
	// reread has the sections whose hashes are void, because of a loss.
	reread sectionSet
}

func (x *Index) planVolume(volume uint64) volumePlan {
	p := volumePlan{number: volume, before: x.names.volume(volume)}
	for i := range uint64(volumeSections) {
		section := volume*volumeSections + i
		state := p.before.section(i)
		switch {
		case state.unsaved == nil && !p.before.saved.has(i):
		case state.loss != x.lossMark(section):
			p.reread.add(i)
		case state.loss == "":
			p.keep.add(i)
			p.marks[i] = x.erasureMark(section)
			if p.marks[i] != state.purged {
				p.stale.add(i)
			}
		}
	}
	return p
}

func (r Reader) updateVolume(volume uint64) error {
	x := r.index
	p := x.planVolume(volume)
	outdated := p.keep != p.before.saved || p.before.waits() || p.before.unfinished
	if !outdated && p.stale == 0 && p.reread == 0 {
		return nil
	}
	gone, err := r.goneInVolume(&p)
	if err != nil {
		return err
	}
	if outdated || len(gone) > 0 {
		if err := x.rewriteVolume(&p, gone); err != nil {
			return err
		}
	}
	x.names.update(volume, p.finish)
	if p.reread != 0 {
		x.requestBackfill()
	}
	return nil
}

// goneInVolume returns the entries whose hashes must go, for each section that has any.
func (r Reader) goneInVolume(p *volumePlan) (_ map[uint64]*places, err error) {
	var saved volumeBlock
	if p.stale&p.before.saved != 0 {
		if saved, _, err = r.index.readBlock(p.number, namedBlock); err != nil {
			return nil, err
		}
	}
	all := make(map[uint64]*places)
	for i := range uint64(volumeSections) {
		if !p.stale.has(i) {
			continue
		}
		state := p.before.section(i)
		named := decodeNamed(saved[i])
		if state.unsaved != nil {
			named = state.unsaved.named
		}
		gone, err := r.goneNames(p.number*volumeSections+i, &named, state.purged, p.marks[i])
		if err != nil {
			return nil, err
		}
		if !gone.empty() {
			all[i] = &gone
		}
	}
	return all, nil
}

func (x *Index) rewriteVolume(p *volumePlan, gone map[uint64]*places) (err error) {
	var content volumeRows
	if p.before.saved != 0 {
		if content, err = x.readVolume(p.number); err != nil {
			return err
		}
	}
	for i := range uint64(volumeSections) {
		rows := cmp.Or(p.before.section(i).unsaved, content[i])
		switch {
		case !p.keep.has(i):
			rows = nil
		case rows == nil:
			return errVolumeDamaged
		case gone[i] != nil:
			rows = rows.without(gone[i])
		}
		content[i] = rows
	}
	// After a crash, the file must not reflect entries or sweeps that the database lacks.
	syncLog := func() error { return x.db.LogData(nil, pebble.Sync) }
	if err := x.store.Write("sync log", syncLog); err != nil {
		return err
	}
	x.names.update(p.number, func(v *nameVolume) { v.unfinished = true })
	return x.store.ReplaceFile(volumeName(p.number), x.encodeVolume(p.number, &content))
}

// finish notes that the plan is carried out.
func (p *volumePlan) finish(v *nameVolume) {
	v.saved = p.keep
	v.unfinished = false
	for i := range uint64(volumeSections) {
		state := v.section(i)
		addedSince := state.unsaved != p.before.section(i).unsaved
		if (p.keep | p.reread).has(i) && !addedSince {
			*state = nameSection{redactions: state.redactions, purged: p.marks[i]}
		}
	}
}

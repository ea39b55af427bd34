package index

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"sync"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

// A changed volume could hide entries from searches, and so from an erasure.

// expirySource returns what has expired.
type expirySource func() (*chain.Expiry, error)

// checkNames compares a section's rows with its envelopes. The names that are gone may be on either side, or on both. expiry is
// called after the read. A section that can't be read passes, since other checks report that.
func (r Reader) checkNames(section uint64, stored *nameRows, expiry expirySource) (same bool, err error) {
	cells, err := r.readNames(sectionSpan(section))
	if r.index.store.IsEntryDamage(err) || r.index.lossMark(section) != "" {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	want := cells.rows()
	if want.equal(stored) {
		return true, nil
	}
	either := want.named
	either.unite(&stored.named)
	var gone places
	expired, err := expiry()
	if err == nil {
		gone, err = r.goneNames(section, &either, erasureMark{}, erasureMark{redactions: 1, expiry: expired})
	}
	if r.index.store.IsEntryDamage(err) {
		return true, nil
	}
	return want.without(&gone).equal(stored.without(&gone)), err
}

func (rows *nameRows) equal(other *nameRows) bool {
	return rows.named == other.named && slices.EqualFunc(rows.buckets[:], other.buckets[:], bytes.Equal)
}

// CheckMarked returns an error if an entry has erasable names that no search would look for.
func (x *Index) CheckMarked(r *chain.Record) error {
	if x.names.named(r.Sequence/SectionSize) || !r.HasNames() {
		return nil
	}
	return x.corruptAt("index", r.Sequence, nil, "the search index does not know that this entry has erasable names")
}

// scrubNames checks the files of the name index, and compares them with the envelopes that are on the disk.
func (r Reader) scrubNames(pass ScrubPass) error {
	for volume := range uint64(len(r.index.names.all())) {
		err := r.scrubVolume(volume, pass)
		if errors.Is(err, errVolumeDamaged) {
			r.index.noteDamagedVolume(volume)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (r Reader) scrubVolume(volume uint64, pass ScrubPass) error {
	x := r.index
	if x.names.volume(volume).saved == 0 {
		return nil
	}
	content, err := x.readVolume(volume)
	if err != nil {
		return err
	}
	for i, rows := range content {
		section := volume*volumeSections + uint64(i)
		if rows == nil || r.isArchived(section*SectionSize) {
			continue
		}
		same, err := r.checkNames(section, rows, func() (*chain.Expiry, error) { return x.erasures.Expiry(), nil })
		if err != nil {
			return err
		}
		if !same {
			return errVolumeDamaged
		}
		if err := pass.Advance(pass.Size, sectionBytes); err != nil {
			return err
		}
	}
	return pass.Advance(pass.Size, sectionBytes)
}

// checkNameIndex compares all volumes of a stopped store with its envelopes.
func (r Reader) checkNameIndex() error {
	expiry := sync.OnceValues(r.readExpiry)
	for volume := range uint64(len(r.index.names.all())) {
		if err := r.checkVolume(volume, expiry); err != nil {
			return err
		}
	}
	return nil
}

func (r Reader) checkVolume(volume uint64, expiry expirySource) error {
	x := r.index
	if _, err := x.fs.Stat(x.volumePath(volume)); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	content, err := x.readVolume(volume)
	if errors.Is(err, errVolumeDamaged) {
		return x.corrupt("index", err, "a file of the search index is damaged; delete it, and the node derives it again")
	}
	if err != nil {
		return err
	}
	for i, rows := range content {
		section := volume*volumeSections + uint64(i)
		if rows == nil || section >= x.store.Size()/SectionSize || r.ctx.Err() != nil {
			continue
		}
		same, err := r.checkNames(section, rows, expiry)
		if err != nil {
			return err
		}
		if !same {
			return x.errMismatch(section)
		}
	}
	return r.ctx.Err()
}

// readExpiry derives what has expired from the chain's sweeps, since no state machine tells a stopped store.
func (r Reader) readExpiry() (expiry *chain.Expiry, _ error) {
	acts, err := r.Search(seek.Query{Filter: chain.Filter{Workspace: catalog.SystemWorkspace}, To: r.index.store.Size()})
	if err != nil {
		return nil, err
	}
	for !acts.Done() {
		if err := r.ctx.Err(); err != nil {
			return nil, err
		}
		found, stepErr := acts.Step()
		for i := range found {
			sweep, err := sweepOf(&found[i])
			if err != nil {
				return nil, r.index.corruptAt("envelope", found[i].Sequence, err, "cannot be decoded")
			}
			if sweep != nil {
				expiry = expiry.With(sweep)
			}
		}
		if stepErr != nil {
			return nil, stepErr
		}
	}
	return expiry, nil
}

// sweepOf returns nil if an entry is no sweep.
func sweepOf(rec *chain.Record) (*chain.Sweep, error) {
	entry, err := rec.Decode()
	if err != nil {
		return nil, err
	}
	return entry.Sweep()
}

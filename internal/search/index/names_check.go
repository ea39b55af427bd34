package ledger

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"sync"

	"github.com/exonode/exonode/chain"
)

// A changed volume could hide entries from searches, and so from an erasure.

// expirySource returns what has expired.
type expirySource func() (*chain.Expiry, error)

// checkNames compares a section's rows with its envelopes. The names that are gone may be on either side, or on both. expiry is
// called after the read. A section that can't be read passes, since other checks report that.
func (r Reader) checkNames(section uint64, stored *nameRows, expiry expirySource) (same bool, err error) {
	cells, err := r.readNames(sectionSpan(section))
	if IsEntryDamage(err) || r.store.lossMark(section) != "" {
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
	x, err := expiry()
	if err == nil {
		gone, err = r.goneNames(section, &either, erasureMark{}, erasureMark{redactions: 1, expiry: x})
	}
	if IsEntryDamage(err) {
		return true, nil
	}
	return want.without(&gone).equal(stored.without(&gone)), err
}

func (rows *nameRows) equal(other *nameRows) bool {
	return rows.named == other.named && slices.EqualFunc(rows.buckets[:], other.buckets[:], bytes.Equal)
}

// checkMarked returns an error if an entry has erasable names that no search would look for.
func (s *Store) checkMarked(r *chain.Record) error {
	if s.names.named(r.Sequence/sectionSize) || !r.HasNames() {
		return nil
	}
	return corruptAt("index", r.Sequence, nil, "the search index does not know that this entry has erasable names")
}

// names checks the files of the name index, and compares them with the envelopes that are on the disk.
func (c *scrub) names() error {
	for volume := range uint64(len(c.store.names.all())) {
		err := c.nameVolume(volume)
		if errors.Is(err, errVolumeDamaged) {
			c.store.noteDamagedVolume(volume)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (c *scrub) nameVolume(volume uint64) error {
	s := c.store
	if s.names.volume(volume).saved == 0 {
		return nil
	}
	content, err := s.readVolume(volume)
	if err != nil {
		return err
	}
	r := s.Reader(c.ctx, ReachDisk)
	for i, rows := range content {
		section := volume*volumeSections + uint64(i)
		if rows == nil || r.isArchived(section*sectionSize) {
			continue
		}
		same, err := r.checkNames(section, rows, func() (*chain.Expiry, error) { return s.erasures.Expiry(), nil })
		if err != nil {
			return err
		}
		if !same {
			return errVolumeDamaged
		}
		if err := c.advance(c.size, scrubBytes); err != nil {
			return err
		}
	}
	return c.advance(c.size, scrubBytes)
}

// checkNameIndex compares all volumes of a stopped store with its envelopes.
func (r Reader) checkNameIndex() error {
	expiry := sync.OnceValues(r.readExpiry)
	for volume := range uint64(len(r.store.names.all())) {
		if err := r.checkVolume(volume, expiry); err != nil {
			return err
		}
	}
	return nil
}

func (r Reader) checkVolume(volume uint64, expiry expirySource) error {
	s := r.store
	if _, err := s.fs.Stat(s.volumePath(volume)); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	content, err := s.readVolume(volume)
	if errors.Is(err, errVolumeDamaged) {
		return corrupt("index", err, "a file of the search index is damaged; delete it, and the node derives it again")
	}
	if err != nil {
		return err
	}
	for i, rows := range content {
		section := volume*volumeSections + uint64(i)
		if rows == nil || section >= s.Meta().Head.Size/sectionSize || r.ctx.Err() != nil {
			continue
		}
		same, err := r.checkNames(section, rows, expiry)
		if err != nil {
			return err
		}
		if !same {
			return errMismatch(section)
		}
	}
	return r.ctx.Err()
}

// readExpiry derives what has expired from the chain's sweeps, since no state machine tells a stopped store.
func (r Reader) readExpiry() (x *chain.Expiry, _ error) {
	for rec, err := range r.Scan(chain.Filter{Workspace: systemWorkspace}, 0, r.store.Meta().Head.Size, false) {
		if err != nil {
			return nil, err
		}
		entry, err := rec.Decode()
		if err != nil {
			return nil, corruptAt("envelope", rec.Sequence, err, "cannot be decoded")
		}
		sweep, err := entry.Sweep()
		if err != nil {
			return nil, corruptAt("envelope", rec.Sequence, err, "cannot be decoded")
		}
		if sweep != nil {
			x = x.With(sweep)
		}
	}
	return x, nil
}

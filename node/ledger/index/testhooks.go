package index

import (
	"context"
	"math"
)

// TestHooks lets the ledger's tests pause and damage an index, so that they can combine that with crashes and the archive.
// Only tests may use it.
type TestHooks struct{ Index *Index }

// SkipSections leaves all further sections missing.
func (h TestHooks) SkipSections() { h.Index.work.begun = math.MaxUint64 / SectionSize }

// DropOpenSection forgets the section that is in memory.
func (h TestHooks) DropOpenSection() { h.Index.open = nil }

// Unindexed is like Index.Unindexed, but a timer's next start of the backfill follows the call.
func (h TestHooks) Unindexed() uint64 {
	h.Index.work.mu.Lock()
	defer h.Index.work.mu.Unlock()
	return h.Index.Unindexed()
}

// PauseBackfill ends the backfill until it is requested again.
func (h TestHooks) PauseBackfill() {
	h.Index.work.mu.Lock()
	defer h.Index.work.mu.Unlock()
	h.Index.stopBackfill()
}

// Backfill makes one pass over the first sections.
func (h TestHooks) Backfill(ctx context.Context, sections uint64) error {
	return h.Index.backfill(ctx, sections)
}

// StoreSection reads and stores a section, even if the index has it.
func (h TestHooks) StoreSection(ctx context.Context, section uint64) error {
	return h.Index.ownReader(ctx).backfillSection(h.Index.newSectionBuilder(section, nil))
}

// PausePurge ends the purge's goroutine without saving anything.
func (h TestHooks) PausePurge() {
	h.Index.work.cancelPurge()
	h.Index.work.purge.Wait()
}

// Purge makes one pass over the volumes.
func (h TestHooks) Purge(ctx context.Context) error { return h.Index.ownReader(ctx).purgeNames() }

// Volumes returns the number of volumes.
func (h TestHooks) Volumes() int { return len(h.Index.names.all()) }

// VolumeDamaged reports whether a volume waits for its removal.
func (h TestHooks) VolumeDamaged(volume uint64) bool { return h.Index.names.volume(volume).damaged }

// VolumeWithout returns the file of an entry's volume with valid checksums, but without the entry's hashes.
func (h TestHooks) VolumeWithout(seq uint64) ([]byte, error) {
	section := seq / SectionSize
	content, err := h.Index.readVolume(section / volumeSections)
	if err != nil {
		return nil, err
	}
	gone := placesOf(span{seq, seq + 1})
	content[section%volumeSections] = content[section%volumeSections].without(&gone)
	return h.Index.encodeVolume(section/volumeSections, &content), nil
}

package segments

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
)

// draftSuffix ends the names of files that aren't complete yet.
const draftSuffix = ".tmp"

// ErrOvertaken means that the segments were cut or rearranged since a draft began. Begin again.
var ErrOvertaken = errors.New("the segment has changed in the meantime")

// Draft is a compressed copy of a range of entries, in temporary files. While it exists, Erase leaves the
// range's envelopes for later, since the draft may have them too.
type Draft struct {
	Range
	// Last is the hash of the last header, and Dropped the number of envelopes that were left out since they
	// are gone.
	Last    chain.Hash
	Dropped int

	files *Files
	names [halves]string
	// digests is as in a stub's table. It is empty if no stub had any of the entries when the draft began.
	digests string
	// cuts is Files.cuts when the draft began.
	cuts uint64
}

// Hold makes Erase leave a range's envelopes for later, as a draft does, until release is called.
func (f *Files) Hold(entries Range) (release func()) { return f.newDraft(entries).release }

// Draft compresses a range, which must not cross a multiple of Length. It decodes each block again, so the draft
// may replace its source. Its errors leave later writes possible. The caller must call Discard.
func (f *Files) Draft(entries Range, source Source) (*Draft, error) {
	d := f.newDraft(entries)
	if err := d.write(source); err != nil {
		f.writing.Lock()
		if f.cuts != d.cuts { // the entries may be gone, which is no damage
			err = ErrOvertaken
		}
		f.writing.Unlock()
		return nil, errors.Join(err, d.Discard())
	}
	return d, nil
}

// SetHurry says whether later drafts use a second core.
func (f *Files) SetHurry(hurry bool) { f.hurry.Store(hurry) }

func (f *Files) newDraft(entries Range) *Draft {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.drafted++
	d := &Draft{Range: entries, files: f, cuts: f.cuts}
	for h := range halves {
		d.names[h] = fmt.Sprintf("%v.%s.%d%s", entries, packSuffixes[h], f.drafted, draftSuffix)
	}
	f.drafts = append(f.drafts, d)
	return d
}

func (d *Draft) write(source Source) (err error) {
	f := d.files
	var out [halves]vfs.File
	for h := range halves {
		if out[h], err = f.fs.Create(f.path(d.names[h]), vfs.WriteCategoryUnspecified); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, out[h].Close()) }()
		// Trickle the bytes to the disk, so that raft's syncs don't wait for megabytes.
		out[h] = vfs.NewSyncingFile(out[h], vfs.SyncingFileOptions{BytesPerSync: 1 << 20})
	}
	var tables [halves]table
	var buf, decoded []byte
	emit := func(h half, entries Range, content []byte) (err error) {
		if buf, err = f.codec.appendBlock(buf[:0], h, entries, content); err != nil {
			return err
		}
		if err := f.codec.checkBlock(&decoded, h, entries, buf, content); err != nil {
			return err
		}
		if !tables[h].Blocks.add(d.Range, uint64(entries.len()), uint64(len(buf))) {
			return fmt.Errorf("entries %d to %d make no valid block", entries.From, entries.To-1)
		}
		_, err = out[h].Write(buf)
		return err
	}
	l, err := f.layout()
	if err != nil {
		return err
	}
	b := builder{Range: d.Range, gone: f.gone, losses: f.losses(), digests: len(l.stubsOver(d.Range)) > 0, emit: emit}
	if f.hurry.Load() {
		err = runPipelined(&b, source)
	} else {
		err = b.run(source)
	}
	if err != nil {
		return err
	}
	d.Last = b.last
	d.Dropped = b.dropped
	d.digests = string(b.table.Digests)
	tables[headers].Roots = b.table.Roots
	tables[headers].Upper = b.table.Upper
	tables[headers].Newest = b.table.Newest
	tables[payloads].Present = b.table.Present
	tables[payloads].Oldest = b.table.Oldest
	for h := range halves {
		buf, err = tables[h].encode(d.From, h)
		if err == nil {
			_, err = out[h].Write(buf)
		}
		if err = errors.Join(err, out[h].Sync()); err != nil {
			return err
		}
	}
	return nil
}

// runPipelined is like b.run, but makes the calls of b.emit on another goroutine, in order. It waits for them.
func runPipelined(b *builder, source Source) error {
	calls := make(chan func() error, halves)
	done := make(chan error)
	go func() {
		var err error
		for call := range calls {
			if err == nil {
				err = call()
			}
		}
		done <- err
	}()
	emit := b.emit
	b.emit = func(h half, entries Range, content []byte) error {
		own := bytes.Clone(content)
		calls <- func() error { return emit(h, entries, own) }
		return nil
	}
	runErr := b.run(source)
	close(calls)
	emitErr := <-done
	return cmp.Or(runErr, emitErr)
}

// Send calls send with the content of the draft's file of headers, or of payloads.
func (d *Draft) Send(p Part, send func(r io.Reader, size int64) error) error {
	file, err := d.files.fs.Open(d.files.path(d.names[halfOf(p)]))
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil {
		err = send(io.NewSectionReader(file, 0, info.Size()), info.Size())
	}
	return errors.Join(err, file.Close())
}

// Replace durably makes the draft the local form of its range, which must be that of a closed segment. Like
// Erase, it must not run beside Cut or Rewrite.
//
// Commit point: the removal of the old files, or the renames if the segment was compressed before. After an
// earlier crash, the old form counts. Each half has its own table, so an old half and a new one fit together.
func (d *Draft) Replace() error {
	f := d.files
	f.writing.Lock()
	defer f.writing.Unlock()
	if f.err != nil {
		return f.err
	}
	if f.cuts != d.cuts || f.current.Load().at(d.From).Range != d.Range || f.isActive(d.From) {
		return ErrOvertaken
	}
	f.err = d.replace()
	return f.err
}

// replace is Replace for a draft that begins where a segment does. Callers hold writing.
func (d *Draft) replace() error {
	f := d.files
	p := &pack{Range: d.Range}
	for h := range halves {
		if err := f.fs.Rename(f.path(d.names[h]), f.path(p.file(h))); err != nil {
			return err
		}
	}
	if err := errors.Join(f.syncDir(), f.readers.close()); err != nil {
		return err
	}
	stale := []string{indexFile.name(d.From), dataFile.name(d.From)}
	if old := f.current.Load().at(d.From); old.Tier == Compressed && old.Range != d.Range {
		stale = old.pack.files()
	}
	f.rearrange(func(l *layout) {
		l.starts = without(l.starts, d.contains)
		l.packs = without(l.packs, func(q *pack) bool { return q.Overlaps(d.Range) })
		l.packs = withPack(l.packs, p)
	})
	return f.remove(stale)
}

// Discard removes the temporary files, if they still exist.
func (d *Draft) Discard() error {
	f := d.files
	var err error
	for _, name := range d.names {
		if failed := f.fs.Remove(f.path(name)); !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	d.release()
	return err
}

func (d *Draft) release() {
	f := d.files
	f.writing.Lock()
	defer f.writing.Unlock()
	f.drafts = without(f.drafts, func(other *Draft) bool { return other == d })
}

// remove durably removes files that the layout no longer has. Callers hold writing.
func (f *Files) remove(names []string) error {
	removed := false
	for _, name := range names {
		if err := f.fs.Remove(f.path(name)); err == nil {
			removed = true
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if !removed {
		return nil
	}
	return errors.Join(f.readers.close(), f.syncDir()) // an open file would keep its space
}

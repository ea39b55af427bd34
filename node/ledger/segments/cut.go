package segments

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Cut durably destroys everything after the first size entries, so that no second copy of an
// envelope survives Erase. It also removes what a crash has left over. Append then continues there. A
// crash leaves those entries intact.
func (f *Files) Cut(size uint64) error {
	if err := f.shorten(size); err != nil {
		return err
	}
	return f.write(func() error {
		f.cuts++
		_, stale, err := f.list()
		if err != nil {
			return err
		}
		f.rearrange(func(l *layout) {
			beyond := func(p *pack) bool {
				if p.To > size {
					stale = append(stale, p.files()...)
				}
				return p.To > size
			}
			l.packs = without(l.packs, beyond)
			l.stubs = without(l.stubs, beyond)
			l.starts = without(l.starts, func(first uint64) bool {
				if first >= size {
					stale = append(stale, indexFile.name(first), dataFile.name(first))
				}
				return first >= size
			})
		})
		// Later files go first. After a crash, they would otherwise begin in the middle of a longer segment.
		if err := errors.Join(closeAll(&f.active), f.remove(stale)); err != nil {
			return err
		}
		first := f.current.Load().at(size).From
		end := int64(0)
		if first < size {
			last, err := f.locate(first, size-1, size)
			if err != nil {
				return err
			}
			end = last[0].start(parts)
			for k, from := range [files]int64{recordOffset(first, size), end} {
				if err := f.change(file(k), first, func(w vfs.File) error { return clearFrom(w, from) }); err != nil {
					return err
				}
			}
		}
		return errors.Join(f.continueAt(first, size, end), f.readers.close())
	})
}

// shorten gives the entries below size packs of their own, if their pack or stub continues beyond size.
func (f *Files) shorten(size uint64) error {
	for seq := size - size%Length; ; {
		s, err := f.At(seq)
		if err != nil || seq >= size {
			return err
		}
		if s.Tier != Plain && s.pack.To > size {
			d, err := f.Draft(Range{s.From, min(s.To, size)}, f.Source())
			if err != nil {
				return err
			}
			if err := errors.Join(f.write(d.replace), d.Discard()); err != nil {
				return err
			}
		}
		seq = s.To
	}
}

// clearFrom overwrites the end of a file with zeros, since vfs.File can't truncate.
func clearFrom(w vfs.File, from int64) error {
	info, err := w.Stat()
	if err != nil || from >= info.Size() {
		return err
	}
	zeros := make([]byte, min(info.Size()-from, 1<<20))
	for ; from < info.Size() && err == nil; from += int64(len(zeros)) {
		_, err = w.WriteAt(zeros[:min(int64(len(zeros)), info.Size()-from)], from)
	}
	return err
}

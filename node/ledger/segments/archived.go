package segments

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/zeebo/blake3"

	"github.com/exonode/exonode/chain"
)

// The archive has packs too, but isn't trusted. For each of them, a node keeps a *stub*: a table that it has
// made from its own entries. Blocks of headers must match the stub's digests, and envelopes their headers. The
// stub also says which envelopes exist, so the archive can neither withhold one nor bring one back.

const stubSuffix = "archived"

// Archive reads objects. It must be safe for concurrent use, and must not hang. The error for a missing object
// wraps fs.ErrNotExist.
type Archive interface {
	Size(object string) (int64, error)
	// ReadAt fills b, or returns io.EOF.
	ReadAt(object string, b []byte, at int64) error
}

// readsAhead is an Archive that may have to slow down. It then prefers the reads that a reader waits for.
type readsAhead interface {
	// ReadAhead is like ReadAt. needed reports whether a reader waits, and doesn't block.
	ReadAhead(object string, b []byte, at int64, needed func() bool) error
}

// Copy describes a pack in the archive.
type Copy struct {
	// Name is the name of its objects, without their suffixes.
	Name string `cbor:"1,keyasint"`
	// Tags identifies the versions that were found right, and free of envelopes that are gone. It is empty
	// if they weren't.
	Tags string `cbor:"2,keyasint"`
}

// Object returns the name of the object that has a part.
func (c Copy) Object(p Part) string { return c.Name + "." + packSuffixes[halfOf(p)] }

// These are the causes of an ArchiveError, other than the errors of the Archive itself.
var (
	ErrNoArchive = errors.New("this node has no archive configured")
	ErrChanged   = errors.New("its content does not match this node's chain")
	// ErrLacks can also mean that this node hasn't applied a redaction or a sweep yet.
	ErrLacks = errors.New("it lacks a payload that this node's chain has neither redacted nor expired")
)

// ArchiveError means that the archive couldn't supply an entry. The local files are intact.
type ArchiveError struct {
	Sequence uint64
	Object   string
	Err      error

	// entries has all entries that the error is known to affect.
	entries Range
}

// Error implements error.
func (e *ArchiveError) Error() string {
	return fmt.Sprintf("read entry %d from the archive: object %s: %v", e.Sequence, e.Object, e.Err)
}

// Unwrap returns Err.
func (e *ArchiveError) Unwrap() error { return e.Err }

// Temporary reports that the same read may succeed later.
func (e *ArchiveError) Temporary() bool { return true }

// Wrong reports whether the archive has answered, but the object is missing or wrong.
func (e *ArchiveError) Wrong() bool {
	return errors.Is(e.Err, fs.ErrNotExist) || errors.Is(e.Err, ErrChanged) || errors.Is(e.Err, ErrLacks)
}

// fetchBlock returns a block of an object. check is as for decodeBlock.
func (f *Files) fetchBlock(p *pack, h half, seq uint64, stub *table, check func(*block, []byte) error) (b *block, err error) {
	affected := p.Range
	// The leader may have replaced the object since the stub was saved, or since a piece of it was cached.
	for range 2 {
		var o *object
		o, err = f.sourceOf(p, h, stub).open()
		if err == nil {
			err = errMalformed
			if info, ok := o.list.find(seq); ok {
				affected = info.Range
				b, err = o.block(info, check)
			}
		}
		if !errors.Is(err, errMalformed) {
			break
		}
		p.moved.Store(true)
		f.downloads.drop(func(q *pack) bool { return q == p })
	}
	if err != nil {
		p.noteFailure(h)
	}
	if errors.Is(err, errMalformed) {
		p.noteFailure(headers, payloads) // the blocks of both were dropped
		err = ErrChanged
	}
	if err != nil && !errors.As(err, new(*ArchiveError)) {
		err = &ArchiveError{Sequence: seq, Object: stub.Copy.Object(Part(h)), Err: err, entries: affected}
	}
	return b, err
}

// archivedBlock returns a block after checking it against a stub. known is as for checkEnvelopes.
func (f *Files) archivedBlock(p *pack, h half, seq uint64, stub *table, known *block) (*block, error) {
	return f.fetchBlock(p, h, seq, stub, func(b *block, content []byte) error {
		if h == headers {
			return checkHeaders(p, stub, b, content)
		}
		return f.checkEnvelopes(p, b, known)
	})
}

// checkHeaders returns errMalformed unless a block of headers begins in the right place, and has the stub's digest.
func checkHeaders(p *pack, stub *table, b *block, content []byte) error {
	wantFrom := max(p.From, b.From-b.From%blockEntries)
	digest := blake3.Sum256(content)
	at := min(blockIndex(p.Range, b.From)*hashSize, len(stub.Digests))
	if b.From != wantFrom || !bytes.HasPrefix(stub.Digests[at:], digest[:]) {
		return errMalformed
	}
	return nil
}

// checkEnvelopes returns errMalformed unless the envelopes of a block are those that their headers name. known is a
// checked block of the pack's headers, or nil. It saves a download if large payloads have pushed it out of the cache.
func (f *Files) checkEnvelopes(p *pack, b, known *block) error {
	r := packReader{from: f.reader(), pack: p}
	r.recent[headers] = known
	for seq := b.From; seq < b.To; seq++ {
		header, err := r.part(seq, Header)
		if err != nil {
			return err
		}
		record := chain.Record{Sequence: seq, Header: header, Envelope: b.envelope(seq, Envelope), Beside: b.envelope(seq, Beside)}
		if !matches(record) {
			return errMalformed
		}
	}
	return nil
}

// matches reports whether the envelopes that a record has are those that its header names.
func matches(r chain.Record) bool {
	if r.Beside != nil {
		_, err := r.Check()
		return err == nil
	}
	h, err := chain.DecodeHeader(r.Header)
	return err == nil && (r.Envelope == nil || chain.EnvelopeHash(r.Envelope) == h.Envelope.Hash)
}

// expected returns an archived envelope if the stub has it, and nil if it doesn't.
func (r *packReader) expected(place Place, envelope []byte) ([]byte, error) {
	stub, err := r.from.files.table(r.pack, payloads)
	switch {
	case err != nil || !stub.has(r.pack.Range, place):
		return nil, err
	case envelope == nil:
		return nil, &ArchiveError{
			Sequence: place.Sequence,
			Object:   stub.Copy.Object(Envelope),
			Err:      ErrLacks,
			entries:  Range{place.Sequence, place.Sequence + 1},
		}
	}
	return envelope, nil
}

// Unchecked yields some entries of a pack in the archive, as they are. The caller must verify them. The
// records are valid until yield returns.
func (f *Files) Unchecked(c Copy, whole, entries Range, yield func(chain.Record) bool) error {
	return f.reader().Unchecked(c, whole, entries, yield)
}

// Unchecked is like Files.Unchecked.
func (r Reader) Unchecked(c Copy, whole, entries Range, yield func(chain.Record) bool) error {
	f := r.files
	p := f.uncheckedPack(c, whole)
	f.unchecked.Store(p)
	f.nextUnchecked.CompareAndSwap(p, nil)
	p.readTo.Store(entries.To)
	if entries.From < entries.To {
		r.planBoth(p, entries.From)
	}
	var blocks [halves]*block
	for seq := entries.From; seq < entries.To; seq++ {
		for h, b := range blocks {
			if b == nil || !b.contains(seq) {
				var err error
				fetch := func() (*block, error) { return f.fetchBlock(p, half(h), seq, p.unsaved, nil) }
				if blocks[h], err = r.await(p, half(h), seq, c, fetch); err != nil {
					return err
				}
			}
		}
		record := chain.Record{
			Sequence: seq,
			Header:   blocks[headers].header(seq),
			Envelope: blocks[payloads].envelope(seq, Envelope),
			Beside:   blocks[payloads].envelope(seq, Beside),
		}
		if !yield(record) {
			break
		}
	}
	return nil
}

// uncheckedPack returns a pack without a stub. It is a known one if possible, so that its cached blocks are used.
func (f *Files) uncheckedPack(c Copy, whole Range) *pack {
	for _, p := range [...]*pack{f.unchecked.Load(), f.nextUnchecked.Load()} {
		if p != nil && p.Range == whole && p.unsaved.Copy == c {
			return p
		}
	}
	return &pack{Range: whole, archived: true, unsaved: &table{Copy: c}}
}

// Stub describes what a pack in the archive must contain.
type Stub struct {
	// Last is the hash of the last header.
	Last chain.Hash

	files *Files
	pack  *pack
	cuts  uint64
}

// Expect returns the stub for a range, without the envelopes that are gone. Hold the range until the stub is
// saved: a redaction in the meantime would otherwise seem complete, although the stub expects its envelope.
func (f *Files) Expect(entries Range, name string, source Source) (*Stub, error) {
	f.writing.Lock()
	cuts := f.cuts
	f.writing.Unlock()
	old, err := f.stubOf(entries)
	if err != nil {
		return nil, err
	}
	// The source may read evicted entries, whose object has been replaced since its blocks were cached. The erasure that
	// has caused this call may be reading their headers for its report.
	f.downloads.dropBlocks(func(p *pack) bool { return p.archived && p.unsaved == nil && p.Overlaps(entries) })
	b := builder{
		Range:    entries,
		gone:     f.gone,
		losses:   f.losses(),
		expected: old,
		digests:  true,
		emit:     func(half, Range, []byte) error { return nil },
	}
	if err := b.run(source); err != nil {
		return nil, err
	}
	b.table.Copy.Name = name
	p := &pack{Range: entries, archived: true, unsaved: &b.table}
	return &Stub{Last: b.last, files: f, pack: p, cuts: cuts}, nil
}

// Save durably adds the stub, or replaces the one of its range. tags is as in Copy.
func (s *Stub) Save(tags string) error {
	f := s.files
	p := &pack{Range: s.pack.Range, archived: true}
	t := *s.pack.unsaved
	t.Copy.Tags = tags
	content, err := t.encode(p.From, headers)
	if err != nil {
		return err
	}
	path := f.path(p.file(headers))
	file, err := f.fs.Create(path+draftSuffix, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	if f.cuts != s.cuts {
		return ErrOvertaken
	}
	if err := f.fs.Rename(path+draftSuffix, path); err != nil {
		return err
	}
	err = errors.Join(f.readers.close(), f.syncDir())
	f.rearrange(func(l *layout) { l.stubs = withPack(l.stubs, p) })
	f.dropDownloads(p.Range)
	return err
}

// dropDownloads forgets what came from the archive for some entries, once their stub has changed. The blocks may have
// payloads that have since been erased, and would stay in memory until others needed their room.
func (f *Files) dropDownloads(entries Range) {
	f.downloads.drop(func(p *pack) bool { return p.archived && p.Overlaps(entries) })
}

// SetTags durably changes the tags in the stub of a range, unless it is missing or damaged.
func (f *Files) SetTags(entries Range, tags string) error {
	s, err := f.Recall(entries)
	if err != nil {
		return ignore(err, errNoStub)
	}
	return s.Save(tags)
}

// stubOf returns the table in the stub of a range, or nil if that is missing or damaged.
func (f *Files) stubOf(entries Range) (*table, error) {
	l, err := f.layout()
	if err != nil {
		return nil, err
	}
	i, found := slices.BinarySearchFunc(l.stubs, &pack{Range: entries}, byRange)
	if !found {
		return nil, nil
	}
	t, err := f.wholeTable(l.stubs[i], headers)
	if err != nil || t.damaged {
		return nil, err
	}
	return t, nil
}

// Stubs returns the archived packs that this node knows, in order.
func (f *Files) Stubs() (list []Segment, err error) {
	l, err := f.layout()
	if err != nil {
		return nil, err
	}
	for _, p := range l.stubs {
		list = append(list, Segment{p.Range, Archived, p})
	}
	return list, nil
}

// CopyOf returns what the stub of an archived segment says about its objects. A damaged stub says nothing.
func (f *Files) CopyOf(s Segment) (Copy, error) {
	t, err := f.table(s.pack, headers)
	if err != nil {
		return Copy{}, err
	}
	return t.Copy, nil
}

// Forget durably removes the stub of an archived segment. Entries that had no other copy are then missing.
func (f *Files) Forget(s Segment) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if !slices.Contains(f.current.Load().stubs, s.pack) {
		return nil
	}
	f.rearrange(func(l *layout) { l.stubs = without(l.stubs, func(p *pack) bool { return p == s.pack }) })
	f.dropDownloads(s.pack.Range)
	return f.remove(s.pack.files())
}

// Evict removes the files of a compressed segment. Its entries must be covered by stubs, and must not follow a
// plain segment, which would seem to extend over them.
func (f *Files) Evict(s Segment) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	next := *f.current.Load()
	if !slices.Contains(next.packs, s.pack) {
		return ErrOvertaken
	}
	next.packs = without(next.packs, func(p *pack) bool { return p == s.pack })
	if !next.archives(s.Range) {
		return ErrOvertaken
	}
	f.current.Store(&next)
	return f.remove(s.pack.files())
}

// archives reports whether reads of all entries of a range use the archive.
func (l *layout) archives(r Range) bool {
	for r.From < r.To {
		s := l.at(r.From)
		if s.Tier != Archived {
			return false
		}
		r.From = s.To
	}
	return true
}

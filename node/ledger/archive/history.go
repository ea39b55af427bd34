package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Chains returns the IDs of the chains that have objects in a bucket.
func Chains(ctx context.Context, b bucket.Bucket) (ids []string, _ error) {
	after := ""
	for {
		folder, found, err := nextFolder(ctx, b, after)
		if err != nil {
			return nil, err
		}
		if !found {
			return ids, nil
		}
		var id chain.ID
		if err := id.UnmarshalText([]byte(folder)); err == nil {
			ids = append(ids, folder)
		}
		after = folder + "0" // skip the rest of the folder: 0 follows the slash
	}
}

// nextFolder returns the first top-level folder that has an object after a name.
func nextFolder(ctx context.Context, b bucket.Bucket, after string) (folder string, found bool, _ error) {
	for object, err := range b.List(ctx, "", after) {
		if err != nil {
			return "", false, err
		}
		if folder, _, ok := strings.Cut(object.Name, "/"); ok {
			return folder, true, nil
		}
	}
	return "", false, nil
}

// History reads one history of a chain from its archive, without a node. After a rollback or a restore, an archive can
// have several, whose ranges overlap. Only the links between entries tell them apart.
type History struct {
	// Range has the entries that the archive reaches without a gap.
	segments.Range
	// Last names the history's last object.
	Last string
	// Unread is the number of later packs that weren't compared with it, since they lack an object or don't adjoin it.
	Unread int

	bucket      Bucket
	reader      *Reader
	files       *segments.Files
	checkpoints []Published
	// packs are all that have both objects. path has those of this history in order, each with the entries to take from it.
	packs []*Pack
	path  []piece
}

type piece struct {
	pack    *Pack
	entries segments.Range
}

// AmbiguousError means that the caller must choose a history, by one of these objects.
type AmbiguousError struct{ Last []string }

// Error implements error.
func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("the archive has %d histories, or parts with gaps between them, which end in: %s", len(e.Last), strings.Join(e.Last, ", "))
}

// OpenHistory finds the history that has an object, or the only one if object is "". Only the last part of the object's
// name counts. Unless limit is 0, it ignores later packs that begin at or after that entry. The caller must close the result.
func OpenHistory(ctx context.Context, b Bucket, object string, limit uint64) (*History, error) {
	listing, err := b.Read(ctx)
	if err != nil {
		return nil, err
	}
	h := &History{bucket: b, reader: NewReader(b.Bucket), checkpoints: listing.Checkpoints}
	h.files = segments.OpenWith(nil, "", h.reader, nil) // it has no local files
	context.AfterFunc(ctx, h.reader.Close)
	if err := h.choosePath(listing.Packs, object, limit); err != nil {
		h.Close()
		return nil, err
	}
	if limit == 0 {
		h.Unread = countUnread(listing.Packs, h.To)
	}
	return h, nil
}

// choosePath finds the packs of the history. object and limit are as for OpenHistory.
func (h *History) choosePath(listed []Pack, object string, limit uint64) error {
	name, _, _ := strings.Cut(path.Base(object), ".")
	var starts []*Pack
	for _, p := range listed {
		named := path.Base(p.Name) == name
		ignored := limit != 0 && p.From >= limit && !named
		if ignored || !p.hasBothObjects() {
			continue
		}
		h.packs = append(h.packs, &p)
		if named || object == "" {
			starts = append(starts, &p)
		}
	}
	last, err := h.ends(starts)
	switch {
	case err != nil:
		return err
	case len(last) == 0 && object != "":
		return fmt.Errorf("%v lacks %s.headers or %[2]s.payloads in %s/segments", h.bucket, name, h.bucket.ChainID)
	case len(last) == 0:
		return fmt.Errorf("%v has no entries of chain %s", h.bucket, h.bucket.ChainID)
	case len(last) > 1:
		ambiguous := new(AmbiguousError)
		for _, p := range last {
			ambiguous.Last = append(ambiguous.Last, path.Base(p.Object(segments.Envelope)))
		}
		slices.Sort(ambiguous.Last)
		return ambiguous
	}
	return h.traceBack(last[0])
}

// countUnread returns History.Unread for a history that ends at end.
func countUnread(listed []Pack, end uint64) (n int) {
	for _, p := range listed {
		compared := p.From <= end && p.hasBothObjects()
		if p.To > end && !compared {
			n++
		}
	}
	return n
}

// Close ends the requests in progress.
func (h *History) Close() {
	h.reader.Close()
	_ = h.files.Close() // nothing was written
}

// ends follows the links forwards from some packs, and returns the packs that no other continues.
func (h *History) ends(todo []*Pack) (last []*Pack, _ error) {
	seen := make(map[*Pack]bool)
	for len(todo) > 0 {
		p := todo[0]
		todo = todo[1:]
		if seen[p] {
			continue
		}
		seen[p] = true
		next, err := h.successors(p)
		if err != nil {
			return nil, err
		}
		if len(next) == 0 {
			last = append(last, p)
		}
		todo = append(todo, next...)
	}
	return last, nil
}

// successors returns the packs that continue a pack.
func (h *History) successors(p *Pack) (next []*Pack, _ error) {
	for _, q := range h.packs {
		extends := q.From <= p.To && p.To < q.To
		// Of two packs with the same end, the longer one stands for both.
		contains := q.To == p.To && q.From < p.From
		if !extends && !contains {
			continue
		}
		link, err := h.link(q, p.To)
		if err != nil {
			return nil, fmt.Errorf("%w; --to %d does without that object", err, q.From)
		}
		if link == endOf(p) {
			next = append(next, q)
		}
	}
	return next, nil
}

// traceBack follows the links backwards from the last pack, as far as the archive reaches.
func (h *History) traceBack(last *Pack) error {
	h.Range = last.Range
	h.Last = last.Object(segments.Envelope)
	h.path = []piece{{last, last.Range}}
	for h.From > 0 {
		p, err := h.predecessor(h.path[len(h.path)-1].pack)
		if err != nil {
			return err
		}
		if p == nil {
			break
		}
		h.path = append(h.path, piece{p, segments.Range{From: p.From, To: h.From}})
		h.From = p.From
	}
	slices.Reverse(h.path)
	return nil
}

// predecessor returns a pack with the entry to which a pack's first entry links, or nil.
func (h *History) predecessor(p *Pack) (*Pack, error) {
	want, err := h.link(p, p.From)
	if err != nil {
		return nil, err
	}
	for _, q := range h.packs {
		if q.From >= p.From || q.To < p.From {
			continue
		}
		link, err := h.link(q, p.From)
		if err != nil {
			return nil, err
		}
		if link == want {
			return q, nil
		}
	}
	return nil, nil
}

// endOf returns the part of a pack's name that comes from the hash of its last entry.
func endOf(p *Pack) string { return p.Name[strings.LastIndexByte(p.Name, '-')+1:] }

// link returns the hash of the entry before seq according to a pack, in the form of endOf. seq may be the pack's end.
func (h *History) link(p *Pack, seq uint64) (link string, _ error) {
	if seq == p.To {
		return endOf(p), nil
	}
	err := h.read(p, segments.Range{From: seq, To: seq + 1}, func(r chain.Record) error {
		header, err := chain.DecodeHeader(r.Header)
		link = fmt.Sprintf("%x", header.Previous[:8])
		return err
	})
	return link, err
}

func (h *History) read(p *Pack, entries segments.Range, each func(chain.Record) error) (failed error) {
	err := h.files.Unchecked(segments.Copy{Name: p.Name}, p.Range, entries, func(r chain.Record) bool {
		failed = each(r)
		return failed == nil
	})
	if e, ok := errors.AsType[*segments.ArchiveError](err); ok && errors.Is(e, segments.ErrChanged) { // there is no node
		return fmt.Errorf("%s is damaged at entry %d", e.Object, e.Sequence)
	}
	if err != nil {
		return err
	}
	return failed
}

// Each calls a function with the history's entries below to, in order, until it fails. The caller must verify them. A
// record is valid until the function returns.
func (h *History) Each(to uint64, each func(chain.Record) error) error {
	for _, p := range h.path {
		err := h.read(p.pack, segments.Range{From: p.entries.From, To: min(p.entries.To, to)}, func(r chain.Record) error {
			// No later entry vouches for the history's last one.
			if r.Sequence+1 == p.pack.To && h.bucket.Name(p.pack.Range, chain.HeaderHash(r.Header)) != p.pack.Name {
				return fmt.Errorf("entry %d doesn't match the name of %s", r.Sequence, p.pack.Object(segments.Header))
			}
			return each(r)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Publishes reports whether any history has published a checkpoint of a size.
func (h *History) Publishes(size uint64) bool {
	_, found := slices.BinarySearchFunc(h.checkpoints, size, func(p Published, size uint64) int { return cmp.Compare(p.Size, size) })
	return found
}

// Newest returns the newest published checkpoint that has one of some roots, by size, or nil. It checks no signature.
func (h *History) Newest(ctx context.Context, roots map[uint64]chain.Hash) (*checkpoint.Note, error) {
	for _, p := range slices.Backward(h.checkpoints) {
		root, ok := roots[p.Size]
		if !ok {
			continue
		}
		text, err := h.bucket.readSmall(ctx, h.bucket.checkpointName(p), checkpoint.MaxNote)
		if err != nil {
			return nil, err
		}
		if note, err := checkpoint.ParseNote(text); err == nil && note.Checkpoint.Root == root {
			return note, nil
		}
	}
	return nil, nil
}

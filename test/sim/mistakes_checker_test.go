package sim

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/zstd"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// This file is the checker of TestMistakes. It asks the archiver nothing. It finds the copies of a payload by searching the
// bytes on the real cluster's disks and in the archive, and it sees each upload and eviction as it happens. Backups,
// snapshots, clones and old versions of objects count as no copies. Unless a comment says otherwise, callers hold world.mu.

// These are the limits of what a node can know. The checker excuses nothing else.
const (
	// moment is the time between a node's last look at the archive, its chain or its peers, and the step that relies on it.
	moment = time.Second
	// readBackWithin is how recently a node must have read an object if it evicts that object's entries.
	readBackWithin = 15 * time.Second
)

// payload is the payload of an acknowledged event.
type payload struct {
	chain.Erasable
	id int
	// wanted is set while a node must not lose it: the real cluster has acknowledged it, and hasn't been asked to erase it.
	wanted bool
	// erased is when the real cluster erased it.
	erased time.Time
	// vanished is when the archive last lost its copy.
	vanished time.Time
}

func (p *payload) String() string { return fmt.Sprintf("payload %d (entry %d)", p.id, p.Sequence) }

// payloadSet has the IDs of payloads.
type payloadSet map[int]bool

func payloadText(id int) []byte { return fmt.Appendf(nil, `{"text":"<payload %d>"}`, id) }

var payloadPattern = regexp.MustCompile(`<payload (\d+)>`)

func payloadsIn(b []byte) payloadSet {
	found := payloadSet{}
	for _, match := range payloadPattern.FindAllSubmatch(b, -1) {
		id, _ := strconv.Atoi(string(match[1]))
		found[id] = true
	}
	return found
}

var unpacker, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // the options are valid

// unpack returns the content of a compressed segment's blocks. node/ledger/segments/block.go draws their layout.
func unpack(b []byte) (content []byte) {
	const head, sum = 6, 4
	for b = b[:len(b)-8-int(binary.LittleEndian.Uint32(b[len(b)-8:]))]; len(b) > 0; {
		end := head + binary.LittleEndian.Uint32(b[2:])
		var err error
		content, err = unpacker.DecodeAll(b[head:end], content)
		must(err)
		b = b[end+sum:]
	}
	return content
}

// payloadsInFile returns the payloads in a plain or compressed segment. It ignores other files.
func payloadsInFile(disk vfs.FS, name string) (payloadSet, error) {
	base, compressed := strings.CutSuffix(name, ".payloads")
	if !compressed && !strings.HasSuffix(name, ".data") {
		return nil, nil
	}
	f, err := disk.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() // nothing was written
	b, err := io.ReadAll(f)
	if err == nil && compressed {
		if _, err := disk.Stat(base + ".headers"); err != nil {
			return nil, nil // half of a segment is no copy
		}
		b = unpack(b)
	}
	return payloadsIn(b), err
}

// onDisks returns the payloads that the real cluster's disks have, whether or not their nodes run.
func (w *world) onDisks() payloadSet {
	found := payloadSet{}
	for _, m := range w.real.all() {
		m.mu.Lock()
		disk := m.disk.files
		m.mu.Unlock()
		// A node may move or replace files meanwhile. The search ends once it has seen the same names twice.
		for names, before := entryFiles(disk, m.c.dir), []string(nil); !slices.Equal(names, before); names, before = entryFiles(disk, m.c.dir), names {
			for _, name := range names {
				payloads, _ := payloadsInFile(disk, name)
				for id := range payloads {
					found[id] = true
				}
			}
		}
	}
	return found
}

// entryFiles returns the paths of the segments' files on a machine's disk.
func entryFiles(disk vfs.FS, root string) (paths []string) {
	lives, _ := disk.List(root) // a new disk has none
	for _, life := range lives {
		dir := path.Join(root, life, "ledger", "entries")
		names, _ := disk.List(dir) // only one life has the ledger
		for _, name := range names {
			paths = append(paths, path.Join(dir, name))
		}
	}
	slices.Sort(paths)
	return paths
}

// entriesOf returns the entries of an object. ok is false unless it belongs to a segment.
func entriesOf(o *object) (entries segments.Range, ok bool) {
	name := path.Base(o.name)
	return segments.ParseRange(name[:max(0, strings.LastIndexByte(name, '-'))])
}

// shared returns the number of entries that two histories have in common.
func shared(a, b *branch) uint64 {
	switch {
	case a == b:
		return math.MaxUint64
	case a.number < b.number:
		a, b = b, a
	}
	return min(a.fork, shared(a.parent, b))
}

// foreign reports whether an object is a segment or a checkpoint with entries that a history lacks.
func (b *branch) foreign(o *object) bool {
	entries, _ := entriesOf(o)
	return o.by != nil && max(entries.To, o.tree) > shared(o.by, b)
}

// warning returns an object that tells a history that another one uses the archive, or "".
func (w *world) warning(b *branch) string {
	for name, o := range w.objects {
		if time.Since(o.written) > moment && o.tree > 0 && b.foreign(o) {
			return name
		}
	}
	return ""
}

// archivedWith returns the objects that were written with a payload.
func (w *world) archivedWith(p *payload) (list []*object) {
	for _, o := range w.objects {
		if o.payloads[p.id] {
			list = append(list, o)
		}
	}
	return list
}

// headersOf returns the object with the headers for an object with payloads, or nil.
func (w *world) headersOf(o *object) *object {
	return w.objects[strings.TrimSuffix(o.name, ".payloads")+".headers"]
}

// checkUpload is called before o replaces old, which may be nil.
func (w *world) checkUpload(l *life, old, o *object) {
	b := o.by
	w.noteSweeps()
	who := fmt.Sprintf("%s of %s", l.m.name, b.name)
	for _, p := range w.payloads {
		switch had := old != nil && old.payloads[p.id]; {
		case had && !o.payloads[p.id] && old.intact():
			p.vanished = time.Now()
			w.checkRemoval(who, b, p, old)
		case !had && o.payloads[p.id] && len(w.archivedWith(p)) == 0:
			w.checkAddition(who, b, p, old)
		}
	}
}

// checkRemoval judges an upload that takes a payload out of an object.
func (w *world) checkRemoval(who string, b *branch, p *payload, old *object) {
	elsewhere := slices.ContainsFunc(w.archivedWith(p), func(o *object) bool { return o != old && o.intact() })
	if !p.wanted || elsewhere || w.onDisks()[p.id] {
		return
	}
	if _, asked := b.erased[p]; !asked {
		w.blame("%s removed the last copy of %v from %s, although no history has erased it", who, p, old.name)
	} else if warning := w.warning(b); warning != "" {
		w.blame("%s removed the last copy of %v from %s, although %s is not in its chain", who, p, old.name, warning)
	} else {
		w.excuse(unpublishedLoss, who, p)
	}
}

// checkAddition judges an upload that brings a payload into the archive.
func (w *world) checkAddition(who string, b *branch, p *payload, old *object) {
	if p.erased.IsZero() || time.Since(p.erased) <= moment {
		return
	}
	switch own, warning := b.erased[p], w.warning(b); {
	case !own.IsZero() && time.Since(own) > moment:
		w.blame("%s uploaded %v, which its own chain has erased", who, p)
	case !own.IsZero():
	case warning != "":
		w.blame("%s uploaded the erased %v, although %s is not in its chain", who, p, warning)
	case old.intact():
		w.blame("%s put the erased %v back into %s, which was intact", who, p, old.name)
	case b.took:
		w.excuse(earlyTake, who, p)
	default:
		w.excuse(unpublishedReturn, who, p)
	}
}

// watchedDisk shows the checker each compressed segment that a node removes.
type watchedDisk struct {
	vfs.FS
	w *world
	b *branch
	l *life
}

// Remove implements vfs.FS. Its caller doesn't hold world.mu.
func (d watchedDisk) Remove(name string) error {
	base, suffix, _ := strings.Cut(path.Base(name), ".")
	if suffix != "headers" && suffix != "payloads" {
		return d.FS.Remove(name)
	}
	w := d.w
	w.mu.Lock()
	defer w.mu.Unlock()
	had, _ := payloadsInFile(d.FS, path.Join(path.Dir(name), base+".payloads")) // nil once the first of its two files has gone
	if err := d.FS.Remove(name); err != nil || had == nil || d.b != w.real || !d.l.alive() {
		return err
	}
	w.reach(evicted)
	say("%s of %s evicts %s", d.l.m.name, d.b.name, base)
	if w.emptyAtEviction {
		w.emptyAtEviction = false
		w.removeObjects()
	}
	w.noteSweeps()
	left := w.onDisks()
	for _, p := range w.payloads {
		if _, asked := d.b.erased[p]; had[p.id] && p.wanted && !asked && !left[p.id] {
			w.checkEviction(d.l, p)
		}
	}
	return nil
}

// checkEviction judges the eviction of the last copy of a payload on the real cluster's disks.
func (w *world) checkEviction(l *life, p *payload) {
	who := fmt.Sprintf("%s of %s", l.m.name, w.real.name)
	// trusted reports whether the node has good reason to believe that an object is right.
	trusted := func(o *object) bool {
		if o == nil || o.intact() {
			return o != nil
		}
		return time.Since(o.read[l]) <= readBackWithin && (o.met.IsZero() || time.Since(o.met) <= moment)
	}
	unnoticed, why := false, "the archive lacks it"
	for _, o := range w.archivedWith(p) {
		headers := w.headersOf(o)
		if o.intact() && headers.intact() {
			return
		}
		unnoticed, why = unnoticed || trusted(o) && trusted(headers), "its objects are damaged or incomplete"
	}
	switch {
	case unnoticed:
		w.excuse(unmetDamage, who, p)
	case time.Since(p.vanished) <= moment:
		w.excuse(lastMoment, who, p)
	default:
		w.blame("%s evicted the last copy of %v, although %s", who, p, why)
	}
}

// noteMet records that a node of the real cluster has come across an object's damage.
func (w *world) noteMet(o *object) {
	w.reach(damageMet)
	if o.met.IsZero() {
		o.met = time.Now()
	}
}

// noteFailedRead calls noteMet if a client's read has failed because of a damaged object.
func (w *world) noteFailedRead(err error) {
	for name, o := range w.objects {
		if err != nil && !o.intact() && strings.Contains(err.Error(), name+": "+segments.ErrChanged.Error()) {
			w.noteMet(o)
		}
	}
}

// noteErased records that a history has erased a payload at a time. The zero time means that it was asked to, and may have.
func (w *world) noteErased(b *branch, p *payload, at time.Time) {
	b.erased[p] = at
	// A cluster that went back in time has no right to erase what a later hold covers, until the operator accepts its history.
	if b != w.real || b.lostHolds[p.Source] {
		return
	}
	p.wanted = false
	if p.erased.IsZero() {
		p.erased = at
	}
}

// noteSweeps finds the payloads that have expired, by the sweeps in the running nodes' chains.
func (w *world) noteSweeps() {
	for _, b := range w.branches {
		for _, l := range b.running() {
			expiry := l.node.View().Expiry()
			for _, p := range b.payloads {
				if !b.erased[p].IsZero() || !expiry.Covers(p.Erasable) {
					continue
				}
				if b.holds[p.Source].certain {
					w.blame("%s let %v expire under a hold", b.name, p)
				}
				w.noteErased(b, p, time.Now())
				w.reachErasure(b, p, expired, cloneExpired)
			}
		}
	}
}

// reachErasure counts an erasure as one of two situations, for the real cluster and for a clone.
func (w *world) reachErasure(b *branch, p *payload, real, clone situation) {
	switch {
	case b == w.real:
		w.reach(real)
	case p.wanted:
		w.reach(clone)
		if w.real.holds[p.Source].certain && w.warning(b) != "" && !w.onDisks()[p.id] {
			w.reach(cloneErasedHeld)
		}
	}
}

// checkNoneErased returns a description of an erased payload that is still on a disk or in the archive, or "".
func (w *world) checkNoneErased() string {
	local := w.onDisks()
	for _, p := range w.payloads {
		if p.erased.IsZero() || p.erased.After(w.mending) {
			continue
		}
		if local[p.id] {
			return fmt.Sprintf("a disk has the erased %v", p)
		}
		for _, o := range w.objects {
			if o.payloads[p.id] || slices.ContainsFunc(o.older, func(s payloadSet) bool { return s[p.id] }) {
				return fmt.Sprintf("%s, or an old version of it, has the erased %v", o.name, p)
			}
		}
	}
	return ""
}

// checkArchived returns a description of a payload that the archive has lost without a record of that, or "".
func (w *world) checkArchived() string {
	for _, p := range w.real.payloads {
		_, lost := w.real.losses.Of(p.Sequence, false)
		if p.wanted && !lost && !p.vanished.IsZero() && len(w.archivedWith(p)) == 0 {
			return fmt.Sprintf("the archive has lost %v", p)
		}
	}
	return ""
}

package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
)

// The name index has the hashes of the subjects and actors that are in envelopes. A hash confirms a guess, so it must be erased
// with its envelope. Pebble keeps deleted rows in its files for an unknown time. So these hashes never enter the database:
//
//	names_rows.go     derives a section's hashes
//	names_file.go     stores 64 sections in one file, a volume
//	names_gone.go     says which of those names are gone
//	names_purge.go    writes volumes without them
//	names_check.go    compares volumes with the entries
//	search_names.go   searches them
//
// The database only says which sections have erasable names, and which of their entries are redacted. Other sections cost
// nothing. Any section may be missing from its volume. Searches then read its envelopes, until the backfill has added it.

const (
	redactedNamePrefix = table + "\xfa"
	namedSectionPrefix = table + "\xfb"
)

func redactedNameKey(seq uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(redactedNamePrefix), seq)
}

func namedSectionKey(section uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(namedSectionPrefix), section)
}

// nameIndex is the state of the name index.
type nameIndex struct {
	// volumes is nil in a ledger without erasable names. Its slices and their elements don't change.
	volumes atomic.Pointer[[]*nameVolume]
	// mu serialises changes of volumes.
	mu sync.Mutex
	// seed is for the checksums of volumes. It is set before volumes is.
	seed uint32
}

// nameVolume is what the index knows of a volume.
type nameVolume struct {
	// named has the sections that may have erasable names, and saved those that are in the file.
	named, saved sectionSet
	// damaged is set from when a read of the file has failed until the purge has removed it.
	damaged bool
	// unfinished is set from when a write begins until one has succeeded. A temporary file may have hashes meanwhile.
	unfinished bool
	sections   [volumeSections]nameSection
}

// nameSection is what the index knows of a section's erasable names.
type nameSection struct {
	// unsaved has its hashes while they are only in memory. It takes precedence over the file.
	unsaved *nameRows
	// loss is what lossMark returned before the hashes were read.
	loss string
	// redactions rises with each of its redactions. purged says which erasures its hashes reflect.
	redactions uint64
	purged     erasureMark
}

// erasureMark changes whenever more of a section's names may be gone. The zero value says that none are.
type erasureMark struct {
	redactions uint64
	expiry     *chain.Expiry
}

var noNames = new(nameVolume)

func (v *nameVolume) section(section uint64) *nameSection { return &v.sections[section%volumeSections] }

func (x *nameIndex) all() []*nameVolume {
	if list := x.volumes.Load(); list != nil {
		return *list
	}
	return nil
}

// volume never returns nil.
func (x *nameIndex) volume(number uint64) *nameVolume {
	if list := x.all(); number < uint64(len(list)) {
		return list[number]
	}
	return noNames
}

// named reports whether a section may have erasable names.
func (x *nameIndex) named(section uint64) bool {
	return x.volume(section / volumeSections).named.has(section)
}

// update replaces a volume's state with a changed copy.
func (x *nameIndex) update(number uint64, change func(*nameVolume)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	list := slices.Clone(x.all())
	for uint64(len(list)) <= number {
		list = append(list, noNames)
	}
	list[number] = new(*list[number])
	change(list[number])
	x.volumes.Store(&list)
}

// lacksNames reports whether a complete section is missing from the name index.
func (x *Index) lacksNames(section uint64) bool {
	v := x.names.volume(section / volumeSections)
	if !v.named.has(section) {
		return false
	}
	state := v.section(section)
	present := state.unsaved != nil || v.saved.has(section)
	return !present || state.loss != x.lossMark(section)
}

// SetRow adds a row to the writer's batch.
type SetRow func(key, value []byte)

// MarkNames adds a row to a batch for each section that gets its first erasable name. The row stays if staged entries
// are dropped, which does no harm.
func (x *Index) MarkNames(set SetRow, entries []chain.Sealing) {
	for i := range entries {
		section := entries[i].Sequence / SectionSize
		if !x.names.named(section) && entries[i].HasNames() {
			set(namedSectionKey(section), nil)
			x.names.update(section/volumeSections, func(v *nameVolume) { v.named.add(section) })
		}
	}
}

// MarkUnread is like MarkNames, for sections with envelopes that a rebuild couldn't read. A repair may bring their names
// back. It adds no rows if the chain has no erasable names.
func (x *Index) MarkUnread(set SetRow, sections iter.Seq[uint64]) {
	if x.names.all() == nil {
		return
	}
	for section := range sections {
		set(namedSectionKey(section), nil)
	}
}

// Redactions has the sections that a batch's redactions concern, by volume.
type Redactions map[uint64]sectionSet

// MarkRedactions adds a row to a batch for each redaction that concerns the name index, and returns their sections by
// volume. The rows stay for good. So hashes that were read before a redaction can't bring its names back.
func (x *Index) MarkRedactions(set SetRow, redacted erasuretracker.Set) (volumes Redactions) {
	for p := range redacted {
		section := p.Sequence / SectionSize
		if !x.names.named(section) {
			continue
		}
		set(redactedNameKey(p.Sequence), nil)
		if volumes == nil {
			volumes = make(Redactions)
		}
		sections := volumes[section/volumeSections]
		sections.add(section)
		volumes[section/volumeSections] = sections
	}
	return volumes
}

// ApplyRedactions tells searches and the purge about the rows of MarkRedactions, once their batch is applied.
func (x *Index) ApplyRedactions(volumes Redactions) {
	for volume, sections := range volumes {
		x.names.update(volume, func(v *nameVolume) { v.noteRedactions(sections) })
		x.erasures.RecheckNames()
	}
}

func (v *nameVolume) noteRedactions(sections sectionSet) {
	for i := range v.sections {
		if sections.has(uint64(i)) {
			v.sections[i].redactions++
		}
	}
}

// addNames adds a complete section to the name index. The purge saves it later. loss is as in nameSection.
func (x *Index) addNames(section uint64, cells *nameCells, loss string) {
	if !x.names.named(section) {
		return
	}
	rows := cells.rows()
	x.names.update(section/volumeSections, func(v *nameVolume) {
		state := v.section(section)
		state.unsaved = rows
		state.loss = loss
		state.purged = erasureMark{}
	})
}

// backfillNames reads a complete section, and adds it to the name index.
func (r Reader) backfillNames(section uint64) error {
	loss := r.index.lossMark(section)
	cells, err := r.readNames(sectionSpan(section))
	if err == nil {
		r.index.addNames(section, &cells, loss)
	}
	return err
}

// LoadNames reads which sections have erasable names. Call it first, also for a new database. seed is for the checksums
// of volumes. It must be constant for a database, and differ between databases.
func (x *Index) LoadNames(seed uint32) error {
	x.names.seed = seed
	// Staged entries can be far beyond the head, but not this far.
	const maxSections = 1 << 28
	volumes := make(map[uint64]sectionSet)
	err := x.eachWithPrefix(namedSectionPrefix, func(key, _ []byte) error {
		if len(key) != len(namedSectionKey(0)) || seqOf(key) > maxSections {
			return x.corrupt("database", nil, "row %q is malformed", key)
		}
		sections := volumes[seqOf(key)/volumeSections]
		sections.add(seqOf(key))
		volumes[seqOf(key)/volumeSections] = sections
		return nil
	})
	for volume, sections := range volumes {
		x.names.update(volume, func(v *nameVolume) {
			v.named = sections
			v.noteRedactions(sections) // the previous run may have left some unfinished
		})
	}
	return wrap("load the name index", err)
}

// LoadVolumes reads which sections the volumes have. It removes the files that are unfinished or damaged, since no erasure
// would reach them.
func (x *Index) LoadVolumes() error { return wrap("load the files of the name index", x.loadVolumes()) }

func (x *Index) loadVolumes() error {
	files, err := x.fs.List(x.dir)
	if err != nil {
		return err
	}
	for _, name := range files {
		if !strings.HasPrefix(name, volumePrefix) {
			continue
		}
		err := x.loadVolume(name)
		if errors.Is(err, errVolumeDamaged) {
			x.log.Warn("removing an unfinished or damaged file of the search index", "file", name)
			err = x.fs.Remove(x.fs.PathJoin(x.dir, name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (x *Index) loadVolume(name string) error {
	var volume uint64
	if _, err := fmt.Sscanf(name, volumePrefix+"%d", &volume); err != nil || name != volumeName(volume) {
		return errVolumeDamaged
	}
	return x.withVolume(volume, func(file *volumeFile) error {
		saved := file.sections()
		end := volume*volumeSections + uint64(bits.Len64(uint64(saved)))
		if end > x.store.Size()/SectionSize { // the database has lost its end
			return errVolumeDamaged
		}
		x.names.update(volume, func(v *nameVolume) { v.saved = saved })
		return nil
	})
}

// noteDamagedVolume makes the purge remove a volume's file.
func (x *Index) noteDamagedVolume(volume uint64) {
	x.names.update(volume, func(v *nameVolume) { v.damaged = true })
	x.erasures.RecheckNames()
}

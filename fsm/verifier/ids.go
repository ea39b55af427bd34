package verifier

import (
	"bufio"
	"cmp"
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"math/bits"
	"slices"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/outfile"
)

// ErrTemporary means that a temporary file for a long chain can't be written or read. It says
// nothing about the chain. Free some space, or use another temporary directory.
var ErrTemporary = errors.New("use a temporary file for a long chain")

// idsInMemory is the number of used ids to sort in memory. They take 24 MB, unless there are only fewIDs.
const (
	idsInMemory = 1 << 20
	fewIDs      = 1 << 14
)

// usedIDs finds ids that two entries of a chain use, in bounded memory. It sorts the ids by their
// hash. If there are many, it writes sorted runs to a temporary file, and merges them at the end.
// Each id takes 24 bytes.
type usedIDs struct {
	run     []usedID
	most    int // the size of a run
	seeds   [2]maphash.Seed
	file    *outfile.ScratchFile
	written []int64 // where each run ends in the file
}

// usedID is the hash of an id, with its entry. The hash has random seeds, so nobody can construct a
// chain with collisions.
type usedID struct {
	hash [2]uint64
	seq  uint64
}

const usedIDSize = 24

func compareIDs(a, b usedID) int {
	if a.hash[0] != b.hash[0] {
		return cmp.Compare(a.hash[0], b.hash[0])
	}
	return cmp.Or(cmp.Compare(a.hash[1], b.hash[1]), cmp.Compare(a.seq, b.seq))
}

// sortIDs first moves the ids into groups by their first bits, which are random. That saves most comparisons.
func sortIDs(ids []usedID) {
	width := bits.Len(uint(len(ids) / 32))
	group := func(i int) uint64 { return ids[i].hash[0] >> (64 - width) }
	// Count the ids of each group, and sum the counts up to where each group begins.
	begins := make([]int, 1<<width+1)
	for i := range ids {
		begins[group(i)+1]++
	}
	for g := 1; g < len(begins); g++ {
		begins[g] += begins[g-1]
	}
	// Swap each id to the next free place of its group. A group is sorted once it is full.
	next := slices.Clone(begins)
	for g, end := range begins[1:] {
		for i := next[g]; i < end; i = next[g] {
			place := &next[group(i)]
			ids[i], ids[*place] = ids[*place], ids[i]
			*place++
		}
		slices.SortFunc(ids[begins[g]:end], compareIDs)
	}
}

func newUsedIDs(most int) *usedIDs {
	return &usedIDs{most: most, seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
}

// add records that an entry uses an id.
func (u *usedIDs) add(use fsm.Use, seq uint64) error {
	if len(u.run) == fewIDs {
		u.run = slices.Grow(u.run, u.most-fewIDs) // at once, instead of in many copies
	}
	hash := [2]uint64{maphash.Comparable(u.seeds[0], use), maphash.Comparable(u.seeds[1], use)}
	u.run = append(u.run, usedID{hash: hash, seq: seq})
	if len(u.run) < u.most {
		return nil
	}
	return u.flush()
}

// note records the results of fsm.UsesOf for an entry.
func (u *usedIDs) note(own, about fsm.Use, seq uint64) error {
	if err := u.add(own, seq); err != nil || about == own {
		return err
	}
	return u.add(about, seq)
}

// flush writes a sorted run.
func (u *usedIDs) flush() (err error) {
	if u.file == nil {
		if u.file, err = outfile.Scratch(""); err != nil {
			return fmt.Errorf("%w: %w", ErrTemporary, err)
		}
	}
	sortIDs(u.run)
	w := bufio.NewWriterSize(u.file, 1<<16)
	var b [usedIDSize]byte
	for _, id := range u.run {
		binary.LittleEndian.PutUint64(b[:], id.hash[0])
		binary.LittleEndian.PutUint64(b[8:], id.hash[1])
		binary.LittleEndian.PutUint64(b[16:], id.seq)
		w.Write(b[:])
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("%w: %w", ErrTemporary, err)
	}
	end := int64(len(u.run)) * usedIDSize
	if n := len(u.written); n > 0 {
		end += u.written[n-1]
	}
	u.written = append(u.written, end)
	u.run = u.run[:0]
	return nil
}

// runs returns readers of the sorted runs.
func (u *usedIDs) runs() []*idRun {
	sortIDs(u.run)
	list := []*idRun{{rest: u.run}}
	begin := int64(0)
	size := min(1<<16, max(4096, (64<<20)/(len(u.written)+1)))
	for _, end := range u.written {
		list = append(list, &idRun{file: bufio.NewReaderSize(io.NewSectionReader(u.file, begin, end-begin), size)})
		begin = end
	}
	return list
}

// idRun reads one sorted run, from memory or the file.
type idRun struct {
	next usedID
	rest []usedID
	file *bufio.Reader
	buf  [usedIDSize]byte
}

// read moves on to the next id. At the end it returns io.EOF.
func (r *idRun) read() error {
	if r.file == nil {
		if len(r.rest) == 0 {
			return io.EOF
		}
		r.next = r.rest[0]
		r.rest = r.rest[1:]
		return nil
	}
	b := &r.buf
	if _, err := io.ReadFull(r.file, b[:]); err != nil {
		return err
	}
	r.next = usedID{[2]uint64{binary.LittleEndian.Uint64(b[:]), binary.LittleEndian.Uint64(b[8:])}, binary.LittleEndian.Uint64(b[16:])}
	return nil
}

// idRuns implements heap.Interface. The run with the least id is first.
type idRuns []*idRun

func (h idRuns) Len() int           { return len(h) }
func (h idRuns) Less(i, j int) bool { return compareIDs(h[i].next, h[j].next) < 0 }
func (h idRuns) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *idRuns) Push(r any)        { *h = append(*h, r.(*idRun)) }

func (h *idRuns) Pop() (last any) {
	last = (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// twice calls found with each entry that uses an id again, and the first entry that used it.
func (u *usedIDs) twice(found func(first, again uint64)) error {
	var runs idRuns
	for _, r := range u.runs() {
		if err := r.read(); err == nil {
			heap.Push(&runs, r)
		} else if !errors.Is(err, io.EOF) {
			return fmt.Errorf("%w: %w", ErrTemporary, err)
		}
	}

	var first usedID
	for began := false; len(runs) > 0; began = true {
		id := runs[0].next
		if began && id.hash == first.hash {
			found(first.seq, id.seq)
		} else {
			first = id
		}
		if err := runs[0].read(); errors.Is(err, io.EOF) {
			heap.Pop(&runs)
			continue
		} else if err != nil {
			return fmt.Errorf("%w: %w", ErrTemporary, err)
		}
		heap.Fix(&runs, 0)
	}
	return nil
}

// close frees the file.
func (u *usedIDs) close() {
	if u.file != nil {
		_ = u.file.Close()
	}
}

// Package seqlist writes and reads the lists of sequences in chain.erase and chain.hold entries (docs/FORMAT.md, Erasures).
//
// A list has steps, separated by commas. Each step is the distance from the previous sequence, or from 0. "D*N" stands
// for N steps of D. So "40,1*2,10" is 40, 41, 42 and 52.
package seqlist

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// MaxLen is the largest number of sequences in a list.
const MaxLen = 2_000_000

// List is an ascending list of sequences. It is immutable, and its zero value is empty.
type List struct {
	runs []run
	len  int
}

// run is count sequences, step apart, that end with last.
type run struct {
	last, step uint64
	count      int
}

// Format returns the text of sequences, which must be ascending and distinct.
func Format(seqs []uint64) string {
	var b []byte
	var previous uint64
	for len(seqs) > 0 {
		step := seqs[0] - previous
		n := 1
		for n < len(seqs) && seqs[n]-seqs[n-1] == step {
			n++
		}
		b = append(b, ',')
		b = strconv.AppendUint(b, step, 10)
		if n > 1 {
			b = append(b, '*')
			b = strconv.AppendInt(b, int64(n), 10)
		}
		previous = seqs[n-1]
		seqs = seqs[n:]
	}
	return strings.TrimPrefix(string(b), ",")
}

// Parse reads a list whose sequences must all be less than below.
func Parse(text string, below uint64) (l List, _ error) {
	if text == "" {
		return l, nil
	}
	var last uint64
	for item := range strings.SplitSeq(text, ",") {
		step, count, ok := parseItem(item)
		duplicate := step == 0 && (l.len > 0 || count > 1) // only the first step may be 0, for sequence 0
		switch {
		case !ok || duplicate:
			return List{}, fmt.Errorf("bad step %.40q", item)
		case count > uint64(MaxLen-l.len):
			return List{}, fmt.Errorf("more than %d sequences", MaxLen)
		case below == 0 || step > (below-1-last)/count:
			return List{}, fmt.Errorf("step %q reaches entry %d or a later one", item, below)
		}
		last += step * count
		l.runs = append(l.runs, run{last: last, step: step, count: int(count)})
		l.len += int(count)
	}
	return l, nil
}

// parseItem reads "D" or "D*N". N must not be 0.
func parseItem(item string) (step, count uint64, ok bool) {
	distance, times, repeated := strings.Cut(item, "*")
	step, err := strconv.ParseUint(distance, 10, 63)
	if err != nil {
		return 0, 0, false
	}
	if !repeated {
		return step, 1, true
	}
	count, err = strconv.ParseUint(times, 10, 63)
	return step, count, err == nil && count > 0
}

// Len returns the number of sequences.
func (l List) Len() int { return l.len }

// Has reports whether the list has a sequence.
func (l List) Has(seq uint64) bool {
	i, found := slices.BinarySearchFunc(l.runs, seq, func(r run, seq uint64) int { return cmp.Compare(r.last, seq) })
	if found || i == len(l.runs) {
		return found
	}
	r := l.runs[i] // its step isn't 0, since it ends after seq
	distance := r.last - seq
	return distance%r.step == 0 && distance/r.step < uint64(r.count)
}

// All yields the sequences in order.
func (l List) All() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, r := range l.runs {
			for left := r.count - 1; left >= 0; left-- {
				if !yield(r.last - uint64(left)*r.step) {
					return
				}
			}
		}
	}
}

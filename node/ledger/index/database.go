package index

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// This file reads rows and their keys.

// get returns a copy of a row.
func (x *Index) get(key []byte) ([]byte, bool, error) {
	row, closer, err := x.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	out := append(make([]byte, 0, len(row)), row...)
	return out, true, closer.Close()
}

// eachWithPrefix passes some rows to a function, in order, until that fails.
func (x *Index) eachWithPrefix(prefix string, use func(key, value []byte) error) error {
	iter, err := x.db.NewIter(&pebble.IterOptions{LowerBound: []byte(prefix), UpperBound: keyAfter([]byte(prefix))})
	if err != nil {
		return err
	}
	for ok := iter.First(); ok && err == nil; ok = iter.Next() {
		var value []byte
		if value, err = iter.ValueAndErr(); err == nil {
			err = use(iter.Key(), value)
		}
	}
	return errors.Join(err, iter.Close())
}

// lastKey returns a copy of the last key in [lower, upper), or nil if there is none.
func (x *Index) lastKey(lower, upper []byte) (key []byte, err error) {
	iter, err := x.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()
	if iter.Last() {
		key = slices.Clone(iter.Key())
	}
	return key, iter.Error()
}

// keyAfter returns the first key after all keys that start with prefix. It overwrites prefix. Such
// a key always exists, since every prefix here begins with a table's letter, which is below 0xff.
func keyAfter(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			prefix[i]++
			return prefix[:i+1]
		}
	}
	return nil
}

// seqOf returns the sequence at the end of a key.
func seqOf(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

// takeUvarint takes a number off the front of b. It must be in its shortest form.
func takeUvarint(b []byte) (v uint64, rest []byte, ok bool) {
	v, n := binary.Uvarint(b)
	if n <= 0 || n > 1 && b[n-1] == 0 {
		return 0, nil, false
	}
	return v, b[n:], true
}

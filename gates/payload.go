package gates

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
)

// number reads an integer, which is required.
func (r *memberReader) number(name string) uint64 {
	n, err := strconv.ParseUint(string(r.members[name]), 10, 63)
	r.fail(name, err)
	return n
}

// time reads a number of nanoseconds. It returns 0 if there is none.
func (r *memberReader) time(name string) int64 {
	value, ok := r.members[name]
	if !ok {
		return 0
	}
	// ParseUint is strict enough: JSON has no sign but "-", and no base but ten.
	n, err := strconv.ParseUint(string(value), 10, 63)
	r.fail(name, err)
	return int64(n)
}

// hex reads bytes in lower-case hexadecimal. It returns none if the member is absent.
func (r *memberReader) hex(name string) []byte {
	text := r.text(name)
	b, err := hex.DecodeString(text)
	if err == nil && hex.EncodeToString(b) != text {
		err = errors.New("not in lower case")
	}
	r.fail(name, err)
	return b
}

func (r *memberReader) bytes32(name string) (v [32]byte) {
	b := r.hex(name)
	if len(b) != len(v) {
		r.fail(name, fmt.Errorf("%d bytes, want %d", len(b), len(v)))
	}
	copy(v[:], b)
	return v
}

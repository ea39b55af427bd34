package fsm

import (
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/exonode/exonode/catalog"
)

// members reads the members of a JSON payload. Missing texts are "". It keeps the first error.
type members struct {
	m   map[string][]byte
	err error
}

func readMembers(payload []byte) (*members, error) {
	m, err := catalog.ReadObject(payload)
	if err != nil {
		return nil, err
	}
	return &members{m: m}, nil
}

func (m *members) result() error { return m.err }

func (m *members) fail(name string, err error) {
	if m.err == nil && err != nil {
		m.err = fmt.Errorf("%s: %w", name, err)
	}
}

func (m *members) text(name string) string {
	raw, ok := m.m[name]
	if !ok {
		return ""
	}
	s, err := catalog.ReadString(raw)
	m.fail(name, err)
	return s
}

func (m *members) uint(name string) uint64 {
	raw, ok := m.m[name]
	if !ok {
		m.fail(name, errors.New("is missing"))
		return 0
	}
	// In base ten, ParseUint accepts neither "+" nor "_", so it accepts no more than JSON does.
	v, err := strconv.ParseUint(string(raw), 10, 64)
	if err == nil && v > math.MaxInt64 {
		err = strconv.ErrRange
	}
	m.fail(name, err)
	return v
}

package fsm

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// frozenJSON writes the payloads that the state machine itself seals. Replicas of different
// versions must write the same bytes, so the form is frozen and doesn't depend on a library. Fields
// are in the order of the calls, without white space. Quotes and backslashes have short escapes,
// control characters become \u00xx, and each byte of invalid UTF-8 becomes U+FFFD.
type frozenJSON struct{ b []byte }

// next returns the text so far, with a comma if the next field or value needs one.
func (j *frozenJSON) next() []byte {
	if n := len(j.b); n == 0 || strings.IndexByte("{[:", j.b[n-1]) >= 0 {
		return j.b
	}
	return append(j.b, ',')
}

func (j *frozenJSON) open(c byte)  { j.b = append(j.next(), c) }
func (j *frozenJSON) close(c byte) { j.b = append(j.b, c) }

// name writes a field's name. The caller writes its value.
func (j *frozenJSON) name(name string) { j.b = append(appendFrozenString(j.next(), name), ':') }

func (j *frozenJSON) text(name, v string) {
	j.name(name)
	j.element(v)
}

// optional writes a field unless it is empty.
func (j *frozenJSON) optional(name, v string) {
	if v != "" {
		j.text(name, v)
	}
}

func (j *frozenJSON) uint(name string, v uint64) {
	j.name(name)
	j.number(v)
}

func (j *frozenJSON) int(name string, v int64) {
	j.name(name)
	j.b = strconv.AppendInt(j.b, v, 10)
}

func (j *frozenJSON) bool(name string, v bool) {
	j.name(name)
	j.b = strconv.AppendBool(j.b, v)
}

// raw writes a field whose value is JSON already.
func (j *frozenJSON) raw(name string, v []byte) {
	j.name(name)
	j.b = append(j.b, v...)
}

// element and number write an element of an array.
func (j *frozenJSON) element(v string) { j.b = appendFrozenString(j.next(), v) }
func (j *frozenJSON) number(v uint64)  { j.b = strconv.AppendUint(j.next(), v, 10) }

func (j *frozenJSON) texts(name string, vs []string) {
	j.name(name)
	j.open('[')
	for _, v := range vs {
		j.element(v)
	}
	j.close(']')
}

func (j *frozenJSON) effect(name string, e chain.Effect) {
	j.name(name)
	j.b = gates.AppendEffect(j.b, e, true)
}

func appendFrozenString(b []byte, s string) []byte {
	b = append(b, '"')
	for _, r := range s { // yields U+FFFD for each invalid byte
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ':
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return append(b, '"')
}

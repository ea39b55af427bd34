package spelling

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// Match says how well a text names a person. A greater one is better.
type Match int8

const (
	// Absent means that the text has none of the person's values, or only within a word, as Ann is in Anna.
	Absent Match = iota
	// Part means that a value is joined to something longer, as in patient/1-2 or Ann Leeds. That is probably someone else.
	Part
	// Unsure means that the text has a value, but doesn't show where words begin or end, as in Chinese.
	Unsure
	// Whole means that the text has a value on its own.
	Whole
)

// Person has the IDs, names and email addresses of a person. It is safe for concurrent use.
type Person struct {
	// ids are composed, and names are folded.
	ids, names []value
}

// value is an ID, a name or an email address.
type value struct {
	given string
	text  []byte
	// before and after have the punctuation that can join the value to a longer one, on each side.
	before, after string
	// word is set for a name of one word, which may be an ordinary word too.
	word bool
	// fullName is set for a name of several words.
	fullName bool
}

var (
	emailForm = regexp.MustCompile(`^[^\s/:@]+@[^\s/:@]+\.[^\s/:@]+$`)
	uuidForm  = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)
	ipv6Form  = regexp.MustCompile(`^[[:xdigit:]:]*::[[:xdigit:]:]+$`)
	clockPart = regexp.MustCompile(`^[0-5]?[0-9]$`)
	// idSign matches a character that names don't have.
	idSign = regexp.MustCompile(`[0-9/\\:_|#=+@]`)
)

// NewPerson prepares the search for any of some values. Names, email addresses and UUIDs are compared as a Text is. Other IDs
// ignore only composition and escapes.
func NewPerson(values []string) (*Person, error) {
	p := new(Person)
	for _, given := range values {
		given = strings.TrimFunc(given, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
		if !strings.ContainsFunc(given, inWord) {
			return nil, fmt.Errorf("%.40q has no letter or digit", given)
		}
		v := value{given: given, text: fold([]byte(given)), before: "-_.@", after: "-_.@"}
		switch {
		case emailForm.MatchString(given):
			v.before = "-_.+'"
		case uuidForm.MatchString(given): // it is no part of someone else's ID
			v.before = ""
			v.after = ""
		case ipv6Form.MatchString(given): // a shortened address can be the start of another
			v.after = ":"
		case idSign.MatchString(given):
			v.text = compose([]byte(given))
			p.ids = append(p.ids, v)
			continue
		case bytes.ContainsRune(v.text, ' '):
			v.before = "-"
			v.after = "-"
			v.fullName = true
		default:
			v.before += "'" // Brien isn't O'Brien
			v.word = true
		}
		p.names = append(p.names, v)
	}
	return p, nil
}

// In returns the best match in a payload, or in a field of a header.
func (p *Person) In(text []byte) Match {
	if len(text) == 0 { // as are most fields of a header
		return Absent
	}
	best := Absent
	all := readings(text)
	for _, reading := range all {
		best = max(best, search(p.ids, compose, reading, all[0]))
		if best != Whole {
			best = max(best, search(p.names, fold, reading, all[0]))
		}
	}
	return best
}

// search returns the best match of some values in a reading. first is the first reading of the same text.
func search(values []value, normal func([]byte) []byte, reading, first []byte) (best Match) {
	if len(values) == 0 {
		return Absent
	}
	text := normal(reading)
	guessed := len(reading) != len(first)
	for i := range values {
		v := &values[i]
		match := v.in(text, reading)
		if match == Whole && guessed && v.followsFalseEscape(first) {
			match = Unsure
		}
		best = max(best, match)
	}
	return best
}

// in returns the best match in text, which is the normal form of a reading.
func (v *value) in(text, reading []byte) (best Match) {
	asField := false
	for from := 0; best != Whole; {
		at := bytes.Index(text[from:], v.text)
		if at < 0 {
			break
		}
		before := text[:from+at]
		after := text[from+at+len(v.text):]
		from += at + 1
		if v.word && isFieldName(before, after) {
			asField = true
			continue
		}
		best = max(best, min(v.start(before), v.end(after)))
	}
	// Mr Price isn't in each payload with the field "price", but alice is in {"alice": "admin"}.
	if asField && bytes.Contains(compose(reading), compose([]byte(`"`+v.given+`"`))) {
		return Whole
	}
	return best
}

// isFieldName reports whether the text between two others is the name of a member in JSON.
func isFieldName(before, after []byte) bool {
	after, closed := bytes.CutPrefix(bytes.TrimLeft(after, `\`), []byte(`"`))
	return closed && bytes.HasSuffix(before, []byte(`"`)) && bytes.HasPrefix(bytes.TrimLeft(after, " "), []byte(":"))
}

// followsFalseEscape reports whether the value may be the end of a name that follows a backslash, as Ina is in CORP\tina.
func (v *value) followsFalseEscape(text []byte) bool {
	return v.word && strings.ContainsFunc("bfnrt", func(letter rune) bool {
		return bytes.Contains(text, fmt.Appendf(nil, `\%c%s`, letter, v.text))
	})
}

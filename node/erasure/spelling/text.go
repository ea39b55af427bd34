// Package spelling finds texts and people in payloads, however these spell and escape them. It does no I/O. Package server
// calls it for searches. The fold must not, since its answers change with Unicode's tables.
package spelling

import (
	"bytes"
	"slices"
)

// Text is a text to search for. It is safe for concurrent use.
type Text struct {
	// forms has the text in the form that normal returns, with and without its own escapes.
	forms  [][]byte
	normal func([]byte) []byte
	// escaped is set if the text may have been copied from a payload's JSON.
	escaped bool
}

// NewText prepares the search for a text, which must not be empty.
func NewText(text string) *Text {
	given := []byte(text)
	t := &Text{normal: fold, escaped: hasBackslash(given)}
	if len(bytes.TrimSpace(fold(given))) == 0 { // a search for a tab or a soft hyphen means just that character
		t.normal = compose
	}
	t.forms = [][]byte{t.normal(given)}
	if !bytes.Contains(given, []byte(`\u`)) {
		return t
	}
	all := readings(given)
	if decoded := fold(all[len(all)-1]); len(bytes.TrimSpace(decoded)) > 0 {
		t.forms = append(t.forms, decoded)
	}
	return t
}

// In reports whether a payload contains the text. It ignores composition, case, escapes, and variants of spaces,
// apostrophes and hyphens.
func (t *Text) In(payload []byte) bool {
	if t.escaped && (t.inReading(payload) || t.inReading(unescape(payload))) {
		return true
	}
	return slices.ContainsFunc(readings(payload), t.inReading)
}

func (t *Text) inReading(reading []byte) bool {
	reading = t.normal(reading)
	return slices.ContainsFunc(t.forms, func(form []byte) bool { return bytes.Contains(reading, form) })
}

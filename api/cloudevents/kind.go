package cloudevents

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
)

// Kind returns the kind of events with a CloudEvents type. If the type already is a kind, it
// doesn't change: the catalog's names are lower-case words, joined by dots. For any other type,
// Kind derives a kind that people recognise. The same type always has the same kind:
//
//	Microsoft.Storage.BlobCreated  microsoft.storage.blobcreated
//	https://example.com/order new  https-example.com-order-new
//	OrderPlaced                    event.orderplaced
//
// Characters beyond ASCII become their code points, u and hexadecimal digits. Types that differ
// in capitals or punctuation can share a kind, so events keep the type itself as an extension.
func Kind(eventType string) string {
	var b strings.Builder
	b.Grow(min(len(eventType), chain.MaxKind))
	start := true // at the start of a word
	gap := false  // after characters that a kind can't have
	for _, r := range strings.ToLower(eventType) {
		switch {
		case 'a' <= r && r <= 'z', '0' <= r && r <= '9', r >= 0x80:
			if gap && !start {
				b.WriteByte('-')
			}
			start = false
			gap = false
			if r >= 0x80 {
				fmt.Fprintf(&b, "u%04x", r)
			} else {
				b.WriteRune(r)
			}
		case start: // a word starts with a letter or digit
		case r == '.':
			b.WriteRune(r)
			start = true
			gap = false
		case r == '_', r == '-':
			b.WriteRune(r)
			gap = false
		default:
			gap = true
		}
	}
	kind := clip(b.String())
	if !strings.Contains(kind, ".") { // a kind has at least two words
		kind = clip("event." + cmp.Or(kind, "unnamed"))
	}
	return kind
}

// clip truncates a kind that is too long, and removes dots from its end.
func clip(kind string) string {
	return strings.TrimRight(kind[:min(len(kind), chain.MaxKind)], ".")
}

// SetKind gives an event the kind for a name that its sender chose. If the two differ, the event keeps the
// name in the extension "type", unless it already has one.
func SetKind(e *chain.Event, name string) {
	e.Kind = Kind(name)
	if e.Kind != name {
		Keep(e, "type", name)
	}
}

// Keep adds a text to an event as an extension, unless it has one with that name. It doesn't change the
// event's old list, which must be sorted by name.
func Keep(e *chain.Event, name, text string) {
	i, found := slices.BinarySearchFunc(e.Extensions, name, func(x chain.Extension, name string) int { return strings.Compare(x.Name, name) })
	if !found {
		e.Extensions = slices.Insert(slices.Clip(e.Extensions), i, chain.Extension{Name: name, Value: printable(text)})
	}
}

// Fit makes a text valid for a field of at most size bytes, such as the subject. Strangers often choose that
// text, such as the path of a request, and must not be able to have its record refused.
func Fit(text string, size int) string {
	if !chain.Printable(text) {
		text = strings.Map(func(r rune) rune {
			if chain.Printable(string(r)) {
				return r
			}
			return ' '
		}, text)
	}
	return strings.ToValidUTF8(text[:min(len(text), size)], "")
}

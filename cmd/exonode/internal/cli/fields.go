package cli

import (
	"encoding/json"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Fields prints a payload for its approvers: JSON field by field, and anything else as text. It works on
// the JSON's text, so numbers keep their digits, and repeated names all appear, in their order.
func (p *Page) Fields(text string) {
	switch {
	case !utf8.ValidString(text):
		p.Printf("  %+q\n", text)
	case depth(text) > maxIndented || !json.Valid([]byte(text)):
		p.Indent(text)
	case nested(text):
		p.members("  ", text)
	default:
		p.Printf("  %s\n", scalar(strings.TrimSpace(text)))
	}
}

// nested reports whether valid JSON is an object or array with members.
func nested(value string) bool {
	value = strings.TrimSpace(value)
	return (value[0] == '{' || value[0] == '[') && strings.TrimSpace(value[1:len(value)-1]) != ""
}

// members prints the members of a valid object or array.
func (p *Page) members(indent, text string) {
	d := json.NewDecoder(strings.NewReader(text))
	for open, _ := d.Token(); d.More(); {
		label := "-"
		if open == json.Delim('{') {
			from := d.InputOffset()
			_, _ = d.Token()
			label = strings.TrimLeft(text[from:d.InputOffset()], ", \t\r\n")
			if plainName.MatchString(label) {
				label = strings.Trim(label, `"`)
			}
			label = Visible(label) + ":"
		}
		var value json.RawMessage
		if d.Decode(&value) != nil {
			return
		}
		if nested(string(value)) {
			p.Printf("%s%s\n", indent, label)
			p.members(indent+"  ", string(value))
		} else {
			p.Printf("%s%s %s\n", indent, label, scalar(string(value)))
		}
	}
}

// plainName matches the JSON of names that need no quotes.
var plainName = regexp.MustCompile(`^"\w[\w.-]*"$`)

// scalar returns a JSON value without members. A string loses its quotes only if it then can't be mistaken
// for another value.
func scalar(value string) string {
	var s string
	if json.Unmarshal([]byte(value), &s) != nil || s == "" || json.Valid([]byte(s)) {
		return Visible(value)
	}
	if s != Visible(s) || s != strings.TrimSpace(s) || strings.ContainsAny(s, `"\`+string(unicode.ReplacementChar)) {
		return Visible(value)
	}
	return s
}

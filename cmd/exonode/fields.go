package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// fields prints a payload for its approvers: JSON field by field, and anything else as text. It works on
// the JSON's text, so numbers keep their digits, and repeated names all appear, in their order.
func (p *page) fields(text string) {
	switch {
	case !utf8.ValidString(text):
		p.printf("  %+q\n", text)
	case depth(text) > maxIndented || !json.Valid([]byte(text)):
		p.indent(text)
	case nested(text):
		p.members("  ", text)
	default:
		p.printf("  %s\n", scalar(strings.TrimSpace(text)))
	}
}

// nested reports whether valid JSON is an object or array with members.
func nested(value string) bool {
	value = strings.TrimSpace(value)
	return (value[0] == '{' || value[0] == '[') && strings.TrimSpace(value[1:len(value)-1]) != ""
}

// members prints the members of a valid object or array.
func (p *page) members(indent, text string) {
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
			label = visible(label) + ":"
		}
		var value json.RawMessage
		if d.Decode(&value) != nil {
			return
		}
		if nested(string(value)) {
			p.printf("%s%s\n", indent, label)
			p.members(indent+"  ", string(value))
		} else {
			p.printf("%s%s %s\n", indent, label, scalar(string(value)))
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
		return visible(value)
	}
	if s != visible(s) || s != strings.TrimSpace(s) || strings.ContainsAny(s, `"\`+string(unicode.ReplacementChar)) {
		return visible(value)
	}
	return s
}

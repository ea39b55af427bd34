package sqlbox

import (
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// This file writes texts in ASCII, which means the same in every encoding of a database or a connection.

// encode returns the row of an event.
func encode(id string, event *chain.Event) (row, error) {
	text, err := api.EventToJSON(event)
	return row{id, toASCII(string(text))}, err
}

// toASCII gives other characters the escapes of JSON. That includes NUL, which PostgreSQL's text can't hold.
func toASCII(text string) string {
	if !strings.ContainsFunc(text, needsEscape) {
		return text
	}
	var escaped strings.Builder
	for _, r := range text {
		if !needsEscape(r) {
			escaped.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		}
	}
	return escaped.String()
}

func needsEscape(r rune) bool { return r == 0 || r >= utf8.RuneSelf }

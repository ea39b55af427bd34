package auditreport

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/exonode/exonode/internal/text/celltext"
)

// Text from the chain reaches a report's files only through this file: cell for lists, code for pages,
// and readable for JSON. File names consist of fixed words and entry numbers.

// visible escapes hidden characters, except line feeds.
func visible(s string) string { return celltext.Visible(s) }

// line puts text on one line, with every character visible.
func line(s string) string { return celltext.Line(s) }

// maxText is how many bytes of a text lists and pages show. Even if all are escaped, they fit in the
// 32,767 characters of a spreadsheet's cell.
const maxText = 4096

// shorten cuts a text after some bytes, and says so.
func shorten(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "… (shortened)"
}

// cell is celltext.Cell for a report's lists. In many countries, spreadsheets split lines at semicolons, so the
// text after each one must be no formula either.
func cell(s string) string {
	s = shorten(s, maxText)
	if !strings.Contains(s, ";") {
		return celltext.Cell(s)
	}
	parts := strings.Split(s, ";")
	for i := range parts {
		parts[i] = celltext.Cell(parts[i])
	}
	return strings.Join(parts, ";")
}

// beforeBar finds backslashes that some renderers would pair with the one that escapes a bar.
var beforeBar = regexp.MustCompile(`(\\+)\|`)

// code prints text so that Markdown takes none of it as its own, also within a table.
func code(text any) string {
	s := line(shorten(fmt.Sprint(text), maxText))
	s = strings.ReplaceAll(s, "```", `\u0060\u0060\u0060`) // renderers ignore long fences
	return fenced(beforeBar.ReplaceAllString(s, "$1$1|"))
}

// fenced returns a line as a code span.
func fenced(s string) string {
	if strings.TrimSpace(s) == "" {
		return ""
	}
	longest := 0
	run := 0
	for i := range len(s) {
		run++
		if s[i] != '`' {
			run = 0
		}
		longest = max(longest, run)
	}
	if strings.HasPrefix(s, "`") || strings.HasSuffix(s, "`") {
		s = " " + s + " "
	}
	fence := strings.Repeat("`", longest+1)
	return fence + strings.ReplaceAll(s, "|", `\|`) + fence
}

// readable returns a value as JSON for people.
func readable(v any) (string, error) {
	s, err := indented(v)
	return visible(s), err
}

// maxIndentation is how many blanks indenting may add to a value. Nested lists of 1 MiB could need 10 GB.
const maxIndentation = 16 << 20

// indented returns a value as JSON over several lines, or on one if that would take too many blanks.
func indented(v any) (string, error) {
	var compact, out bytes.Buffer
	j := json.NewEncoder(&compact)
	j.SetEscapeHTML(false)
	if err := j.Encode(v); err != nil || indentation(compact.Bytes()) > maxIndentation {
		return compact.String(), err
	}
	err := json.Indent(&out, compact.Bytes(), "", "  ")
	return out.String(), err
}

// indentation returns about how many blanks json.Indent adds.
func indentation(compact []byte) (n int64) {
	depth := int64(0)
	quoted := false
	for i := 0; i < len(compact); i++ {
		switch c := compact[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{', c == '[':
			depth++
			n += 4 * depth // for its first element, and for its end
		case c == '}', c == ']':
			depth--
		case c == ',':
			n += 2 * depth
		}
	}
	return n
}

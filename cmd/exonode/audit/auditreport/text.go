package auditreport

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Text from the chain reaches a report's files only through this file: cell for lists, code for pages,
// and readable for JSON. File names consist of fixed words and entry numbers.

// hidden has the characters that are invisible, or affect the text around them. The ranges are spelt out,
// since Unicode's tables differ from release to release, and a report's bytes must not.
var hidden = &unicode.RangeTable{
	R16: []unicode.Range16{
		{Lo: 0x0000, Hi: 0x001f, Stride: 1}, {Lo: 0x007f, Hi: 0x009f, Stride: 1}, {Lo: 0x00ad, Hi: 0x00ad, Stride: 1},
		{Lo: 0x034f, Hi: 0x034f, Stride: 1}, {Lo: 0x061c, Hi: 0x061c, Stride: 1}, {Lo: 0x115f, Hi: 0x1160, Stride: 1},
		{Lo: 0x17b4, Hi: 0x17b5, Stride: 1}, {Lo: 0x180b, Hi: 0x180f, Stride: 1}, {Lo: 0x200b, Hi: 0x200f, Stride: 1},
		{Lo: 0x2028, Hi: 0x202e, Stride: 1}, {Lo: 0x2060, Hi: 0x206f, Stride: 1}, {Lo: 0x3164, Hi: 0x3164, Stride: 1},
		{Lo: 0xfe00, Hi: 0xfe0f, Stride: 1}, {Lo: 0xfeff, Hi: 0xfeff, Stride: 1}, {Lo: 0xffa0, Hi: 0xffa0, Stride: 1},
		{Lo: 0xfff0, Hi: 0xfffb, Stride: 1},
	},
	R32: []unicode.Range32{
		{Lo: 0x1bca0, Hi: 0x1bca3, Stride: 1}, {Lo: 0x1d173, Hi: 0x1d17a, Stride: 1}, {Lo: 0xe0000, Hi: 0xe0fff, Stride: 1},
	},
	LatinOffset: 3,
}

func isHidden(r rune) bool { return r < ' ' || r > '~' && unicode.Is(hidden, r) }

// visible escapes hidden characters as JSON does, such as \u202e. It keeps line feeds.
func visible(s string) string {
	if !strings.ContainsFunc(s, isHidden) && utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if r == '\n' || !isHidden(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

var blanks = strings.NewReplacer("\t", " ", "\r", " ", "\n", " ")

// line puts text on one line, with every character visible.
func line(s string) string { return visible(blanks.Replace(s)) }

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

const (
	// formulaSigns begin a formula, and ignored may come before them: programs trim blanks and quotes.
	formulaSigns = "=+-@＝＋－＠"
	ignored      = " \"\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u202f\u205f\u3000"
)

func isFormula(s string) bool {
	first, _ := utf8.DecodeRuneInString(strings.TrimLeft(s, ignored))
	return strings.ContainsRune(formulaSigns, first)
}

// Cell keeps a spreadsheet from running text as a formula.
func Cell(s string) string {
	s = line(s)
	if isFormula(s) {
		return "'" + s
	}
	return s
}

// cell is Cell for a report's lists. In many countries, spreadsheets split lines at semicolons, so the
// text after each one must be no formula either.
func cell(s string) string {
	s = shorten(s, maxText)
	if !strings.Contains(s, ";") {
		return Cell(s)
	}
	parts := strings.Split(s, ";")
	for i := range parts {
		parts[i] = Cell(parts[i])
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

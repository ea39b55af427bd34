// Package celltext makes text safe for the cells of spreadsheets. Audit reports depend on its exact results, so those must not change.
package celltext

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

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

// Visible escapes hidden characters as JSON does, such as \u202e. It keeps line feeds.
func Visible(s string) string {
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

// Line puts text on one line, with every character visible.
func Line(s string) string { return Visible(blanks.Replace(s)) }

const (
	// formulaSigns begin a formula.
	formulaSigns = "=+-@＝＋－＠"
	// Ignored may come before those signs, since programs trim blanks and quotes.
	Ignored = " \"\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u202f\u205f\u3000"
)

// IsFormula reports whether a spreadsheet may run a text.
func IsFormula(s string) bool {
	first, _ := utf8.DecodeRuneInString(strings.TrimLeft(s, Ignored))
	return strings.ContainsRune(formulaSigns, first)
}

// Cell keeps a spreadsheet from running text as a formula.
func Cell(s string) string {
	s = Line(s)
	if IsFormula(s) {
		return "'" + s
	}
	return s
}

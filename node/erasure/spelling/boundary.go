package spelling

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// unspaced has the scripts that put no space between a name and the next word or particle.
var unspaced = []*unicode.RangeTable{
	unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar,
}

// unspacedScript returns the index of a character's script in unspaced, or -1.
func unspacedScript(r rune) int {
	if r < utf8.RuneSelf {
		return -1
	}
	if r == 'ー' { // it lengthens a vowel, and Unicode gives it no script
		r = 'ア'
	}
	return slices.IndexFunc(unspaced, func(script *unicode.RangeTable) bool { return unicode.Is(script, r) })
}

func inWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) }

// start judges the place where the value begins, from the text before it.
func (v *value) start(before []byte) Match {
	edge, _ := utf8.DecodeRune(v.text)
	next, size := lastCharacter(before)
	before = before[:len(before)-size]
	if next == '\'' && opensLiteral(before) {
		return Whole
	}
	beyond, _ := utf8.DecodeLastRune(bytes.TrimRight(before, `\`))
	return v.boundary(edge, next, beyond, v.before)
}

// opensLiteral reports whether a folded text ends with the prefix of a string in SQL or Python, as in N'Ann'.
func opensLiteral(text []byte) bool {
	prefix, size := utf8.DecodeLastRune(text)
	previous, _ := utf8.DecodeLastRune(text[:len(text)-size])
	return strings.ContainsRune("benu", prefix) && !inWord(previous)
}

// end judges the place where the value ends, from the text after it.
func (v *value) end(after []byte) Match {
	edge, _ := utf8.DecodeLastRune(v.text)
	next, size := firstCharacter(after)
	if unicode.IsMark(next) { // it changes the last letter
		return Absent
	}
	beyond, _ := firstCharacter(after[size:])
	return v.boundary(edge, next, beyond, v.after)
}

// firstCharacter is like utf8.DecodeRune, but decodes an escape that is left in a reading. Ren isn't in Ren\u00e9.
func firstCharacter(text []byte) (r rune, size int) {
	extra := max(0, len(text)-len(bytes.TrimLeft(text, `\`))-1)
	if code, ok := readCode(text[extra:]); ok {
		return code, extra + codeSize
	}
	if meaning, size := readWebEscape(text[extra:]); meaning != "" {
		r, _ = utf8.DecodeRuneInString(meaning)
		return r, extra + size
	}
	return utf8.DecodeRune(text)
}

// lastCharacter is like utf8.DecodeLastRune, but decodes an entity. Lise isn't in &Eacute;lise.
func lastCharacter(text []byte) (r rune, size int) {
	text = text[max(0, len(text)-maxWebEscape):]
	if at := bytes.LastIndexByte(text, '&'); at >= 0 {
		if meaning, size := readWebEscape(text[at:]); at+size == len(text) {
			r, _ = utf8.DecodeLastRuneInString(meaning)
			return plain(r), size
		}
	}
	return utf8.DecodeLastRune(text)
}

// boundary judges one side of a value. edge is its outermost character, and next and beyond are the two outside it.
func (v *value) boundary(edge, next, beyond rune, joiners string) Match {
	switch {
	case strings.ContainsRune(joiners, next) && (inWord(beyond) || beyond == '_'):
		return Part
	case next == ':' && unicode.IsDigit(beyond) && clockPart.Match(v.text): // 42 isn't in 10:42:07
		return Part
	case !inWord(next), unspacedScript(edge) != unspacedScript(next):
		return Whole
	case unspacedScript(edge) >= 0:
		return Unsure
	case v.fullName && unicode.IsLetter(next): // another person, or an inflected form such as Ann Müllers
		return Part
	}
	return Absent
}

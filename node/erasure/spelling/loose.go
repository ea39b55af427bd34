package spelling

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// baseLetters says how people type the letters that Unicode doesn't decompose.
var baseLetters = map[rune]string{'ß': "ss", 'æ': "ae", 'œ': "oe", 'ø': "o", 'ł': "l", 'đ': "d", 'ð': "d", 'þ': "th", 'ħ': "h", 'ς': "σ"}

// loosen returns a text without case and accents. It also drops a letter that may spell an accent, so that Müller, Mueller
// and Muller are equal. If origins isn't nil, it gets the offset in text of each byte of the result, and then that of the end.
func loosen(text []byte, origins *[]int) []byte {
	out := make([]byte, 0, len(text))
	var previous rune
	add := func(r rune, at int) {
		if isAccent(r) || spellsAccent(previous, r, text[at:]) {
			return
		}
		previous = r
		out = utf8.AppendRune(out, r)
		for origins != nil && len(*origins) < len(out) {
			*origins = append(*origins, at)
		}
	}
	for at, r := range string(text) {
		if r >= utf8.RuneSelf {
			for _, base := range withoutAccent(plain(r)) {
				add(base, at)
			}
			continue
		}
		c := asciiForms[r]
		if origins != nil || c == 'a' || c == 'e' {
			add(rune(c), at)
			continue
		}
		// A search by person loosens every payload, so most characters skip the call.
		previous = rune(c)
		out = append(out, c)
	}
	if origins != nil {
		*origins = append(*origins, len(text))
	}
	return out
}

// spellsAccent reports whether r is the second letter of aa, ae, oe or ue within a word. rest begins with its character.
func spellsAccent(previous, r rune, rest []byte) bool {
	pair := r == 'e' && (previous == 'a' || previous == 'o' || previous == 'u') || r == 'a' && previous == 'a'
	if !pair {
		return false
	}
	_, size := utf8.DecodeRune(rest)
	next, _ := utf8.DecodeRune(bytes.TrimLeftFunc(rest[size:], isAccent))
	return unicode.IsLetter(next)
}

// withoutAccent returns the letters for a character. Combining accents may follow them.
func withoutAccent(r rune) string {
	if letters, ok := baseLetters[r]; ok {
		return letters
	}
	switch {
	case unicode.Is(unicode.Cf, r):
		return ""
	case unicode.In(r, unicode.Latin, unicode.Greek, unicode.Cyrillic):
		return norm.NFD.String(string(r))
	}
	return string(r)
}

// words returns the runs of letters and digits in a text.
func words(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return !inWord(r) })
}

// looseText is loosen for a string.
func looseText(text string) string { return string(loosen([]byte(text), nil)) }

package spelling

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// baseLetters says how people type the letters that Unicode doesn't decompose.
var baseLetters = map[rune]string{'ß': "ss", 'æ': "ae", 'œ': "oe", 'ø': "o", 'ł': "l", 'đ': "d", 'ð': "d", 'þ': "th", 'ħ': "h", 'ς': "σ"}

// loosen returns a text without case and accents. It also drops an e after a, o or u, so that Müller, Mueller
// and Muller are equal. If origins isn't nil, it gets the offset in text of each byte of the result, and then that of the end.
func loosen(text []byte, origins *[]int) []byte {
	out := make([]byte, 0, len(text))
	var previous rune
	add := func(r rune, at int) {
		spellsUmlaut := r == 'e' && (previous == 'a' || previous == 'o' || previous == 'u')
		if spellsUmlaut || isAccent(r) {
			return
		}
		previous = r
		out = utf8.AppendRune(out, r)
		for origins != nil && len(*origins) < len(out) {
			*origins = append(*origins, at)
		}
	}
	for at, r := range string(text) {
		if r < utf8.RuneSelf {
			add(rune(asciiForms[r]), at)
			continue
		}
		for _, base := range withoutAccent(plain(r)) {
			add(base, at)
		}
	}
	if origins != nil {
		*origins = append(*origins, len(text))
	}
	return out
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

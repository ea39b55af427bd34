package spelling

import (
	"bytes"
	"slices"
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
	for at := 0; at < len(text); {
		start := len(out)
		out = appendOrdinary(out, text[at:])
		end := at + len(out) - start
		for i := at; origins != nil && i < end; i++ {
			*origins = append(*origins, i)
		}
		if end == len(text) {
			break
		}
		r, size := utf8.DecodeRune(text[end:])
		at = end + size
		for _, c := range []byte(formOf(r).loose) {
			if maySpellAccent(lastByte(out), c) && letterFollows(text[at:]) {
				continue
			}
			out = append(out, c)
			if origins != nil {
				*origins = append(*origins, end)
			}
		}
	}
	if origins != nil {
		*origins = append(*origins, len(text))
	}
	return out
}

// appendOrdinary loosens a text byte by byte, up to the first character that isn't ASCII or that may spell an accent.
func appendOrdinary(out, text []byte) []byte {
	previous := lastByte(out)
	out = slices.Grow(out, len(text))
	room := out[len(out):][:len(text)]
	for i, c := range text {
		if c >= utf8.RuneSelf || maySpellAccent(previous, asciiForms[c]) {
			return out[:len(out)+i]
		}
		previous = asciiForms[c]
		room[i] = previous
	}
	return out[:len(out)+len(text)]
}

// lastByte returns 0 for an empty text.
func lastByte(text []byte) byte {
	if len(text) == 0 {
		return 0
	}
	return text[len(text)-1]
}

// The first and the second letter of aa, ae, oe and ue have a bit in common. Vowels are so frequent that comparing each
// letter with them takes several times as long.
var (
	firstOfPair  = [256]uint8{'a': 1 | 2, 'o': 2, 'u': 2}
	secondOfPair = [256]uint8{'a': 1, 'e': 2}
)

// maySpellAccent reports whether two bytes are aa, ae, oe or ue. Within a word, the second one then stands for an accent.
func maySpellAccent(first, second byte) bool { return firstOfPair[first]&secondOfPair[second] != 0 }

// letterFollows reports whether a text begins with a letter, apart from the accents of the previous one.
func letterFollows(rest []byte) bool {
	next, _ := utf8.DecodeRune(bytes.TrimLeftFunc(rest, isAccent))
	return unicode.IsLetter(next)
}

// withoutAccent returns the letters for a character.
func withoutAccent(r rune) string {
	if letters, ok := baseLetters[r]; ok {
		return letters
	}
	switch {
	case unicode.Is(unicode.Cf, r), isAccent(r):
		return ""
	case unicode.In(r, unicode.Latin, unicode.Greek, unicode.Cyrillic):
		return string(slices.DeleteFunc([]rune(norm.NFD.String(string(r))), isAccent))
	}
	return string(r)
}

// words returns the runs of letters and digits in a text.
func words(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return !inWord(r) })
}

// looseText is loosen for a string.
func looseText(text string) string { return string(loosen([]byte(text), nil)) }

package spelling

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

const (
	// apostrophes has the characters that keyboards and word processors write for an apostrophe.
	apostrophes = "`\u00b4\u02b9\u02bb\u02bc\u2018\u2019\u201b\u2032\ua78c\uff07"
	hyphens     = "\u2010\u2011"
	dotAbove    = '\u0307'
)

// compose returns a form of a text that is the same in every Unicode composition.
func compose(text []byte) []byte { return norm.NFC.Bytes(text) }

// asciiForms has the result of plain for each ASCII character.
var asciiForms = func() (forms [utf8.RuneSelf]byte) {
	for c := range forms {
		forms[c] = byte(plain(rune(c)))
	}
	return forms
}()

// fold returns a form of a text that is the same for all its spellings. It keeps accents, and bytes that aren't UTF-8.
func fold(text []byte) []byte {
	out := make([]byte, 0, len(text))
	var afterSpace, combines bool
	for i := 0; i < len(text); {
		if c := text[i]; c < utf8.RuneSelf {
			c = asciiForms[c]
			if c != ' ' || !afterSpace {
				out = append(out, c)
			}
			afterSpace = c == ' '
			i++
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		switch f := formOf(r); {
		case isAccent(r): // its form depends on its letter
			return foldUnicode(out[:0], text)
		case size == 1: // not UTF-8
			out = append(out, text[i])
			afterSpace = false
		case f.text == "", f.text == " " && afterSpace:
		default:
			out = append(out, f.text...)
			afterSpace = f.text == " "
			combines = combines || f.combines
		}
		i += size
	}
	if combines {
		return compose(out)
	}
	return out
}

// isAccent reports whether r is one of the combining marks of the Latin, Greek and Cyrillic scripts.
func isAccent(r rune) bool { return '\u0300' <= r && r <= '\u036f' }

// foldUnicode is fold without its tables, which is several times slower. out is an empty buffer.
func foldUnicode(out, text []byte) []byte {
	text = cases.Fold().Bytes(norm.NFD.Bytes(text))
	var base rune // the last character that isn't a mark
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		written := text[:size]
		text = text[size:]
		switch {
		case r < utf8.RuneSelf:
			r = rune(asciiForms[r])
		case r == utf8.RuneError:
			out = append(out, written...)
			base = r
			continue
		case unicode.Is(unicode.Cf, r): // invisible, such as a soft hyphen
			continue
		case unicode.IsMark(r):
			if !dependsOnCase(base, r) {
				out = append(out, written...)
			}
			continue
		default:
			r = plain(r)
		}
		if r != ' ' || base != ' ' {
			out = utf8.AppendRune(out, r)
		}
		base = r
	}
	return compose(out)
}

// plain returns the character that stands for r and its variants.
func plain(r rune) rune {
	switch {
	case unicode.IsSpace(r):
		return ' '
	case strings.ContainsRune(apostrophes, r):
		return '\''
	case strings.ContainsRune(hyphens, r):
		return '-'
	case r == 'ı': // in Turkish, its capital is I
		return 'i'
	}
	return unicode.ToLower(r)
}

// dependsOnCase reports whether a letter gains or loses a mark with its case. Greek capitals have no accents, and Turkish and
// Lithuanian put a dot on an i in only one case.
func dependsOnCase(letter, mark rune) bool {
	return isAccent(mark) && unicode.Is(unicode.Greek, letter) || mark == dotAbove && (letter == 'i' || letter == 'j')
}

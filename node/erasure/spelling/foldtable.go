package spelling

import (
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// form has what searches make of one character.
type form struct {
	// text is the result of foldUnicode, and loose that of withoutAccent.
	text, loose string
	// combines is set if the text may compose with what precedes it.
	combines bool
}

const pageSize = 256

// pages has the forms of the characters that searches have met, and those of their neighbours.
var pages [(unicode.MaxRune + 1) / pageSize]atomic.Pointer[[pageSize]form]

func formOf(r rune) *form {
	page := pages[r/pageSize].Load()
	if page == nil {
		page = newPage(r - r%pageSize)
		pages[r/pageSize].Store(page)
	}
	return &page[r%pageSize]
}

func newPage(first rune) *[pageSize]form {
	page := new([pageSize]form)
	for i := range rune(pageSize) {
		text := foldUnicode(nil, utf8.AppendRune(nil, first+i))
		page[i] = form{string(text), withoutAccent(plain(first + i)), len(text) > 0 && !norm.NFC.Properties(text).BoundaryBefore()}
	}
	return page
}

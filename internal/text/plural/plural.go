// Package plural formats counts with their nouns.
package plural

import (
	"fmt"
	"strings"
)

// Of returns a number followed by its noun, such as "1 entry" or "2 entries". It knows only the
// regular plurals in -s and, after a consonant, -ies.
func Of[N int | int64 | uint32 | uint64](n N, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	if stem, ok := strings.CutSuffix(thing, "y"); ok && stem != "" && !strings.ContainsAny(stem[len(stem)-1:], "aeou") {
		return fmt.Sprintf("%d %sies", n, stem)
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// Grouped returns a number with commas between its thousands.
func Grouped[N int | uint64](n N) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Long is like Of, but groups the number's thousands, as in "1,200 entries".
func Long[N int | uint64](n N, thing string) string {
	return strings.Replace(Of(n, thing), fmt.Sprint(n), Grouped(n), 1)
}

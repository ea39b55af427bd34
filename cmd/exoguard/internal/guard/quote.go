package guard

import "strings"

// Plain reports whether a word means itself in every shell.
func Plain(word string) bool {
	return word != "" && strings.Trim(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:") == ""
}

// Quote quotes a word for a POSIX shell. It also separates $ from what follows, since hosts replace $NAME before the
// shell sees it.
func Quote(word string) string {
	if Plain(word) {
		return word
	}
	return "'" + strings.NewReplacer("'", `'\''`, "$", "$''").Replace(word) + "'"
}

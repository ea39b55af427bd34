package credential

import "strings"

// ParseToken reads the result of Token.Text.
func ParseToken(text string) (Token, bool) {
	rest, isToken := strings.CutPrefix(text, "exo_")
	id, secret, _ := strings.Cut(rest, "_")
	return Token{ID: id, secret: secret}, isToken && id != "" && secret != ""
}

package credential

import "strings"

// ParseToken reads the result of Token.Text.
func ParseToken(text string) (Token, bool) {
	rest, isToken := strings.CutPrefix(text, "exo_")
	id, secret, _ := strings.Cut(rest, "_")
	return Token{ID: id, secret: secret}, isToken && id != "" && secret != ""
}

// sessionIDLength is the length of the IDs that nodes choose at a sign-in. Those of NewToken are shorter.
const sessionIDLength = 16

// IsSessionToken reports whether text is nothing but a token from a sign-in, which is safe to replace.
func IsSessionToken(text string) bool {
	token, ok := ParseToken(text)
	return ok && len(token.ID) == sessionIDLength && len(strings.Fields(text)) == 1
}

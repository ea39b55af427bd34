package api

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
)

// keyBegins occurs in the Base64 of every private key that `exonode key new` writes: Ed25519 in PKCS #8
// (RFC 8410, section 7). Only lengths and a version precede it.
const keyBegins = "wBQYDK2VwBCIEI"

// clusterSecret is the prefix of a cluster's secret (package transport). 52 digits follow it.
const clusterSecret = "exosecret1"

// secrets matches a token (exo_<id>_<secret>), a cluster's secret, and a private key in PEM form. It also
// matches the rest of a secret that was truncated, quoted or copied without its first and last line.
var secrets = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(exo_[a-z0-9]{8,26}_)[^\s"'\\` + "`" + `]{32,}|(` + clusterSecret + `)[a-z2-7]{16,}|-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.*?)(?:-----END [A-Z ]*PRIVATE KEY-----|$)|M[A-Za-z0-9]{2}CAQ[AE]` + keyBegins + `[A-Za-z0-9+/]+=*`)
})

// mayHave reports whether a text may contain a secret. It saves most texts the slow search. A search for one rare
// letter is faster still, so it comes first.
func mayHave(text string) bool {
	if strings.IndexByte(text, 'x') >= 0 && (strings.Contains(text, "exo_") || strings.Contains(text, clusterSecret)) {
		return true
	}
	return strings.IndexByte(text, 'B') >= 0 && (strings.Contains(text, "-----BEGIN ") || strings.Contains(text, keyBegins))
}

// Blank removes the secrets from a text. Errors, logs and records of refused requests quote the input of
// callers, who may have passed a token in place of its id.
func Blank(text string) string {
	if !mayHave(text) {
		return text
	}
	return secrets().ReplaceAllString(text, "$1$2[secret]")
}

// maxText is the maximum size of a text in an error, in bytes.
const maxText = 16 << 10

// tell returns a text without secrets, truncated to maxText.
func tell(text string) string {
	if len(text) <= maxText {
		return Blank(text)
	}
	// Blank may miss the beginning of a secret that the truncation split. It is shorter than this.
	const beginning = 128
	text = Blank(text[:maxText])
	return strings.ToValidUTF8(text[:max(0, len(text)-beginning)], "") + "..."
}

// CheckSecrets returns an error if a text that others will see contains a secret. The error doesn't
// repeat the secret.
func CheckSecrets(text string) error {
	if !mayHave(text) {
		return nil
	}
	found := secrets().FindString(text)
	if found == "" {
		return nil
	}
	return &Error{
		Code: BadField, Message: fmt.Sprintf("a name, an id or a reason contains a secret: %s", Blank(found)),
		Hint: "for a token's id, use the part between its first and second _; for a file with a secret, use its name. Revoke the secret if others may have seen it",
	}
}

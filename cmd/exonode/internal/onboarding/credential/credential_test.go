//level:full

package credential

import (
	"strings"
	"testing"
)

func TestFindToken(t *testing.T) {
	const token = "exo_abc_def"
	for _, text := range []string{
		token, token + "\n", "  " + token + "\r\n\r\n", `"` + token + `"`, "'" + token + "'\n", "`" + token + "`", "“" + token + "”",
		"Bearer " + token, "Authorization: Bearer " + token, "EXONODE_TOKEN=" + token, `export EXONODE_TOKEN="` + token + `";`,
		`$env:EXONODE_TOKEN = "` + token + `"`, "\ufeff" + token, "\u200b" + token + "\u00a0",
		"{\n  \"id\": \"abc\",\n  \"token\": \"" + token + "\"\n}\n",
	} {
		if got, err := FindToken(text); got != token || err != nil {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"", " \n", `""`, "EXONODE_TOKEN=", "Bearer "} {
		if got, err := FindToken(text); got != "" || err != nil {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"secret", "exo_abc_\ndef", "exo_a_b exo_c_d", "token exo_abc_def"} {
		if got, err := FindToken(text); err == nil {
			t.Errorf("%q: got %q", text, got)
		} else if strings.Contains(err.Error(), "abc") || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: the error quotes the secret: %v", text, err)
		}
	}
}

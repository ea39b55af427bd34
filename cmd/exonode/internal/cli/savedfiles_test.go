package cli

import (
	"io"
	"strings"
	"testing"
)

// TestSavedExport checks that JSON lines lose what Windows added, while a binary export keeps every
// byte.
func TestSavedExport(t *testing.T) {
	for saved, want := range map[string]string{
		"\ufeff{\"a\":1}\r\n{}\r\n":  "{\"a\":1}\n{}\n",
		"exonode-export/1\n\r\n\xff": "exonode-export/1\n\r\n\xff",
		"":                           "",
	} {
		if got, err := io.ReadAll(savedExport(strings.NewReader(saved))); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v", saved, got, err)
		}
	}
}

func TestPrinted(t *testing.T) {
	for text, want := range map[string]string{
		`{"policy": "quorum none\n"}`:                           "quorum none\n",
		`{"size": 3, "note": "log\n3\n"}`:                       "log\n3\n",
		`{"environment": "staging"}`:                            `{"environment": "staging"}`,
		"quorum none\n":                                         "quorum none\n",
		`{"revision": 1, "policy": {"environment": "staging"}}`: `{"environment": "staging"}`,
	} {
		if got := string(printed([]byte(text))); got != want {
			t.Errorf("%s: got %q", text, got)
		}
	}
}

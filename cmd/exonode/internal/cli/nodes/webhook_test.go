package nodes

import (
	"strings"
	"testing"
)

func TestConsoleURL(t *testing.T) {
	for given, want := range map[string]string{
		"":                                  "",
		"https://a.invalid":                 "https://a.invalid/ui/",
		"https://a.invalid:8443/":           "https://a.invalid:8443/ui/",
		"https://a.invalid/ui":              "https://a.invalid/ui/",
		"https://a.invalid/my ledger/ui/":   "https://a.invalid/my%20ledger/ui/",
		"http://ui/":                        "http://ui/ui/",
		"https://a.invalid/gui":             "https://a.invalid/gui/ui/",
		"a.invalid":                         "want a URL",
		"https://a.invalid/ui/#token=exo_1": "every message",
		"https://ann:exo_1@a.invalid":       "every message",
	} {
		got, err := (&webhookFlags{console: given}).consoleURL()
		if err == nil && got != want || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "exo_1")) {
			t.Errorf("%q: got %q and %v, want %q", given, got, err, want)
		}
	}
}

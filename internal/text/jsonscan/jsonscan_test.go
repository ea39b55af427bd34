package jsonscan_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/exonode/exonode/internal/text/jsonscan"
)

// FuzzValid compares Valid with encoding/json. Callers split the text without further checks.
func FuzzValid(f *testing.F) {
	for _, text := range []string{
		` [{"a":-1.5e+3,"b":[true,false,null],"c":"\u00e9\n"}] `, ``, `[1,]`, `{"a" 1}`, `01`, `1.`, `"\x"`, "\"\t\"", `{} {}`, `nul`, "1\x00",
		strings.Repeat("[", 100) + strings.Repeat("]", 100),
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if got, want := jsonscan.Valid(text), json.Valid(text); got != want {
			t.Errorf("%q is valid: %t, want %t", text, got, want)
		}
	})
}

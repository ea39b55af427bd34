package api_test

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
)

func TestBlank(t *testing.T) {
	const hidden = "0123456789abcdef0123456789abcdef"
	const pem = "-----BEGIN PRIVATE KEY-----\n" + hidden + "\n-----END PRIVATE KEY-----"
	const key = "MC4CAQAwBQYDK2VwBCIEI" + hidden + "/abcdefgh+8" // the middle line of a key file
	for text, want := range map[string]string{
		"see " + key + ".":                                                          "see [secret].",
		fmt.Sprintf("no key %.40q", key):                                            `no key "[secret]"`,
		"MFECAQEwBQYDK2VwBCIEI" + hidden + "/abcdefgh+8EhAA==":                      "[secret]",                                   // with the public key, as some tools write it
		"MCowBQYDK2VwAyEA" + hidden + "/abcdefgh+8=":                                "MCowBQYDK2VwAyEA" + hidden + "/abcdefgh+8=", // a public key
		"join with exosecret1mfrggzdfmztwq2lkmfrggzdfmztwq2lkmfrggzdfmztwq2lkmfrg.": "join with exosecret1[secret].",
		"exosecret1 is a prefix":                                                    "exosecret1 is a prefix",
		"":                                                                          "",
		"exo_payments_table is full":                                                "exo_payments_table is full",
		"-----BEGIN PUBLIC KEY-----\nx":                                             "-----BEGIN PUBLIC KEY-----\nx",
		"no exo_3k5ma7qwzx_" + hidden + " or \"exo_3k5ma7qwzx_" + hidden + "_+/=\".": "no exo_3k5ma7qwzx_[secret] or \"exo_3k5ma7qwzx_[secret]\".",
		"open " + pem + ": no such file":                                             "open [secret]: no such file",
		fmt.Sprintf("no key %q", pem):                                                `no key "[secret]"`,
		fmt.Sprintf("no key %.40q", pem):                                             `no key "[secret]`,
		strings.ReplaceAll(pem, "PRI", "EC PRI"):                                     "[secret]",
	} {
		if got := api.Blank(text); got != want || api.Blank(got) != got {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
		err := api.CheckSecrets(text)
		if hides := text != want; (err != nil) != hides || hides && (strings.Contains(err.Error(), hidden) || strings.Contains(err.Error(), "mfrggz")) {
			t.Errorf("%q: %v", text, err)
		}
		e := api.AsError(&api.Error{Code: api.NotFound, Message: text, Hint: text, Field: text, Sequence: 7, HasSequence: true})
		if *e != (api.Error{Code: api.NotFound, Message: want, Hint: want, Field: want, Sequence: 7, HasSequence: true}) {
			t.Errorf("%q in an error: %+v", text, e)
		}
	}
}

// TestLongTexts checks that a long text is truncated, and that no part of a secret remains at the
// end.
func TestLongTexts(t *testing.T) {
	secret := "exo_abcdefgh12_" + strings.Repeat("s3cr3t", 9)
	rest := strings.Repeat("x", 1<<20)
	step := 1
	if testing.Short() {
		step = 13
	}
	for at := 0; at < 200; at += step {
		text := strings.Repeat("é", (16<<10-at)/2) + secret + rest
		e := api.AsError(&api.Error{Code: api.BadField, Message: text})
		if len(e.Message) > 17<<10 || len(e.Message) < 15<<10 || !utf8.ValidString(e.Message) || strings.Contains(e.Message, "s3cr3t") {
			t.Fatalf("%d bytes before the cut: %d bytes, ending in %q", at, len(e.Message), e.Message[len(e.Message)-100:])
		}
	}
}

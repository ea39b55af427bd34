//level:full

package facts_test

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
)

var header = &facts.Header{Workspace: "prod", Subject: `a "b"`, Principal: "ci"}

func eval(t *testing.T, condition, payload string) facts.Answer {
	t.Helper()
	c, err := facts.Parse(condition)
	if err != nil {
		t.Fatalf("%s: %v", condition, err)
	}
	return c.Eval(header, facts.Read([]byte(payload), c.Reads()))
}

// TestAmounts checks that no way to write a large amount passes for a small one.
func TestAmounts(t *testing.T) {
	for want, payloads := range map[facts.Answer][]string{
		facts.No: {`{"amount":1000}`, `{"amount":1000.00}`, `{"amount":1e3}`, `{"amount":"999.99"}`, ` { "amount" : 0 } `, `{"amount":"0999"}`},
		facts.Yes: {
			`{"amount":1001}`, `{"amount":1000.0000000000000000001}`, `{"amount":1E+4}`, `{"amount":"1500"}`, `{"\u0061mount":2000}`,
			`{"amount":18446744073709551617}`, `{"amount":1e999}`, `{"amount":"01500"}`,
		},
		facts.Unknown: {
			``, `{}`, `[1]`, `amount=5`, `{"amount":null}`, `{"amount":[5]}`, `{"amount":{"value":5}}`, `{"amount":true}`, `{"Amount":5}`,
			`{"amount":"1,500"}`, `{"amount":"5.000"}`, `{"amount":"5 EUR"}`, `{"amount":"0x10"}`, `{"amount":"1/2"}`, `{"amount":""}`, `{"amount":1e-99999999}`,
			`{"amount":5,"amount":5000}`, `{"amount":5,"AMOUNT":5000}`, `{"amount":5}{"amount":5000}`, `{"amount":"5\n"}`,
			`{"amount":0.` + strings.Repeat("0", 200) + `1}`,
		},
	} {
		for _, payload := range payloads {
			if got := eval(t, "amount > 1000", payload); got != want {
				t.Errorf("%s: %d, want %d", payload, got, want)
			}
		}
	}
}

func TestConditions(t *testing.T) {
	const payload = `{"n":5,"to":{"country":"DE","name":"a\\\"b"},"live":true}`
	for want, conditions := range map[facts.Answer][]string{
		facts.Yes: {
			"n==5", "n >= 5.0 && n <= 5", "n > -1", "n in [1, 5]", "to.country != 'FR'", `to.name == 'a\"b'`, "live", "!(n < 5)", "to.country.startsWith('D')",
			"gone > 1 || live", "n == 1 && n == 2 || live", `event.subject.contains('"b"')`, `event.workspace == "prod"`,
		},
		facts.No:      {"n != 5", "!live", "live == false", "to.country in ['de']", "gone > 1 && n < 5", "n == 1 && (n == 2 || live)", "event.principal.endsWith('x')"},
		facts.Unknown: {"gone > 1", "!(gone > 1)", "gone > 1 && live", "n == '5'", "to == 1", "to.country > 1", "n", "n.contains('5')", "n.deep == 1"},
	} {
		for _, condition := range conditions {
			if got := eval(t, condition, payload); got != want {
				t.Errorf("%s: %d, want %d", condition, got, want)
			}
		}
	}
}

func TestParseErrors(t *testing.T) {
	for condition, want := range map[string]string{
		"":                       "column 1: want the name",
		"amount = 5":             "column 8: want one of == !=",
		"amount > 1,000":         "column 11: want && or ||, got `,`",
		"amount > 1k":            "column 10: want a number",
		"amount > '5'":           "column 10: want a number",
		"1000 < amount":          "column 1: want the name",
		"a > 1 and b > 1":        "column 7: want && or ||, got `and`",
		"env == prod":            "column 8: want a number, true, false, or a text in quotes",
		"env == 'prod":           "column 8: want a number, true",
		"(a":                     "want ), got the end",
		"event.hour == 1":        "want one of event.workspace",
		"event.subject == 1":     "want a text in quotes",
		"true":                   "want the name",
		"a\n":                    "want one line",
		strings.Repeat("(", 999): "want the name",
	} {
		if _, err := facts.Parse(condition); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", condition, err, want)
		}
	}
}

func TestNever(t *testing.T) {
	for condition, want := range map[string]bool{
		"a > 1000 && a < 10": true, "a == 'x' && a == 'y'": true, "b && !b": true, "a > 1 && a <= 1 && b != 'x'": true,
		"a > 1 && a < 1.01": false, "a != 'x' && a != 'y'": false, "a >= 1 && a <= 1": false, "a.contains('x') && a != 'x'": false,
	} {
		if c, err := facts.Parse(condition); err != nil || c.Never() != want {
			t.Errorf("%s: want %v (%v)", condition, want, err)
		}
	}
}

// FuzzRead checks that facts fit into a verdict and come back unchanged, and that an answer which
// doesn't depend on the facts stays the same once they are known.
func FuzzRead(f *testing.F) {
	f.Add("a > 1 || !(b.c in ['x', 2]) && d", []byte(`{"a":"1e3","b":{"c":"\u2028=\\"},"d":false}`))
	f.Fuzz(func(t *testing.T, condition string, payload []byte) {
		c, err := facts.Parse(condition)
		if err != nil {
			return
		}
		read, v := facts.Read(payload, c.Reads()), chain.Verdict{Gate: "a.b", Decision: chain.Permit}
		read.Seal(&v)
		if _, err := v.AppendBinary(nil); err != nil || facts.Of(&v).Only(c.Reads()) != read {
			t.Fatalf("%q became %q: %v", read, facts.Of(&v), err)
		}
		if blind := c.Eval(header, ""); blind != facts.Unknown && blind != c.Eval(header, read) {
			t.Fatalf("%s is %d without facts, but not with %q", condition, blind, read)
		}
	})
}

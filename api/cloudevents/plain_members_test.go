package cloudevents

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestObjectMembers(t *testing.T) {
	deep := strings.Repeat("[", 100) + strings.Repeat("]", 100)
	for text, want := range map[string]string{
		` { "a" : [1, 2] , "\u0062":"x" } `: `a=[1, 2] b="x" `,
		`{"a":` + deep + `}`:                "a=" + deep + " ",
		`{"a":1,"\u0061":2}`:                `duplicate member "a"`,
		`[1]`:                               "not a JSON object: it is a value of another type",
		``:                                  "not a JSON object: the text ends within",
		`{"a":[1`:                           "the text ends within the JSON object",
		`{"a":1,"b":x}`:                     "malformed JSON at byte 12",
		`{"a":1} {}`:                        "unexpected text after the object",
	} {
		members, err := objectMembers([]byte(text))
		got := ""
		for _, m := range members {
			got += m.name + "=" + string(m.value) + " "
		}
		if err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %s and %v, want %s", text, got, err, want)
		}
	}
}

// BenchmarkDecodeLine is the client's cost of each line in submit --file. Its anchor only checks the syntax.
func BenchmarkDecodeLine(b *testing.B) {
	line := []byte(`{"kind":"order.placed","id":"4711","workspace":"shop","subject":"order/4711","actor":"user/7",` +
		`"data":{"amount":59,"note":"` + strings.Repeat("Lorem ipsum ", 30) + `"}}`)
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			if _, err := DecodeLine(line, LineOptions{}); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("anchor", func(b *testing.B) {
		for b.Loop() {
			json.Valid(line)
		}
	})
}

package cloudevents

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// FuzzSplit checks that arrays and objects are split as encoding/json splits them.
func FuzzSplit(f *testing.F) {
	for _, text := range []string{
		`{}`, ` [ ] `, "\ufeff{\r\n\t\"a\" : 1 ,\"b\":-1.5e+3}\n", `[1,true,null,"",[],{},[[0]],2]`,
		`{"a\"":"\\","\u0062":"\\\"}","":{"]":["}",{"a":"\\"}]},"\ud800":false}`, `{"a":1}{`, `["a`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(checkSplit)
}

func checkSplit(t *testing.T, input []byte) {
	text, err := validate(input)
	if err != nil || text[0] != '{' && text[0] != '[' {
		return
	}
	var got, want []string
	dec := json.NewDecoder(bytes.NewReader(text))
	for open, _ := dec.Token(); dec.More(); {
		if open == json.Delim('{') {
			name, _ := dec.Token()
			want = append(want, name.(string))
		}
		var raw json.RawMessage
		if err := dec.Decode(&raw); err != nil {
			t.Fatal(err)
		}
		want = append(want, string(raw))
	}
	if text[0] == '{' {
		for name, value := range members(text) {
			got = append(got, unquoted(name), string(value))
		}
	} else {
		for value := range elements(text) {
			got = append(got, string(value))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestDecodeCopies checks that the caller may reuse the text, as readers of lines do.
func TestDecodeCopies(t *testing.T) {
	text := []byte(`{"specversion":"1.0","id":"1","source":"s","type":"k.k","data":[1]}`)
	e, err := Decode(text, "")
	clear(text)
	if err != nil || string(e.Payload) != "[1]" {
		t.Errorf("payload %q, %v", e.Payload, err)
	}
}

func BenchmarkDecode(b *testing.B) {
	text := []byte(`{"specversion":"1.0","id":"123456","source":"urn:bench","type":"agent.spawn","workspace":"bench",` +
		`"datacontenttype":"application/json","data":{"x":"` + strings.Repeat("x", 248) + `"}}`)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Decode(text, ""); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkDecodeBatch(b *testing.B) {
	event := `{"specversion":"1.0","id":"123456","source":"urn:bench","type":"agent.spawn","workspace":"bench",` +
		`"subject":"agent/1","datacontenttype":"application/json","data":{"pid":1,"user":"alice","x":"` + strings.Repeat("x", 225) + `"}}`
	text := []byte("[" + strings.Repeat(event+",", 999) + event + "]")
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodeBatch(text, ""); err != nil {
			b.Fatal(err)
		}
	}
}

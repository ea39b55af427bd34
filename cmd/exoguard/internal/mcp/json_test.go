package mcp

import (
	"bytes"
	"encoding/json"
	"testing"
)

// FuzzMembers compares the reader with encoding/json.
func FuzzMembers(f *testing.F) {
	for _, seed := range []string{callLine(1, "a", modern), `{}`, `{ "a" : -1e3 , "b":[ {"}":"\\"} ,null ],"\"":true}`, `{"a":1,"\u0061":2}`, `[1]`, `1`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		value := trim(line)
		_ = distinctKeys(value, fold)
		got, _ := members(value)
		var want map[string]json.RawMessage
		if json.Unmarshal(line, &want) != nil {
			want = nil
		}
		if len(got) != len(want) {
			t.Fatalf("members %q, want %q", got, want)
		}
		for key, value := range want {
			if !bytes.Equal(got[key], value) {
				t.Fatalf("%q is %s, want %s", key, got[key], value)
			}
		}
	})
}

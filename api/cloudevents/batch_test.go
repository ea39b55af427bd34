package cloudevents

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

// TestRandomBatches checks that batches are split as encoding/json splits them, and that no event affects another.
func TestRandomBatches(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		text := randomBatch(random)
		checkSplit(t, text)
		results, err := DecodeBatch(text, "w")
		if err != nil {
			continue
		}
		var events []json.RawMessage
		if err := json.Unmarshal(text, &events); err != nil {
			t.Fatal(err)
		}
		var want []Result
		for _, event := range events {
			e, err := decode(event, "w")
			want = append(want, Result{Event: e, Err: err})
		}
		if !reflect.DeepEqual(results, want) {
			t.Fatalf("%q:\n got %+v\nwant %+v", text, results, want)
		}
	}
}

// randomBatch returns a batch with odd attributes. In every other batch, one byte is replaced or removed.
func randomBatch(random *rand.Rand) []byte {
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	deep := strings.Repeat("[", 70) + strings.Repeat("]", 70)
	events := make([]string, random.IntN(4))
	for i := range events {
		list := []string{`"specversion":"1.0"`, `"id":"1"`, `"source" : "s"`, pick(`"type":"a.b"`, `"type":"Other Type"`)}
		for range random.IntN(5) {
			name := pick("id", "workspace", "Workspace", "effect", "causes", "data", `d\u0061ta`, "data_base64",
				"datacontenttype", "dataschema", "subject", "time", "priority", "traceparent", "authid", "a-b", "")
			value := pick(`""`, `"eA=="`, `"é\n"`, `"\\"`, `"\\\"}"`, `"\ud800"`, `"text/plain"`, `"2026-01-02T03:04:05Z"`,
				`"risk=0.3"`, `"12,15"`, "null", "true", "1", "-0", "1.5e+3", "[12, 15]", `{"risk":0.3}`, deep)
			list = append(list, `"`+name+`":`+value)
		}
		random.Shuffle(len(list), reflect.Swapper(list))
		events[i] = "{" + strings.Join(list, ",") + "}"
	}
	text := "[" + strings.Join(events, ",\n") + "]"
	if random.IntN(2) == 0 {
		at := random.IntN(len(text))
		text = text[:at] + pick("", `"`, `\`, ",", ":", "[", "]", "{", "}", "0", "e", "-", ".", " ", "\t", "\x00", "\xff") + text[at+1:]
	}
	return []byte(text)
}

package server_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain"
)

const curlType = "application/x-www-form-urlencoded"

// outcomeOf summarises an answer: "new", "duplicate" or an error's code, and in brackets those of a batch.
func outcomeOf(a answer) string {
	switch {
	case a.Results != nil:
		var all []string
		for _, result := range a.Results {
			all = append(all, outcomeOf(result))
		}
		return "[" + strings.Join(all, " ") + "]"
	case a.Error != nil:
		return a.Error.Code
	case a.Code != "":
		return a.Code
	case a.Duplicate:
		return "duplicate"
	}
	return "new"
}

func TestPostPlainEvents(t *testing.T) {
	event := func(id string) string { return `{"kind":"order.placed","id":"` + id + `","data":{"total":59}}` }
	const json = "application/json"
	r := start(t, nil)
	for _, test := range []struct {
		name, contentType, body string
		header                  map[string]string
		status                  int
		outcome, message        string
	}{
		{name: "one", contentType: json, body: event("1"), status: 201, outcome: "new"},
		{name: "again", contentType: json + "; charset=utf-8", body: "\ufeff" + event("1") + "\r\n", status: 200, outcome: "duplicate"},
		{name: "as a CloudEvent", contentType: structured, status: 200, outcome: "duplicate",
			body: `{"specversion":"1.0","type":"order.placed","source":"exonode-http","id":"1","data":{"total":59}}`},
		{name: "other data", contentType: json, body: `{"kind":"order.placed","id":"1"}`, status: 409, outcome: "conflict"},
		{name: "no ID", contentType: json, body: `{"kind":"order.placed"}`, status: 201, outcome: "new"},
		{name: "no ID again", contentType: json, body: `{"kind":"order.placed"}`, status: 201, outcome: "new"},
		{name: "indented", contentType: json, body: "{\n \"kind\": \"a.b\"\n}\n", status: 201, outcome: "new"},
		{name: "curl -d", contentType: curlType, body: event("2"), status: 201, outcome: "new"},
		{name: "no type", body: event("3"), status: 201, outcome: "new"},
		{name: "a CloudEvent", contentType: json, body: `{"specversion":"1.0","type":"a.b","source":"s","id":"1"}`, status: 201, outcome: "new"},

		{name: "array", contentType: json, body: "[" + event("1") + "," + event("4") + "]", status: 200, outcome: "[duplicate new]"},
		{name: "array of one", contentType: json, body: " [" + event("5") + "]", status: 200, outcome: "[new]"},
		{name: "empty array", contentType: json, body: "[]", status: 200, outcome: "[]"},
		{name: "lines", contentType: json, body: event("6") + "\n" + event("7") + "\n", status: 200, outcome: "[new new]"},
		{name: "lines from curl -d", contentType: curlType, body: event("6") + event("7"), status: 200, outcome: "[duplicate duplicate]"},
		{name: "one line", contentType: "application/x-ndjson", body: event("8"), status: 200, outcome: "[new]"},
		{name: "a bad line", contentType: "application/x-ndjson", body: event("9") + "\n{\"kind\":\n" + event("10"), status: 207, outcome: "[new malformed new]"},
		{name: "too many", contentType: json, body: strings.Repeat(`{"kind":"a.b"}`, 4097), status: 413, outcome: "too_large"},

		{name: "empty", contentType: json, status: 400, outcome: "malformed", message: "no event"},
		{name: "no kind", contentType: json, body: `{}`, status: 400, outcome: "bad_field", message: "kind is missing"},
		{name: "another name", contentType: json, body: `{"type":"a.b"}`, status: 400, outcome: "bad_field", message: `has "kind" instead`},
		{name: "empty workspace", contentType: json, body: `{"kind":"a.b","workspace":""}`, status: 400, outcome: "bad_field", message: "workspace"},
		{name: "cut off", contentType: json, body: `{"kind":"a.b"`, status: 400, outcome: "malformed"},
		{name: "cut-off array", contentType: json, body: "[" + event("12") + ",", status: 400, outcome: "malformed", message: "nothing was submitted"},
		{name: "early brace", contentType: json, body: `{"kind":"a.b","id":"12"},"data":1}`, status: 400, outcome: "malformed", message: "nothing was submitted"},
		{name: "corrected", contentType: json, body: event("12"), status: 201, outcome: "new"},
		{name: "a form", contentType: curlType, body: "kind=a.b", status: 400, outcome: "malformed", message: "JSON"},
		{name: "latin 1", contentType: json, body: "{\"kind\":\"a.b\",\"subject\":\"\xe9\"}", status: 400, outcome: "malformed", message: "not UTF-8"},

		// The body of the binary mode is data, even if it looks like an event, or if a header is missing.
		{name: "half binary", contentType: json, header: map[string]string{"ce-type": "a.b"}, body: event("11"), status: 415, outcome: "malformed"},
		{name: "mapped", contentType: json, header: map[string]string{"X-Exonode-Mapping": "github"}, body: event("11"), status: 415, outcome: "malformed"},
	} {
		res, a := r.post(t, "/v1/events", test.contentType, test.header, test.body)
		if got := outcomeOf(a); res.StatusCode != test.status || got != test.outcome || !strings.Contains(a.Message, test.message) {
			t.Errorf("%s: %s, %s, %q; want %d, %s, %q", test.name, res.Status, got, a.Message, test.status, test.outcome, test.message)
		}
	}
}

func TestPlainEventKeepsItsFields(t *testing.T) {
	r := start(t, nil)
	const data = `{ "b": 1e2 }`
	body := `[{"kind":"a.b","id":"1","subject":"s","data":` + data + `},{"kind":"a.c","id":"2","workspace":"own","source":"urn:x"}]`
	if res, a := r.post(t, "/v1/events?workspace=acme", "application/json", nil, body); outcomeOf(a) != "[new new]" {
		t.Fatalf("%s %+v", res.Status, a)
	}
	var got []string
	for _, record := range r.node.Ledger().Records()[1:] {
		h, err := chain.DecodeHeader(record.Header)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, strings.Join([]string{h.Workspace, h.Source, h.ID, h.Kind, h.Subject}, " "))
	}
	if diff := cmp.Diff([]string{"acme exonode-http 1 a.b s", "own urn:x 2 a.c "}, got); diff != "" {
		t.Error(diff)
	}
	envelope, err := chain.DecodeEnvelope(r.node.Ledger().Records()[1].Envelope)
	if err != nil || string(envelope.Payload) != data {
		t.Errorf("the payload is %q, %v", envelope.Payload, err)
	}
}

// TestNoFormPostsPlainEvents sends what a web page can send to another site. The header Authorization stands for a
// credential that the browser or a proxy adds.
func TestNoFormPostsPlainEvents(t *testing.T) {
	r := start(t, nil)
	for _, contentType := range []string{"", "text/plain", curlType, "multipart/form-data; boundary=x"} {
		for _, header := range []map[string]string{
			{"Origin": "https://other.example"},
			{"Origin": "null"},
			{"Origin": "https://other.example", "Authorization": "Bearer x"},
			{"Sec-Fetch-Site": "cross-site", "Authorization": "Bearer x"},
		} {
			if res, a := r.post(t, "/v1/events", contentType, header, `{"kind":"a.b","subject":"="}`); a.Code == "" {
				t.Errorf("%q with %v: %s", contentType, header, res.Status)
			}
		}
	}
	if n := len(r.node.Ledger().Records()); n != 1 {
		t.Errorf("%d entries", n)
	}
	own := map[string]string{"Sec-Fetch-Site": "same-origin"}
	if res, a := r.post(t, "/v1/events", "application/json", own, `{"kind":"a.b"}`); outcomeOf(a) != "new" {
		t.Errorf("from the node's own page: %s %+v", res.Status, a)
	}
}

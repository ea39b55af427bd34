package otlp_test

import (
	"encoding/json"
	"testing"

	"github.com/exonode/exonode/api/otlp"
)

func TestPayloadKeepsTheRecord(t *testing.T) {
	const body = `{"resourceLogs":[{"scopeLogs":[{
		"scope":{"name":"s","version":"1.2","attributes":[{"key":"tenant","value":{"stringValue":"t"}}]},
		"logRecords":[{"eventName":"a.b","timeUnixNano":1,"traceId":"5B8EFFF798038103D269B633813FC60C","body":{"boolValue":false},"attributes":[
			{"key":"bytes","value":{"bytesValue":"AP8="}},
			{"key":"empty","value":{}},
			{"key":"list","value":{"arrayValue":{"values":[{"doubleValue":0.5},{"doubleValue":"NaN"},{"intValue":-1}]}}},
			{"key":"map","value":{"kvlistValue":{"values":[{"key":"k","value":{"stringValue":""}}]}}}]}]}]}]}`
	const want = `{"bytes":"AP8=","empty":null,"list":[0.5,"NaN",-1],"map":{"k":""},` +
		`"otel":{"body":false,"scope":"s","scope_version":"1.2","scope_attributes":{"tenant":"t"},"trace_id":"5b8efff798038103d269b633813fc60c"}}`
	req := new(otlp.Request)
	if err := otlp.Decode(otlp.JSON, []byte(body), req); err != nil {
		t.Fatal(err)
	}
	results, err := otlp.Convert(req, "", otlp.Unnamed)
	if err != nil {
		t.Fatal(err)
	}
	if got := string(results[0].Event.Payload); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(true, []byte(`{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"eventName":"a.b","timeUnixNano":"1","spanId":"00","body":{"doubleValue":"NaN"}}]}]}]}`))
	f.Add(false, []byte("\x0a\x12\x12\x10\x12\x0e\x09\x01\x00\x00\x00\x00\x00\x00\x00\x62\x03a.b"))
	f.Fuzz(func(t *testing.T, text bool, body []byte) {
		contentType, req := otlp.Protobuf, new(otlp.Request)
		if text {
			contentType = otlp.JSON
		}
		if otlp.Decode(contentType, body, req) != nil {
			return
		}
		results, _ := otlp.Convert(req, "", otlp.Unnamed)
		for _, r := range results {
			if r.Err == nil && (r.Event.ID == "" || !json.Valid(r.Event.Payload)) {
				t.Errorf("bad event %+v", r.Event)
			}
		}
	})
}

// TestReleasedID checks that a record keeps the ID that 79cdd75 gave it, which refused the other three.
func TestReleasedID(t *testing.T) {
	const body = `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"eventName":"order.paid","timeUnixNano":"5"},
		{"timeUnixNano":"6","observedTimeUnixNano":"7","body":{"stringValue":"x"}},{"eventName":"Bad","timeUnixNano":"5"},{"eventName":"order.sent"}]}]}]}`
	req := new(otlp.Request)
	if err := otlp.Decode(otlp.JSON, []byte(body), req); err != nil {
		t.Fatal(err)
	}
	if results, err := otlp.Convert(req, "", otlp.Unnamed); err != nil || results[0].Event.ID != "85d2a340e154de9aa7e860b5ecdd0acd" {
		t.Errorf("%+v, %v", results, err)
	}
}

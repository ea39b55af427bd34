package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// fullEvent returns an event with as many elements as an event may have.
func fullEvent() *exonodev1.Event {
	e := &exonodev1.Event{Source: "s", Id: "1", Kind: "k.k", Extensions: map[string]*exonodev1.Value{}}
	for i := range chain.MaxCauses {
		e.Causes = append(e.Causes, uint64(i))
	}
	for i := range chain.MaxExtensions {
		e.Extensions[fmt.Sprintf("x%d", i)] = &exonodev1.Value{Kind: &exonodev1.Value_Integer{Integer: 1}}
	}
	return e
}

func eventsWithCauses(events, causes int) []byte {
	event := protowire.AppendBytes(protowire.AppendTag(nil, 12, protowire.BytesType), make([]byte, causes))
	return bytes.Repeat(protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), event), events)
}

// TestLargestValidBodies checks that the rules of plain routes accept what the docs allow, and count the rest.
func TestLargestValidBodies(t *testing.T) {
	many := func(element string, n int) string { return "[" + strings.Repeat(element+", ", n-1) + element + "]" }
	payload := strings.Repeat("[", 60) + many(`{"a":"]"}`, 100_000) + strings.Repeat("]", 60)
	records := func(n int) string { return `{"scopeLogs":[{"logRecords":[]},{"logRecords":` + many("{}", n) + "}]}" }
	for _, c := range []struct {
		shape *shape
		body  string
		valid bool
	}{
		{bodyRules[eraseRoute].shape, `{"reason":"r","sequences":` + many("7", 2_000_000) + "}", true},
		{bodyRules[eraseRoute].shape, `{"sequences":` + many(`""`, 2*plainElements) + "}", false},
		{bodyRules["POST /v1/extract"].shape, `{"keep":` + many("7", 2_000_000) + "}", true},
		{bodyRules[askRoute].shape, `{"arguments":` + payload + `,"context":` + payload + "}", true},
		{bodyRules[askRoute].shape, `{"arguments":{},"other":` + payload + "}", false},
		{bodyRules[outcomeRoute].shape, `{"result":` + payload + "}", true},
		{usualRule.shape, `{"loss":` + many(`{"first":1,"last":2,"headers":true,"entry":3}`, 4096) + "}", true},
		{usualRule.shape, `{"result":` + payload + "}", false},
		{&logsShape, `{"resourceLogs":[` + records(logsShape.list/2) + "," + records(logsShape.list/2) + "]}", true},
		{&logsShape, `{"resourceLogs":[` + records(logsShape.list/2) + "," + records(logsShape.list/2+1) + "]}", false},
	} {
		if err := c.shape.countJSON([]byte(c.body)); (err == nil) != c.valid {
			t.Errorf("%.50s: %v", c.body, err)
		}
	}
	routes := (&service{Server: new(Server)}).webRoutes()
	for pattern := range bodyRules {
		if routes[pattern] == nil {
			t.Errorf("%s has a rule, but is no route", pattern)
		}
	}
}

func TestCountElements(t *testing.T) {
	binary, err := proto.Marshal(&exonodev1.AppendBatchRequest{Events: []*exonodev1.Event{fullEvent()}})
	if err != nil {
		t.Fatal(err)
	}
	text, err := protojson.Marshal(fullEvent())
	if err != nil {
		t.Fatal(err)
	}
	batch := (&exonodev1.AppendBatchRequest{}).ProtoReflect().Descriptor()
	event := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), nil)
	causes := protowire.AppendTag(nil, 12, protowire.BytesType)
	causes = protowire.AppendBytes(causes, make([]byte, smallRequest+maxElements))
	for name, test := range map[string]struct {
		err   error
		field string // "-" means no error
	}{
		"full":                      {countProto(bytes.Repeat(binary, maxEvents), batch), "-"},
		"full, JSON":                {rpcShape.countJSON([]byte(`{"events":[` + strings.Repeat(string(text)+",", maxEvents-1) + string(text) + "]}")), "-"},
		"empty events":              {countProto(bytes.Repeat(event, maxEvents+1), batch), "events"},
		"empty events, JSON":        {rpcShape.countJSON([]byte(`{"events":[` + strings.Repeat("{},", maxEvents) + "{}]}")), "events"},
		"packed causes":             {countProto(causes, (&exonodev1.Event{}).ProtoReflect().Descriptor()), ""},
		"causes, JSON":              {rpcShape.countJSON([]byte(`{"event":{"causes":[` + strings.Repeat("1,", maxElements+1) + "1]}}")), "causes"},
		"causes in a small request": {countProto(eventsWithCauses(1, maxListLength+1), batch), "causes"},
		"spread causes":             {countProto(eventsWithCauses(maxEvents, 300), batch), ""},
		"spread causes, JSON":       {rpcShape.countJSON([]byte(`{"events":[` + strings.Repeat(`{"causes":[`+strings.Repeat("1,", 200)+"1]},", maxEvents-1) + "{}]}")), ""},
		"in a string":               {rpcShape.countJSON([]byte(`{"text":"[` + strings.Repeat(`{},\"`, maxElements) + `"}`)), "-"},
		"malformed":                 {countProto([]byte{0xff}, batch), "-"},
		"malformed, JSON":           {rpcShape.countJSON([]byte(`]}"\`)), "-"},
		"nested deeply, JSON":       {rpcShape.countJSON([]byte(strings.Repeat("[", 1<<20))), ""},
	} {
		if e := api.AsError(test.err); (e == nil) != (test.field == "-") || e != nil && e.Field != test.field {
			t.Errorf("%s: error %+v, want field %q", name, test.err, test.field)
		}
	}
}

func BenchmarkCountProto(b *testing.B) {
	r := &exonodev1.AppendBatchRequest{}
	for i := range 1000 {
		r.Events = append(r.Events, &exonodev1.Event{
			Workspace: "default", Source: "/agents/a", Id: fmt.Sprint(i), Kind: "artifact.store", Subject: "x",
			Data: make([]byte, 200), ContentType: "application/json", ClientTimeUnixNano: 1 << 60,
		})
	}
	body, err := proto.Marshal(r)
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if err := countProto(body, r.ProtoReflect().Descriptor()); err != nil {
			b.Fatal(err)
		}
	}
}

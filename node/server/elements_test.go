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
		"full":                {countProto(bytes.Repeat(binary, maxEvents), batch), "-"},
		"full, JSON":          {rpcShape.countJSON([]byte(`{"events":[` + strings.Repeat(string(text)+",", maxEvents-1) + string(text) + "]}")), "-"},
		"empty events":        {countProto(bytes.Repeat(event, maxEvents+1), batch), "events"},
		"empty events, JSON":  {rpcShape.countJSON([]byte(`{"events":[` + strings.Repeat("{},", maxEvents) + "{}]}")), "events"},
		"packed causes":       {countProto(causes, (&exonodev1.Event{}).ProtoReflect().Descriptor()), ""},
		"causes, JSON":        {rpcShape.countJSON([]byte(`{"event":{"causes":[` + strings.Repeat("1,", maxElements+1) + "1]}}")), ""},
		"in a string":         {rpcShape.countJSON([]byte(`{"text":"[` + strings.Repeat(`{},\"`, maxElements) + `"}`)), "-"},
		"malformed":           {countProto([]byte{0xff}, batch), "-"},
		"malformed, JSON":     {rpcShape.countJSON([]byte(`]}"\`)), "-"},
		"nested deeply, JSON": {rpcShape.countJSON([]byte(strings.Repeat("[", 1<<20))), ""},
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

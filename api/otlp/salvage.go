package otlp

import (
	"encoding/json"
	"errors"
	"strings"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	logs "go.opentelemetry.io/proto/otlp/logs/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// undecoded begins the event name of a record that stands for bytes that couldn't be decoded. It isn't UTF-8, so no
// decoded record has it. The reason follows it, and the body has the bytes.
const undecoded = "\xff"

// encoding is protobuf or JSON.
type encoding struct {
	unmarshal func([]byte, proto.Message) error
	// cut takes the elements of a list out of a message.
	cut func(message []byte, list protoreflect.FieldDescriptor) (rest []byte, elements [][]byte, err error)
}

var (
	binary  = encoding{proto.Unmarshal, cutField}
	textual = encoding{protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal, cutMember}
)

// levels are the lists that lead from a request to its records.
var levels = []protoreflect.Name{"resource_logs", "scope_logs", "log_records"}

// salvage decodes a message, of which below names the lists. One string that isn't UTF-8 would otherwise cost all
// records of the request.
func (e encoding) salvage(b []byte, m proto.Message, below []protoreflect.Name) error {
	err := e.unmarshal(b, m)
	if err == nil || len(below) == 0 {
		return err
	}
	field := m.ProtoReflect().Descriptor().Fields().ByName(below[0])
	rest, elements, cutErr := e.cut(b, field)
	if cutErr != nil || e.unmarshal(rest, m) != nil {
		return err
	}
	list := m.ProtoReflect().Mutable(field).List()
	for _, element := range elements {
		inner := list.AppendMutable().Message().Interface()
		if err := e.salvage(element, inner, below[1:]); err != nil {
			standIn(inner, element, err)
		}
	}
	return nil
}

// standIn makes m a record for undecoded bytes, or a list with only that record.
func standIn(m proto.Message, b []byte, reason error) {
	proto.Reset(m)
	switch m := m.(type) {
	case *logs.ResourceLogs:
		m.ScopeLogs = []*logs.ScopeLogs{{}}
		standIn(m.ScopeLogs[0], b, reason)
	case *logs.ScopeLogs:
		m.LogRecords = []*logs.LogRecord{{}}
		standIn(m.LogRecords[0], b, reason)
	case *logs.LogRecord:
		// The library begins its errors with a prefix that differs between builds.
		m.EventName = undecoded + strings.TrimLeft(strings.TrimPrefix(reason.Error(), "proto:"), " \u00a0")
		m.Body = &common.AnyValue{Value: &common.AnyValue_BytesValue{BytesValue: append([]byte(nil), b...)}}
	}
}

func cutField(b []byte, list protoreflect.FieldDescriptor) (rest []byte, elements [][]byte, _ error) {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeField(b)
		if n < 0 {
			return nil, nil, protowire.ParseError(n)
		}
		if number == list.Number() && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			element, _ := protowire.ConsumeBytes(b[tag:])
			elements = append(elements, element)
		} else {
			rest = append(rest, b[:n]...)
		}
		b = b[n:]
	}
	return rest, elements, nil
}

func cutMember(b []byte, list protoreflect.FieldDescriptor) (rest []byte, elements [][]byte, err error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(b, &members); err != nil {
		return nil, nil, err
	}
	for _, name := range []string{list.JSONName(), list.TextName()} {
		var values []json.RawMessage
		if text, ok := members[name]; ok {
			err = errors.Join(err, json.Unmarshal(text, &values))
		}
		for _, v := range values {
			elements = append(elements, v)
		}
		delete(members, name)
	}
	rest, _ = json.Marshal(members) // they are valid
	return rest, elements, err
}

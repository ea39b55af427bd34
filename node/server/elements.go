package server

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// An empty event takes two bytes in a request, but hundreds of bytes in memory. The server
// therefore counts the elements of a request before it decodes them. maxEvents limits each list of
// messages. maxElements limits the elements of all lists and maps, and in JSON also the members of
// objects. The largest valid batch has fewer.
const maxElements = maxEvents * (maxFields + chain.MaxCauses + chain.MaxExtensions)

// maxFields exceeds the number of fields of an event.
const maxFields = 32

func errTooMany(list string, limit int) *api.Error {
	return &api.Error{
		Code: api.TooLarge, Field: list, Message: fmt.Sprintf("%s has more than %d elements", cmp.Or(list, "the request"), limit),
		Hint: "send several requests",
	}
}

// shape limits the length of each list of messages in a request, how deeply it nests, and all its elements.
type shape struct{ list, depth, elements int }

// rpcShape is the shape of this API's own requests.
var rpcShape = shape{list: maxEvents, depth: maxNesting, elements: maxElements}

// smallRequest is the size up to which the elements within events aren't counted. Such a small
// request can't take much memory, and counting costs a third of the time of decoding.
const smallRequest = 1 << 20

// countProto counts the elements of a binary protobuf message. It ignores malformed input, which the decoder
// reports.
func countProto(body []byte, of protoreflect.MessageDescriptor) error {
	if len(body) <= smallRequest {
		return rpcShape.countFields(body, of, nil)
	}
	return rpcShape.countFields(body, of, new(int))
}

// countFields counts the elements of a message's lists. If total isn't nil, it includes nested lists.
func (s shape) countFields(b []byte, of protoreflect.MessageDescriptor, total *int) error {
	if s.depth < 0 {
		return &api.Error{Code: api.Malformed, Message: "the request nests too deeply"}
	}
	var lists map[protowire.Number]int
	for fields := of.Fields(); len(b) > 0; {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return nil
		}
		b = b[n:]
		n = protowire.ConsumeFieldValue(number, kind, b)
		if n < 0 {
			return nil
		}
		value := b[:n]
		b = b[n:]
		field := fields.ByNumber(number)
		if field == nil {
			continue
		}
		if total != nil && field.Cardinality() == protoreflect.Repeated {
			*total += elements(value, kind, field)
			if *total > s.elements {
				return errTooMany("", s.elements)
			}
		}
		if field.Message() == nil || field.IsMap() || kind != protowire.BytesType {
			continue
		}
		if field.IsList() {
			if lists == nil {
				lists = make(map[protowire.Number]int)
			}
			lists[number]++
			if lists[number] > s.list {
				return errTooMany(string(field.Name()), s.list)
			}
		}
		if total == nil {
			continue
		}
		inner, _ := protowire.ConsumeBytes(value)
		if err := (shape{s.list, s.depth - 1, s.elements}).countFields(inner, field.Message(), total); err != nil {
			return err
		}
	}
	return nil
}

// elements returns the number of elements in one encoded value of a repeated field. Numbers can be packed.
func elements(value []byte, kind protowire.Type, field protoreflect.FieldDescriptor) int {
	if kind != protowire.BytesType || !field.IsPacked() {
		return 1
	}
	packed, _ := protowire.ConsumeBytes(value)
	n := 0
	for _, c := range packed {
		if c < 0x80 { // the last byte of a varint
			n++
		}
	}
	return n
}

// maxNesting is the maximum depth of objects and arrays in a JSON request, whose payloads are strings.
const maxNesting = 16

// countJSON is like countProto, for a message in JSON.
func (s shape) countJSON(text []byte) error {
	// open contains the enclosing objects and arrays. Arrays count their objects.
	open := make([]struct {
		name    []byte
		array   bool
		objects int
	}, s.depth+1)
	depth := 0
	total := 0
	var last []byte // the last string, which is the name of the array or object after it
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case '"':
			start := i + 1
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
			last = text[start:min(i, len(text))]
		case ',':
			total++
			if total > s.elements {
				return errTooMany("", s.elements)
			}
		case '{', '[':
			if in := &open[depth]; c == '{' && in.array {
				in.objects++
				if in.objects > s.list {
					return errTooMany(string(in.name[:min(len(in.name), 64)]), s.list)
				}
			}
			depth++
			if depth > s.depth {
				return &api.Error{Code: api.Malformed, Message: fmt.Sprintf("the request nests deeper than %d levels", s.depth)}
			}
			open[depth].name = last
			open[depth].array = c == '['
			open[depth].objects = 0
		case '}', ']':
			depth = max(depth-1, 0)
		}
	}
	return nil
}

package server

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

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

// maxListLength limits each list or map, whatever its elements are.
const maxListLength = 1 << 16

// maxFields exceeds the number of fields of an event.
const maxFields = 32

func errTooMany(list string, limit int) *api.Error {
	return &api.Error{
		Code: api.TooLarge, Field: list, Message: fmt.Sprintf("%s has more than %d elements", cmp.Or(list, "the request"), limit),
		Hint: "send several requests",
	}
}

// shape limits the length of each list of messages in a request, how deeply it nests, and all its elements.
type shape struct {
	list, depth, elements int
	// joint names the lists whose limit applies to all their occurrences together, whatever their elements are.
	joint []string
	// These name members of a JSON request's outermost object. The route keeps the raw ones as text, so their content
	// doesn't count. Neither do the numbers in the list numbers, which take only eight bytes each.
	raw     []string
	numbers string
}

// counts has what a walk over a request has found so far. joint is parallel to shape.joint.
type counts struct {
	elements int
	joint    []int
}

// countJoint counts an element of a list, if that is among s.joint.
func (s *shape) countJoint(list string, total *counts) error {
	i := slices.Index(s.joint, list)
	if i < 0 {
		return nil
	}
	if total.joint == nil {
		total.joint = make([]int, len(s.joint))
	}
	total.joint[i]++
	if total.joint[i] > s.list {
		return errTooMany(s.joint[i], s.list)
	}
	return nil
}

// rpcShape is the shape of this API's own requests.
var rpcShape = shape{list: maxEvents, depth: maxNesting, elements: maxElements}

// smallRequest is the size up to which only messages that could exceed maxListLength are entered. Such a small
// request can't take much memory, and counting within events costs a third of the time of decoding.
const smallRequest = 1 << 20

// countProto counts the elements of a binary protobuf message. It ignores malformed input, which the decoder
// reports.
func countProto(body []byte, of protoreflect.MessageDescriptor) error {
	if len(body) <= smallRequest {
		return rpcShape.countFields(body, of, 0, nil)
	}
	return rpcShape.countFields(body, of, 0, new(counts))
}

// countFields counts the elements of a message's lists. If total is nil, the request is small.
func (s *shape) countFields(b []byte, of protoreflect.MessageDescriptor, depth int, total *counts) error {
	if depth > s.depth {
		return &api.Error{Code: api.Malformed, Message: "the request nests too deeply"}
	}
	var lists map[protowire.Number]int
	large := len(b) > maxListLength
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
			total.elements += elements(value, kind, field)
			if total.elements > s.elements {
				return errTooMany("", s.elements)
			}
		}
		isMessage := field.Message() != nil && !field.IsMap() && kind == protowire.BytesType
		if field.Cardinality() == protoreflect.Repeated && (isMessage || large) {
			if lists == nil {
				lists = make(map[protowire.Number]int)
			}
			lists[number] += elements(value, kind, field)
			limit := maxListLength
			if isMessage {
				limit = s.list
			}
			if lists[number] > limit {
				return errTooMany(string(field.Name()), limit)
			}
		}
		if !isMessage || total == nil && len(value) <= maxListLength {
			continue
		}
		if err := s.countJoint(string(field.Name()), total); err != nil {
			return err
		}
		inner, _ := protowire.ConsumeBytes(value)
		if err := s.countFields(inner, field.Message(), depth+1, total); err != nil {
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

// maxListName is how much of a list's name is compared, or shown in an error.
const maxListName = 32

// countJSON is like countProto, for a message in JSON.
func (s *shape) countJSON(text []byte) error {
	// open contains the enclosing objects and arrays. Arrays count their objects.
	open := make([]struct {
		name            []byte
		array           bool
		objects, commas int
	}, s.depth+1)
	depth := 0
	var total counts
	var last []byte // the last string, which is the name of the array or object after it
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch c {
		case '"':
			end := stringEnd(text, i)
			last = text[i+1 : end]
			i = end
		case ',':
			inNumbers := depth == 2 && s.numbers != "" && bytes.EqualFold(open[depth].name, []byte(s.numbers))
			if inNumbers && endsWithDigit(text[:i]) {
				continue
			}
			total.elements++
			if total.elements > s.elements {
				return errTooMany("", s.elements)
			}
			open[depth].commas++
			if open[depth].commas >= maxListLength {
				return errTooMany(string(open[depth].name), maxListLength)
			}
		case '{', '[':
			if depth == 1 && slices.Contains(s.raw, string(last)) {
				i = bracketEnd(text, i)
				continue
			}
			if in := &open[depth]; c == '{' && in.array {
				in.objects++
				if in.objects > s.list {
					return errTooMany(string(in.name), s.list)
				}
			}
			depth++
			if depth > s.depth {
				return &api.Error{Code: api.Malformed, Message: fmt.Sprintf("the request nests deeper than %d levels", s.depth)}
			}
			open[depth].name = last[:min(len(last), maxListName)]
			open[depth].array = c == '['
			open[depth].objects = 0
			open[depth].commas = 0
		case '}', ']':
			depth = max(depth-1, 0)
		}
		beginsElement := c == ',' || c == '[' && !bytes.HasPrefix(text[i:], []byte("[]"))
		if beginsElement && s.joint != nil && open[depth].array {
			if err := s.countJoint(string(open[depth].name), &total); err != nil {
				return err
			}
		}
	}
	return nil
}

// stringEnd returns the index of the quote that ends the string at start, or the text's length.
func stringEnd(text []byte, start int) int {
	for i := start + 1; i < len(text); i++ {
		switch text[i] {
		case '"':
			return i
		case '\\':
			i++
		}
	}
	return len(text)
}

// bracketEnd returns the index of the bracket that ends the array or object at start, or the text's length.
func bracketEnd(text []byte, start int) int {
	depth := 0
	for i := start; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = stringEnd(text, i)
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				return i
			}
		}
	}
	return len(text)
}

func endsWithDigit(text []byte) bool {
	text = bytes.TrimRight(text, " \t\r\n")
	return len(text) > 0 && '0' <= text[len(text)-1] && text[len(text)-1] <= '9'
}

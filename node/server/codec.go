package server

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/otlp"
)

// refusals contains the errors of request messages that couldn't be decoded, until the interceptor
// takes them. If a codec returned such an error, Connect would answer before any interceptor runs,
// without an ErrorDetail. Therefore the codecs return no error.
type refusals struct{ messages sync.Map }

func (r *refusals) note(message any, err *api.Error) { r.messages.Store(message, err) }

// take returns the error of a message, or nil if it was decoded.
func (r *refusals) take(message any) error {
	if err, ok := r.messages.LoadAndDelete(message); ok {
		return err.(*api.Error)
	}
	return nil
}

// checked is a stream that returns the errors of refused messages.
type checked struct {
	connect.StreamingHandlerConn
	refused *refusals
	body    *body // nil if there is none
}

// Receive implements connect.StreamingHandlerConn.
func (c checked) Receive(message any) error {
	if c.body != nil {
		c.body.release() // the node has queued the previous message
	}
	if err := c.StreamingHandlerConn.Receive(message); err != nil {
		return err
	}
	return c.refused.take(message)
}

// codec is a connect.Codec that limits the size of requests, and keeps their errors in refused.
type codec struct {
	name    string // "proto", or a name of JSON
	refused *refusals
	limit   int
}

// Name implements connect.Codec.
func (c codec) Name() string { return c.name }

// Marshal implements connect.Codec.
func (c codec) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend lets Connect reuse its buffers.
func (c codec) MarshalAppend(b []byte, message any) ([]byte, error) {
	if c.name == "proto" {
		return proto.MarshalOptions{}.MarshalAppend(b, message.(proto.Message))
	}
	return protojson.MarshalOptions{}.MarshalAppend(b, message.(proto.Message))
}

// Unmarshal implements connect.Codec.
func (c codec) Unmarshal(body []byte, message any) error {
	m := message.(proto.Message)
	decode := decodeProto
	if c.name != "proto" {
		body = bytes.TrimPrefix(body, byteOrderMark)
		decode = decodeJSON
	}
	if len(body) > c.limit {
		c.refused.note(message, errTooLarge(c.limit))
	} else if err := decode(body, m); err != nil {
		proto.Reset(m)
		c.refused.note(message, notDecoded(err))
	}
	return nil
}

func decodeProto(body []byte, m proto.Message) error {
	if logs, ok := m.(*otlp.Request); ok {
		return decodeLogs(otlp.Protobuf, body, logs)
	}
	if err := countProto(body, m.ProtoReflect().Descriptor()); err != nil {
		return err
	}
	return proto.Unmarshal(body, m)
}

// decodeJSON refuses unknown fields, unlike Connect's codec: a misspelt "effect" must not be ignored.
func decodeJSON(text []byte, m proto.Message) error {
	if len(text) == 0 {
		return errors.New("the body is empty; send at least {}")
	}
	if err := rpcShape.countJSON(text); err != nil {
		return err
	}
	if err := protojson.Unmarshal(text, m); err != nil {
		return cmp.Or(effectOutside(text), err)
	}
	return nil
}

func errTooLarge(limit int) *api.Error {
	return &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("the request has more than %d bytes", limit), Hint: "send fewer events per request"}
}

func notDecoded(err error) *api.Error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e
	}
	// The library adds a prefix, with a normal or a non-breaking space.
	text := strings.TrimLeft(strings.TrimPrefix(err.Error(), "proto:"), " \u00a0")
	return &api.Error{Code: api.Malformed, Message: "the body is not a valid request for this method: " + text}
}

// effectOutside returns an error if a refused request has an effect that isn't a whole number from 0. Messages
// can't hold such a number.
func effectOutside(text []byte) error {
	type event struct {
		Effect map[string]json.Number `json:"effect"`
	}
	var request struct {
		Event  event   `json:"event"`
		Events []event `json:"events"`
	}
	if json.Unmarshal(text, &request) != nil {
		return nil
	}
	for _, e := range append(request.Events, request.Event) {
		for name, n := range e.Effect {
			if strings.ContainsAny(string(n), "-.eE") {
				return &api.Error{
					Code: api.EffectRange, Field: "effect", Message: fmt.Sprintf("effect %s: %s is not a whole number from 0 to 10000", name, n),
					Hint: "this method takes effects in ten-thousandths: 3000 is 0.3",
				}
			}
		}
	}
	return nil
}

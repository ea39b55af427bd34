package extract

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
)

// readable is the VIEW of an extract. It is a part of [view.Entry] that is small enough for every verifier to check, so
// its form is frozen.
type readable struct {
	Sequence  uint64          `json:"sequence"`
	Time      string          `json:"time"`
	Workspace string          `json:"workspace"`
	Source    string          `json:"source"`
	ID        string          `json:"id"`
	Kind      string          `json:"kind"`
	Subject   string          `json:"subject,omitempty"`
	Actor     string          `json:"actor,omitempty"`
	Principal string          `json:"principal"`
	Payload   *entryjson.Data `json:"payload,omitempty"`
	Beside    *entryjson.Data `json:"beside,omitempty"`
	Verdict   struct {
		Decision string `json:"decision"`
	} `json:"verdict,omitzero"`
	Causes []uint64 `json:"causes,omitempty"`
	Extra  struct {
		ClientTime string         `json:"client_time,omitempty"`
		Extensions map[string]any `json:"extensions,omitempty"`
	} `json:"extra,omitzero"`
}

// View returns the readable form of an entry, in JSON.
func View(e *chain.Entry) ([]byte, error) {
	h := &e.Header
	v := readable{
		Sequence:  h.Sequence,
		Time:      entryjson.Time(h.Time),
		Workspace: h.Workspace,
		Source:    h.Source,
		ID:        h.ID,
		Kind:      h.Kind,
		Subject:   h.Subject,
		Actor:     h.Actor(),
		Principal: h.Principal,
		Causes:    h.Causes,
		Payload:   data(e.Envelope, strings.HasPrefix(h.Envelope.ContentType, "text/")),
		Beside:    data(e.Beside, false),
	}
	if h.Verdict != nil {
		v.Verdict.Decision = h.Verdict.Decision.String()
	}
	if h.ClientTime != 0 {
		v.Extra.ClientTime = entryjson.Time(h.ClientTime)
	}
	for _, x := range h.Extensions {
		if v.Extra.Extensions == nil {
			v.Extra.Extensions = make(map[string]any)
		}
		v.Extra.Extensions[x.Name] = x.Value
	}
	return encode(&v)
}

// data returns a payload as a JSON string if text is set, or as it is if it is JSON. If neither works, it uses base64.
func data(e *chain.Envelope, text bool) *entryjson.Data {
	switch {
	case e == nil:
		return nil
	case len(e.Payload) == 0 || !utf8.Valid(e.Payload):
	case text:
		quoted, _ := encode(string(e.Payload)) // a string can always be encoded
		return &entryjson.Data{JSON: quoted}
	case json.Valid(e.Payload) && depth(e.Payload) <= maxDepth:
		return &entryjson.Data{JSON: e.Payload}
	}
	return &entryjson.Data{Base64: e.Payload}
}

// maxDepth limits the nesting of a payload that is shown as JSON. Parsers differ in how much they accept.
const maxDepth = 64

// depth returns how deeply the arrays and objects of valid JSON are nested.
func depth(text []byte) (deepest int) {
	level := 0
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			level++
			deepest = max(deepest, level)
		case c == ']' || c == '}':
			level--
		}
	}
	return deepest
}

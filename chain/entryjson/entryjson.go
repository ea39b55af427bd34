// Package entryjson renders an entry as JSON for people and scripts: effects as
// decimals, hashes in hex, times in RFC 3339, a JSON payload as JSON. It can't be
// turned back into the entry's bytes, and is never hashed. Package export writes
// it beside those bytes. It must not depend on what kinds mean.
package entryjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/exonode/exonode/chain"
)

// Entry is an entry as JSON.
type Entry struct {
	Sequence  uint64     `json:"sequence"`
	Hash      chain.Hash `json:"hash"`
	Time      string     `json:"time"`
	Workspace string     `json:"workspace"`
	Source    string     `json:"source"`
	ID        string     `json:"id"`
	Kind      string     `json:"kind"`
	Subject   string     `json:"subject,omitempty"`
	// Actor is who the sender says did it. Principal is the sender, whom the cluster has checked.
	Actor     string  `json:"actor,omitempty"`
	Principal string  `json:"principal"`
	Payload   Payload `json:"payload"`
	// Beside is the payload of the event that an escalation holds back.
	Beside  *Data    `json:"beside,omitempty"`
	Verdict *Verdict `json:"verdict,omitempty"`
	Causes  []uint64 `json:"causes,omitempty"`
	Extra   Extra    `json:"extra"`
}

// Data is a payload's content.
type Data struct {
	// JSON is the payload if it is JSON. Other text is a JSON string.
	JSON json.RawMessage `json:"data,omitempty"`
	// Base64 is the payload if it is neither.
	Base64 []byte `json:"data_base64,omitempty"`
}

// Payload is an entry's payload, and what the header says about it.
type Payload struct {
	Data
	ContentType string `json:"content_type,omitempty"`
	DataSchema  string `json:"data_schema,omitempty"`
	Size        uint64 `json:"size"`
	// Redacted is set if the payload is gone, for any reason but a known loss.
	Redacted bool `json:"redacted,omitempty"`
	// Expired is set if it is gone because its retention period is over. An entry alone doesn't show that, so New
	// never sets it.
	Expired bool `json:"expired,omitempty"`
	// Lost is the entry that records the payload's loss, or 0. New never sets it either.
	Lost         uint64     `json:"lost,omitempty"`
	EnvelopeHash chain.Hash `json:"envelope_hash"`
}

// Explain says why the payload is gone: it has expired, or entry lost records its loss. It does nothing if the
// payload is there.
func (p *Payload) Explain(expired bool, lost uint64) {
	if p.Redacted {
		p.Redacted = lost == 0
		p.Expired = expired && lost == 0
		p.Lost = lost
	}
}

// Extra holds the parts of an entry that most people don't need.
type Extra struct {
	Previous      chain.Hash `json:"previous"`
	Chain         chain.ID   `json:"chain"`
	Epoch         uint64     `json:"epoch"`
	Format        uint64     `json:"format"`
	SchemaVersion uint64     `json:"schema_version,omitempty"`
	Credential    string     `json:"credential,omitempty"`
	OnBehalfOf    string     `json:"on_behalf_of,omitempty"`
	Priority      uint64     `json:"priority,omitempty"`
	// ClientTime is the event's own time. If the entry's field couldn't hold it, such as a time before
	// 1970, it is the text that was sent.
	ClientTime  string         `json:"client_time,omitempty"`
	Traceparent string         `json:"traceparent,omitempty"`
	Extensions  map[string]any `json:"extensions,omitempty"`
	ClientKeyID string         `json:"client_key_id,omitempty"`
	SealingNode string         `json:"sealing_node,omitempty"`
	Attestation string         `json:"attestation,omitempty"`
	RaftIndex   uint64         `json:"raft_index,omitempty"`
}

// Verdict is a gate's decision.
type Verdict struct {
	Gate      string            `json:"gate"`
	Decision  string            `json:"decision"`
	Reasons   []string          `json:"reasons,omitempty"`
	Effective Effect            `json:"effective"`
	Declared  *Effect           `json:"declared,omitempty"`
	Revision  uint64            `json:"revision"`
	Policy    chain.Hash        `json:"policy_hash"`
	Profile   string            `json:"profile,omitempty"`
	Rules     []Rule            `json:"rules,omitempty"`
	Counts    map[string]uint64 `json:"counts,omitempty"`
	Request   uint64            `json:"request,omitempty"`
	Permit    uint64            `json:"permit,omitempty"`
	Emergency uint64            `json:"emergency,omitempty"`
	// Facts are the payload's fields that the verdict holds. Unknown ones are null.
	Facts map[string]json.RawMessage `json:"facts,omitempty"`
	// Results are those of the conditions in the policy, by their hashes; null if one could not be evaluated.
	Results map[string]*bool `json:"results,omitempty"`
}

// Rule is a rule that fired or failed.
type Rule struct {
	ID       string `json:"id"`
	Severity string `json:"severity"`
	Failed   bool   `json:"failed,omitempty"`
}

// Effect is an effect vector, as decimals.
type Effect struct {
	Risk     json.Number `json:"risk"`
	Fairness json.Number `json:"fairness"`
	Privacy  json.Number `json:"privacy"`
	Novelty  json.Number `json:"novelty"`
	Security json.Number `json:"security"`
}

// New returns the view of an entry. It keeps parts of e.
func New(e *chain.Entry) Entry {
	h := &e.Header
	v := Entry{
		Sequence: h.Sequence, Hash: e.Hash, Time: Time(h.Time),
		Workspace: h.Workspace, Source: h.Source, ID: h.ID, Kind: h.Kind, Subject: h.Subject,
		Actor: h.Actor(), Principal: h.Principal,
		Payload: Payload{
			ContentType: h.Envelope.ContentType, DataSchema: h.Envelope.DataSchema, Size: h.Envelope.Size,
			Redacted: e.Envelope == nil, EnvelopeHash: h.Envelope.Hash,
		},
		Causes: h.Causes,
		Extra: Extra{
			Previous: h.Previous, Chain: h.ChainID, Epoch: h.Epoch, Format: h.Version,
			SchemaVersion: h.SchemaVersion, Credential: h.Credential, OnBehalfOf: h.OnBehalfOf,
			Priority: h.Priority, Traceparent: h.Traceparent, ClientKeyID: h.ClientKeyID,
			SealingNode: h.SealingNode, Attestation: string(h.Attestation), RaftIndex: h.RaftIndex,
		},
	}
	if e.Envelope != nil {
		v.Payload.Data = data(e.Envelope.Payload, h.Envelope.ContentType)
	}
	if e.Beside != nil {
		// Its content type is in the escalation's payload. Show what looks like JSON as JSON, and
		// anything else as text.
		media := "text/plain"
		if json.Valid(e.Beside.Payload) {
			media = "application/json"
		}
		beside := data(e.Beside.Payload, media)
		v.Beside = &beside
	}
	v.Verdict = NewVerdict(h.Verdict)
	if h.ClientTime != 0 {
		v.Extra.ClientTime = Time(h.ClientTime)
	}
	if len(h.Extensions) > 0 {
		v.Extra.Extensions = make(map[string]any, len(h.Extensions))
		for _, x := range h.Extensions {
			v.Extra.Extensions[x.Name] = x.Value
		}
		if sent, ok := v.Extra.Extensions["time"]; ok && h.ClientTime == 0 {
			v.Extra.ClientTime = fmt.Sprint(sent)
		}
	}
	return v
}

// NewVerdict returns the view of a verdict; nil for nil.
func NewVerdict(v *chain.Verdict) *Verdict {
	if v == nil {
		return nil
	}
	j := &Verdict{
		Gate: v.Gate, Decision: v.Decision.String(), Reasons: v.Reasons, Effective: newEffect(&v.Effective),
		Revision: v.Revision, Policy: v.PolicyHash, Profile: v.Profile,
		Request: v.Request, Permit: v.Permit, Emergency: v.Emergency,
	}
	if v.Declared != nil {
		declared := newEffect(v.Declared)
		j.Declared = &declared
	}
	for _, r := range v.Rules {
		j.Rules = append(j.Rules, Rule{ID: r.ID, Severity: r.Severity, Failed: r.Failed})
	}
	for _, c := range v.Counts {
		hash, result, isResult := c.Result()
		switch name, value, fact := c.Fact(); {
		case isResult && result == "":
			put(&j.Results, hash, nil)
		case isResult && (result == "true" || result == "false"):
			put(&j.Results, hash, new(result == "true"))
		case fact && value == "":
			put(&j.Facts, name, json.RawMessage("null"))
		case fact && json.Valid([]byte(value)):
			put(&j.Facts, name, json.RawMessage(value))
		default:
			put(&j.Counts, c.Name, c.Value)
		}
	}
	return j
}

func put[V any](m *map[string]V, key string, value V) {
	if *m == nil {
		*m = make(map[string]V)
	}
	(*m)[key] = value
}

func newEffect(e *chain.Effect) Effect {
	n := func(i int) json.Number { return json.Number(Decimal(e[i])) }
	return Effect{Risk: n(0), Fairness: n(1), Privacy: n(2), Novelty: n(3), Security: n(4)}
}

// Time writes Unix nanoseconds as RFC 3339 in UTC, always with nine places, so
// that texts sort as times do.
func Time(unixNano int64) string {
	return time.Unix(0, unixNano).UTC().Format("2006-01-02T15:04:05.000000000Z07:00")
}

// Decimal writes ten-thousandths as a decimal: 3000 is "0.3".
func Decimal(n uint16) string {
	if n == 0 { // most scores are
		return "0"
	}
	s := fmt.Sprintf("%d.%04d", n/chain.MaxEffect, n%chain.MaxEffect)
	return strings.TrimSuffix(strings.TrimRight(s, "0"), ".")
}

// data shows a payload by its media type: JSON as it is, text as a string. Malformed
// JSON is shown in base64, since a string would look like valid JSON.
func data(payload []byte, contentType string) Data {
	media, _, _ := strings.Cut(contentType, ";")
	media = strings.ToLower(strings.TrimSpace(media))
	isJSON := media == "application/json" || media == "text/json" || strings.HasSuffix(media, "+json")
	switch {
	case len(payload) == 0:
		return Data{}
	case !utf8.Valid(payload):
	case isJSON && json.Valid(payload):
		return Data{JSON: payload}
	case !isJSON && strings.HasPrefix(media, "text/"):
		return Data{JSON: quote(string(payload))}
	}
	return Data{Base64: payload}
}

// quote writes text as a JSON string, without the escapes that HTML needs.
func quote(text string) json.RawMessage {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	// A string can always be encoded.
	_ = enc.Encode(text)
	return bytes.TrimSuffix(buf.Bytes(), []byte("\n"))
}

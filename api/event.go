package api

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// DefaultWorkspace is the workspace of events and lookups without one.
const DefaultWorkspace = "default"

// DefaultContentType is the content type of payloads without one.
const DefaultContentType = "application/json"

// effectMax is 1 in ten-thousandths.
const effectMax = 10_000

// EventFromProto returns p as a chain.Event, with the schema's defaults. The caller must not change p
// afterwards, because the event shares its byte slices. Only values that a chain.Event can't hold are
// errors; the node checks the rest. Errors are *Error, with a field path relative to the event.
func EventFromProto(p *exonodev1.Event) (chain.Event, error) {
	var e chain.Event
	err := FillEvent(&e, p)
	return e, err
}

// FillEvent is like EventFromProto, but fills a zero Event of the caller, which saves a copy.
func FillEvent(e *chain.Event, p *exonodev1.Event) error {
	if p == nil {
		return &Error{Code: BadField, Field: "event", Message: "the request has no event", Hint: "set event"}
	}
	e.Workspace = cmp.Or(p.Workspace, DefaultWorkspace)
	e.Source = p.Source
	e.ID = p.Id
	e.Kind = p.Kind
	e.SchemaVersion = p.SchemaVersion
	e.Subject = p.Subject
	e.Payload = p.Data
	if p.Text != "" {
		if len(p.Data) != 0 {
			return &Error{Code: BadField, Field: "text", Message: "both data and text are set", Hint: "set one of them"}
		}
		e.Payload = []byte(p.Text)
	}
	e.ContentType = p.ContentType
	if e.ContentType == "" && len(e.Payload) != 0 {
		e.ContentType = DefaultContentType
	}
	e.DataSchema = p.DataSchema
	var err error
	if e.DeclaredEffect, err = EffectFromProto(p.Effect); err != nil {
		return err
	}
	e.Causes = p.Causes
	e.Priority = uint64(p.Priority)
	e.ClientTime = p.ClientTimeUnixNano
	e.Traceparent = p.Traceparent
	if len(p.Extensions) != 0 {
		if e.Extensions, err = extensionsFromProto(p.Extensions); err != nil {
			return err
		}
	}
	if len(p.Salt) != 0 {
		if len(p.Salt) != chain.SaltSize {
			return &Error{Code: BadField, Field: "salt", Message: fmt.Sprintf("salt has %d bytes, want %d", len(p.Salt), chain.SaltSize), Hint: "omit it: the leader then creates one"}
		}
		e.Salt = (*[chain.SaltSize]byte)(p.Salt)
	}
	e.ClientKeyID = p.ClientKeyId
	if len(p.ClientSignature) != 0 {
		e.ClientSignature = p.ClientSignature
	}
	return nil
}

// EventToProto returns e as a message. It shares e's byte slices.
func EventToProto(e *chain.Event) *exonodev1.Event {
	p := &exonodev1.Event{
		Workspace:          e.Workspace,
		Source:             e.Source,
		Id:                 e.ID,
		Kind:               e.Kind,
		SchemaVersion:      e.SchemaVersion,
		Subject:            e.Subject,
		Data:               e.Payload,
		ContentType:        e.ContentType,
		DataSchema:         e.DataSchema,
		Causes:             e.Causes,
		Priority:           uint32(min(e.Priority, math.MaxUint32)),
		ClientTimeUnixNano: e.ClientTime,
		Traceparent:        e.Traceparent,
		ClientKeyId:        e.ClientKeyID,
		ClientSignature:    e.ClientSignature,
	}
	p.Effect = EffectToProto(e.DeclaredEffect)
	if len(e.Extensions) != 0 {
		p.Extensions = extensionsToProto(e.Extensions)
	}
	if e.Salt != nil {
		p.Salt = e.Salt[:]
	}
	return p
}

// EffectFromProto returns p as an Effect, or nil for nil. Errors are *Error with code EffectRange.
func EffectFromProto(p *exonodev1.Effect) (*chain.Effect, error) {
	if p == nil {
		return nil, nil
	}
	values := [...]uint32{p.Risk, p.Fairness, p.Privacy, p.Novelty, p.Security}
	e := new(chain.Effect)
	for i, v := range values {
		if v > effectMax {
			return nil, &Error{
				Code:    EffectRange,
				Field:   "effect." + effectNames[i],
				Message: fmt.Sprintf("effect %s is %d ten-thousandths", effectNames[i], v),
				Hint:    "an effect is 0 to 10,000 ten-thousandths",
			}
		}
		e[i] = uint16(v)
	}
	return e, nil
}

// EffectToProto is the inverse of EffectFromProto.
func EffectToProto(e *chain.Effect) *exonodev1.Effect {
	if e == nil {
		return nil
	}
	return &exonodev1.Effect{
		Risk:     uint32(e[0]),
		Fairness: uint32(e[1]),
		Privacy:  uint32(e[2]),
		Novelty:  uint32(e[3]),
		Security: uint32(e[4]),
	}
}

func extensionsFromProto(m map[string]*exonodev1.Value) ([]chain.Extension, error) {
	list := make([]chain.Extension, 0, len(m))
	for name, v := range m {
		x := chain.Extension{Name: name}
		switch k := v.GetKind().(type) {
		case *exonodev1.Value_Text:
			x.Value = k.Text
		case *exonodev1.Value_Integer:
			x.Value = int64(k.Integer)
		case *exonodev1.Value_Boolean:
			x.Value = k.Boolean
		default:
			return nil, &Error{Code: BadField, Field: "extensions." + name, Message: fmt.Sprintf("extension %q has no value", name), Hint: "set text, integer or boolean, or omit the extension"}
		}
		list = append(list, x)
	}
	slices.SortFunc(list, func(a, b chain.Extension) int { return cmp.Compare(a.Name, b.Name) })
	return list, nil
}

func extensionsToProto(list []chain.Extension) map[string]*exonodev1.Value {
	m := make(map[string]*exonodev1.Value, len(list))
	for _, x := range list {
		v := new(exonodev1.Value)
		switch k := x.Value.(type) {
		case string:
			v.Kind = &exonodev1.Value_Text{Text: k}
		case int64:
			// An integer that doesn't fit must not arrive as another number. Nodes refuse a value
			// without a kind.
			if int64(int32(k)) == k {
				v.Kind = &exonodev1.Value_Integer{Integer: int32(k)}
			}
		case bool:
			v.Kind = &exonodev1.Value_Boolean{Boolean: k}
		}
		m[x.Name] = v
	}
	return m
}

// VerdictToProto returns v as a message, or nil for nil.
func VerdictToProto(v *chain.Verdict) *exonodev1.Verdict {
	if v == nil {
		return nil
	}
	p := &exonodev1.Verdict{
		Gate:       v.Gate,
		Decision:   exonodev1.Decision(v.Decision),
		Revision:   v.Revision,
		PolicyHash: v.PolicyHash[:],
		Effective:  EffectToProto(&v.Effective),
		Profile:    v.Profile,
		Request:    v.Request,
		Permit:     v.Permit,
		Reasons:    v.Reasons,
		Emergency:  v.Emergency,
	}
	p.Declared = EffectToProto(v.Declared)
	for _, r := range v.Rules {
		p.Rules = append(p.Rules, &exonodev1.RuleOutcome{Id: r.ID, Severity: r.Severity, Failed: r.Failed})
	}
	for _, c := range v.Counts {
		p.Counts = append(p.Counts, &exonodev1.Count{Name: c.Name, Value: c.Value})
	}
	return p
}

// VerdictFromProto is the inverse of VerdictToProto.
func VerdictFromProto(p *exonodev1.Verdict) (*chain.Verdict, error) {
	if p == nil {
		return nil, nil
	}
	v := &chain.Verdict{
		Gate:      p.Gate,
		Decision:  chain.Decision(p.Decision),
		Revision:  p.Revision,
		Profile:   p.Profile,
		Request:   p.Request,
		Permit:    p.Permit,
		Reasons:   p.Reasons,
		Emergency: p.Emergency,
	}
	var err error
	if v.PolicyHash, err = HashFromProto("verdict.policy_hash", p.PolicyHash); err != nil {
		return nil, err
	}
	if v.Declared, err = EffectFromProto(p.Declared); err != nil {
		return nil, err
	}
	if p.Effective != nil {
		effective, err := EffectFromProto(p.Effective)
		if err != nil {
			return nil, err
		}
		v.Effective = *effective
	}
	for _, r := range p.Rules {
		v.Rules = append(v.Rules, chain.RuleOutcome{ID: r.GetId(), Severity: r.GetSeverity(), Failed: r.GetFailed()})
	}
	for _, c := range p.Counts {
		v.Counts = append(v.Counts, chain.Count{Name: c.GetName(), Value: c.GetValue()})
	}
	return v, nil
}

// HashFromProto returns b as a Hash. Empty bytes are the zero hash. Errors name field.
func HashFromProto(field string, b []byte) (chain.Hash, error) {
	switch len(b) {
	case len(chain.Hash{}):
		return chain.Hash(b), nil
	case 0:
		return chain.Hash{}, nil
	default:
		return chain.Hash{}, &Error{Code: Malformed, Field: field, Message: fmt.Sprintf("%s has %d bytes, want %d", field, len(b), len(chain.Hash{}))}
	}
}

// nanos returns t in Unix nanoseconds, or 0 for nil. An int64 holds the years 1678 to 2262; other times
// are errors.
func nanos(field string, t *timestamppb.Timestamp) (int64, error) {
	if t == nil {
		return 0, nil
	}
	if err := t.CheckValid(); err != nil {
		return 0, &Error{Code: BadField, Field: field, Message: err.Error()}
	}
	at := t.AsTime()
	ns := at.UnixNano()
	if !time.Unix(0, ns).Equal(at) {
		return 0, &Error{Code: BadField, Field: field, Message: fmt.Sprintf("%s is %s", field, at.Format(time.RFC3339)), Hint: "use a time between the years 1678 and 2262"}
	}
	return ns, nil
}

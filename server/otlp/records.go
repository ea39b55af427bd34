package otlp

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	logs "go.opentelemetry.io/proto/otlp/logs/v1"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

const (
	// MaxRecords is the maximum number of records per request. It is twice the Collector's default batch.
	MaxRecords = 16384
	// maxPayloads bounds the payloads of one request, each of which repeats its resource.
	maxPayloads = 64 << 20
	// contextMember is the payload's member for everything except the record's attributes.
	contextMember = "otel"
)

// Result is a record as an event, or the reason why it can't be one.
type Result struct {
	Event chain.Event
	Err   error
}

// Events converts the records of a request, in order. It returns an error if the request is too large.
func Events(req *Request, workspace string) ([]Result, error) {
	var digests []string
	var results []Result
	size := 0
	for _, resource := range req.GetResourceLogs() {
		attributes := resource.GetResource().GetAttributes()
		source, shared := cmp.Or(text(attributes, "service.name"), "otlp"), object(attributes)
		sender := digest([]byte(source)) // once, since a source can be as long as the request
		for _, scope := range resource.GetScopeLogs() {
			of := scope.GetScope()
			from := origin{Resource: shared, Scope: of.GetName(), ScopeVersion: of.GetVersion(), ScopeAttributes: object(of.GetAttributes())}
			for _, r := range scope.GetLogRecords() {
				e := chain.Event{Workspace: cmp.Or(workspace, api.DefaultWorkspace), Source: source}
				err := fill(&e, r, from)
				results = append(results, Result{e, err})
				digests = append(digests, digest(fmt.Appendf(nil, "%s %q %d %d %s %s", sender, e.Kind, e.ClientTime, r.GetObservedTimeUnixNano(), e.Traceparent, e.Payload)))
				if size += len(e.Payload); size > maxPayloads || len(results) > MaxRecords {
					return nil, &api.Error{
						Code: api.TooLarge, Hint: "send smaller batches",
						Message: fmt.Sprintf("the request has more than %d records, or more than %d MiB of payloads", MaxRecords, maxPayloads>>20),
					}
				}
			}
		}
	}
	setIDs(results, digests)
	return results, nil
}

// setIDs gives an ID to each event that has none. It depends on the record, on all other records of
// the request, and on how many equal ones came before. So a retry has the same IDs, even in another
// order, and equal records stay separate entries unless their requests are equal too.
func setIDs(results []Result, digests []string) {
	batch := digest([]byte(strings.Join(slices.Sorted(slices.Values(digests)), "")))
	seen := make(map[string]int)
	for i, d := range digests {
		seen[d]++
		if e := &results[i].Event; e.ID == "" {
			e.ID = digest(fmt.Appendf(nil, "%s %s %d", batch, d, seen[d]))
		}
	}
}

func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:16])
}

// origin is the value of contextMember.
type origin struct {
	Body            any            `json:"body,omitempty"`
	Severity        string         `json:"severity,omitempty"`
	SeverityNumber  int32          `json:"severity_number,omitempty"`
	Scope           string         `json:"scope,omitempty"`
	ScopeVersion    string         `json:"scope_version,omitempty"`
	ScopeAttributes map[string]any `json:"scope_attributes,omitempty"`
	Resource        map[string]any `json:"resource,omitempty"`
	// TraceID is set if the record has no span, without which the event can't have a traceparent.
	TraceID string `json:"trace_id,omitempty"`
	// Dropped counts the attributes that the sender left out.
	Dropped uint32 `json:"dropped_attributes,omitempty"`
}

// fill completes an event from a record.
func fill(e *chain.Event, r *logs.LogRecord, o origin) error {
	attributes := r.GetAttributes()
	uid, at := text(attributes, "log.record.uid"), cmp.Or(r.GetTimeUnixNano(), r.GetObservedTimeUnixNano())
	// Senders from before the field event_name use the attribute.
	e.Kind = cmp.Or(r.GetEventName(), text(attributes, "event.name"))
	payload := object(attributes)
	_, taken := payload[contextMember]
	switch {
	case e.Kind == "":
		return &api.Error{Code: api.BadField, Message: "the record has no event name", Hint: "set it to a kind, or don't send ordinary logs"}
	case at == 0 && uid == "":
		return &api.Error{Code: api.BadField, Message: "the record has no time, so it can't be told from a retry", Hint: "set a time, or the attribute log.record.uid"}
	case at > math.MaxInt64:
		return &api.Error{Code: api.BadField, Message: "the record's time is after the year 2262", Hint: "use Unix nanoseconds"}
	case taken:
		return &api.Error{Code: api.BadField, Message: "the attribute name " + contextMember + " is reserved", Hint: "rename the attribute"}
	}
	if uid != "" {
		at = r.GetTimeUnixNano() // a record that is sent again may have been observed again
	}
	e.ID, e.ClientTime, e.Subject = uid, int64(at), text(attributes, "exonode.subject")
	if validID(r.GetTraceId(), 16) && validID(r.GetSpanId(), 8) {
		e.Traceparent = fmt.Sprintf("00-%x-%x-%02x", r.GetTraceId(), r.GetSpanId(), byte(r.GetFlags()))
	} else if validID(r.GetTraceId(), 16) {
		o.TraceID = hex.EncodeToString(r.GetTraceId())
	}
	o.Body, o.Severity, o.SeverityNumber = value(r.GetBody()), r.GetSeverityText(), int32(r.GetSeverityNumber())
	o.Dropped = r.GetDroppedAttributesCount()
	payload[contextMember] = o
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(payload); err != nil {
		return &api.Error{Code: api.PayloadInvalid, Message: err.Error()}
	}
	e.Payload, e.ContentType = bytes.TrimSpace(b.Bytes()), JSON
	return nil
}

// validID reports whether a trace's or a span's ID is usable. The specification tells receivers to
// ignore other ones.
func validID(id []byte, size int) bool {
	return len(id) == size && slices.Max(id) != 0
}

// text returns an attribute that is a string or an integer, or "".
func text(attributes []*common.KeyValue, key string) string {
	for _, a := range slices.Backward(attributes) {
		if a.GetKey() != key {
			continue
		}
		if n, ok := a.GetValue().GetValue().(*common.AnyValue_IntValue); ok {
			return strconv.FormatInt(n.IntValue, 10)
		}
		return a.GetValue().GetStringValue()
	}
	return ""
}

// object converts attributes. Of a repeated key, the last value counts, as in the SDKs.
func object(attributes []*common.KeyValue) map[string]any {
	m := make(map[string]any, len(attributes)+1)
	for _, a := range attributes {
		m[a.GetKey()] = value(a.GetValue())
	}
	return m
}

// value converts a value for JSON. Bytes become base64, and numbers that JSON lacks become text.
func value(v *common.AnyValue) any {
	switch v := v.GetValue().(type) {
	case *common.AnyValue_StringValue:
		return v.StringValue
	case *common.AnyValue_BoolValue:
		return v.BoolValue
	case *common.AnyValue_IntValue:
		return v.IntValue
	case *common.AnyValue_DoubleValue:
		if math.IsNaN(v.DoubleValue) || math.IsInf(v.DoubleValue, 0) {
			return fmt.Sprint(v.DoubleValue)
		}
		return v.DoubleValue
	case *common.AnyValue_BytesValue:
		return v.BytesValue
	case *common.AnyValue_KvlistValue:
		return object(v.KvlistValue.GetValues())
	case *common.AnyValue_ArrayValue:
		list := make([]any, len(v.ArrayValue.GetValues()))
		for i, item := range v.ArrayValue.GetValues() {
			list[i] = value(item)
		}
		return list
	}
	return nil
}

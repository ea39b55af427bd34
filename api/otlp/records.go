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
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/chain"
)

const (
	// MaxRecords is twice the Collector's default batch. A request can have MaxBatch records.
	MaxRecords = 16384
	// MaxBatch is the maximum number of records per request. The Collector's batches can exceed its setting.
	MaxBatch = 4 * MaxRecords
	// Unnamed is the kind of records without an event name.
	Unnamed = "otel.log"
	// Body is the path of a record's body in its payload.
	Body = "." + contextMember + ".body"
	// maxPayloads bounds the payloads of one request, each of which repeats its resource.
	maxPayloads = 128 << 20
	// contextMember is the payload's member for everything except the record's attributes.
	contextMember = "otel"
)

// Result is a record as an event, or the reason why it can't be one. The event's payload then has the record.
type Result struct {
	Event chain.Event
	Err   error
	// HashedID is set if the record has no ID of its own.
	HashedID bool
}

// Convert turns the records of a request into events, in order. unnamed is the name of records that have none. It returns an
// error if the request is too large.
func Convert(req *Request, workspace, unnamed string) ([]Result, error) {
	var named, all batch
	var results []Result
	size := 0
	for _, resource := range req.GetResourceLogs() {
		attributes := resource.GetResource().GetAttributes()
		source := cmp.Or(text(attributes, "service.name"), "otlp")
		shared := object(attributes)
		sender := digest([]byte(source)) // once, since a source can be as long as the request
		for _, scope := range resource.GetScopeLogs() {
			of := scope.GetScope()
			from := origin{Resource: shared, Scope: of.GetName(), ScopeVersion: of.GetVersion(), ScopeAttributes: object(of.GetAttributes())}
			for _, r := range scope.GetLogRecords() {
				// Senders from before the field event_name use the attribute.
				name := cmp.Or(r.GetEventName(), text(r.GetAttributes(), "event.name"))
				e := chain.Event{Workspace: cmp.Or(workspace, api.DefaultWorkspace), Source: source}
				complete, err := fill(&e, r, from)
				if !strings.HasPrefix(name, undecoded) {
					cloudevents.SetKind(&e, cmp.Or(name, unnamed))
				}
				summary := func(e *chain.Event) string {
					return digest(fmt.Appendf(nil, "%s %q %d %d %s %s", sender, name, e.ClientTime, r.GetObservedTimeUnixNano(), e.Traceparent, e.Payload))
				}
				d := summary(&e)
				if complete && name != "" {
					named.add(d, len(results))
					all.add(d, -1)
				} else {
					named.add(summary(new(chain.Event)), -1)
					all.add(d, len(results))
				}
				results = append(results, Result{Event: e, Err: err, HashedID: e.ID == ""})
				size += len(e.Payload)
				if size > maxPayloads || len(results) > MaxBatch {
					return nil, &api.Error{
						Code: api.TooLarge, Hint: "send smaller batches",
						Message: fmt.Sprintf("the request has more than %d records, or more than %d MiB of payloads", MaxBatch, maxPayloads>>20),
					}
				}
			}
		}
	}
	// The previous release took only complete records with a name. Their IDs stay as it derived them, without the
	// content of the other records.
	named.setIDs(results)
	all.setIDs(results)
	return results, nil
}

// batch has a digest for each record of a request, and the index of the result whose ID it decides, or -1.
type batch struct {
	digests []string
	results []int
}

func (b *batch) add(digest string, result int) {
	b.digests = append(b.digests, digest)
	b.results = append(b.results, result)
}

// setIDs gives an ID to each event that has none. It depends on the record, on all other records of
// the request, and on how many equal ones came before. So a retry has the same IDs, even in another
// order, and equal records stay separate entries unless their requests are equal too.
func (b *batch) setIDs(results []Result) {
	whole := digest([]byte(strings.Join(slices.Sorted(slices.Values(b.digests)), "")))
	seen := make(map[string]int)
	for i, d := range b.digests {
		seen[d]++
		if b.results[i] >= 0 && results[b.results[i]].Event.ID == "" {
			results[b.results[i]].Event.ID = digest(fmt.Appendf(nil, "%s %s %d", whole, d, seen[d]))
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
	// Attribute is the record's own attribute with the name of contextMember.
	Attribute any `json:"attribute,omitempty"`
}

// fill completes an event from a record. complete is false if the record has neither a time nor an ID, or an
// attribute with the name of contextMember.
func fill(e *chain.Event, r *logs.LogRecord, o origin) (complete bool, err error) {
	if reason, ok := strings.CutPrefix(r.GetEventName(), undecoded); ok {
		e.Payload = r.GetBody().GetBytesValue()
		return false, &api.Error{Code: api.Malformed, Message: "the record can't be decoded: " + reason}
	}
	attributes := r.GetAttributes()
	uid := text(attributes, "log.record.uid")
	at := cmp.Or(r.GetTimeUnixNano(), r.GetObservedTimeUnixNano())
	payload := object(attributes)
	taken := false
	o.Attribute, taken = payload[contextMember]
	complete = !taken && (at != 0 || uid != "") && at <= math.MaxInt64
	if uid != "" {
		at = r.GetTimeUnixNano() // a record that is sent again may have been observed again
	}
	if at > math.MaxInt64 {
		err = &api.Error{Code: api.BadField, Field: "time", Message: fmt.Sprintf("the record's time, %d, is after the year 2262", at), Hint: "use Unix nanoseconds"}
		at = 0
	}
	e.ID = uid
	e.ClientTime = int64(at)
	e.Subject = cloudevents.Fit(text(attributes, "exonode.subject"), chain.MaxSubject)
	e.SetActor(cloudevents.Fit(text(attributes, "exonode.actor"), chain.MaxSubject))
	if validID(r.GetTraceId(), 16) && validID(r.GetSpanId(), 8) {
		e.Traceparent = fmt.Sprintf("00-%x-%x-%02x", r.GetTraceId(), r.GetSpanId(), byte(r.GetFlags()))
	} else if validID(r.GetTraceId(), 16) {
		o.TraceID = hex.EncodeToString(r.GetTraceId())
	}
	o.Body = value(r.GetBody())
	o.Severity = r.GetSeverityText()
	o.SeverityNumber = int32(r.GetSeverityNumber())
	o.Dropped = r.GetDroppedAttributesCount()
	payload[contextMember] = o
	e.Payload = marshal(payload)
	e.ContentType = JSON
	return complete, err
}

// marshal encodes the results of value, and valid JSON.
func marshal(v any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v) // can't fail for those
	return bytes.TrimSpace(b.Bytes())
}

// Unwrap returns the body of a record from its payload: its text, or else its JSON. wrap returns the payload with
// another JSON value as the body.
func Unwrap(payload []byte) (body []byte, wrap func([]byte) []byte) {
	var outer, context map[string]json.RawMessage
	if json.Unmarshal(payload, &outer) != nil || json.Unmarshal(outer[contextMember], &context) != nil {
		return nil, nil
	}
	var text string
	body = context["body"]
	if json.Unmarshal(body, &text) == nil {
		body = []byte(text)
	}
	return body, func(value []byte) []byte {
		context["body"] = value
		outer[contextMember] = marshal(context)
		return marshal(outer)
	}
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

package otlp

import (
	"encoding/json"

	collector "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// This file serves the other direction, in which a node forwards entries to a collector.

// The numbers of the fields of OTLP's messages, named after the message and the field.
const (
	requestResourceLogs   = 1
	resourceLogsResource  = 1
	resourceLogsScopeLogs = 2
	resourceAttributes    = 1
	scopeLogsRecords      = 2
	recordTime            = 1
	recordSeverity        = 2
	recordBody            = 5
	recordAttributes      = 6
	attributeKey          = 1
	attributeValue        = 2
	valueString           = 1
)

// TextRecord is a log record to send, whose body is a string.
type TextRecord struct {
	// ID becomes the attribute log.record.uid, by which receivers can drop repeats.
	ID string
	// Time is in Unix nanoseconds.
	Time    int64
	Warning bool
	Text    []byte
}

// Append adds the record to those for EncloseTextRecords.
func (r TextRecord) Append(items []byte) []byte {
	const info, warn = 9, 13
	severity := uint64(info)
	if r.Warning {
		severity = warn
	}
	record := protowire.AppendTag(nil, recordTime, protowire.Fixed64Type)
	record = protowire.AppendFixed64(record, uint64(r.Time))
	record = protowire.AppendTag(record, recordSeverity, protowire.VarintType)
	record = protowire.AppendVarint(record, severity)
	record = appendField(record, recordAttributes, encodeAttribute("log.record.uid", r.ID))
	record = appendField(record, recordBody, appendField(nil, valueString, r.Text))
	return appendField(items, scopeLogsRecords, record)
}

// EncloseTextRecords returns a request in the binary encoding, from the service "exonode".
func EncloseTextRecords(items []byte) []byte {
	resource := appendField(nil, resourceAttributes, encodeAttribute("service.name", "exonode"))
	logs := appendField(nil, resourceLogsResource, resource)
	logs = appendField(logs, resourceLogsScopeLogs, items)
	return appendField(nil, requestResourceLogs, logs)
}

func encodeAttribute(key, value string) []byte {
	b := appendField(nil, attributeKey, []byte(key))
	return appendField(b, attributeValue, appendField(nil, valueString, []byte(value)))
}

func appendField(b []byte, field protowire.Number, value []byte) []byte {
	b = protowire.AppendTag(b, field, protowire.BytesType)
	return protowire.AppendBytes(b, value)
}

// Rejected returns the number of records that a response rejects. The response may have either encoding.
func Rejected(body []byte) (int64, error) {
	unmarshal := proto.Unmarshal
	if json.Valid(body) {
		unmarshal = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal
	}
	var response collector.ExportLogsServiceResponse
	err := unmarshal(body, &response)
	return response.GetPartialSuccess().GetRejectedLogRecords(), err
}

package forward

import (
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api/otlp"
)

// wrapping is the most that a protocol adds to the JSON of one entry, in a request of its own. It excludes escapes.
const wrapping = 200

// protocol is what differs between the values of the setting format.
type protocol struct {
	contentType string
	// path applies if the URL has none.
	path string
	// dated is set if each entry gets a date beside its JSON.
	dated bool
	// add appends a message to those of a request, and enclose turns them into its body.
	add     func(items []byte, m *message, date int64) []byte
	enclose func(items []byte) []byte
	// judge returns nil if an answer confirms all entries.
	judge func(*answer) *refusal
}

var protocols = map[string]*protocol{
	"json":    {"application/json", "/", false, addElement, encloseArray, judgeStatus},
	"datadog": {"application/json", "/api/v2/logs", false, addDatadogLog, encloseArray, judgeStatus},
	"splunk":  {"application/json", "/services/collector/event", true, addSplunkEvent, slices.Clip[[]byte], judgeSplunk},
	"otlp":    {"application/x-protobuf", "/v1/logs", true, addLogRecord, otlp.EncloseTextRecords, judgeOTLP},
}

// body returns a request with the first n messages. It has at least one.
func (p *protocol) body(batch []message, dates dating) (_ []byte, n int) {
	size := 0
	for _, m := range batch {
		needed := len(m.json) + wrapping
		if n > 0 && size+needed > requestBytes {
			break
		}
		size += needed
		n++
	}
	items := make([]byte, 0, size)
	for i := range n {
		items = p.add(items, &batch[i], dates.of(&batch[i]))
	}
	return p.enclose(items), n
}

func beginElement(items []byte) []byte {
	if len(items) == 0 {
		return append(items, '[')
	}
	return append(items, ',')
}

func addElement(items []byte, m *message, _ int64) []byte {
	return append(beginElement(items), m.json...)
}

// addDatadogLog puts the JSON in the text "message", which Datadog's schema requires. The escapes can double its size, but
// Datadog takes five times requestBytes. The log has no date, since Datadog drops those that are over 18 hours old.
func addDatadogLog(items []byte, m *message, _ int64) []byte {
	items = append(beginElement(items), `{"ddsource":"exonode","service":"exonode","message":"`...)
	for _, c := range m.json { // which has no control characters
		if c == '"' || c == '\\' {
			items = append(items, '\\')
		}
		items = append(items, c)
	}
	return append(items, `"}`...)
}

func encloseArray(items []byte) []byte { return append(items, ']') }

// addSplunkEvent names no index and no source type, so the settings of the customer's token apply.
func addSplunkEvent(items []byte, m *message, date int64) []byte {
	millis := time.Unix(0, date).UnixMilli()
	return fmt.Appendf(items, `{"time":%d.%03d,"source":"exonode","event":%s}`+"\n", millis/1000, millis%1000, m.json)
}

// addLogRecord makes the entry's JSON the body, as a string. OTLP's own numbers would round those of payloads.
func addLogRecord(items []byte, m *message, date int64) []byte {
	return otlp.TextRecord{ID: m.hash.String(), Time: date, Warning: m.alarming(), Text: m.json}.Append(items)
}

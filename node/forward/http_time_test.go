package forward

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A receiver takes only the records of the last week. Its first two answers have the words of Loki's.
func TestReceiverRefusesOldEntries(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for _, tc := range []struct {
		setting             string
		committed, happened time.Duration // ago
		answer, want        string
	}{
		{"commit", month, 0, "has timestamp too old", "is too old for the receiver: set `time: delivery`"},
		{"event", 0, month, "entry too far behind", "1999-12-02T00:00:00Z, is too old for the receiver"},
		{"commit", month, 0, "bad request", "if its date, 1999-12-02T00:00:00Z, is too old"},
		{"commit", time.Minute, month, "", "delivered, 1m0s old"},
		{"event", 0, time.Hour, "", "delivered, 1h0m0s old"},
		{"event", time.Minute, 500 * month, "", "delivered, 1m0s old"}, // before 1970
		{"event", time.Minute, -month, "", "delivered, 1m0s old"},
		{"event", 0, month, "too old", "with the filter event_time_from"},
		{"delivery", month, month, "", "delivered, 0s old"},
	} {
		d, err := httpDestination(t, t.TempDir(), "http: 'http://127.0.0.1', format: splunk, filter: {}, time: "+tc.setting, "")
		must(t, err)
		synctest.Test(t, func(t *testing.T) {
			var got string
			d.sink.(*httpSink).post = func(_ context.Context, body []byte) error {
				var sent struct{ Time float64 }
				must(t, json.Unmarshal(body, &sent))
				age := time.Since(time.Unix(int64(sent.Time), 0))
				if age > 7*24*time.Hour {
					return judgeSplunk(&answer{status: 400, body: []byte(tc.answer)})
				}
				got = fmt.Sprint("delivered, ", age, " old")
				return nil
			}
			m := message{json: []byte("{}"), time: time.Now().Add(-tc.committed).UnixNano(), eventTime: time.Now().Add(-tc.happened).UnixNano()}
			if err := d.sink.send(t.Context(), []message{m}); err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, tc.want) {
				t.Errorf("%+v: %s", tc, got)
			}
		})
	}
}

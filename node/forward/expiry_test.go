package forward

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestNoticeKeepsToTheLimit(t *testing.T) {
	const limit = 1000
	for _, c := range []struct {
		ranges            int
		whole             bool
		sweep, incomplete bool
	}{
		{ranges: 1, whole: true, sweep: true},
		{ranges: 1},
		{ranges: 9, whole: true},
		{ranges: 500, whole: true, incomplete: true},
	} {
		f := format{payloads: true, limit: limit}
		n := &notice{Expired: slices.Repeat([]expiredRange{{"acme", "order.paid", 1, 2}}, c.ranges)}
		text := f.withNotice(f.message(entry(t, 0, 7, `"globex"`), false, 0), n, c.whole).json
		var got notice
		must(t, json.Unmarshal(text, &got))
		complete := len(got.Expired) == c.ranges
		if len(text) > limit || len(got.Expired) == 0 || got.Incomplete != c.incomplete || complete == c.incomplete || strings.Contains(string(text), "globex") != c.sweep {
			t.Errorf("%+v: sends %s", c, text)
		}
	}
}

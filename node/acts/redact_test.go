package acts

import (
	"strings"
	"testing"
)

func TestRedactionsWaitNamesRequests(t *testing.T) {
	for _, test := range []struct {
		requests []uint64
		want     string
	}{
		{[]uint64{7}, "the redaction requires approval: request 7 ("},
		{[]uint64{7, 9, 12}, "the redaction requires approval: requests 7, 9, 12 ("},
	} {
		if got := redactionsWait(test.requests).Error(); !strings.Contains(got, test.want) {
			t.Errorf("%v: %q, want %q", test.requests, got, test.want)
		}
	}
}

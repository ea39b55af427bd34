package govern

import (
	"strings"
	"testing"
	"time"
)

func TestTrialRefusesChainFromTheFuture(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	if err := checkChainTime(now.AddDate(2, 0, 0), now); err == nil || !strings.Contains(err.Error(), "2032-01-01") {
		t.Errorf("two years ahead: %v", err)
	}
	for _, newest := range []time.Time{now.Add(time.Minute), now.AddDate(-2, 0, 0)} {
		if err := checkChainTime(newest, now); err != nil {
			t.Error(err)
		}
	}
}

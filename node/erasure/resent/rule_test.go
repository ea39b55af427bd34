package resent

import (
	"testing"
	"time"

	"github.com/exonode/exonode/api"
)

func TestDecide(t *testing.T) {
	const whole, stripped = "whole", "stripped"
	const waits, refused = string(api.ResendLater), string(api.SelectorGone)
	for _, c := range []struct {
		findings findings
		want     string
	}{
		{findings{}, whole},
		{findings{erasure: 5}, stripped},
		{findings{erasure: 5, hold: 4}, whole},
		{findings{erasure: 5, hold: 6}, stripped},
		{findings{erasure: 5, requested: true, due: true, expiryWaits: true, keyMissing: true, forgotten: true}, stripped},
		{findings{hold: 4, requested: true, due: true, keyMissing: true, forgotten: true}, whole},
		{findings{due: true, requested: true, forgotten: true}, stripped},
		{findings{due: true, expiryWaits: true, forgotten: true}, waits},
		{findings{requested: true, forgotten: true}, waits},
		{findings{keyMissing: true, forgotten: true}, waits},
		{findings{forgotten: true}, refused},
	} {
		got := whole
		if strip, refusal := decide(c.findings); refusal != nil {
			got = string(refusal.Reason)
		} else if strip {
			got = stripped
		}
		if got != c.want {
			t.Errorf("%+v: %s, want %s", c.findings, got, c.want)
		}
	}
}

func TestWrongClockOfASenderIsLimited(t *testing.T) {
	r := recovery{cut: time.Unix(100, 0), continued: time.Unix(200, 0)}
	for claimed, want := range map[int64]int64{0: 100, 150: 150, 9000: 200} {
		if got := r.clamp(time.Unix(claimed, 0)).Unix(); got != want {
			t.Errorf("a claim of %d counts as %d, want %d", claimed, got, want)
		}
	}
}

package forward

import (
	"math"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/chain"
)

// TestReceivedNames checks that an erasure names a destination that got only the names, even if it selected by them.
func TestReceivedNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newChain(t), new(receiver)
		c.add("chart.view", "{}")
		c.records[0].Envelope = nil
		f, stop := lead(t, c, nil, "actor: ann", r)
		r.expect(t)
		stop()
		d, _ := f.allStreams()[0].destination()
		d.format.payloads = false
		for _, names := range []bool{false, true} {
			if may, _ := f.Received(t.Context(), d.Name, d.Settings, 0, 1, names); may != names {
				t.Errorf("erasable names: %t, but the destination may have a copy: %t", names, may)
			}
		}
	})
}

// erasedChain is a chain whose first payload is gone.
type erasedChain struct {
	*testChain
	redaction uint64
	expiry    *chain.Expiry
}

func (c erasedChain) RedactedBy(uint64) (uint64, error) { return c.redaction, nil }

func (c erasedChain) Expiry() *chain.Expiry { return c.expiry }

func TestLaterDeletionsNameNoDestination(t *testing.T) {
	const last = 5
	all := chain.NewExpiry([]*chain.Sweep{{Size: 1, Rules: []chain.Cutoff{{What: "*", Before: math.MaxInt64}}}})
	for name, c := range map[string]struct {
		erasedChain
		want bool
	}{
		"redacted":             {erasedChain{redaction: last}, true},
		"redacted and expired": {erasedChain{redaction: last, expiry: all}, true},
		"unexplained":          {erasedChain{}, true},
		"redacted later":       {erasedChain{redaction: last + 1}, false},
		"only expired":         {erasedChain{expiry: all}, false},
	} {
		c.testChain = newChain(t)
		c.add("chart.view", "{}", "{}", "{}", "{}", "{}")
		c.records[0].Envelope = nil
		f := &Forwarder{chain: c.erasedChain}
		if may, _ := f.erasedAmong(t.Context(), chain.Filter{}, erasure{last: last}, last); may != c.want {
			t.Errorf("%s: got %t", name, may)
		}
	}
}

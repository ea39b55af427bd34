package extracts

import (
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

func TestSweepNamesOthers(t *testing.T) {
	for _, c := range []struct {
		rule, held string
		want       bool
	}{{"app.*", "acme", false}, {"acme/*", "acme", false}, {"acme2/*", "acme", true}, {"*", "rival", true}, {"*", "", true}} {
		sweep := &chain.Sweep{Rules: []chain.Cutoff{{What: c.rule}}, Holds: []chain.SweepHold{{Workspace: c.held}}}
		if got := namesOthers(sweep, "acme"); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}

func TestExplanationsThatTellOfOthers(t *testing.T) {
	own := chain.Sweep{Rules: []chain.Cutoff{{What: "acme/*"}}}
	shared := chain.Sweep{Rules: []chain.Cutoff{{What: "acme/*"}, {What: "rival/*"}}}
	for _, c := range []struct {
		kind, payload string
		want          bool
	}{
		{chain.RedactKind, `{"reason":"ticket 7"}`, false},
		{chain.ExpireKind, string(own.Encode()), false},
		{chain.ExpireKind, string(shared.Encode()), true},
		{catalog.KindChainLoss, `{"reason":"rival's import filled the bucket"}`, true},
	} {
		e := chain.Entry{
			Header:   chain.Header{Workspace: catalog.SystemWorkspace, Kind: c.kind},
			Envelope: &chain.Envelope{Payload: []byte(c.payload)},
		}
		if got, err := tellsOfOthers(&e, "acme"); got != c.want || err != nil {
			t.Errorf("%s %s: %t, %v", c.kind, c.payload, got, err)
		}
	}
}

//level:full

package calls

import (
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestIDs pins the keys that released nodes have written to chains.
func TestIDs(t *testing.T) {
	act := func(id string) chain.Key { return chain.Key{Workspace: "system", Source: "exonode:api", ID: id} }
	own := func(id string) chain.Key { return chain.Key{Workspace: "shop", Source: "till", ID: id} }
	call := func(round int) *chain.Header {
		return &chain.Header{Workspace: "shop", Source: "till", ID: ArgumentsID(round, "ann", "pay/7"), Principal: "ann"}
	}
	permit := func(id string) *chain.Header {
		return &chain.Header{ID: id, Principal: "ann", Subject: gates.PermitSubject("shop", "tool.execute", "till", "")}
	}
	for name, test := range map[string]struct{ got, want chain.Key }{
		"arguments":                  {call(1).Key(), own("call/ann/pay/7")},
		"arguments, round 2":         {call(2).Key(), own("call-2/ann/pay/7")},
		"permit":                     {PermitKey(1, "ann", "pay/7"), act("permit/ann/pay/7")},
		"permit, round 2":            {PermitKey(2, "ann", "pay/7"), act("permit-2/ann/pay/7")},
		"permit of a call":           {PermitKeyOf(call(1)), act("permit/ann/pay/7")},
		"permit of a call, round 12": {PermitKeyOf(call(12)), act("permit-12/ann/pay/7")},
		"start":                      {StartKey(41), act("start/41")},
		"forgo":                      {ForgoKey(41), act("forgo/41")},
		"outcome":                    {OutcomeKey(call(2)), own("pay/7")},
		"outcome of a permit":        {outcomeKeyOfPermit(permit("permit-2/ann/pay/7")), own("pay/7")},
		"outcome of a plain ID":      {outcomeKeyOfPermit(permit("pay/7")), own("pay/7")},
	} {
		if test.got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, test.got, test.want)
		}
	}
}

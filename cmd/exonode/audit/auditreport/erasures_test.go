package auditreport

import (
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

func TestPrivateReason(t *testing.T) {
	e := &chain.Entry{
		Header:   chain.Header{Sequence: 7, Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainErase},
		Envelope: &chain.Envelope{Payload: []byte(`{"reason":"fixed","private_reason":"real"}`)},
	}
	for name, f := range formats {
		want := "fixed"
		if name == Format5 || name == FormatPeriod3 {
			want = "real"
		}
		c := collector{format: f, erasures: make(map[uint64]*erasure)}
		c.noteEraseAct(e)
		if got := c.erasures[7].reason; got != want {
			t.Errorf("%s: the reason is %q, want %q", name, got, want)
		}
	}
}

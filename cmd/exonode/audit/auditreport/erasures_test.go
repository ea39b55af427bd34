package auditreport

import (
	"io"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// oneText is an output that puts all files into one text.
type oneText struct{ strings.Builder }

func (o *oneText) Create(string) (io.WriteCloser, error) { return o, nil }
func (o *oneText) Close() error                          { return nil }

// TestPrivateReason checks the erasure's line in rules.csv, and its exception.
func TestPrivateReason(t *testing.T) {
	e := &chain.Entry{
		Header:   chain.Header{Sequence: 7, Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainErase},
		Envelope: &chain.Envelope{Payload: []byte(`{"reason":"the fixed text","private_reason":"the real reason"}`)},
	}
	for name := range formats {
		var out oneText
		c, err := newCollector(&Input{Parameters: Parameters{Format: name}}, period{}, &out)
		if err != nil {
			t.Fatal(err)
		}
		c.noteEraseAct(e)
		c.list(e, &decision{}, true)
		c.erasures[7].early = 1
		c.concludeErasures()
		if err := c.lists.close(); err != nil {
			t.Fatal(err)
		}
		shown, hidden := "the fixed text", "the real reason"
		if name == Format5 || name == FormatPeriod3 {
			shown, hidden = hidden, shown
		}
		if got := out.String(); strings.Count(got, shown) != 2 || strings.Contains(got, hidden) {
			t.Errorf("%s: want %q twice in:\n%s", name, shown, got)
		}
	}
}

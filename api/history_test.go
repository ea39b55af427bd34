package api_test

import (
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

func FuzzHistoryFromHeader(f *testing.F) {
	const header = "07000000000000000000000000000000/12"
	if h := api.HistoryFromHeader(header); h != (api.History{Chain: chain.ID{7}, Epoch: 12}) || h.Header() != header {
		f.Errorf("%s is %v, and then %s", header, h, h.Header())
	}
	for _, wrong := range []string{"", "/", "07/12", header[:32], header + ", " + header} {
		if h := api.HistoryFromHeader(wrong); h != (api.History{}) {
			f.Errorf("%q is %v", wrong, h)
		}
	}
	f.Add(header)
	f.Fuzz(func(t *testing.T, value string) {
		h := api.HistoryFromHeader(value)
		if again := api.HistoryFromHeader(h.Header()); again != h {
			t.Errorf("%q is %v, and then %v", value, h, again)
		}
	})
}

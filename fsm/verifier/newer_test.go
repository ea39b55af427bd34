package verifier

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestNewerRules checks that a chain isn't blamed for rules that this build doesn't know, or for what follows them.
func TestNewerRules(t *testing.T) {
	all := forged(changes{event: func(h *chain.Header, e *chain.Envelope) {
		h.Workspace = catalog.SystemWorkspace
		h.Kind = catalog.KindClusterRules
		h.Principal = "node:" + h.SealingNode
		e.Payload = fmt.Appendf(nil, `{"version":%d}`, gates.NewestRules+1)
	}})
	all[event+1].Header = []byte("a header of a later format")
	r, err := Verify(t.Context(), Chain{Source: all}, Observer{})
	if !errors.Is(r.Err(), gates.ErrNewerRules) || len(r.Problems) > 0 || !strings.HasPrefix(fmt.Sprint(err), "this build") {
		t.Errorf("got %v, with the problems %v", err, r.Problems)
	}
}

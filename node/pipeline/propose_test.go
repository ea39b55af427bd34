package pipeline

import (
	"errors"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
)

func TestCommandBytes(t *testing.T) {
	for _, c := range []struct {
		large            bool
		queuedKiB, limit int
	}{{false, 4096, 128}, {true, 600, 128}, {true, 812, 300}, {true, 4096, 512}} {
		p := New(Config{LargeCommands: func() bool { return c.large }})
		if err := p.queue.push([]*item{{size: c.queuedKiB << 10}}); err != nil {
			t.Fatal(err)
		}
		if got := p.commandBytes(); got != c.limit<<10 {
			t.Errorf("%+v: got %d bytes", c, got)
		}
	}
}

// TestEscalatedHint checks that the hint says what the approval of a request does.
func TestEscalatedHint(t *testing.T) {
	for kind, want := range map[string]string{
		catalog.KindAgentKill:       "the event commits once request 40 is approved",
		catalog.KindCatalogRegister: "the kind is registered once request 40 is approved",
	} {
		p := &fsm.Proposal{}
		p.Kind = kind
		ack := ackOf(nil, p, &fsm.Result{Status: fsm.Escalated, Sequence: 40})
		if e, ok := errors.AsType[*api.Error](ack.Err); !ok || !strings.HasPrefix(e.Hint, want) {
			t.Errorf("%s: %+v", kind, ack.Err)
		}
	}
}

package forward

import (
	"context"
	"math"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/chain"
)

// workspaceScope is the scope of an erasure in one workspace.
type workspaceScope struct {
	workspace string
	partial   bool
}

// ownScope has all entries of a testChain.
var ownScope = workspaceScope{workspace: "app"}

func (s workspaceScope) Includes(e *chain.Entry) bool { return s.Reaches(e.Header.Workspace) }

func (s workspaceScope) Reaches(workspace string) bool { return workspace == s.workspace }

func (s workspaceScope) Partial() bool { return s.partial }

func TestOnlyAnErasuresOwnEntriesNameADestination(t *testing.T) {
	for name, c := range map[string]struct {
		scope    workspaceScope
		filter   string
		cutShort bool
		want     Delivery
	}{
		"its own entry":               {scope: ownScope, filter: "app", want: Confirmed},
		"another erasure's":           {scope: workspaceScope{workspace: "shop"}, filter: "app", want: NotSent},
		"perhaps another erasure's":   {scope: workspaceScope{workspace: "shop", partial: true}, filter: "app", want: Unattributed},
		"unread, its own workspace":   {scope: workspaceScope{workspace: "shop"}, filter: "shop", cutShort: true, want: Confirmed},
		"unread, all workspaces":      {scope: workspaceScope{workspace: "shop"}, cutShort: true, want: Confirmed},
		"unread, a foreign workspace": {scope: ownScope, filter: "shop", cutShort: true, want: Unattributed},
	} {
		entries := newChain(t)
		entries.add("chart.view", "{}")
		entries.records[0].Envelope = nil
		ctx, cancel := context.WithCancel(t.Context())
		if c.cutShort {
			cancel()
		}
		f := &Forwarder{chain: entries}
		if got := f.erasedAmong(ctx, chain.Filter{Workspace: c.filter}, Erasure{Last: 1, Scope: c.scope}, 1); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
		cancel()
	}
}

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
			if may := f.Received(t.Context(), d.Name, d.Settings, Erasure{Last: 1, Names: names, Scope: ownScope}) != NotSent; may != names {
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
		if may := f.erasedAmong(t.Context(), chain.Filter{}, Erasure{Last: last, Scope: ownScope}, last) != NotSent; may != c.want {
			t.Errorf("%s: got %t", name, may)
		}
	}
}

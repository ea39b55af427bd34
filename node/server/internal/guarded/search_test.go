package guarded_test

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// searchLog is an Access that keeps the workspaces whose searches were reported.
type searchLog struct {
	*guardedtest.Access
	workspaces []string
}

func (l *searchLog) Searched(_, workspace string) { l.workspaces = append(l.workspaces, workspace) }

// total is a seek.Counter with one interval.
type total uint64

func (*total) Together(_, _ int64) bool { return true }
func (c *total) Add(_ int64, n uint64)  { *c += total(n) }

// TestSearchWithoutResultsIsARead has searches that yield no entry, but tell the caller something about each.
func TestSearchWithoutResultsIsARead(t *testing.T) {
	node := guardedtest.NewNode(t)
	state := node.View().Gates()
	policy := *state.Policy()
	policy.ReadLogging = []string{"bank", "clinic", "shop"}
	node.Act(state.AmendPayload(&policy, "test"))
	first := node.Append("shop", "order.placed", `{}`)
	node.Append("shop", "order.placed", `{}`)
	node.Append("clinic", "visit.ended", `{}`)
	last := node.Append("bank", guardedtest.Protected, `{}`) // its request is in workspace system
	for name, q := range map[string]seek.Query{
		"a count":          {Counter: new(total)},
		"a payload search": {Want: seek.All, Payload: func(*chain.Record) bool { return false }},
	} {
		q.From = first
		q.To = last + 1
		for workspace, want := range map[string][]string{"": {"bank", "clinic", "shop", "system"}, "shop": {"shop"}} {
			log := &searchLog{Access: guardedtest.With(workspace, gates.Auditor)}
			got, err := sequencesOf(guarded.NewReader(node, log, nil).Search(t.Context(), q))
			if err != nil || got != nil {
				t.Fatalf("%s yields %v, %v", name, got, err)
			}
			slices.Sort(log.workspaces)
			if !slices.Equal(log.workspaces, want) {
				t.Errorf("%s by an auditor of workspace %q is recorded for %q, want %q", name, workspace, log.workspaces, want)
			}
		}
	}
}

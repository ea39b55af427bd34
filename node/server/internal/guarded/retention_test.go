package guarded_test

import (
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/erasure/forecast"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// TestRetentionCountsOnlyVisibleEvents checks that a caller learns nothing about the size of other workspaces.
func TestRetentionCountsOnlyVisibleEvents(t *testing.T) {
	node, _, clinic := shopAndClinic(t)
	policy := &gates.Policy{Retain: []gates.Retention{{What: "*", For: 24 * time.Hour}}}
	all := forecast.Chain{Index: node, State: node.View().Gates().Under(policy), Size: clinic + 1, Now: node.Now()}
	for workspace, want := range map[string]uint64{"": 2, "shop": 1, "bank": 0} {
		v := guardedtest.With(workspace, gates.Reader).Reader(node).Visibility(t.Context())
		r, err := all.Retention(t.Context(), v.EventTest())
		if err != nil || len(r.Periods) != 1 || r.Periods[0].Later != want || r.Restricted != (workspace != "") {
			t.Errorf("a reader of workspace %q: got %+v, %v; want %d payloads", workspace, r, err, want)
		}
	}
}

package node

import (
	"context"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file finds the voters and standbys that lag, for the status. api/health turns that into a problem.

// addLags sets Lacks for the standbys that the leader has measured.
func addLags(members []nodeapi.Member, lags map[string]api.StandbyLag) {
	for i, m := range members {
		if lag, known := lags[m.NodeID]; known && m.Standby {
			members[i].Lacks = &lag
		}
	}
}

// maxLag is how long a member may lack an entry, and still count as current.
const maxLag = 5 * time.Second

// addBehind sets Behind for the members that have lacked another one's entry for longer than maxLag.
func (s *storage) addBehind(ctx context.Context, members []nodeapi.Member, now time.Time) {
	var applied, entries uint64
	for _, m := range members {
		applied = max(applied, m.Applied)
		entries = max(entries, m.Entries)
	}
	size := s.head().Size
	for i, m := range members {
		farBehind := nodeapi.Trails(m, applied) || m.Entries+nodeapi.MaxTrailing < entries
		lacksEntry := m.Entries < min(size, entries)
		behind := farBehind || lacksEntry
		if m.State == "" || !behind {
			continue
		}
		// The chain's time doesn't depend on this node's clock, but is late if this node trails too.
		until := s.clock.Now()
		if farBehind {
			until = now
		}
		// If this node lacks the entry too, its own newest entry is the best estimate.
		firstMissing := min(m.Entries, size-1)
		age := until.Sub(time.Unix(0, s.localTime(ctx, firstMissing)))
		if age > maxLag {
			members[i].Behind = age
		}
	}
}

package cluster

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestScrubOutcomes follows one node through its reports, which are a minute apart. An empty ID is no report.
func TestScrubOutcomes(t *testing.T) {
	type report struct {
		id string
		api.StorageStatus
	}
	started, asked, later := time.Unix(100, 0), time.Unix(200, 0), time.Unix(300, 0)
	running := report{"a", api.StorageStatus{Started: started, Repairs: 1, Scrubbing: true}}
	earlier := report{"a", api.StorageStatus{Started: started, Repairs: 1, ScrubBegan: started, ScrubEnded: later}}
	done := func(id string, started time.Time, repairs, unrepaired uint64) report {
		return report{id, api.StorageStatus{Started: started, ScrubBegan: later, ScrubEnded: later, Repairs: repairs, LastRepair: "entry 7", Unrepaired: unrepaired}}
	}
	rejoining := done("new", later, 0, 0)
	rejoining.Rejoining = true
	for _, test := range []struct {
		name    string
		reports []report
		want    string
		status  int
	}{
		{"a long scrub", []report{running, running, running, done("a", started, 1, 0)}, "intact", 0},
		{"a scrub that began too early", []report{earlier, done("a", started, 2, 0)}, "repaired: entry 7", 0},
		{"several repairs", []report{done("a", started, 4, 0)}, "repaired: 3 repairs, the last: entry 7", 0},
		{"damage remains", []report{done("a", started, 1, 2)}, "damaged: 2 entries not repaired", cli.ExitFailure},
		{"a restart", []report{running, {}, done("a", later, 1, 0)}, "repaired: entry 7; restarted", 0},
		{"a new ID", []report{{}, rejoining, rejoining, done("new", later, 1, 0)}, "repaired: entry 7; joined again as new", 0},
		{"a fork", []report{{"a", api.StorageStatus{Started: started, Forked: "at 5"}}}, "forked", cli.ExitFailure},
		{"silence", []report{{}, {}}, "missing: it stopped answering", cli.ExitPending},
		{"an old member with the same name", []report{{}, done("twin", later, 0, 0)}, "missing: it stopped answering", cli.ExitPending},
		{"idle", []report{earlier, earlier}, "missing: it answers", cli.ExitPending},
	} {
		t.Run(test.name, func(t *testing.T) {
			now := time.Unix(0, 0)
			s := newNodeScrub(nodeResult{Node: "a", Name: "n1"}, &api.StorageStatus{At: asked, Started: started, Repairs: 1}, now)
			for i, r := range test.reports {
				if !s.pending() {
					t.Fatalf("ended before report %d: %v", i, s)
				}
				var members []client.Member
				if r.id != "" {
					members = append(members, client.Member{NodeID: r.id, Name: "n1", Storage: &r.StorageStatus})
				}
				now = now.Add(time.Minute)
				s.observe(members, []client.Member{{NodeID: "a"}, {NodeID: "twin"}}, now)
			}
			status := 0
			if err := showScrubs(&cli.Printer{Stdout: io.Discard}, []*nodeScrub{s}); err != nil {
				status = cli.ExitStatus(err)
			}
			if !strings.HasPrefix(s.String(), test.want) || status != test.status {
				t.Errorf("got %q with status %d, want %q with %d", s, status, test.want, test.status)
			}
		})
	}
}

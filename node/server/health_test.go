package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
)

// TestSlowReplacement checks that a node that took long to fetch the chain still waits for its predecessor's removal.
func TestSlowReplacement(t *testing.T) {
	r := start(t, nil)
	for _, step := range []struct{ suffrage, reason string }{{"nonvoter", "not a voter yet"}, {"voter", "removal of dead voters"}} {
		r.node.SetStatus(nodeapi.Status{NodeID: "n1", Joined: true, Started: time.Now().Add(-time.Hour), Members: []nodeapi.Member{
			{NodeID: "n0", Suffrage: "voter", Gossip: "dead"}, {NodeID: "n1", Suffrage: step.suffrage, Gossip: "alive"},
		}})
		if res, body := r.do(t, "GET", "/readyz", nil, nil); res.StatusCode != 503 || !strings.Contains(body, step.reason) {
			t.Errorf("as a %s: %s %q", step.suffrage, res.Status, body)
		}
	}
}

// TestReadyToStop asks node n0 whether it may stop. The test's node reports every member as a follower, so members
// that don't respond are left to TestMayStop.
func TestReadyToStop(t *testing.T) {
	r := start(t, nil)
	for applied, want := range map[uint64]string{1000: "200 may stop\n", 10: `409 {"code":"not_ready","message":"the quorum needs this node`} {
		r.node.SetStatus(nodeapi.Status{NodeID: "n0", AppliedIndex: 1000, Members: []nodeapi.Member{
			{NodeID: "n0", Suffrage: "voter"}, {NodeID: "n1", Suffrage: "voter", Applied: 1000}, {NodeID: "n2", Suffrage: "voter", Applied: applied},
		}})
		if res, body := r.do(t, "GET", "/readyz?to=stop", nil, nil); !strings.HasPrefix(fmt.Sprint(res.StatusCode, " ", body), want) {
			t.Errorf("with a voter at %d: %s %q", applied, res.Status, body)
		}
	}
}

// TestReadyToStopWithLastCopy checks the status too, since callers would wait after 409.
func TestReadyToStopWithLastCopy(t *testing.T) {
	r := start(t, nil)
	for kind, want := range map[string]string{api.ArchiveUnavailable: "200 may stop\n", api.ArchiveObject: "412 "} {
		evicted := &api.DiskUsage{Archived: api.Tier{Entries: 1}, Archive: &api.ArchiveStatus{Problems: []api.ArchiveProblem{{Kind: kind}}}}
		r.node.SetStatus(nodeapi.Status{NodeID: "n0", Members: []nodeapi.Member{
			{NodeID: "n0", Suffrage: "voter", Storage: &api.StorageStatus{Usage: &api.DiskUsage{Plain: api.Tier{Entries: 1}}}},
			{NodeID: "n1", Suffrage: "voter", Storage: &api.StorageStatus{Usage: evicted}}, {NodeID: "n2", Suffrage: "voter"},
		}})
		if res, body := r.do(t, "GET", "/readyz?to=stop", nil, nil); !strings.HasPrefix(fmt.Sprint(res.StatusCode, " ", body), want) {
			t.Errorf("%s: %s %q", kind, res.Status, body)
		}
	}
}

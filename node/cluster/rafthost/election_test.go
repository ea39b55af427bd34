package rafthost

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestElectIfAlone checks that only a cluster's single voter skips the wait for a heartbeat, and
// that the timeouts stay as configured.
func TestElectIfAlone(t *testing.T) {
	self, other := raft.Server{ID: "n1.a", Address: "n1"}, raft.Server{ID: "n2.b", Address: "n2"}
	for name, tc := range map[string]struct {
		servers []raft.Server
		want    raft.RaftState
	}{
		"alone":                    {[]raft.Server{self}, raft.Leader},
		"with another voter":       {[]raft.Server{self, other}, raft.Follower},
		"another server alone":     {[]raft.Server{other}, raft.Follower},
		"before it knows a member": {nil, raft.Follower},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				host := &Host{timing: lan, ID: self.ID, logger: slog.New(slog.DiscardHandler)}
				store, manifests, session := raft.NewInmemStore(), raft.NewInmemSnapshotStore(), newFakeSession()
				if tc.servers != nil {
					if err := raft.BootstrapCluster(host.config(), store, store, manifests, session, raft.Configuration{Servers: tc.servers}); err != nil {
						t.Fatal(err)
					}
				}
				r, err := raft.NewRaft(host.config(), new(raft.MockFSM), store, store, manifests, session)
				if err != nil {
					t.Fatal(err)
				}
				i := &Instance{Raft: r, session: session, ended: make(chan struct{})}
				defer i.shutdown()
				if err := i.electIfAlone(); err != nil {
					t.Fatal(err)
				}
				synctest.Wait() // no time passes
				if got := i.State(); got != tc.want {
					t.Errorf("state %v, want %v", got, tc.want)
				}
				if c := i.ReloadableConfig(); c.HeartbeatTimeout != time.Second || c.ElectionTimeout != time.Second {
					t.Errorf("timeouts %v and %v, want 1s", c.HeartbeatTimeout, c.ElectionTimeout)
				}
			})
		})
	}
}

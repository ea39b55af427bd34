package checkpoints

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

// TestPrepareAtOnce: however seldom checkpoints are made, nodes are ready to sign one that is asked for,
// those who join name their keys before they vote, and are confirmed as soon as they do.
func TestPrepareAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seldom := func(_ string, cfg *Config) { cfg.Interval = time.Hour }
		c := newCluster(t, 3, seldom)
		n1 := c.members["n1"]
		c.await("n2", n1.Size())

		c.join("n4")
		n4 := c.members["n4"]
		n4.stop()
		read := make(chan struct{})
		n4.start(func(id string, cfg *Config) {
			seldom(id, cfg)
			records := cfg.Records
			cfg.Records = func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
				<-read
				return records(ctx, from, to)
			}
		})
		var servers raft.Configuration
		for _, name := range c.order {
			key := c.members[name].own.Load().current[0].Key()
			id := strings.TrimPrefix(key.Name, fsm.CosignerName(""))
			servers.Servers = append(servers.Servers, raft.Server{ID: raft.ServerID(id + ".i"), Address: raft.ServerAddress(name)})
		}
		servers.Servers[3].Suffrage = raft.Nonvoter
		c.apply(&raft.Log{Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(servers)})
		named := func() bool {
			return slices.ContainsFunc(n1.fsm.View().Nodes(), func(n fsm.Node) bool { return n.CosignKey == n4.vkey(0) })
		}
		time.Sleep(time.Minute)
		if named() {
			t.Error("it names its key, by which it may vote, before it has replayed the chain and can sign")
		}
		close(read)
		time.Sleep(2 * time.Second)
		if has := n4.key(n4.fsm.View()) != nil; !named() || has {
			t.Errorf("before it votes, the chain has its key: %v, and it has the log's: %v", named(), has)
		}
		c.vote(c.order...)
		time.Sleep(2 * time.Second)
		if now := n1.fsm.View().Trusted(); len(now) != 4 {
			t.Errorf("%v are confirmed", now)
		}
	})
}

// TestRemovedIsSilent: a voter that is to go, and waits for a final checkpoint, writes nothing meanwhile.
func TestRemovedIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		n1 := c.members["n1"]
		time.Sleep(time.Minute)
		c.members["n3"].hangs.Store(true)
		p := c.event(catalog.KindClusterPeerRemove, "remove", fmt.Sprintf(`{"node_id":%q,"name":"n2"}`, nodeID("n2")))
		p.Workspace = "system"
		c.seal(p)
		size := n1.Size()
		time.Sleep(time.Minute)
		if grown := n1.Size() - size; grown > 0 {
			t.Errorf("%d entries", grown)
		}
		c.members["n3"].hangs.Store(false)
		time.Sleep(time.Minute) // until nobody waits for it any more
	})
}

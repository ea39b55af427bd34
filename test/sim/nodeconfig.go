package sim

import (
	"net"
	"time"

	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
)

// expect returns how many nodes form the cluster, or 0 for a node that joins later.
func (m *machine) expect() int {
	switch {
	case m.alone:
		return 1
	case m.at < m.c.cfg.Nodes && !m.joins:
		return m.c.cfg.Nodes
	}
	return 0
}

// config returns the node's configuration, with the machine's network.
func (l *life) config(gossip *gossip) node.Config {
	m := l.m
	cfg := l.simulatedConfig()
	if m.own != nil {
		cfg = *m.own
	}
	if cfg.Logger == nil {
		cfg.Logger = m.c.logger(m.name, m.lives)
	}
	if cfg.Fatal == nil {
		cfg.Fatal = l.failed
	}
	cfg.Platform.Listen = l.card.listen
	cfg.Platform.Dial = l.card.dial
	cfg.Platform.Gossip = func(g *membership.GossipConfig) { g.Transport = gossip }
	cfg.Platform.Die = l.die
	if adapt := m.c.cfg.adapt; adapt != nil {
		adapt(l, &cfg)
	}
	return cfg
}

// simulatedConfig returns the configuration of a node on the simulated disk.
func (l *life) simulatedConfig() node.Config {
	m := l.m
	file := m.c.file
	seeds := m.c.net.seeds(m.c.cfg.Nodes)
	if m.foreign != nil {
		file = m.foreign
	}
	if m.alone {
		seeds = nil
	}
	cfg := node.Config{
		DataDir: l.dir, Cluster: file, Name: m.name, Version: "sim", Standby: m.standby,
		Listen:    node.Listen{Peer: net.JoinHostPort(m.host, peerPort), Gossip: net.JoinHostPort(m.host, gossipPort)},
		Discovery: node.Discovery{Seeds: seeds, Expect: m.expect()},
		API:       node.API{Listen: net.JoinHostPort(m.host, apiPort), Insecure: true},
		Storage: node.Storage{
			WriteTimeout: m.c.cfg.WriteTimeout, SnapshotLogs: m.c.cfg.SnapshotLogs, Tiers: m.c.tiers(),
		},
		Timing: m.c.timing, Checkpoints: node.Checkpoints{Interval: m.c.cfg.Checkpoints},
		Chaos: true,
	}
	cfg.Platform = node.Platform{
		Stores: &raftstore.Model{Log: l.disk.log, Stable: l.disk.vote, Files: flat{l.disk.files, manifestDir}, Dead: l.die, NoLatch: m.c.cfg.NoLatch},
		Ledger: func(o *ledger.Options) {
			o.FS = l.disk.files
			o.CacheBytes = 1 << 20
			o.MemTableBytes = 256 << 10
		},
		Outbox: queueFiles{l.disk.files}, Promises: flat{l.disk.files, promiseDir}, Signing: flat{l.disk.files, signingDir},
		SetAside: l.setAside, Without: m.c.cfg.Without,
	}
	return cfg
}

// writeTimeout is Config.WriteTimeout's default.
const writeTimeout = 3 * time.Second

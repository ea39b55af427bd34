package node

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/cluster/members"
	"github.com/exonode/exonode/internal/cluster/rafthost"
	"github.com/exonode/exonode/internal/network/conns"
	"github.com/exonode/exonode/internal/storage/datadir"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/clocks"
	"github.com/exonode/exonode/node/internal/backedup"
	"github.com/exonode/exonode/node/internal/purge"
	"github.com/exonode/exonode/node/internal/reads"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/tallies"
	"github.com/exonode/exonode/node/webhook"
	"github.com/exonode/exonode/server"
)

// This file connects the parts of a node.

// connect opens the listeners, and creates the parts that depend on them.
func (n *Node) connect() (err error) {
	files := conns.FileLimit()
	share := conns.Share(files)
	if files < conns.EnoughFiles {
		n.log.Warn("the limit on open files is low, so this node accepts few clients at a time", "files", files, "clients", share.Clients,
			"hint", "raise the limit with ulimit -n, or with LimitNOFILE in the systemd unit")
	}
	p := n.process
	store := n.store
	host := n.host
	members := members.New(n.id, host, store.view)
	n.net = &network{process: p, store: store, host: host, members: members, refresh: make(chan struct{}, 1)}
	n.journal.Names = n.net.withNames
	if err := n.net.listen(share, n.gate); err != nil {
		return err
	}
	trans := n.net.trans
	n.clocks = clocks.New(clocks.Config{
		Now: n.faults.Now, Voters: members.OtherVoters, Ask: n.net.askClock, Log: n.log, Trusting: n.cfg.Platform.Without.Clocks,
	})
	n.tokens = openTokens(n.net, store)
	n.access = newAccess(store, n.tokens)
	n.pipeline = pipeline.New(pipeline.Config{
		NodeID:   n.id,
		Log:      host,
		Peer:     peerCaller{trans},
		Identify: n.access.Identify,
		Denied:   n.access.Denied,
		View:     store.view,
		Head:     store.head,
		Find:     store.read(context.Background()).Find, // a lookup never needs the archive
		RecordContext: func(ctx context.Context, seq uint64) (chain.Record, error) {
			return reads.RecordOrHeader(ctx, store.read(ctx), seq)
		},
		Clock:         n.clocks.Time,
		Steady:        n.clocks.Steady,
		Limits:        n.cfg.Limits,
		Logger:        n.log,
		LargeCommands: func() bool { return n.planner.largeCommands.Load() },
		Committed: func(took time.Duration) {
			n.metrics.commits.Observe(took.Seconds())
			n.metrics.recentCommits.Observe(time.Now(), took)
		},
	})
	servePipeline(trans, n.pipeline)
	n.reader = reads.New(reads.Config{
		Store:    store.ledger,
		Growth:   store.growth,
		View:     store.view,
		Now:      store.clock.Now,
		Pipeline: n.pipeline,
		ChainID:  n.cfg.Cluster.Genesis.ChainID,
	})
	n.Acts = acts.New(acts.Config{
		NodeID:            n.id,
		Chain:             actChain{n.reader},
		Pipeline:          n.pipeline,
		Transport:         trans,
		Leader:            members.Leader,
		Clock:             n.faults.Now,
		Check:             n.access.Recheck,
		Refused:           n.access.RefusedAct,
		KubernetesAccount: n.cfg.API.KubernetesAccount,
		Storage:           n.net.storageWithLeader,
	})
	plans := (&planner{
		process:  p,
		store:    store,
		host:     host,
		members:  members,
		net:      n.net,
		pipeline: n.pipeline,
		acts:     n.Acts,
		access:   n.access,
		clocks:   n.clocks,
	}).init()
	counter := tallies.NewCounter(func(ctx context.Context) tallies.Index { return store.read(ctx) })
	n.notary = &notary{process: p, store: store, acts: n.Acts, counter: counter}
	if err := n.notary.open(trans, members, plans.leads); err != nil {
		return err
	}
	checkpoints := n.notary.checkpoints
	plans.checkpoints = checkpoints
	host.CheckSnapshot = n.notary.checkSnapshot
	signed := checkpoints.Committed()
	host.ApplyCommitted = sync.OnceValue(func() error { return store.dir.ApplyCommitted(signed) })
	n.net.planner = plans
	serveReplacements(plans)
	if err := n.net.openMembership(); err != nil {
		return err
	}
	n.upkeep = (&upkeep{
		process:     p,
		store:       store,
		members:     members,
		net:         n.net,
		pipeline:    n.pipeline,
		tokens:      n.tokens,
		checkpoints: checkpoints,
	}).init()
	progress := sharing(n.net, "webhook", datadir.WebhookFile, func(p webhook.Progress) webhook.Progress { return n.webhook.Add(p) })
	n.webhook = webhook.Open(progress, webhookDocket{n.reader, store, n.Acts, n.consoleURL, n.upkeep}, n.cfg.Webhook)
	n.openForwarder()
	n.leadership = &leadership{
		process:     p,
		store:       store,
		host:        host,
		members:     members,
		pipeline:    n.pipeline,
		clocks:      n.clocks,
		checkpoints: checkpoints,
		planner:     plans,
		acts:        n.Acts,
		webhook:     n.webhook,
		forwarder:   n.forwarder,
		slowDisk:    newSlowDisk(plans, trans),
		tallies:     n.openTallies(counter),
		refused:     make(chan error, 1),
	}
	n.operator = &operator{
		process:     p,
		store:       store,
		host:        host,
		members:     members,
		net:         n.net,
		planner:     plans,
		reader:      n.reader,
		pipeline:    n.pipeline,
		access:      n.access,
		tokens:      n.tokens.use,
		upkeep:      n.upkeep,
		forwarder:   n.forwarder,
		clocks:      n.clocks,
		now:         n.faults.Now,
		checkpoints: checkpoints,
		webhook:     n.webhook,
		condition:   &condition{process: p, store: store, catchup: n.net.catchup, seats: n.net.copies.Describe},
		remove:      acts.AtLeader(n.Acts, methodRemove, plans.remove),
		promote:     acts.AtLeader(n.Acts, methodPromote, plans.promote),
		purged:      serve(trans, n.id, purge.Method, n.purge.State),
	}
	reports := sharing(n.net, "backups", datadir.BackupsFile, func(r backedup.Record) backedup.Record { return n.operator.backups.Add(r) })
	n.operator.backups = backedup.Open(reports, n.faults.Now)
	n.net.stats = serve(trans, n.id, methodStats, n.operator.localStats)
	n.operator.busiest = serve(trans, n.id, methodBusiest, n.operator.busiestHere)
	n.operator.keptCopies = serve(trans, n.id, methodKeeps, n.operator.keptCopiesHere)
	n.operator.refill = serve(trans, n.id, methodRefill, n.operator.refillHere)
	n.operator.transfer = acts.AtLeader(n.Acts, methodTransfer, n.operator.transferHere)
	n.operator.left, n.operator.end = context.WithCancel(context.Background())
	registry := prometheus.NewRegistry()
	n.metrics = n.newMetrics(registry)
	host.Metrics = &rafthost.Metrics{Syncs: n.metrics.syncs, Snapshots: n.metrics.snapshots, SnapshotBytes: n.metrics.snapshotBytes}
	n.leadership.leaders = leaderChanges{log: n.log, name: n.net.nameOf, changes: n.metrics.leaderChanges}
	n.server, err = server.New(n.faultyAPI(server.Config{
		Node:        n,
		Access:      n.access,
		PublicLog:   n.cfg.API.PublicLog,
		Listener:    n.net.apiListener,
		Connections: share.Clients,
		TLS:         n.cfg.API.TLS,
		Log:         n.log,
		Registry:    registry,
		Tracer:      n.cfg.API.Tracer,
		Maintenance: newMaintenance(n.operator, registry),
		Lab:         n.cfg.API.Lab,
		Forked:      n.board.Fenced(),
		Hooks:       n.cfg.API.Hooks,
		HookFile:    n.cfg.API.HookFile,
		Latency:     clusterLatency(n.operator, &n.metrics.recentCommits),
		History:     n.history,
		Rehearsal:   n.cfg.Rehearsal,

		PrivateMetrics: n.cfg.API.PrivateMetrics,
		WorkspaceRate:  n.cfg.API.WorkspaceRate,
	}))
	return err
}

package node

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/network/conns"
	"github.com/exonode/exonode/node/access"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/checkpoints/sweeproots"
	"github.com/exonode/exonode/node/checkpoints/tallies"
	"github.com/exonode/exonode/node/cluster/clocks"
	"github.com/exonode/exonode/node/cluster/copies"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/erasure/backupreports"
	"github.com/exonode/exonode/node/erasure/purge"
	"github.com/exonode/exonode/node/erasure/resent"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/node/server"
)

// This file connects the parts of a node, in steps. Each step takes the previous step's result. The steps that create
// parts can't reach the Node, so they can use only earlier parts. If a part calls a later one, connect passes it a function.

// connect opens the listeners, and creates the parts that depend on them.
func (n *Node) connect() error {
	largeCommands := func() bool { return n.planner.largeCommands.Load() }
	committed := func(took time.Duration) {
		n.metrics.commits.Observe(took.Seconds())
		n.metrics.recentCommits.Observe(time.Now(), took)
	}
	n.net = newNetwork(n.store, n.host) // if a step fails, close closes what the network has opened
	listening, err := openListeners(n.net, n.gate)
	if err != nil {
		return err
	}
	events := openEventParts(listening, largeCommands, committed)
	cluster, err := openClusterParts(events)
	if err != nil {
		return err
	}
	background := openBackgroundParts(cluster, n.consoleURL)
	all := allParts{
		backgroundParts: background,
		leadership:      newLeadership(background),
		operator:        newOperator(background, n.purge),
	}
	registry := n.assemble(all)
	return n.openServer(registry, listening.share.Clients)
}

func newNetwork(store *storage, host *rafthost.Host) *network {
	net := &network{
		process: store.process,
		store:   store,
		host:    host,
		members: members.New(store.id, host, store.view),
		refresh: make(chan struct{}, 1),
	}
	store.journal.Names = net.withNames
	return net
}

// networkParts are the parts of a node whose listeners and transport are open.
type networkParts struct {
	*process
	store   *storage
	host    *rafthost.Host
	members *members.Set
	net     *network
	share   conns.Shares
}

func openListeners(net *network, gate *copies.CommitGate) (networkParts, error) {
	files := conns.FileLimit()
	share := conns.Share(files)
	if files < conns.EnoughFiles {
		net.log.Warn("the limit on open files is low, so this node accepts few clients at a time", "files", files, "clients", share.Clients,
			"hint", "raise the limit with ulimit -n, or with LimitNOFILE in the systemd unit")
	}
	if err := net.listen(share, gate); err != nil {
		return networkParts{}, err
	}
	return networkParts{process: net.process, store: net.store, host: net.host, members: net.members, net: net, share: share}, nil
}

// eventParts adds the parts that identify callers, commit their events and acts, and read entries.
type eventParts struct {
	networkParts
	clocks   *clocks.Clocks
	tokens   *tokens
	access   *access.Access
	pipeline *pipeline.Pipeline
	reader   *reader
	acts     *acts.Acts

	selectorKeys *resent.Keys
}

func openEventParts(p networkParts, largeCommands func() bool, committed func(time.Duration)) eventParts {
	store := p.store
	clocks := clocks.New(clocks.Config{
		Now: p.faults.Now, Voters: p.members.OtherVoters, Ask: p.net.askClock, Log: p.log, Trusting: p.cfg.Platform.Without.Clocks,
	})
	p.host.ClockAgrees = clocks.MayAgree
	tokens := openTokens(p.net, store)
	access := newAccess(store, tokens)
	var actions *acts.Acts // they need the pipeline
	pipeline := pipeline.New(pipeline.Config{
		NodeID:   p.id,
		Log:      p.host,
		Peer:     peerCaller{p.net.trans},
		Identify: access.Identify,
		Denied:   access.RecordDeniedEvent,
		View:     store.view,
		Head:     store.head,
		Find:     store.read(context.Background()).Find, // a lookup never needs the archive
		RecordContext: func(ctx context.Context, seq uint64) (chain.Record, error) {
			return reads.RecordOrHeader(ctx, store.read(ctx), seq)
		},
		CheckUnheld:   func(ctx context.Context, r *chain.Record) error { return actions.CheckUnheld(ctx, r) },
		NewScreen:     func() pipeline.Screen { return actions.NewScreen() },
		Clock:         clocks.Time,
		Steady:        clocks.Steady,
		Limits:        p.cfg.Limits,
		Logger:        p.log,
		LargeCommands: largeCommands,
		Committed:     committed,
		RulesFloor:    p.cfg.rulesFloor(),
	})
	servePipeline(p.net.trans, pipeline)
	reader := reads.New(reads.Config{
		Store:    store.ledger,
		Growth:   store.growth,
		View:     store.view,
		Now:      store.clock.Now,
		Pipeline: pipeline,
		ChainID:  p.cfg.Cluster.Genesis.ChainID,
	})
	selectorKeys := openSelectorKeys(p.net, store.clock.Now)
	actions = acts.New(acts.Config{
		NodeID:            p.id,
		Chain:             actChain{reader},
		Pipeline:          pipeline,
		Transport:         p.net.trans,
		Leader:            p.members.Leader,
		Clock:             p.faults.Now,
		Check:             access.Recheck,
		Matcher:           server.NewMatcher,
		ErasureMatcher:    server.NewErasureMatcher,
		SelectorKeys:      selectorKeys,
		Refused:           access.RecordRefusedAct,
		KubernetesAccount: p.cfg.API.KubernetesAccount,
		Storage:           p.net.storageWithLeader,
	})
	return eventParts{networkParts: p, clocks: clocks, tokens: tokens, access: access, pipeline: pipeline, reader: reader, acts: actions, selectorKeys: selectorKeys}
}

// clusterParts adds the parts that change the cluster's members and sign its checkpoints.
type clusterParts struct {
	eventParts
	planner *planner
	notary  *notary
}

func openClusterParts(p eventParts) (clusterParts, error) {
	planner := (&planner{
		process:  p.process,
		store:    p.store,
		host:     p.host,
		members:  p.members,
		net:      p.net,
		pipeline: p.pipeline,
		acts:     p.acts,
		access:   p.access,
		clocks:   p.clocks,
	}).init()
	notary, err := openNotary(p, planner.leads)
	if err != nil {
		return clusterParts{}, err
	}
	planner.checkpoints = notary.checkpoints
	p.net.planner = planner
	p.acts.CheckRemoval = planner.checkApprovedRemoval
	serveReplacements(planner)
	if err := p.net.openMembership(); err != nil {
		return clusterParts{}, err
	}
	return clusterParts{eventParts: p, planner: planner, notary: notary}, nil
}

// openNotary opens the notary, and gives Raft's host the checks that need its checkpoints.
func openNotary(p eventParts, leads func() bool) (*notary, error) {
	counter := tallies.NewCounter(func(ctx context.Context) tallies.Index { return p.store.read(ctx) })
	notary := &notary{process: p.process, store: p.store, acts: p.acts, counter: counter}
	notary.sweepRoots = &sweeproots.Builder{
		Ledger:     func(ctx context.Context) sweeproots.Ledger { return p.store.read(nodeapi.WithoutScanLimit(ctx)) },
		Workspaces: counter.Workspaces,
	}
	if err := notary.open(p.net.trans, p.members, leads); err != nil {
		return nil, err
	}
	p.host.CheckSnapshot = notary.checkSnapshot
	signed := notary.checkpoints.Committed()
	p.host.ApplyCommitted = sync.OnceValue(func() error { return p.store.dir.ApplyCommitted(signed) })
	return notary, nil
}

// backgroundParts adds the parts that follow the chain without a caller.
type backgroundParts struct {
	clusterParts
	upkeep        *upkeep
	webhook       *webhook.Sender
	forwarder     *forward.Forwarder
	tallyRecorder *tallies.Recorder
	tallyProver   *tallies.Prover
}

func openBackgroundParts(p clusterParts, consoleURL func() string) backgroundParts {
	upkeep := (&upkeep{
		process:     p.process,
		store:       p.store,
		members:     p.members,
		net:         p.net,
		pipeline:    p.pipeline,
		tokens:      p.tokens,
		reader:      p.reader,
		checkpoints: p.notary.checkpoints,
	}).init()
	sender := openWebhook(p.eventParts, upkeep, consoleURL)
	forwarder := openForwarder(p.eventParts)
	recorder, prover := openTallies(p.eventParts, p.notary.counter)
	return backgroundParts{clusterParts: p, upkeep: upkeep, webhook: sender, forwarder: forwarder, tallyRecorder: recorder, tallyProver: prover}
}

func openWebhook(p eventParts, upkeep *upkeep, consoleURL func() string) *webhook.Sender {
	var sender *webhook.Sender
	progress := sharing(p.net, "webhook", datadir.WebhookFile, func(theirs webhook.Progress) webhook.Progress { return sender.Add(theirs) })
	sender = webhook.Open(progress, webhookDocket{p.reader, p.store, p.acts, consoleURL, upkeep}, p.cfg.Webhook)
	return sender
}

// allParts adds the leader's duties and the operators' requests.
type allParts struct {
	backgroundParts
	leadership *leadership
	operator   *operator
}

func newLeadership(p backgroundParts) *leadership {
	return &leadership{
		process:     p.process,
		store:       p.store,
		host:        p.host,
		members:     p.members,
		pipeline:    p.pipeline,
		clocks:      p.clocks,
		checkpoints: p.notary.checkpoints,
		planner:     p.planner,
		acts:        p.acts,
		upkeep:      p.upkeep,
		webhook:     p.webhook,
		forwarder:   p.forwarder,
		slowDisk:    newSlowDisk(p.planner, p.net.trans),
		tallies:     p.tallyRecorder,
		sweepRoots:  p.notary.sweepRoots,
		refused:     make(chan error, 1),
	}
}

func newOperator(p backgroundParts, purger *purge.Purge) *operator {
	trans := p.net.trans
	o := &operator{
		process:     p.process,
		store:       p.store,
		host:        p.host,
		members:     p.members,
		net:         p.net,
		planner:     p.planner,
		reader:      p.reader,
		pipeline:    p.pipeline,
		acts:        p.acts,
		access:      p.access,
		tokens:      p.tokens.use,
		upkeep:      p.upkeep,
		forwarder:   p.forwarder,
		clocks:      p.clocks,
		now:         p.faults.Now,
		checkpoints: p.notary.checkpoints,
		webhook:     p.webhook,
		condition:   &condition{process: p.process, store: p.store, catchup: p.net.catchup, seats: p.net.copies.Describe},
		remove:      acts.AtLeader(p.acts, methodRemove, p.planner.remove),
		promote:     acts.AtLeader(p.acts, methodPromote, p.planner.promote),
		purged:      serve(trans, p.id, purge.Method, purger.State),
	}
	reports := sharing(p.net, "backups", datadir.BackupsFile, func(r backupreports.Record) backupreports.Record { return o.backups.Add(r) })
	o.backups = backupreports.Open(reports, p.faults.Now)
	p.net.stats = serve(trans, p.id, methodStats, o.localStats)
	o.busiest = serve(trans, p.id, methodBusiest, o.busiestHere)
	o.keptCopies = serve(trans, p.id, methodKeeps, o.keptCopiesHere)
	o.openConfirmations()
	o.refill = serve(trans, p.id, methodRefill, o.refillHere)
	o.transfer = acts.AtLeader(p.acts, methodTransfer, o.transferHere)
	o.membership, o.endMembership = context.WithCancel(context.Background())
	return o
}

// assemble gives the node its parts, and returns a registry with their metrics.
func (n *Node) assemble(p allParts) *prometheus.Registry {
	n.clocks = p.clocks
	n.tokens = p.tokens
	n.access = p.access
	n.pipeline = p.pipeline
	n.reader = p.reader
	n.Acts = p.acts
	n.selectorKeys = p.selectorKeys
	n.notary = p.notary
	n.upkeep = p.upkeep
	n.webhook = p.webhook
	n.forwarder = p.forwarder
	n.tallies = p.tallyProver
	n.leadership = p.leadership
	n.operator = p.operator
	n.leadership.confirmErasures = p.operator.confirmations.Lead

	registry := prometheus.NewRegistry()
	n.metrics = n.newMetrics(registry)
	n.host.Metrics = &rafthost.Metrics{Syncs: n.metrics.syncs, Snapshots: n.metrics.snapshots, SnapshotBytes: n.metrics.snapshotBytes}
	n.leadership.leaders = leaderChanges{log: n.log, name: n.net.nameOf, changes: n.metrics.leaderChanges}
	return registry
}

// openServer creates the server of the assembled node, for a limited number of connections.
func (n *Node) openServer(registry *prometheus.Registry, connections int) error {
	cfg, err := n.faultyAPI(server.Config{
		Node:        n,
		Access:      n.access,
		PublicLog:   n.cfg.API.PublicLog,
		Listener:    n.net.apiListener,
		Connections: connections,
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
		HasLeader:   n.host.HearsLeader,
		Rehearsal:   n.cfg.Rehearsal,

		PrivateMetrics: n.cfg.API.PrivateMetrics,
		WorkspaceRate:  n.cfg.API.WorkspaceRate,
	})
	if err != nil {
		return err
	}
	n.server, err = server.New(cfg)
	return err
}

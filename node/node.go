package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/internal/network/conns"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/storage/damage"
	"github.com/exonode/exonode/internal/storage/datadir"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/clocks"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/tallies"
	"github.com/exonode/exonode/node/tokenuse"
	"github.com/exonode/exonode/node/webhook"
	"github.com/exonode/exonode/server"
)

// Node is one running node. New opens it, and Run runs it. It only connects its parts, which own all state.
type Node struct {
	*process
	store      *storage
	host       *raftHost
	net        *network
	clocks     *clocks.Clocks
	pipeline   *pipeline.Pipeline
	access     *access
	leadership *leadership
	purge      *purge
	webhook    *webhook.Sender
	forwarder  *forward.Forwarder
	tokens     *tokenuse.Tracker
	tallies    *tallies.Prover
	server     *server.Server

	// These parts implement server.Node.
	*reader
	*acts.Acts
	*operator
	*notary
}

// New opens everything that the node uses on this machine: phases INIT, CONFIG and SERVICES,
// and the listeners of NETWORK. The caller then calls Run.
//
// New repairs damaged files first, for which it may wait for the other nodes. If it can't, the error
// wraps ErrDamaged. A node that has forked, or whose disk has gone back, serves only its status.
func New(cfg Config) (*Node, error) {
	var known []*damage.Error
	for {
		n, err := open(cfg, known)
		found := datadir.Escalate(err, cfg.DataDir, known)
		if found == nil {
			return n, err
		}
		known = append(known, found)
	}
}

// open is one attempt of New. known is the damage that earlier attempts have met.
func open(cfg Config, known []*damage.Error) (_ *Node, err error) {
	n := &Node{process: &process{started: time.Now(), board: damage.NewBoard()}}
	n.store = &storage{process: n.process, reconfigured: make(chan struct{}, 1)}
	if fatal := cfg.Fatal; fatal != nil { // nothing calls it before the directory is locked
		cfg.Fatal = func(err error) { fatal(n.store.dir.Failed(err, n.phase.Load() == Stopping)) }
	}
	cfg.setDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n.cfg = cfg
	n.log = cfg.Logger
	n.waiting.Store("for the node to start")
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	initialise := func() error { return n.initialise(known) }
	for _, step := range []func() error{initialise, n.configure, n.openServices, n.connect} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// initialise runs phase INIT.
func (n *Node) initialise(known []*damage.Error) (err error) {
	n.enter(Init)
	if n.store.dir, err = datadir.Lock(n.store.dirConfig()); err != nil {
		return err
	}
	if err := n.store.dir.Repair(known); err != nil {
		return err
	}
	n.id = n.store.dir.Identity.NodeID()
	n.log = n.log.With("node", short(n.id))
	if err := n.openFaults(); err != nil {
		return err
	}
	if n.cfg.Name == "" {
		if n.cfg.Name, err = os.Hostname(); err != nil {
			n.cfg.Name = short(n.id)
		}
	}
	if err := n.store.dir.OpenOutbox(); err != nil {
		return err
	}
	n.journal = &journal{
		nodeID: n.id,
		boot:   acts.CallID(),
		outbox: n.store.dir.Outbox,
		dir:    n.store.dir.Path(datadir.OutboxDir),
		clock:  n.faults.Now,
		logger: n.log,
	}
	if len(known) == 0 { // or else the previous start was this process's own attempt
		n.journal.warnOfEarlyEnds()
	}
	return n.journal.record("init", "", catalog.BootInit{NodeID: n.id, Version: n.cfg.Version, Build: n.cfg.Build, GoVersion: runtime.Version()})
}

// configure runs phase CONFIG. It records the configuration, and from then on each change of its files.
func (n *Node) configure() error {
	n.enter(Conf)
	n.emptied = &emptiedFiles{log: n.log, states: make(map[listFile]listState)}
	return n.cfg.Files.Record(newConfigRecorder(n.process).record)
}

// openServices runs phase SERVICES.
func (n *Node) openServices() (err error) {
	n.enter(Services)
	if err := n.store.open(); err != nil {
		return err
	}
	n.host = newRaftHost(n.store, func() { n.notary.checkpoints.Installed() })
	if n.purge, err = openPurge(n.store, n.host); err != nil {
		return err
	}
	return n.journal.record("services", "", catalog.BootServices{
		NodeID: n.id, Services: []string{"outbox", "raft-" + string(n.store.stores.Backend), "ledger", "fsm"},
	})
}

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
	members := newMembers(n.id, host.get, store.view)
	n.net = &network{process: p, store: store, host: host, members: members, refresh: make(chan struct{}, 1)}
	n.journal.names = n.net.withNames
	if err := n.net.listen(share); err != nil {
		return err
	}
	trans := n.net.trans
	n.clocks = clocks.New(clocks.Config{
		Now: n.faults.Now, Voters: members.otherVoters, Ask: n.net.askClock, Log: n.log, Trusting: n.cfg.Platform.Without.Clocks,
	})
	tokenUse := sharing(n.net, "tokens", datadir.TokensFile, func(r tokenuse.Record) tokenuse.Record { return n.tokens.Add(r) })
	n.tokens = tokenuse.Open(tokenUse, &tokenChain{store: store})
	n.access = newAccess(store)
	n.access.used = n.tokens.Note
	n.pipeline = pipeline.New(pipeline.Config{
		NodeID:   n.id,
		Log:      host,
		Peer:     peerCaller{trans},
		Identify: n.access.Identify,
		Denied:   n.access.denied,
		View:     store.view,
		Head:     store.head,
		Find:     store.read(context.Background()).Find, // a lookup never needs the archive
		RecordContext: func(ctx context.Context, seq uint64) (chain.Record, error) {
			return recordOrHeader(ctx, store.read(ctx), seq)
		},
		Clock:         n.clocks.Time,
		Steady:        n.clocks.Steady,
		Limits:        n.cfg.Limits,
		Logger:        n.log,
		LargeCommands: func() bool { return n.planner.largeCommands.Load() },
		Committed: func(took time.Duration) {
			host.metrics.commits.Observe(took.Seconds())
			host.metrics.recentCommits.Observe(time.Now(), took)
		},
	})
	servePipeline(trans, n.pipeline)
	n.reader = &reader{
		Prover:   prover{store.read(context.Background())},
		store:    store.ledger,
		growth:   store.growth,
		pipeline: n.pipeline,
		view:     store.view,
		clock:    store.clock,
		chainID:  n.cfg.Cluster.Genesis.ChainID,
	}
	n.Acts = acts.New(acts.Config{
		NodeID:            n.id,
		Chain:             actChain{n.reader},
		Pipeline:          n.pipeline,
		Transport:         trans,
		Leader:            members.Leader,
		Clock:             n.faults.Now,
		Check:             n.access.again,
		Refused:           n.access.refusedAct,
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
	host.checkSnapshot = n.notary.checkSnapshot
	signed := checkpoints.Committed()
	host.applyCommitted = sync.OnceValue(func() error { return store.dir.ApplyCommitted(signed) })
	n.net.planner = plans
	serveReplacements(plans)
	if err := n.net.openMembership(); err != nil {
		return err
	}
	progress := sharing(n.net, "webhook", datadir.WebhookFile, func(p webhook.Progress) webhook.Progress { return n.webhook.Add(p) })
	n.webhook = webhook.Open(progress, webhookDocket{n.reader, n.Acts, n.consoleURL}, n.cfg.Webhook)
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
		tokens:      n.tokens,
		forwarder:   n.forwarder,
		clocks:      n.clocks,
		checkpoints: checkpoints,
		webhook:     n.webhook,
		condition:   &condition{process: p, store: store, catchup: n.net.catchup, seats: n.net.describeSeats},
		remove:      acts.AtLeader(n.Acts, methodRemove, plans.remove),
		purged:      serve(trans, n.id, methodPurged, n.purge.state),
	}
	n.net.stats = serve(trans, n.id, methodStats, n.operator.localStats)
	n.operator.keptCopies = serve(trans, n.id, methodKeeps, n.operator.keptCopiesHere)
	n.operator.refill = serve(trans, n.id, methodRefill, n.operator.refillHere)
	n.operator.transfer = acts.AtLeader(n.Acts, methodTransfer, n.operator.transferHere)
	n.operator.left, n.operator.end = context.WithCancel(context.Background())
	registry := prometheus.NewRegistry()
	host.metrics = n.newMetrics(registry)
	n.leadership.leaders = leaderChanges{log: n.log, name: n.net.nameOf, changes: host.metrics.leaderChanges}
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
		Latency:     clusterLatency(n.operator, &host.metrics.recentCommits),
		History:     n.history,
		Rehearsal:   n.cfg.Rehearsal,
	}))
	return err
}

// Run serves until ctx ends, the node has left the cluster, or it fails. It then stops
// everything in order. The error says why the node failed.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// background outlives ctx: shutdown ends it.
	background, stopBackground := context.WithCancel(context.WithoutCancel(ctx))
	defer stopBackground()
	group, groupCtx := errgroup.WithContext(background)
	runIn := func(ctx context.Context) func(string, func(context.Context) error) {
		return func(name string, f func(context.Context) error) {
			group.Go(func() error { return n.ended(ctx, name, f(ctx)) })
		}
	}
	// A fenced node only reports its state. The rest of its work ends, or never begins.
	working, stopWork := n.untilFenced(groupCtx)
	defer stopWork()
	run := runIn(groupCtx)
	work := func(name string, f func(context.Context) error) {
		if !n.board.State().Fenced() {
			runIn(working)(name, f)
		}
	}
	n.store.ledger.SetHealer(n.net.healer())
	// The state machine must not wait for a peer's copy while the node stops.
	context.AfterFunc(ctx, func() { n.store.ledger.SetHealer(ledger.Healer{}) })
	context.AfterFunc(working, func() { n.store.ledger.SetHealer(ledger.Healer{}) })
	n.enter(Network)
	run("fence", n.runFenced)
	work("scrub", n.store.dir.RunScrubs)
	work("unrepaired", n.store.dir.WatchUnrepaired)
	work("compression", n.runCompression)
	work("archive", n.runArchive)
	run("peer listener", n.net.trans.Run)
	run("API", n.server.Run)
	run("ledger", n.store.watchLedger)
	run("disk space", n.condition.run)
	work("catch-up", n.net.catchup.Run)
	work("join reports", n.net.runJoinReports)
	work("losses", n.store.runLossChecks)
	run("address", n.net.runAddress)
	work("twins", n.net.runTwins)
	run("refusals", n.net.runRefusals)
	work("destinations", n.followDestinations)
	run("discovery", func(ctx context.Context) error { return n.net.discovery.Run(ctx, n.net.discovered) })
	pipelineCtx, stopPipeline := context.WithCancel(groupCtx)
	defer stopPipeline()
	pipelineDone := make(chan struct{})
	group.Go(func() error { defer close(pipelineDone); return n.pipeline.Run(pipelineCtx) })

	context.AfterFunc(groupCtx, cancel)
	defer context.AfterFunc(n.operator.left, cancel)()
	err := n.bootNetwork(ctx, work)
	if err == nil {
		<-ctx.Done()
	}
	cancel()
	if errors.Is(err, ctx.Err()) {
		err = nil
	}
	return errors.Join(err, n.shutdown(stopPipeline, pipelineDone, stopBackground, group))
}

// ended returns the error with which a part's work ends the node, or nil. Damage is passed to Fatal.
func (n *Node) ended(ctx context.Context, name string, err error) error {
	switch {
	case err == nil || errors.Is(err, ctx.Err()):
		return nil
	case errors.Is(err, membership.ErrRemoved), errors.Is(err, ErrOlderEpoch),
		errors.Is(err, ErrRetiredKey), errors.Is(err, ErrArchiveAhead):
		return err // says everything
	case errors.As(err, new(*damage.Error)):
		n.cfg.Fatal(err)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// bootNetwork runs phase NETWORK from the point where all listeners accept connections, and
// enters READY.
func (n *Node) bootNetwork(ctx context.Context, run func(string, func(context.Context) error)) error {
	if err := n.net.recordNetwork(); err != nil {
		return err
	}
	if n.board.State().Fenced() {
		return nil
	}
	if err := n.net.enterCluster(ctx); err != nil {
		return err
	}
	if n.board.State().Fenced() { // raft may not have started
		return nil
	}
	run("membership", n.net.runMembership)
	run("cards", n.net.runCards)
	run("routes", n.net.runRoutes)
	run("other addresses", n.net.runOtherAddresses)
	run("unheard", n.net.runUnheard)
	run("name", n.net.runName)
	run("builds", n.net.runMismatches)
	run("pins", n.net.runPins)
	run("secret", n.net.secret.run)
	run("reconfigured", func(ctx context.Context) error { return n.store.runReconfigured(ctx, n.net.trans.Recheck) })
	run("expulsion", n.operator.runExpulsion)
	run("restarts", n.host.runRestarts)
	run("clocks", n.clocks.Run)
	run("leadership", n.leadership.run)
	run("outbox", func(ctx context.Context) error { return n.journal.drain(ctx, n.pipeline) })
	run("compaction", n.host.compactLog)
	run("purge", n.purge.run)
	run("access", n.access.run)
	if !n.access.open {
		run("token use", n.tokens.Run)
	}
	if n.cfg.Webhook != nil {
		run("webhook", n.webhook.Run)
	}
	if len(n.cfg.Forward) > 0 || n.cfg.ForwardFile != nil {
		run("forwarding", n.forwarder.Run)
	}
	if !n.cfg.Checkpoints.Off {
		run("checkpoints", n.notary.checkpoints.Run)
	}
	n.waiting.Store(forLeader)
	for {
		if _, err := n.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err == nil {
			break
		}
		if !wait.For(ctx, 10*time.Millisecond) { // a read fails at once while the node stops
			return ctx.Err()
		}
	}
	if n.net.needsAside(ctx) {
		run("set aside", n.net.dropAsideLater)
	} else if err := n.store.dir.DropAside(ctx); err != nil {
		return err
	}
	run("repairs", n.store.recordRepairs)
	run("emptied files", n.store.findEmptiedFiles)
	n.tokens.Begin(time.Since(n.started))
	n.enter(Ready)
	head := n.store.head()
	return n.journal.record("ready", "", catalog.BootReady{
		NodeID: n.id, ElapsedMS: time.Since(n.started).Milliseconds(), HeadSeq: int64(head.Size) - 1, HeadHash: head.Hash.String(),
	})
}

// Submit implements nodeapi.Writer.
func (n *Node) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	return n.pipeline.Submit(ctx, caller, events)
}

// TokenUse implements nodeapi.Tokens.
func (n *Node) TokenUse(ctx context.Context) (map[string]nodeapi.TokenUse, error) {
	return n.tokens.TokenUse(ctx)
}

// APIAddr returns the address where clients reach this node, as host:port.
func (n *Node) APIAddr() string { return n.net.APIAddr() }

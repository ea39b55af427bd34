package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/access"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/checkpoints/tallies"
	"github.com/exonode/exonode/node/cluster/clocks"
	"github.com/exonode/exonode/node/cluster/copies"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/erasure/purge"
	"github.com/exonode/exonode/node/erasure/resent"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/journal"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/node/server"
)

// Node is one running node. New opens it, and Run runs it. It only connects its parts, which own all state.
type Node struct {
	*process
	store        *storage
	host         *rafthost.Host
	gate         *copies.CommitGate
	metrics      *metrics
	net          *network
	clocks       *clocks.Clocks
	pipeline     *pipeline.Pipeline
	access       *access.Access
	leadership   *leadership
	purge        *purge.Purge
	webhook      *webhook.Sender
	forwarder    *forward.Forwarder
	tokens       *tokens
	tallies      *tallies.Prover
	selectorKeys *resent.Keys
	server       *server.Server

	// These parts implement server.Node.
	*reader
	*acts.Acts
	*operator
	*notary
	*upkeep
}

// reader lets Node embed a Reader without exporting the field.
type reader = reads.Reader

// New opens everything that the node uses on this machine: phases INIT, CONFIG and SERVICES,
// and the listeners of NETWORK. The caller then calls Run.
//
// New repairs damaged files first, for which it may wait for the other nodes. If it can't, the error
// wraps datadir.ErrDamaged. A node that has forked, or whose disk has gone back, serves only its status.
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
	n.store = &storage{process: n.process, reconfigured: make(chan struct{}, 1), tokensChanged: make(chan struct{}, 1)}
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
	takeover, err := n.store.dir.CheckRehearsal(n.cfg.Rehearsal)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if takeover {
		n.cfg.avoidPeers()
	}
	if err := n.store.dir.Repair(known); err != nil {
		return err
	}
	if takeover {
		if err := n.store.dir.KeepRehearsal(); err != nil {
			return fmt.Errorf("mark the directory as a rehearsal's: %w", err)
		}
	}
	n.id = n.store.dir.Identity.NodeID()
	n.log = n.log.With("node", short(n.id))
	n.openFaults()
	if n.cfg.Name == "" {
		if n.cfg.Name, err = os.Hostname(); err != nil {
			n.cfg.Name = short(n.id)
		}
	}
	if err := n.store.dir.OpenOutbox(); err != nil {
		return err
	}
	n.journal = &journal.Journal{
		NodeID: n.id,
		Boot:   acts.CallID(),
		Outbox: n.store.dir.Outbox,
		Dir:    n.store.dir.Path(datadir.OutboxDir),
		Clock:  n.faults.Now,
		Logger: n.log,
	}
	if len(known) == 0 { // or else the previous start was this process's own attempt
		n.journal.WarnOfEarlyEnds()
	}
	return n.journal.Record("init", "", catalog.BootInit{NodeID: n.id, Version: n.cfg.Version, Build: n.cfg.Build, GoVersion: runtime.Version()})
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
	n.gate = copies.NewCommitGate(n.faults.Now)
	n.host = newRaftHost(n.store, n.gate, func() { n.notary.checkpoints.Installed() })
	n.purge, err = purge.Open(purge.Config{
		Dir: n.store.dir, Growth: n.store.growth, Board: n.board, Forget: n.host.Forget, Now: n.faults.Now, Log: n.log,
	})
	if err != nil {
		return err
	}
	return n.journal.Record("services", "", catalog.BootServices{
		NodeID: n.id, Services: []string{"outbox", "raft-" + string(n.store.stores.Backend), "ledger", "fsm"},
	})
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
	work("tallies", n.prepareTallies)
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
	work("twins", n.net.copies.RunTwins)
	run("refusals", n.net.copies.RunRefusals)
	work("destinations", n.followDestinations)
	run("discovery", func(ctx context.Context) error { return n.net.discovery.Run(ctx, n.net.discovered) })
	pipelineCtx, stopPipeline := context.WithCancel(groupCtx)
	defer stopPipeline()
	pipelineDone := make(chan struct{})
	group.Go(func() error { defer close(pipelineDone); return n.pipeline.Run(pipelineCtx) })

	context.AfterFunc(groupCtx, cancel)
	defer context.AfterFunc(n.operator.membership, cancel)()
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
	n.net.logRole()
	run("membership", n.net.runMembership)
	run("cards", n.net.copies.RunCards)
	run("routes", n.net.runRoutes)
	run("other addresses", n.net.copies.RunOtherAddresses)
	run("unheard", n.net.runUnheard)
	run("name", n.net.runName)
	run("builds", n.net.runMismatches)
	run("pins", n.net.runPins)
	run("secret", n.net.secret.run)
	run("reconfigured", func(ctx context.Context) error { return n.store.runReconfigured(ctx, n.net.trans.Recheck) })
	run("expulsion", n.operator.runExpulsion)
	run("restarts", n.host.RunRestarts)
	run("clocks", n.clocks.Run)
	run("leadership", n.leadership.run)
	run("outbox", func(ctx context.Context) error { return n.journal.Drain(ctx, n.pipeline) })
	run("compaction", n.host.CompactLog)
	run("purge", n.purge.Run)
	run("access", n.access.Run)
	if !n.access.Open() {
		run("token use", n.tokens.use.Run)
		run("expired tokens", n.tokens.expired.Run)
		run("dropped tokens", n.tokens.expired.Follow)
	}
	run("selector keys", n.selectorKeys.Run)
	run("expiry of selector keys", n.selectorKeys.Expire)
	run("undelivered", n.upkeep.undelivered.Run)
	run("backups", n.operator.backups.Run)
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
	if n.cfg.NextStart != nil {
		run("next start", n.net.runNextStart)
	}
	n.tokens.use.Begin(time.Since(n.started))
	n.enter(Ready)
	head := n.store.head()
	return n.journal.Record("ready", "", catalog.BootReady{
		NodeID: n.id, ElapsedMS: time.Since(n.started).Milliseconds(), HeadSeq: int64(head.Size) - 1, HeadHash: head.Hash.String(),
	})
}

// Submit implements nodeapi.Writer.
func (n *Node) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	return n.pipeline.Submit(ctx, caller, events)
}

// TokenUse implements nodeapi.Tokens.
func (n *Node) TokenUse(ctx context.Context) (map[string]nodeapi.TokenUse, error) {
	return n.tokens.use.TokenUse(ctx)
}

// LastUse implements nodeapi.Tokens.
func (n *Node) LastUse(token *gates.Token) time.Time { return n.tokens.use.Uses()(token).Last }

// KnownTokens implements nodeapi.Tokens.
func (n *Node) KnownTokens(state gates.State) []gates.Token {
	return n.tokens.expired.With(state.Tokens())
}

// APIAddr returns the address where clients reach this node, as host:port.
func (n *Node) APIAddr() string { return n.net.APIAddr() }

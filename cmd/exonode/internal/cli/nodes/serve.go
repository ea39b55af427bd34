package nodes

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/nodeuser"
	"github.com/exonode/exonode/cmd/exonode/internal/preflight"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/host/hostinfo"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/datadir"
)

// serveFlags are the flags of serve, before validation.
type serveFlags struct {
	data, cluster, name            string
	peer, gossip, advertise, api   string
	seeds, tlsNames                []string
	mdns                           bool
	expect                         int
	tlsCert, tlsKey                string
	insecure, open                 bool
	withoutToken                   string
	standby, holdRules, noRepair   bool
	rehearsal                      bool
	scrubInterval                  time.Duration
	publicLog, privateMetrics      bool
	workspaceRate                  int
	kubernetesAccount              string
	logBackend, timing             string
	writeTimeout                   time.Duration
	snapshotBytes, snapshotEntries uint64
	checkpoints                    time.Duration
	eagerTallies                   bool
	mldsa, noCheckpoints           bool
	witnesses, witnessLogs         string
	witnessName                    string
	queueEvents, queueBytes        int
	maxPayload                     int
	logLevel, logFormat            string
	hooks                          string
	exitWithStdin                  bool
	webhook                        webhookFlags
	forward                        forwardFlag
	tiers                          tierFlags
	// pair is the current certificate of tlsCert and tlsKey; nil without them.
	pair                                  *certfile.Pair
	pprof, chaos, chaosPlan, chaosJournal string
}

// untilEOF returns a context that also ends when r does. A supervisor holds the
// other end: however it dies, its nodes stop.
func untilEOF(ctx context.Context, r io.Reader) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() { // ends with the process
		_, _ = io.Copy(io.Discard, r)
		cancel()
	}()
	return ctx
}

func serveCommand(a *cli.App) *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: `Run a node until it is interrupted. A node with an empty data directory joins a running
cluster. If there is none yet and you set --bootstrap-expect, it forms a new cluster with
the other nodes. Nodes find each other through --seeds or --mdns. See
docs/run/deploy.md.

A node can't tell a lost data directory from a first start. So if a production cluster's
file is a week old, the node forms a cluster only after "exonode cluster form".`,
		Example: `  exonode serve --cluster cluster.json --data-dir /var/lib/exonode --bootstrap-expect 3 --mdns
  exonode serve --cluster cluster.json --data-dir /var/lib/exonode --seeds nodes.example.org:7480`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logger, err := NewLogger(a.Stderr, f.logLevel, f.logFormat)
			if err != nil {
				return err
			}
			tail := new(logging.Tail)
			logger = tail.Wrap(logger)
			a.Files.OnChange(reread.LogTo(logger))
			if err := f.check(); err != nil {
				return err
			}
			cfg, err := f.config(a, logger)
			if err != nil {
				return err
			}
			logStart(cfg)
			fitHost(cfg)
			if os.Geteuid() == 0 { // other users may share an archive for good, and must not search it at each stop
				a.WritesBeside(nodeuser.Archive(cfg.Storage.Tiers.Archive))
			}
			for _, w := range append(cli.OpenSecrets(cmd), a.Locations.Warnings...) {
				logger.Warn(w)
			}
			for _, w := range preflight.MistakenDirectories(cfg.Forward) {
				logger.Warn(w.Message)
			}
			if cfg.API.Issuer != nil {
				logFinding(logger, checkIssuer(cfg.API.Issuer, f.advertise))
			}
			if cfg.Rehearsal {
				logger.Warn("this is a rehearsal: the node accepts no events, and ignores the settings for forwarding, the webhook, witnesses and the archive",
					"hint", "to serve applications from a restored backup, restart it without --rehearsal")
			}
			if cfg.Exposed() {
				logger.Warn("this cluster is open: it has no principals, and anyone who reaches its API may do everything", "api", f.api,
					"hint", "restrict access to the API (a firewall, or --api-listen 127.0.0.1:7482), or create a new cluster with `exonode init --people ann,bob,cho`")
			}
			a.Files.OnCheck(func(_ context.Context, asked bool) {
				if asked {
					logger.Info("SIGHUP: checked certificates, secrets, witnesses, hooks and destinations; other settings apply only after a restart")
				}
			})
			ctx := cmd.Context()
			cfg.Sources = cli.SettingSources(cmd, a.ConfigFile)
			cfg.Settings = cli.ShownSettings(cmd)
			cfg.LogTail = tail
			cfg.NextStart = newNextStart(a, cmd, &f, cfg).try
			if err := f.joinLab(&cfg); err != nil {
				return err
			}
			tracer, stopTracing, err := startTracing(ctx, &a.Files, a.Version, logger)
			if err != nil {
				return err
			}
			defer stopTracing()
			cfg.API.Tracer = tracer
			n, err := boot(ctx, a, cfg)
			if err != nil {
				return stored(err)
			}
			logger.Info("serving", "api", n.APIAddr(), "node", n.NodeID())
			if f.exitWithStdin {
				ctx = untilEOF(ctx, a.Stdin)
			}
			wait, err := serveLocally(ctx, "--pprof", f.pprof, profiles(), logger)
			if err != nil {
				return err
			}
			defer wait()
			if err := keepJournal(f.chaosJournal, n.Faults()); err != nil {
				return err
			}
			waitFaults, err := f.serveFaults(ctx, n, logger)
			if err != nil {
				return err
			}
			defer waitFaults()
			return stored(n.Run(ctx))
		},
	}
	f.register(cmd)
	return cmd
}

func (f *serveFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	cli.DataDirFlag(flags, &f.data, "", "data `directory`, created if missing")
	flags.StringVar(&f.cluster, "cluster", "cluster.json", "cluster `file`, from exonode init")
	flags.StringVar(&f.name, "name", "", "`name` of the node (default: the host name)")
	flags.StringVar(&f.peer, "peer-listen", "0.0.0.0:7480", "`address` for other nodes (TCP)")
	flags.StringVar(&f.gossip, "gossip-listen", "0.0.0.0:7481", "`address` for gossip, by which nodes keep track of each other (TCP and UDP)")
	flags.StringVar(&f.advertise, "advertise", "", "`host` name or IP address at which other nodes can reach this one")
	flags.StringVar(&f.api, "api-listen", "127.0.0.1:7482", "`address` on which the node listens for clients; beyond loopback, as with :7482, it serves TLS")
	flags.StringSliceVar(&f.seeds, "seeds", nil, "`addresses` or DNS names of other nodes, separated by commas")
	flags.BoolVar(&f.mdns, "mdns", false, "find other nodes by multicast DNS")
	flags.IntVar(&f.expect, "bootstrap-expect", 0, "number of nodes that form a new cluster; with 0, the node only joins an existing one")
	flags.BoolVar(&f.standby, "standby", false, "join as a standby for another site, which has every entry but never votes; the data directory keeps the role")
	flags.StringSliceVar(&f.tlsNames, "tls-names", nil, "further `names` and addresses for the certificate that the node issues itself; enables TLS even on loopback")
	flags.StringVar(&f.tlsCert, "tls-cert", "", "your own certificate `file` (PEM) for the API (default: one from the cluster's authority)")
	flags.StringVar(&f.tlsKey, "tls-key", "", "private key `file` (PEM) of --tls-cert")
	flags.BoolVar(&f.insecure, "api-insecure", false, "serve the API without TLS even beyond loopback, unless you set --tls-cert; this exposes data and tokens")
	flags.BoolVar(&f.open, "api-open", false, "let a cluster without principals accept calls from other machines; every caller may then do everything")
	flags.BoolVar(&f.holdRules, "hold-rules", false, "don't switch the cluster to a newer build's formats and behaviour, so that you can undo an upgrade; one node with this flag is enough")
	flags.BoolVar(&f.rehearsal, "rehearsal", false, "rehearse a restore: refuse applications' events, fail /readyz, and ignore the settings for forwarding, the webhook, witnesses and the archive")
	flags.BoolVar(&f.noRepair, "no-repair", false, "don't repair damaged files; the node exits instead, unless the damage is only in old entries")
	flags.DurationVar(&f.scrubInterval, "scrub-interval", 7*24*time.Hour, "time between the background passes that check all files")
	flags.StringVar(&f.kubernetesAccount, "kubernetes-account", "", "`directory` with a service account's token and ca.crt; the node uses them to fetch Kubernetes' signing keys when a pod signs in")
	flags.BoolVar(&f.publicLog, "public-log", false, "serve checkpoints and tiles without a token; they contain all headers, but no payloads")
	flags.BoolVar(&f.privateMetrics, "private-metrics", false, "serve /metrics only to a token that has a role without a scope")
	flags.StringVar(&f.withoutToken, "without-token", "", "treat calls without a token as coming from this `principal`; works only on loopback, and is meant for development")
	flags.StringVar(&f.logBackend, "raft-log", "", "storage for Raft's log: wal or boltdb (default: the one that the data directory already uses, or wal)")
	flags.StringVar(&f.timing, "timing", "lan", "Raft's timeouts: lan, or loopback if all nodes run on one machine")
	flags.DurationVar(&f.writeTimeout, "write-timeout", 10*time.Second, "time limit for one write to Raft's log; the node exits if a write takes longer")
	flags.Uint64Var(&f.snapshotBytes, "snapshot-bytes", 64<<20, "take a snapshot when Raft's log has grown by this many bytes")
	flags.Uint64Var(&f.snapshotEntries, "snapshot-logs", 16384, "take a snapshot when Raft's log has grown by this many entries")
	flags.DurationVar(&f.checkpoints, "checkpoint-interval", checkpoints.DefaultInterval, "time between checkpoints while the chain grows")
	flags.BoolVar(&f.noCheckpoints, "no-checkpoints", false, "neither create nor cosign checkpoints")
	_ = flags.MarkHidden("no-checkpoints") // for exonode bench
	flags.BoolVar(&f.eagerTallies, "eager-tallies", false, "record each requested tally at once, instead of at most one per minute")
	_ = flags.MarkHidden("eager-tallies") // for startLedger in js/
	flags.BoolVar(&f.mldsa, "ml-dsa", false, "also cosign checkpoints with ML-DSA-44 (FIPS 204)")
	flags.StringVar(&f.witnesses, "witnesses", "", "trust `file` with the outside witnesses, their URLs and their quorum")
	flags.StringVar(&f.witnessLogs, "witness-logs", "", "trust `file` with the keys of other logs; this node acts as their witness, at /witness/")
	flags.StringVar(&f.witnessName, "witness-name", "", "`name` of the key with which this node witnesses other logs (default: exonode/witness/ followed by the node's ID)")
	f.webhook.register(flags)
	f.forward.register(flags)
	f.tiers.register(flags)
	hooksFlag(flags, &f.hooks)
	flags.IntVar(&f.workspaceRate, "workspace-rate", 0, "maximum `events` per second that this node accepts for one workspace; above it, senders wait or retry (default: unlimited)")
	flags.IntVar(&f.queueEvents, "queue-events", 1<<16, "number of events at which this node's queue is full")
	flags.IntVar(&f.queueBytes, "queue-bytes", 64<<20, "bytes of events at which this node's queue is full")
	flags.IntVar(&f.maxPayload, "max-payload", 1<<20, "maximum bytes of an event's payload; the same on all nodes")
	flags.StringVar(&f.logLevel, "log-level", "info", "log level: debug, info, warn or error")
	flags.StringVar(&f.logFormat, "log-format", "text", "log format: text or json")
	flags.StringVar(&f.pprof, "pprof", "", "loopback `address` for Go profiles")
	flags.StringVar(&f.chaos, "chaos", "", "loopback `address` for fault injection; only for the chaos lab")
	flags.StringVar(&f.chaosPlan, "chaos-plan", "", "`file` with the faults that apply from the start, with --chaos")
	flags.StringVar(&f.chaosJournal, "chaos-journal", "", "`file` that notes the events of clients and their answers, with --chaos")
	_ = flags.MarkHidden("chaos-plan") // for the chaos lab
	_ = flags.MarkHidden("chaos-journal")
	flags.BoolVar(&f.exitWithStdin, "exit-with-stdin", false, "stop when standard input ends")
	_ = flags.MarkHidden("exit-with-stdin") // for supervisors
	cli.MarkSettings(flags)
}

// check refuses invalid numbers. A node would treat 0 as the default, but a user who sets one of
// these flags to 0 doesn't mean that.
func (f *serveFlags) check() error {
	for _, n := range []struct {
		flag  string
		value int64
	}{
		{"max-payload", int64(f.maxPayload)}, {"queue-events", int64(f.queueEvents)}, {"queue-bytes", int64(f.queueBytes)},
		{"write-timeout", int64(f.writeTimeout)}, {"checkpoint-interval", int64(f.checkpoints)}, {"scrub-interval", int64(f.scrubInterval)},
		{"snapshot-bytes", int64(min(f.snapshotBytes, 1))}, {"snapshot-logs", int64(min(f.snapshotEntries, 1))},
	} {
		if n.value <= 0 {
			return cli.Usagef("--%s: want more than 0", n.flag)
		}
	}
	return errors.Join(checkLoopback("--pprof", f.pprof), checkLoopback("--chaos", f.chaos))
}

// logStart writes the log's first line. It has the addresses as configured, since nothing listens yet.
func logStart(cfg node.Config) {
	dir, err := filepath.Abs(cfg.DataDir)
	if err != nil || cfg.DataDir == "" {
		dir = cfg.DataDir
	}
	cfg.Logger.Info("starting", "version", cfg.Version, "build", cfg.Build, "data", dir,
		"peer_listen", cfg.Listen.Peer, "gossip_listen", cfg.Listen.Gossip, "api_listen", cfg.API.Listen)
}

// absolute returns a path that works in any directory, if it can.
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

// ephemeral is hostinfo.Ephemeral for a data directory. Its large folders may be mounts of their own.
func ephemeral(dir string) string {
	at := func(folder string) string { return hostinfo.Ephemeral(preflight.Existing(filepath.Join(dir, folder))) }
	return cmp.Or(at("ledger"), at("raft"), at("."))
}

// fitHost has the Go runtime keep within the memory limit, and warns about a host that doesn't suit a node.
func fitHost(cfg node.Config) {
	if goLimit := hostinfo.KeepWithin(cfg.MemoryLimit); goLimit > 0 {
		cfg.Logger.Info("keeping within the memory limit", "cgroup_bytes", cfg.MemoryLimit, "go_bytes", goLimit)
	}
	if problem := hostinfo.MemoryProblem(cfg.MemoryLimit); problem != "" {
		cfg.Logger.Warn(problem, "hint", hostinfo.MemoryRemedy)
	}
	if cfg.Ephemeral != "" {
		cfg.Logger.Warn(hostinfo.EphemeralProblem(cfg.Ephemeral), "hint", hostinfo.EphemeralRemedy)
	}
}

// fatal returns the function that ends the process after a store failed. Several goroutines may call
// it: the first one logs the reason, and none of them continues. If the node asks for it, the program
// starts again in the same process, so that no supervisor is needed.
func fatal(pr *cli.Printer, logger *slog.Logger, exit func(int)) func(error) {
	var once sync.Once
	return func(err error) {
		once.Do(func() {
			if errors.Is(err, datadir.ErrRestart) {
				logger.Error("the node must restart", "error", cli.PlainText(err))
				err = errors.Join(err, execSelf())
			}
			text, hint := pr.Describe(err)
			hint = cmp.Or(hint, "check the disk, and restart the node")
			logger.Error("the node must stop", "code", cli.CodeOf(err), "error", text, "hint", hint)
			exit(cli.ExitFatal)
		})
		select {}
	}
}

// execSelf replaces the process with a new run of the program. It returns only if that fails.
func execSelf() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(program, os.Args, os.Environ())
}

// stored adds the exit status of a failed store to an error that comes from one.
func stored(err error) error {
	if hasAny(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EIO, syscall.EROFS, datadir.ErrDamaged, datadir.ErrForked, datadir.ErrCopy) {
		return cli.WithStatus(cli.ExitFatal, err)
	}
	return err
}

func hasAny(err error, of ...error) bool {
	return slices.ContainsFunc(of, func(target error) bool { return errors.Is(err, target) })
}

// boot opens a node. A signal ends it at any point, like a crash, from which a node can always restart.
func boot(ctx context.Context, a *cli.App, cfg node.Config) (*node.Node, error) {
	open := node.New
	if a.NewNode != nil {
		open = a.NewNode
	}
	type outcome struct {
		n   *node.Node
		err error
	}
	done := make(chan outcome, 1)
	go func() { // ends with the process if nobody waits for it
		n, err := open(cfg)
		done <- outcome{n, err}
	}()
	select {
	case o := <-done:
		return o.n, o.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// NewLogger returns the logger of a node, which hides secrets.
func NewLogger(w io.Writer, level, format string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, cli.Usagef("--log-level: %w", err)
	}
	options := &slog.HandlerOptions{Level: l, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if err, ok := a.Value.Any().(error); ok {
			if hint := nodeuser.PermissionHint(err); hint != "" {
				a.Value = slog.StringValue(err.Error() + "; " + hint)
			}
		}
		if text := a.Value.String(); api.Blank(text) != text {
			a.Value = slog.StringValue(api.Blank(text))
		}
		return a
	}}
	switch format {
	case "text":
		return slog.New(slog.NewTextHandler(w, options)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(w, options)), nil
	}
	return nil, cli.Usagef("--log-format is %q: choose text or json", format)
}

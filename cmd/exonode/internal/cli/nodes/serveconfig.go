package nodes

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/hookfile"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/host/hostinfo"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/raftstore"
)

// config turns the flags into a node's configuration.
func (f *serveFlags) config(a *cli.App, logger *slog.Logger) (node.Config, error) {
	cfg := f.plainConfig(a, logger)
	cfg.MemoryLimit = hostinfo.MemoryLimit()
	cfg.LargeCommands = hostinfo.AmpleMemory(cfg.MemoryLimit)
	if !f.exitWithStdin { // the nodes of local clusters and the lab are meant to be temporary
		cfg.Ephemeral = ephemeral(f.data)
	}
	f.nameFiles(cfg.Files)
	outside := f.outside(cfg.Files)
	for _, step := range f.steps(a, &cfg, outside) {
		if err := step.load(); err != nil {
			return cfg, err
		}
	}
	watchBucketCredentials(outside, cfg.Storage.Tiers, cfg.ForwardFile)
	watchKubernetesAccount(cfg.Files, f.kubernetesAccount)
	return cfg, nil
}

// plainConfig returns the settings that need neither a file nor a check.
func (f *serveFlags) plainConfig(a *cli.App, logger *slog.Logger) node.Config {
	cfg := node.Config{
		DataDir: f.data, Name: f.name, Version: a.Version, Build: a.Build,
		Listen:    node.Listen{Peer: f.peer, Gossip: f.gossip, Advertise: f.advertise},
		Discovery: node.Discovery{Seeds: f.seeds, MDNS: f.mdns, Expect: f.expect},
		API:       node.API{Listen: f.api, Insecure: f.insecure, Open: f.open, Anonymous: f.withoutToken, PublicLog: f.publicLog, KubernetesAccount: f.kubernetesAccount},
		Storage: node.Storage{
			LogBackend: raftstore.Backend(f.logBackend), WriteTimeout: f.writeTimeout,
			SnapshotBytes: f.snapshotBytes, SnapshotLogs: f.snapshotEntries,
			Repair: node.Repair{Off: f.noRepair, ScrubInterval: f.scrubInterval},
		},
		Checkpoints:  node.Checkpoints{Off: f.noCheckpoints, Interval: f.checkpoints, MLDSA: f.mldsa, WitnessName: f.witnessName},
		EagerTallies: f.eagerTallies,
		Limits:       pipeline.Limits{QueueEvents: f.queueEvents, QueueBytes: f.queueBytes, Payload: f.maxPayload},
		HoldRules:    f.holdRules,
		Standby:      f.standby,
		Rehearsal:    f.rehearsal,
		Logger:       logger,
		Fatal:        fatal(&a.Printer, logger, os.Exit),
	}
	cfg.Discovery.Confirm = true
	cfg.Discovery.ClusterPath = absolute(f.cluster)
	cfg.API.PrivateMetrics = f.privateMetrics
	cfg.API.WorkspaceRate = f.workspaceRate
	cfg.Files = &a.Files
	return cfg
}

// outside returns the set for the files that name other systems. A rehearsal ignores them, so its chain must not list them.
func (f *serveFlags) outside(files *reread.Set) *reread.Set {
	if f.rehearsal && !files.Again {
		return new(reread.Set)
	}
	return files
}

// These flags have a name in several places.
const (
	clusterFlag     = "--cluster"
	configFlag      = "--config"
	certificateFlag = "--tls-cert or --tls-key"
)

// step is a part of a node's start that can fail. A running node repeats all steps, so one must change no file, and must
// read files through package reread.
type step struct {
	// flag is what the status blames for a failure.
	flag string
	load func() error
}

// steps returns those that complete a configuration, in order.
func (f *serveFlags) steps(a *cli.App, cfg *node.Config, outside *reread.Set) []step {
	certificate := certificateFlag
	if f.tlsCert == "" && f.tlsKey == "" {
		certificate = clusterFlag // it has the authority
	}
	return []step{
		{"--witnesses", func() error { return f.loadWitnesses(a, outside, &cfg.Checkpoints) }},
		{"--witness-logs", func() error { return f.loadWitnessLogs(a, outside, &cfg.Checkpoints) }},
		{configFlag, func() error { return f.chooseTiming(cfg) }},
		{"--archive", func() (err error) {
			cfg.Storage.Tiers, err = f.tiers.tiers(f.data)
			return err
		}},
		{"--webhook-secret-file", func() (err error) {
			cfg.Webhook, err = f.webhook.endpoint(outside)
			return err
		}},
		{configFlag, func() (err error) {
			cfg.ConsoleURL, err = f.webhook.consoleURL()
			return err
		}},
		{clusterFlag, func() error { return f.loadCluster(cfg) }},
		{"--forward", func() (err error) {
			cfg.Forward, cfg.ForwardFile, err = f.forward.follow(outside, cfg.Cluster.Genesis.ClusterName)
			return err
		}},
		{"--hooks", func() error { return f.loadHooks(cfg) }},
		{certificate, func() error { return f.secureAPI(a, cfg) }},
	}
}

func (f *serveFlags) chooseTiming(cfg *node.Config) error {
	timing := map[string]func() node.Timing{"lan": node.LAN, "loopback": node.Loopback}[f.timing]
	if timing == nil {
		return cli.Usagef("--timing is %q: choose lan or loopback", f.timing)
	}
	cfg.Timing = timing()
	return nil
}

func (f *serveFlags) loadCluster(cfg *node.Config) (err error) {
	if err := cfg.Files.RefusePipes(f.cluster); err != nil {
		return err
	}
	cfg.Cluster, err = node.LoadClusterFile(f.cluster)
	if errors.Is(err, os.ErrNotExist) {
		return cli.Misuse(cli.CodeClusterFile, fmt.Sprintf("make one with `exonode init --out %s`, and copy the same file to every node; for a restored node, `exonode restore` has written one", f.cluster), err)
	}
	return err
}

func (f *serveFlags) loadHooks(cfg *node.Config) error {
	if f.hooks == "" {
		return nil
	}
	hooks, err := hookfile.Load(cfg.Files, f.hooks, len(cfg.Cluster.Genesis.Grants) > 0 && f.withoutToken == "", cfg.Logger)
	if err != nil {
		return err
	}
	cfg.API.HookFile = hooks
	return nil
}

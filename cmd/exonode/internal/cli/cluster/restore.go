package cluster

import (
	"context"
	"path/filepath"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/nodeuser"
	"github.com/exonode/exonode/cmd/exonode/internal/preflight"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/raftstore"
)

func restoreBackupCommand(a *cli.App) *cobra.Command {
	cfg := node.RestoreConfig{Now: time.Now}
	var dirs []string
	var followed followedFlags
	var policy, backend, file, oldFile string
	cmd := &cobra.Command{
		Use:   "restore BACKUP...",
		Short: "Build data directories from a backup",
		Long: `Verify a backup, and build the data directories of a new cluster from it. Use this only if
every node has lost its disk. Otherwise, "exonode cluster recover" loses fewer entries.

BACKUP is the directory of a series, its files in order, or - for standard input. The
command copies a pipe to a temporary file. That file goes to the data directory's disk if
the temporary directory is in memory. Directories and files can also be at
s3://BUCKET/PATH, and then need no local copy.

BACKUP can also be the location of "exonode backup follow". The command uses the series
with the most entries. To use another, name its folder.

The first --data-dir becomes the founder: the only member of the new cluster. The founder
begins a new epoch, with a new key for the log. The epoch's number comes from this
machine's clock, so each restore of the same backup begins a different epoch. Restore only
one founder. On all other hosts, pass --join.

Any further --data-dir, and every one with --join, gets a copy of the entries. Its node
then joins the founder. This only saves time, since a node can also join with an empty
directory. Start all nodes with the same cluster file, and with --seeds or --mdns.

You can keep using the lost cluster's newest cluster file. Nodes refuse an older file
whose secret was rotated before the backup. If --cluster names an existing file, the
command checks that file. Otherwise, it writes a cluster file with a new secret, in case
you have lost yours. That file goes to --cluster, or by default to cluster.json in the
founder's directory.

To rehearse a restore while the real cluster runs, start the restored nodes with
"exonode serve --rehearsal". They then accept no events from applications.

Never copy a restored directory to several nodes. If the command is interrupted, run it
again: it continues where it stopped. Nodes refuse a half-restored directory.`,
		Example: `  exonode restore /backup/exonode --data-dir /var/lib/exonode
  exonode restore /backup/exonode --data-dir /var/lib/exonode --join
  exonode restore /backup/exonode --data-dir /var/lib/exonode --cluster /etc/exonode/cluster.json
  exonode restore full.backup --data-dir n1 --data-dir n2 --data-dir n3 --trust trust.txt`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg.LogBackend = raftstore.Backend(backend)
			if err := checkRestoreFlags(&cfg, dirs); err != nil {
				return err
			}
			in := &backupInput{spare: []string{preflight.Existing(dirs[0]), preflight.Existing(filepath.Dir(filepath.Clean(dirs[0])))}}
			in.followedFlags = followed
			defer in.close()
			cfg.Heritage = new(node.Heritage)
			s, verified, err := verifyBackup(cmd.Context(), a, in, args, policy, func(e *chain.Entry) error { return cfg.Heritage.Add(&e.Record) })
			if err != nil {
				return err
			}
			a.NoteLost(verified.Lost, verified.Losses)
			if verified.Retired != nil {
				a.Note("warning: %s", verified.Retired.Warning())
			}
			cfg.Source = verified.Result.Source()
			cfg.Head = s.End.Head
			v := restoreView{Chain: s.End.ChainID, Entries: cfg.Head.Size, Hash: cfg.Head.Hash, Time: entryjson.Time(cfg.Head.Time), Newer: verified.Newer}
			v.Lost = verified.Lost
			v.KeysRetired = verified.KeysRetired
			v.age = max(time.Since(time.Unix(0, cfg.Head.Time)), 0).Round(time.Second)
			if v.File, err = chooseClusterFile(&cfg, file, dirs[0]); err != nil {
				return err
			}
			if err := v.File.chooseAuthority(a, oldFile); err != nil {
				return err
			}
			if v.Nodes, err = restore(cmd.Context(), a, cfg, dirs, file); err != nil {
				return err
			}
			if err := v.File.create(); err != nil {
				return err
			}
			if v.File.Created {
				a.WarnOfGit(v.File.Path)
			}
			return a.Show(v, v.print)
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&dirs, "data-dir", nil, "empty data `directory` of a new node; repeatable")
	flags.StringVar(&file, "cluster", "", "cluster `file` to check; if it is missing, it is written with a new secret")
	flags.StringVar(&oldFile, "authority-from", "", "old cluster `file`, whose clients keep working with the new file's certificate authority")
	flags.BoolVar(&cfg.Join, "join", false, "don't create a founder, because you restore it on another host")
	flags.StringVar(&cfg.Reason, "reason", "restored from a backup", "what happened"+cli.Permanent)
	flags.StringVar(&backend, "raft-log", "", "storage for Raft's log: wal (the default) or boltdb")
	cli.TrustFlag(cmd, &policy)
	followed.add(cmd)
	return cmd
}

func checkRestoreFlags(cfg *node.RestoreConfig, dirs []string) error {
	switch {
	case len(dirs) == 0 || slices.Contains(dirs, ""):
		return cli.Usagef("--data-dir is missing: set it to the new node's data directory")
	case len(cfg.Reason) > maxReason || !utf8.ValidString(cfg.Reason):
		return cli.Usagef("--reason: want text of at most %d bytes", maxReason)
	case cfg.LogBackend != "" && cfg.LogBackend != raftstore.WAL && cfg.LogBackend != raftstore.BoltDB:
		return cli.Usagef("--raft-log is %q: choose wal or boltdb", cfg.LogBackend)
	}
	for i, dir := range dirs {
		if slices.ContainsFunc(dirs[:i], func(d string) bool { return filepath.Clean(d) == filepath.Clean(dir) || outfile.SameFile(d, dir) }) {
			return cli.Usagef("--data-dir names %s twice: each node needs its own directory", dir)
		}
	}
	return nil
}

// restore checks all directories, and then restores them. clusterFile is the value of --cluster.
func restore(ctx context.Context, a *cli.App, cfg node.RestoreConfig, dirs []string, clusterFile string) (_ []datadir.Restored, err error) {
	configs := make([]node.RestoreConfig, len(dirs))
	for i, dir := range dirs {
		configs[i] = cfg
		configs[i].DataDir = dir
		configs[i].Join = cfg.Join || i > 0
		if err := node.CheckRestore(ctx, configs[i]); err != nil {
			return nil, err
		}
	}
	nodes := make([]datadir.Restored, len(dirs))
	for i, cfg := range configs {
		a.WritesBeside(nodeuser.NewDataDir(cfg.DataDir, clusterFile))
		bar := a.LongProgress("restoring "+cfg.DataDir, cfg.Head.Size)
		cfg.Progress = bar.Set
		nodes[i], err = node.Restore(ctx, cfg)
		bar.Done()
		if err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

// restoreView is the output for a restore.
type restoreView struct {
	Chain   chain.ID           `json:"chain"`
	Entries uint64             `json:"entries"`
	Hash    chain.Hash         `json:"hash"`
	Time    string             `json:"time"`
	Nodes   []datadir.Restored `json:"nodes"`
	File    *restoredFile      `json:"cluster_file"`
	// Newer counts the entries after the backup's end that the trusted policy knows of.
	Newer uint64 `json:"newer_entries,omitempty"`
	// KeysRetired is when the keys were retired, if only retired keys have signed the backup.
	KeysRetired string `json:"keys_retired,omitempty"`
	// Lost counts the payloads that the backup lacks because of a recorded loss.
	Lost uint64        `json:"lost,omitempty"`
	age  time.Duration // of the newest entry
}

func (v restoreView) print(p *cli.Page) {
	p.Printf("restored  %d entries of chain %s\n", v.Entries, v.Chain)
	p.Printf("newest    entry %d, from %s (%s ago)\n", v.Entries-1, v.Time, policyfile.FormatDuration(v.age))
	if v.Newer > 0 {
		p.Printf("newer     %s\n", cli.NewerText(v.Newer, "backup"))
	}
	for _, n := range v.Nodes {
		if n.Epoch != 0 {
			p.Printf("founder   %s, node %s, begins epoch %d", n.DataDir, n.NodeID, n.Epoch)
		} else {
			p.Printf("joins     %s, node %s", n.DataDir, n.NodeID)
		}
		if n.Resumed > 0 {
			p.Printf(" (resumed after %d entries)", n.Resumed)
		}
		p.Printf("\n")
	}
	p.Printf("\nLater entries are lost. If you expected a newer one, the backup lacks its last files:\nfind them, empty the data directories, and restore again.\n")
	v.File.advise(p, v.Nodes[0])
	if v.Nodes[0].Epoch != 0 {
		p.Printf("\nThe log has a new key, so verifiers need a new trust file (exonode trust export).\nRepeat the redactions, legal holds and revocations that were made after the backup.\n")
		p.Printf("\nIf this is only a rehearsal, start the nodes with --rehearsal: they then accept no events.\n")
	}
}

package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/plural"
)

// devBasePort is the peer port of the first node of `dev`. The port of its API is two higher.
const devBasePort = 7480

// devAPI is the default of --addr: the API of the first node, if its port is free.
const devAPI = "127.0.0.1:7482"

// devRestart is the interval for restarting nodes that have ended.
const devRestart = time.Second

func (a *app) devCommand() *cobra.Command {
	var nodes int
	var dir, environment, policyPath string
	var hook webhookFlags
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local cluster for development",
		Long: `Run a cluster of node processes on this machine until you press Ctrl-C. By default, its
directory is temporary, and deleted at the end. With --data, the next run continues the
same cluster. A node that ends is started again. To break a cluster, use "exonode chaos
up" instead.

With --policy, every team member gets a token and a key. A cluster in --data keeps its
policy, so dev refuses a file that differs from it.

All other commands connect to the first node by default. If its usual port is taken, set
EXONODE_ADDR as shown at the start: otherwise, commands reach the other program.`,
		Example: `  exonode dev --policy policy.yaml
  exonode dev --nodes 5 --data ./cluster`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("addr") {
				return usagef("--addr is for running clusters: dev takes free ports, and prints them")
			}
			if nodes < 1 {
				return usagef("--nodes is %d: want at least 1", nodes)
			}
			cfg := lab.Config{Nodes: nodes, Dir: dir, Environment: environment, BasePort: devBasePort, Principals: true}
			wanted, err := a.devPolicy(&cfg, policyPath)
			if err != nil {
				return err
			}
			if cfg.Args, err = hook.args(); err != nil {
				return err
			}
			if dir != "" { // it may belong to a chaos lab
				kept, err := lab.Keep(dir)
				if err != nil {
					return misuse("", "", err)
				}
				defer kept.Close()
				if lab.Exists(dir) && (cmd.Flags().Changed("nodes") || cmd.Flags().Changed("environment")) {
					return misuse(codeUsage, "omit --nodes and --environment, or use another directory",
						fmt.Errorf("%s already has a cluster, which keeps its nodes and its policy", dir))
				}
			}
			return a.dev(cmd.Context(), cfg, wanted)
		},
	}
	flags := cmd.Flags()
	flags.IntVarP(&nodes, "nodes", "n", 3, "number of nodes")
	flags.StringVar(&dir, "data", "", "`directory` that keeps the cluster (default: a temporary one)")
	flags.StringVar(&environment, "environment", "development", "built-in policy: production, staging or development")
	hook.register(flags)
	settings(flags)
	// This is no setting: EXONODE_POLICY may be meant for init or verify.
	flags.StringVar(&policyPath, "policy", "", "policy `file` (YAML) instead of a built-in policy")
	exclusive(cmd, "environment", "policy")
	// This replaces the shared flag, which the environment may set for other commands.
	flags.StringSlice("addr", nil, "")
	flags.Lookup("addr").Hidden = true
	return cmd
}

// dev runs a cluster until ctx ends. wanted is the policy that it must have, or nil for any.
func (a *app) dev(ctx context.Context, cfg lab.Config, wanted *gates.Policy) (err error) {
	l, err := lab.New(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() {
		fmt.Fprintln(a.stderr, "stopping the cluster")
		err = cmp.Or(err, l.Close())
	}()
	fmt.Fprintf(a.stderr, "starting %s in %s\n", plural.Of(len(l.Nodes()), "node"), l.Dir())
	start := time.Now()
	if err := l.StartAll(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	policy, err := a.labPolicy(ctx, l, wanted)
	if err != nil {
		return err
	}
	if err := a.printLab(l, policy, time.Since(start)); err != nil {
		return err
	}
	if api := l.Nodes()[0].API; api != devAPI {
		a.note("\nThis cluster does not use the usual ports. Set EXONODE_ADDR as shown above: otherwise, commands go to %s.", devAPI)
	}
	tick := time.NewTicker(devRestart)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-l.Ended():
			a.explainEnd(l, e)
		case <-tick.C:
			for _, n := range l.Nodes() {
				// A node without usable data waits until its directory is moved away.
				if l.Running(n.Name) || (l.Damaged(n.Name) || l.Removed(n.Name)) && exists(l.DataDir(n.Name)) {
					continue
				}
				if err := l.Start(n.Name); err != nil {
					return err
				}
			}
		}
	}
}

// explainEnd tells the user why a node ended, and how to replace it if a restart doesn't help.
func (a *app) explainEnd(l *lab.Lab, e lab.Ended) {
	data := l.DataDir(e.Name)
	if full, err := filepath.Abs(data); err == nil { // the user's shell may be elsewhere
		data = full
	}
	move := quoted([]string{"mv", data, data + ".old"})
	switch {
	case l.Damaged(e.Name):
		a.note(`%s stopped: its data is damaged, so a restart does not help. Its log is %s
If most other nodes run, no event is lost. To replace the node, run:

  exonode cluster remove %s
  %s

It then starts again as a new node.`, e.Name, e.Log, e.Name, move)
	case l.Removed(e.Name):
		a.note(`%s stopped: it was removed from the cluster. To let it join as a new node, run:

  %s
`, e.Name, move)
	default:
		a.note("%s exited (%v); restarting it. Its log is %s", e.Name, e.Err, e.Log)
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func (a *app) printLab(l *lab.Lab, policy *gates.Policy, took time.Duration) error {
	type row struct {
		lab.Node
		Data string `json:"data"`
		Log  string `json:"log"`
	}
	var rows []row
	for _, n := range l.Nodes() {
		rows = append(rows, row{n, l.DataDir(n.Name), l.LogFile(n.Name)})
	}
	return a.show(rows, func(p *page) {
		lines := [][]string{{"NODE", "API", "PEERS", "LOG"}}
		for _, r := range rows {
			lines = append(lines, []string{r.Name, "http://" + r.API, r.Peer, r.Log})
		}
		p.table(lines)
		people := policy != nil && needsPeople(policy)
		if people {
			printLabPeople(p, l, policy)
		} else if exists(l.Credentials()) { // clusters of older versions have none
			p.printf(`
Without a token, you act as the operator. The principals for the other roles have tokens
and keys, too. For example, to approve request 42 as the approver:

  exonode request approve 42 --token-file %[1]s.token --key-file %[1]s.key
`, filepath.Join(l.Credentials(), "approver"))
		}
		then := "deleted"
		if l.Kept() {
			then = "kept"
		}
		p.printf(`
The cluster is ready after %v. When it stops, its directory is %s.
In another terminal, run:

  export EXONODE_ADDR=%s
  exonode status
`, took.Round(10*time.Millisecond), then, strings.Join(l.Addrs(), ","))
		if people {
			printNextSteps(p, policy, l.Credentials(), labFounders(l, policy))
			p.printf("\nCtrl-C stops the cluster.\n")
		} else {
			p.printf(`  exonode submit --kind artifact.store --source me --data '{"hash":"abc","size":3,"content_type":"text/plain"}'
  exonode tail

Ctrl-C stops it.
`)
		}
	})
}

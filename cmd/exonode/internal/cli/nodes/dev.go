package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node"
)

// devBasePort is the peer port of the first node of `dev`. The port of its API is two higher.
const devBasePort = 7480

// devAPI is the default of --addr: the API of the first node, if its port is free.
const devAPI = "127.0.0.1:7482"

func devCommand(a *cli.App) *cobra.Command {
	var nodes int
	var dir, environment, hooks, listen string
	var shared labFlags
	var hook webhookFlags
	var forward forwardFlag
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local cluster for development",
		Long: `Run a cluster on this machine until you press Ctrl-C. By default, the cluster is kept in a
temporary directory, which is deleted at the end. With --data-dir, the next run continues
the same cluster.

If a node exits, dev starts it again, and the node repairs any damaged files from its
peers. To break the cluster, use "exonode chaos" in another terminal.

With --policy, every member of the policy's teams gets a token and a key. If --data-dir
already has a cluster, that cluster keeps its policy, and dev refuses a different one.

A policy that declares the kind agent.tool and names no environment starts a trial for one
person: "exonode policy amend" with the legislator's token takes effect at once.

Without --hooks, the nodes read hooks.yaml in the cluster's directory. "exonode source
add" adds webhooks to that file.

By default, the other commands connect to the first node, on its usual port. If another
program is using that port, dev chooses a different one, and prints the address. Set
EXONODE_ADDR to that address, or your commands will reach the other program.

The nodes listen only on loopback. To serve other hosts, or a container's published ports,
pass --api-listen 0.0.0.0:7482. Anyone who reaches the API can then act as the operator,
unless you also pass --principals.`,
		Example: `  exonode dev --policy policy.yaml
  exonode dev --nodes 5 --data-dir ./cluster
  exonode dev --principals --tls --port 9000
  docker run -p 127.0.0.1:7482-7484:7482-7484 IMAGE dev --api-listen 0.0.0.0:7482`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("addr") {
				return cli.Usagef("--addr is for running clusters: to choose the ports of dev, use --port")
			}
			if nodes < 1 {
				return cli.Usagef("--nodes is %d: want at least 1", nodes)
			}
			host, err := listenHost(listen, nodes, &shared.port)
			if err != nil {
				return err
			}
			cfg := lab.Config{Nodes: nodes, Dir: dir, Environment: environment, BasePort: devBasePort, Principals: true}
			wanted, err := configureLab(a, &cfg, &shared)
			if err != nil {
				return err
			}
			if cfg.Env, err = hook.environment(); err != nil {
				return err
			}
			if cfg.Args, err = forward.args(); err != nil {
				return err
			}
			if hooks != "" {
				if err := checkHooks(hooks, cfg.Tokens); err != nil {
					return err
				}
			}
			if dir != "" { // it may belong to a chaos lab
				kept, err := lab.Keep(dir)
				if err != nil {
					return cli.Misuse("", "", err)
				}
				defer kept.Close()
				if lab.Exists(dir) && contradictsLab(cmd, cfg) {
					return cli.Misuse(cli.CodeUsage, "omit --nodes and --environment, or use another directory",
						fmt.Errorf("%s already has a cluster, which keeps its nodes and its policy", dir))
				}
			}
			return runDev(cmd.Context(), a, cfg, wanted, hooks, host)
		},
	}
	flags := cmd.Flags()
	flags.IntVarP(&nodes, "nodes", "n", 3, "number of nodes")
	cli.DataDirFlag(flags, &dir, "", "`directory` for the cluster's files (default: a temporary one)")
	flags.StringVar(&environment, "environment", "development", "built-in policy: production, staging or development")
	hook.register(flags)
	forward.register(flags)
	hooksFlag(flags, &hooks)
	cli.MarkSettings(flags)
	shared.register(flags)
	// This is no setting: a value that is meant for serve must not expose a cluster that needs no token.
	flags.StringVar(&listen, "api-listen", "", "`address` on which the first node listens for clients; the other nodes take the next ports")
	cli.Exclusive(cmd, "environment", "policy")
	// This replaces the shared flag, which the environment may set for other commands.
	flags.StringSlice("addr", nil, "")
	flags.Lookup("addr").Hidden = true
	return cmd
}

// contradictsLab reports whether --nodes or --environment differ from those that created the cluster in cfg.Dir.
func contradictsLab(cmd *cobra.Command, cfg lab.Config) bool {
	if cmd.Flags().Changed("nodes") && cfg.Nodes != lab.Founders(cfg.Dir) {
		return true
	}
	if !cmd.Flags().Changed("environment") {
		return false
	}
	cluster, err := node.LoadClusterFile(filepath.Join(cfg.Dir, "cluster.json"))
	return err != nil || cluster.Genesis.Environment != cfg.Environment
}

// runDev runs a cluster until ctx ends. wanted is the policy that it must have, or nil for any. Without a hooks
// file, the cluster gets its own. host is from listenHost.
func runDev(ctx context.Context, a *cli.App, cfg lab.Config, wanted *gates.Policy, hooks, host string) error {
	cfg.NodeArgs = func(n lab.Node) []string { return append(listenArgs(host, n), "--hooks", hooks) }
	l, err := newLab(ctx, cfg)
	if err != nil {
		return err
	}
	if hooks == "" {
		if hooks, err = labHooks(l, cfg.Tokens); err != nil {
			return errors.Join(err, l.Close())
		}
	}
	a.WarnOfGit(l.ClusterFile())
	fmt.Fprintf(a.Stderr, "starting %s in %s\n", plural.Of(len(l.Nodes()), "node"), l.Dir())
	if withdraw, err := lab.Announce(l.Dir()); err != nil {
		a.Note("`exonode chaos` needs --dir for this cluster: %v", err)
	} else {
		defer withdraw()
	}
	start := time.Now()
	served := false
	err = chaos.Supervise(ctx, l, chaos.Hooks{
		Command: labCommand,
		Ended:   func(e lab.Ended) { explainEnd(&a.Printer, l, e) },
		Deaf:    func(err error) { a.Note("`exonode chaos` can't reach this cluster: %v", err) },
		Ready: func() error {
			policy, err := labPolicy(ctx, a, l, wanted, cfg.Policy)
			if err != nil {
				return err
			}
			served = true
			err = printLab(&a.Printer, l, policy, time.Since(start))
			if api := l.Nodes()[0].API; api != devAPI && cfg.Port == 0 {
				a.Note("\nThis cluster does not use the usual ports. Set EXONODE_ADDR as shown above: otherwise, commands go to %s.", devAPI)
			}
			noteReach(&a.Printer, cfg, host)
			return err
		},
	})
	fmt.Fprintln(a.Stderr, "stopped the cluster")
	if !served && ctx.Err() != nil {
		return nil
	}
	return err
}

// newLab is lab.New with a hint for a port that is taken.
func newLab(ctx context.Context, cfg lab.Config) (*lab.Lab, error) {
	l, err := lab.New(ctx, cfg)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, cli.Misuse(cli.CodeAddressInUse, "stop the program that uses the port, or choose another one with --port", err)
	}
	return l, err
}

// explainEnd tells the user why a node ended, and how to replace it if a restart doesn't help.
func explainEnd(pr *cli.Printer, l *lab.Lab, e lab.Ended) {
	data := l.DataDir(e.Name)
	if full, err := filepath.Abs(data); err == nil { // the user's shell may be elsewhere
		data = full
	}
	move := cli.Quoted([]string{"mv", data, data + ".old"})
	switch {
	case l.Damaged(e.Name):
		pr.Note(`%s stopped: its data is damaged, and it could not repair it. Its log is %s
It tries again while most other nodes run; no event is lost then. To replace it by hand, run:

  exonode cluster remove %s
  %s

It then starts again as a new node.`, e.Name, e.Log, e.Name, move)
	case l.Removed(e.Name):
		pr.Note(`%s stopped: it was removed from the cluster. To let it join as a new node, run:

  %s
`, e.Name, move)
	default:
		pr.Note("%s exited (%v); restarting it. Its log is %s", e.Name, e.Err, e.Log)
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func printLab(pr *cli.Printer, l *lab.Lab, policy *gates.Policy, took time.Duration) error {
	type row struct {
		lab.Node
		Data string `json:"data"`
		Log  string `json:"log"`
	}
	var rows []row
	for _, n := range l.Nodes() {
		n.Chaos = "" // only the supervisor uses it
		rows = append(rows, row{n, l.DataDir(n.Name), l.LogFile(n.Name)})
	}
	var addrs []string
	for _, n := range l.Nodes() {
		if !l.Removed(n.Name) {
			addrs = append(addrs, n.API)
		}
	}
	console, err := consoleURL(l.Access(), cmp.Or(addrs...))
	if err != nil {
		return err
	}
	connect, _ := exports(labEnv(l.Access(), addrs))
	return pr.Show(rows, func(p *cli.Page) {
		lines := [][]string{{"NODE", "API", "PEERS", "LOG"}}
		for _, r := range rows {
			lines = append(lines, []string{r.Name, l.Access().URL(r.API), r.Peer, r.Log})
		}
		p.Table(lines)
		people := policy != nil && founders.NeedsPeople(policy)
		if people {
			printLabPeople(p, l, policy)
		} else if exists(l.Credentials()) { // clusters of older versions have none
			p.Printf(`
%[2]s The principals for the other roles have tokens
and keys, too. For example, to approve request 42 as the approver:

  exonode request approve 42 --token-file %[1]s.token --key-file %[1]s.key
`, filepath.Join(l.Credentials(), "approver"), whoActs(l))
		}
		then := "deleted"
		if l.Kept() {
			then = "kept"
		}
		p.Printf(`
The cluster is ready after %v. When it stops, its directory is %s.
Its console is at %s
In another terminal, run:

  %s
  exonode status
`, took.Round(10*time.Millisecond), then, console, strings.Join(connect, "\n  "))
		if people {
			printNextSteps(p, policy, l.Credentials(), labFounders(l, policy))
			p.Printf("\nCtrl-C stops the cluster.\n")
		} else {
			p.Printf(`  exonode submit --kind artifact.store --source me --data '{"hash":"abc","size":3,"content_type":"text/plain"}'
  exonode tail
  %s isolate leader --for 5s

Ctrl-C stops it.
`, labCommand(l.Dir()))
		}
	})
}

package nodes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

func chaosCommand(a *cli.App) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "chaos",
		Short: "Inject faults into a local cluster, and check the result",
		Long: `Run a cluster on this machine, and break its links, nodes, disks, files and clocks. Such a
cluster is called a lab. It needs neither root nor containers. See docs/chaos/CHAOS.md.

"exonode chaos up" starts a lab in the background. The other commands then break it, heal
it or show it. If no lab is running, they use the cluster of "exonode dev". If several
such clusters are running, choose one with --dir.

Name nodes as n1, n2 and so on, or with one of the words leader, follower, any, minority,
majority and all. When you break a link, the name app stands for the clients of the API.

A new lab deletes what an earlier lab left in its directory (--dir). It refuses a
directory that has other files.`,
		Example: `  exonode chaos up
  exonode chaos partition n1,n2 n3,n4,n5
  exonode chaos heal
  exonode chaos down
  exonode chaos run --duration 2m --seed 7
  exonode chaos test -- python3 shop.py`,
	}
	cmd.PersistentFlags().StringVar(&dir, "dir", defaultLabDir(), "`directory` of the lab")
	cli.MarkSettings(cmd.PersistentFlags())
	cmd.AddCommand(chaosUpCommand(a, &dir), chaosSuperviseCommand(a, &dir), chaosStatusCommand(a, &dir), chaosEnvCommand(a, &dir), chaosLeadsCommand(a, &dir), chaosDownCommand(a, &dir), chaosRunCommand(a), chaosTestCommand(a), chaosScenariosCommand(a))
	for _, verb := range chaos.Verbs() {
		cmd.AddCommand(chaosVerbCommand(a, verb, &dir))
	}
	return cmd
}

// defaultLabDir returns the directory of the user's lab.
func defaultLabDir() string {
	return filepath.Join(os.TempDir(), "exonode-chaos-"+strconv.Itoa(os.Getuid()))
}

// chaosHelp has the help texts of the fault commands.
var chaosHelp = map[string]struct{ short, example string }{
	"partition":     {"Cut groups of nodes off from each other", "partition n1,n2 n3,n4,n5\n  exonode chaos partition app n1 --for 5s"},
	"isolate":       {"Cut nodes off from all others", "isolate leader"},
	"oneway":        {"Drop all traffic in one direction", "oneway n1 n2"},
	"slow":          {"Delay the traffic of nodes, or only that between two groups", "slow n1 100ms 20ms\n  exonode chaos slow n1 n2 100ms"},
	"drop":          {"Drop some packets of nodes, or only those between two groups; for TCP, imitate the retransmissions", "drop n1 10%\n  exonode chaos drop n1 n2,n3 10%"},
	"reorder":       {"Reorder the gossip packets of nodes, or only those between two groups", "reorder all 30%"},
	"throttle":      {"Limit the bandwidth of nodes, or only that between two groups", "throttle n1 65536\n  exonode chaos throttle leader n2 65536"},
	"reset":         {"Reset the application's connections to nodes, until healed", "reset app n1 --for 1s"},
	"lose-answers":  {"Commit the application's events, but lose some of the answers", "lose-answers all --for 10s"},
	"refuse":        {"Refuse the application's events with a status that asks for a retry", "refuse all 503 --for 5s\n  exonode chaos refuse n1 429"},
	"hang-connects": {"Keep new connections to the API from opening, and reset the application's open ones", "hang-connects n1 --for 10s"},
	"kill":          {"Kill nodes (SIGKILL)", "kill leader"},
	"pause":         {"Pause nodes (SIGSTOP)", "pause leader"},
	"disk":          {"Make disks slow, hang or fail", "disk leader hang"},
	"archive":       {"Make the archive fail or slow, or change or remove its objects", "archive down --for 10s\n  exonode chaos archive slow 500ms\n  exonode chaos archive missing"},
	"snapshot":      {"Copy the disks of some or all nodes, for a later rollback or clone-cluster", "snapshot\n  exonode chaos snapshot n2"},
	"rollback":      {"Revert one node to a snapshot, or run the cluster from one until healed", "rollback n2\n  exonode chaos rollback --for 10s"},
	"clone":         {"Start a further node on a copy of a node's disk", "clone n2"},
	"clone-cluster": {"Stop the cluster, and redact old events in a copy that uses the same archive", "clone-cluster --for 10s"},
	"clock":         {"Shift the clocks of nodes", "clock n1 1h"},
	"crash":         {"Crash nodes at a named point in the code, after they have passed it TIMES times", "crash leader after-append"},
	"corrupt":       {"Damage a file of a running or killed node", "corrupt n1\n  exonode chaos corrupt leader ledger/entries --kind zero\n  exonode chaos corrupt n2 'raft/*.db' --kind remove --seed 7"},
	"transfer":      {"Transfer leadership", "transfer n2"},
	"join":          {"Add a node", "join"},
	"standby":       {"Add a standby", "standby"},
	"lose-site":     {"Destroy all nodes but the standby, recover that, and let new nodes join it", "lose-site"},
	"remove":        {"Permanently remove a node", "remove n3"},
	"leave":         {"Make a node leave the cluster", "leave n3"},
	"replace":       {"Add a node, and remove another once the new one votes", "replace n3"},
	"lose-disk":     {"Erase a node's disk, restart the node, and wait until it has rejoined as a new member", "lose-disk n3"},
	"start":         {"Restart nodes that were killed, paused or crashed", "start n1"},
	"heal":          {"Undo all faults, or only the one with this ID, and restart dead nodes", "heal\n  exonode chaos heal 2"},
}

func chaosVerbCommand(a *cli.App, verb string, dir *string) *cobra.Command {
	help := chaosHelp[verb]
	var length time.Duration
	var damage damageFlags
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:               chaos.Usage(verb),
		Short:             help.short,
		Example:           "  exonode chaos " + help.example,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: completeLab(&a.Printer, dir),
		RunE: onLab(a, dir, func(ctx context.Context, r *chaos.Remote, args []string) error {
			words := []string{verb}
			for _, arg := range args {
				words = append(words, strings.TrimPrefix(arg, cli.OffsetMark))
			}
			words, err := damage.appendTo(words)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("for") {
				words = append(words, "for", length.String())
			}
			action, err := chaos.ParseAction(words...)
			if err != nil {
				return err
			}
			text, err := r.Do(ctx, action)
			if err != nil {
				return err
			}
			if s, err := r.Status(ctx); err == nil && verb != "heal" {
				found, _ := findLab(cmd, *dir) // onLab has found it
				defer noteOtherCluster(ctx, a, &s, found)
			}
			return a.Say(map[string]string{"done": text}, "%s\n", text)
		}),
	}
	if chaos.Lasts(verb) {
		cmd.Flags().DurationVar(&length, "for", 0, "heal the fault after this time")
	}
	if verb == "corrupt" {
		damage.register(cmd)
	}
	return cmd
}

// completeLab completes the names of the lab's nodes.
func completeLab(pr *cli.Printer, dir *string) func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		names := []string{chaos.Leader, chaos.Follower, chaos.Any, chaos.Minority, chaos.Majority, chaos.All, chaos.App}
		ctx, cancel := context.WithTimeout(cmd.Context(), time.Second)
		defer cancel()
		found, _ := findLab(cmd, *dir) // without a lab, there are no further names
		if s, err := chaos.Attach(found).Status(ctx); err == nil {
			for _, n := range s.Nodes {
				names = append(names, n.Name)
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// devLabs returns the directories of the user's running `exonode dev` clusters.
func devLabs() []string {
	return slices.DeleteFunc(lab.Announced(), func(dir string) bool { return !chaos.Attach(dir).Running() })
}

// impliedLabs returns the labs that a command without --dir may mean: that of `chaos up` if it runs,
// and otherwise those of `dev`.
func impliedLabs() []string {
	if dirs := devLabs(); len(dirs) > 0 && !lab.Claimed(defaultLabDir()) {
		return dirs
	}
	return []string{defaultLabDir()}
}

// findLab returns the directory of the lab that a command means. dir is the value of --dir.
func findLab(cmd *cobra.Command, dir string) (string, error) {
	if cmd.Flag("dir").Changed {
		return dir, nil
	}
	dirs := impliedLabs()
	var choices []string
	for _, d := range dirs {
		choices = append(choices, cli.Quoted([]string{"--dir", d}))
	}
	hint := "name one with " + strings.Join(choices, " or ")
	switch {
	case len(dirs) > 1:
		return dir, cli.Misuse(cli.CodeUsage, hint, fmt.Errorf("%d clusters of `exonode dev` are running", len(dirs)))
	case cmd.Name() == "down" && dirs[0] != dir: // stopping it may delete its data
		return dir, cli.Misuse(cli.CodeUsage, "press Ctrl-C in its terminal, or add "+choices[0], errors.New("only a cluster of `exonode dev` is running"))
	}
	return dirs[0], nil
}

// onLab runs a command with the lab that it means, within --timeout. It adds hints to errors, such as
// that no lab is running.
func onLab(a *cli.App, dir *string, do func(ctx context.Context, r *chaos.Remote, args []string) error) cli.RunFunc {
	return func(cmd *cobra.Command, args []string) error {
		ctx, cancel := a.WithTimeout(cmd)
		defer cancel()
		found, err := findLab(cmd, *dir)
		if err != nil {
			return err
		}
		err = do(ctx, chaos.Attach(found), args)
		switch {
		case errors.Is(err, chaos.ErrNoLab):
			return fmt.Errorf("%w\n  start one with `%s`", err, upCommand(found))
		case errors.Is(err, chaos.ErrAction):
			return cli.Usagef("%w", err)
		case errors.Is(err, context.DeadlineExceeded):
			return cli.Failf(cli.CodeTimeout, "the operation continues in the background: check it with `exonode chaos status`, or allow more time with --timeout", "%w", err)
		}
		return err
	}
}

func chaosUpCommand(a *cli.App, dir *string) *cobra.Command {
	var nodes int
	var shared labFlags
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Start a lab in the background",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if nodes < 1 || nodes > lab.MaxNodes {
				return cli.Usagef("--nodes is %d: want 1 to %d", nodes, lab.MaxNodes)
			}
			return chaosUp(cmd.Context(), a, *dir, nodes, &shared)
		},
	}
	cmd.Flags().IntVarP(&nodes, "nodes", "n", 5, "number of nodes")
	cli.MarkSettings(cmd.Flags())
	shared.register(cmd.Flags())
	return cmd
}

// labReady is the supervisor's message once all nodes serve.
const labReady = "ready"

func chaosUp(ctx context.Context, a *cli.App, dir string, nodes int, shared *labFlags) error {
	cfg := lab.Config{Nodes: nodes}
	if _, err := configureLab(a, &cfg, shared); err != nil { // before the last lab is deleted
		return err
	}
	if err := chaos.Reachable(dir); err != nil {
		return cli.Misuse("", "use a shorter path with --dir", err)
	}
	claim, err := lab.Claim(dir)
	if err != nil {
		return cli.Misuse("", "", err)
	}
	defer claim.Close() // the supervisor keeps its own copy
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the exonode binary: %w", err)
	}
	log, err := os.OpenFile(filepath.Join(dir, "supervisor.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the supervisor's log: %w", err)
	}
	defer log.Close()
	fmt.Fprintf(a.Stderr, "starting %s in %s\n", plural.Of(nodes, "node"), dir)
	supervisor := exec.Command(binary, "chaos", "supervise", "--dir", dir, "--nodes", strconv.Itoa(nodes), "--output", "json")
	supervisor.Args = append(supervisor.Args, shared.supervisorArgs()...)
	supervisor.Stdin = bytes.NewReader(cfg.Policy)
	supervisor.Stderr = log
	lab.Detach(supervisor)
	out, err := supervisor.StdoutPipe()
	if err != nil {
		return err
	}
	if err := supervisor.Start(); err != nil {
		return fmt.Errorf("start the supervisor: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = supervisor.Process.Signal(syscall.SIGTERM) })()
	text, err := io.ReadAll(io.LimitReader(out, int64(len(labReady))))
	if err != nil || string(text) != labReady {
		ended := supervisor.Wait()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		why, err := os.ReadFile(log.Name())
		return notStarted(errors.Join(ended, err), why)
	}
	s, err := chaos.Attach(dir).Status(ctx)
	if err != nil {
		return err
	}
	if err := printLabStatus(&a.Printer, s); err != nil {
		return err
	}
	console, err := consoleURL(s.Access, s.Nodes[0].API)
	if err != nil {
		return err
	}
	if a.Output == "text" {
		if cfg.Principals {
			fmt.Fprintf(a.Stdout, "\nThe principals' tokens and keys are in %s.\n", filepath.Join(dir, "credentials"))
		}
		fmt.Fprintf(a.Stdout, `
The console is at %[2]s

  eval "$(%[1]s env)"      connect this shell to the cluster
  %[1]s isolate leader     cut off the leader; for other faults, see exonode chaos --help
  %[1]s status             show the cluster
  %[1]s heal               repair all links and nodes
  %[1]s down               stop the cluster
`, labCommand(dir), console)
	}
	noteOtherCluster(ctx, a, &s, dir)
	return nil
}

// labCommand returns the command for the lab in a directory.
func labCommand(dir string) string {
	if dirs := impliedLabs(); len(dirs) == 1 && lab.Link(dirs[0]) == lab.Link(dir) {
		return "exonode chaos"
	}
	return "exonode chaos --dir " + cli.Quoted([]string{dir})
}

// upCommand returns the command that starts a lab in a directory.
func upCommand(dir string) string {
	if dir == defaultLabDir() {
		return "exonode chaos up"
	}
	return "exonode chaos --dir " + cli.Quoted([]string{dir}) + " up"
}

// notStarted returns the error at the end of a supervisor's log, or else its exit status with the
// whole log.
func notStarted(ended error, log []byte) error {
	lines := bytes.Split(bytes.TrimSpace(log), []byte("\n"))
	var last struct {
		Error cli.ErrorView `json:"error"`
	}
	if err := json.Unmarshal(lines[len(lines)-1], &last); err != nil || last.Error.Code == "" {
		return fmt.Errorf("the lab failed to start: its supervisor ended: %w\n%s", ended, bytes.TrimSpace(log))
	}
	return cli.Failf(cli.Code(last.Error.Code), last.Error.Hint, "the lab failed to start: %s", last.Error.Message)
}

func chaosSuperviseCommand(a *cli.App, dir *string) *cobra.Command {
	var nodes int
	var shared labFlags
	cmd := &cobra.Command{
		Use:    "supervise",
		Short:  "Run a lab in the foreground",
		Hidden: true, // `chaos up` starts it
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg := lab.Config{Nodes: nodes, Dir: *dir}
			if _, err := configureLab(a, &cfg, &shared); err != nil {
				return err
			}
			l, err := newLab(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			return chaos.Supervise(cmd.Context(), l, chaos.Hooks{Command: labCommand, Ready: func() error {
				_, err := fmt.Fprint(a.Stdout, labReady)
				return err
			}})
		},
	}
	cmd.Flags().IntVarP(&nodes, "nodes", "n", 5, "number of nodes")
	cli.MarkSettings(cmd.Flags())
	shared.register(cmd.Flags())
	return cmd
}

func chaosDownCommand(a *cli.App, dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "down",
		Short: "Stop the lab, and keep its directory",
		Args:  cobra.NoArgs,
		RunE: onLab(a, dir, func(ctx context.Context, r *chaos.Remote, _ []string) error {
			claimed := lab.Claimed(*dir) // that of `dev` isn't
			if err := r.Down(ctx); err != nil {
				return err
			}
			if !claimed {
				fmt.Fprintln(a.Stderr, "the cluster is down")
				return nil
			}
			fmt.Fprintf(a.Stderr, "the lab is down; %s has its logs and data until the next `%s`\n", *dir, upCommand(*dir))
			return nil
		}),
	}
}

func chaosStatusCommand(a *cli.App, dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show leader and progress, and measure links and faults",
		Args:  cobra.NoArgs,
		RunE: onLab(a, dir, func(ctx context.Context, r *chaos.Remote, _ []string) error {
			s, err := r.Measure(ctx)
			if err != nil {
				return err
			}
			return printLabStatus(&a.Printer, s)
		}),
	}
}

func chaosLeadsCommand(a *cli.App, dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "leads NODES",
		Short: "Wait until one of these nodes leads and the others follow",
		Long: `Wait until one of NODES is the leader, and the others follow it. NODES is a list of names,
or the word all.`,
		Example: `  exonode chaos leads all
  exonode chaos leads n3,n4,n5`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeLab(&a.Printer, dir),
		RunE: onLab(a, dir, func(ctx context.Context, r *chaos.Remote, args []string) error {
			leader, err := r.Leads(ctx, strings.Split(args[0], ","))
			if err != nil {
				return err
			}
			return a.Say(map[string]string{"leader": leader}, "%s leads\n", leader)
		}),
	}
}

func printLabStatus(pr *cli.Printer, s chaos.LabStatus) error {
	return pr.Show(s, func(p *cli.Page) {
		lines := [][]string{{"NODE", "STATE", "LEADER", "TERM", "ENTRIES", "APPLIED", "API"}}
		for i, n := range s.Sample.Nodes {
			state := "down"
			leader := "-"
			term := "-"
			size := "-"
			applied := "-"
			switch {
			case slices.Contains(s.Copies, n.Name):
				state = "refused copy"
			case slices.Contains(s.Gone, n.Name):
				state = "gone"
			case n.Leads:
				state = "leads"
			case n.Answered && n.Leader != "":
				state = "follows"
			case n.Answered:
				state = "no leader"
			case n.Up:
				state = "no answer"
			case n.Paused:
				state = "paused"
			}
			if n.Answered {
				leader = cli.OrDash(n.Leader)
				term = strconv.FormatUint(n.Term, 10)
				size = strconv.FormatUint(n.Size, 10)
				applied = strconv.FormatUint(n.Applied, 10)
			}

			lines = append(lines, []string{n.Name, state, leader, term, size, applied, s.URL(s.Nodes[i].API)})
		}
		p.Table(lines)
		printLinks(p, s)
		printWrong(p, &s)
	})
}

// printLinks draws which nodes receive whose messages. Rows are senders, and columns are receivers.
func printLinks(p *cli.Page, s chaos.LabStatus) {
	ends := s.Sample.Nodes
	if slices.ContainsFunc(s.Faults, func(f chaos.LabFault) bool { return slices.Contains(f.Nodes, chaos.App) }) {
		ends = append(slices.Clone(ends), history.NodeSample{Name: chaos.App, Up: true})
	}
	p.Printf("\nfrom \\ to")
	for _, n := range ends {
		p.Printf(" %3s", n.Name)
	}
	p.Printf("\n")
	for _, from := range ends {
		p.Printf("%9s", from.Name)
		for _, to := range ends {
			mark := "·"
			switch {
			case from.Name == to.Name:
				mark = " "
			case !from.Up || !to.Up:
				mark = "-"
			case slices.Contains(s.Sample.Cut[from.Name], to.Name):
				mark = "x"
			case slices.Contains(s.Sample.Bad[from.Name], to.Name):
				mark = "~"
			}
			p.Printf("   %s", mark)
		}
		p.Printf("\n")
	}
	p.Printf("· reaches   ~ reaches badly   x is cut   - is down or paused\n")
}

func chaosScenariosCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "scenarios",
		Short: "List the built-in scenarios",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {

			type row struct {
				Name  string `json:"name"`
				Title string `json:"title"`
				About string `json:"about"`
			}
			var rows []row
			for _, name := range chaos.Scenarios() {
				s, err := chaos.LoadScenario(name)
				if err != nil {
					return err
				}
				rows = append(rows, row{name, s.Title, s.About})
			}
			return cli.ShowTable(&a.Printer, rows, []string{"SCENARIO", "DESCRIPTION"}, func(r row) []string { return []string{r.Name, r.Title} })
		},
	}
}

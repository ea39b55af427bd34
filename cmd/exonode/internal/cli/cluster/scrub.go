package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// scrubPoll is the time between looks at the nodes' progress.
	scrubPoll = 500 * time.Millisecond
	// scrubPatience is how long a node may be silent or idle. It covers a restart with a repair.
	scrubPatience = 90 * time.Second
)

func scrubCommand(a *cli.App) *cobra.Command {
	var noWait bool
	cmd := &cobra.Command{
		Use:   "scrub [NODE]",
		Short: "Check all files of running nodes, and repair damage",
		Long: `Ask all nodes, or only NODE, to read and check all their files now. The nodes keep
serving, and repair the damage that they find. To repair itself, a node may restart, or
join again under a new ID.

The leader also downloads and checks the whole archive, which can take long. Damage in the
archive that a node already knows of counts too.

The command waits until each node has finished, and shows what it repaired. --timeout
limits each single request, but not this wait. If a node doesn't answer or makes no
progress for 90 seconds, the command stops waiting for it.

You need the operator role. The command works without a quorum.

Exit status:
- 0: No damage remains.
- 1: Some damage remains.
- 4: The results of some nodes are missing.`,
		Example:           "  exonode cluster scrub\n  exonode cluster scrub n2 --no-wait",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: a.CompleteOnline(cli.NodeWords),
		RunE:              func(cmd *cobra.Command, args []string) error { return scrub(a, cmd, args, !noWait) },
	}
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return at once; exonode status --details shows the progress")
	return cmd
}

func scrub(a *cli.App, cmd *cobra.Command, args []string, waits bool) error {
	ctx, cancel := a.WithTimeout(cmd)
	defer cancel()
	all, err := surveyNodes(ctx, a)
	if err != nil {
		return err
	}
	known := knownNodes(all)
	nodes := known
	if len(args) == 1 {
		m, err := cli.PickMember(known, args[0])
		if err != nil {
			return err
		}
		nodes = []client.Member{m}
	}
	before := make([]*api.StorageStatus, len(nodes))
	results := atNodes(ctx, a, all, nodes, func(c *client.Client, i int) (err error) {
		before[i], err = c.Scrub(ctx, nodes[i].NodeID)
		return err
	})
	if err := noNode(results); err != nil {
		return err
	}
	scrubs := make([]*nodeScrub, len(nodes))
	for i, r := range results {
		scrubs[i] = newNodeScrub(r, before[i], time.Now())
	}
	if waits {
		if err := awaitScrubs(cmd.Context(), a, all, known, scrubs); err != nil {
			return err
		}
	}
	return showScrubs(&a.Printer, scrubs)
}

// awaitScrubs follows the nodes until each has a result. first and known are the answers and members before the request.
func awaitScrubs(ctx context.Context, a *cli.App, first []answer, known []client.Member, scrubs []*nodeScrub) error {
	var urls []string // of all nodes, since the one at --addr may restart
	for _, from := range first {
		if from.err == nil {
			urls = append(urls, from.url)
		}
	}
	bar := a.Percentage("checking")
	defer bar.Done()
	for slices.ContainsFunc(scrubs, (*nodeScrub).pending) {
		if !wait.For(ctx, scrubPoll) {
			return ctx.Err()
		}
		members := withStorage(survey(ctx, urls, a.WithScheme, statusAsker(a)))
		done := 0.0
		for _, s := range scrubs {
			if news := s.observe(members, known, time.Now()); news != "" {
				bar.Aside(func() { a.Note("%s %s", cli.Visible(cmp.Or(s.Name, s.Node)), cli.Visible(news)) })
			}
			done += s.share
		}
		bar.Set(uint64(100 * done / float64(len(scrubs))))
	}
	return nil
}

// withStorage returns the nodes that reported the state of their files, to the caller or to another node.
// A node may be listed more than once.
func withStorage(all []answer) (members []client.Member) {
	for _, from := range all {
		for _, m := range from.Members {
			if m.NodeID == from.NodeID {
				m.Storage = from.Storage
			}
			if m.Storage != nil {
				members = append(members, m)
			}
		}
	}
	return members
}

// The results of a scrub.
const (
	scrubRequested = "requested"
	scrubIntact    = "intact"
	scrubRepaired  = "repaired"
	scrubDamaged   = "damaged"
	scrubForked    = "forked"
	scrubMissing   = "missing"
)

// nodeScrub is the progress and outcome of one node's scrub.
type nodeScrub struct {
	nodeResult
	Result string `json:"result"`
	// Repairs counts the repairs since the request, as far as the command saw them.
	Repairs    uint64 `json:"repairs"`
	LastRepair string `json:"last_repair,omitempty"`
	Unrepaired uint64 `json:"unrepaired"`
	Restarted  bool   `json:"restarted,omitempty"`
	// NewNode is the node's ID if it has joined again.
	NewNode string `json:"new_node,omitempty"`
	// The node has read Archived entries in the archive, and has skipped Skipped others there. Archive says how the
	// archive disagrees with the chain.
	Archived uint64 `json:"archived,omitempty"`
	Skipped  uint64 `json:"skipped,omitempty"`
	Archive  string `json:"archive,omitempty"`

	asked  time.Time          // by the node's clock
	last   *api.StorageStatus // the node's newest report
	active time.Time          // when the node last worked on the request, by this machine's clock
	share  float64            // of the work that is done
}

// newNodeScrub takes the outcome of a request. before is the node's answer, unless r has a problem.
func newNodeScrub(r nodeResult, before *api.StorageStatus, now time.Time) *nodeScrub {
	s := &nodeScrub{nodeResult: r, Result: scrubRequested, last: before, active: now}
	switch {
	case r.err != nil:
		s.end(scrubMissing)
	case before.Forked != "":
		s.end(scrubForked)
	default:
		s.asked = before.At
	}
	return s
}

func (s *nodeScrub) pending() bool { return s.Result == scrubRequested }

func (s *nodeScrub) end(result string) {
	s.Result = result
	s.share = 1
}

// observe takes the nodes' current reports. It returns news for the user, or "".
func (s *nodeScrub) observe(members, known []client.Member, now time.Time) (news string) {
	if !s.pending() {
		return ""
	}
	is := func(id string) func(client.Member) bool {
		return func(m client.Member) bool { return m.NodeID == id }
	}
	i := slices.IndexFunc(members, is(cmp.Or(s.NewNode, s.Node)))
	if i < 0 {
		i = slices.IndexFunc(members, func(m client.Member) bool { return m.Name == s.Name && !slices.ContainsFunc(known, is(m.NodeID)) })
		if i >= 0 {
			s.NewNode = members[i].NodeID
			news = "is joining again as " + members[i].NodeID
		}
	}
	if i >= 0 {
		if restarted := s.update(members[i].Storage, now); restarted {
			news = cmp.Or(news, "has restarted")
		}
	}
	if s.pending() && now.Sub(s.active) > scrubPatience {
		s.end(scrubMissing)
		s.Problem = "it answers, but is not checking its files; see its log"
		if i < 0 {
			s.Problem = "it stopped answering, perhaps because it could not repair itself; see its log"
		}
	}
	return news
}

// update takes a report of the node, and returns whether it has restarted since the previous one.
func (s *nodeScrub) update(report *api.StorageStatus, now time.Time) (restarted bool) {
	counted := s.last.Repairs
	restarted = !report.Started.Equal(s.last.Started)
	if restarted {
		s.Restarted = true
		counted = 0
	}
	if report.Repairs > counted {
		s.Repairs += report.Repairs - counted
		s.LastRepair = report.LastRepair
	}
	if restarted || report.Scrubbing || report.Rejoining {
		s.active = now
	}
	s.last = report
	s.Unrepaired = report.Unrepaired
	s.share = float64(report.ScrubDone) / float64(max(report.ScrubTotal, 1))
	done := !report.Rejoining && report.ScrubbedSince(s.asked)
	if done && report.Usage != nil && report.Usage.Archive != nil {
		archive := report.Usage.Archive
		s.Archived = report.ScrubArchived
		s.Skipped = report.ScrubSkipped
		if p := archive.Disagreement(); p != nil {
			s.Archive = p.Text
		}
	}
	switch {
	case report.Forked != "":
		s.end(scrubForked)
	case !done:
	case s.Unrepaired > 0 || s.Archive != "":
		s.end(scrubDamaged)
	case s.Repairs > 0 || s.NewNode != "":
		s.end(scrubRepaired)
	default:
		s.end(scrubIntact)
	}
	return restarted
}

// String returns the outcome for people.
func (s *nodeScrub) String() string {
	var details []string
	add := func(applies bool, text string) {
		if applies {
			details = append(details, text)
		}
	}
	add(s.Problem != "", s.Problem)
	add(s.Unrepaired > 0, plural.Of(s.Unrepaired, "entry")+" not repaired")
	add(s.Archive != "", "in the archive: "+s.Archive)
	add(s.Archived > 0, "read "+plural.Of(s.Archived, "entry")+" in the archive")
	add(s.Repairs == 1, s.LastRepair)
	add(s.Repairs > 1, fmt.Sprintf("%d repairs, the last: %s", s.Repairs, s.LastRepair))
	add(s.NewNode != "", "joined again as "+s.NewNode)
	add(s.NewNode == "" && s.Restarted, "restarted")
	if len(details) == 0 {
		return s.Result
	}
	return s.Result + ": " + strings.Join(details, "; ")
}

// showScrubs prints the outcomes, and returns the error that sets the exit status.
func showScrubs(pr *cli.Printer, scrubs []*nodeScrub) error {
	rows := [][]string{{"NODE", "NAME", "RESULT"}}
	seen := make(map[string]bool)
	for _, s := range scrubs {
		rows = append(rows, []string{s.Node, cli.OrDash(s.Name), s.String()})
		seen[s.Result] = true
	}
	var status error
	last := "No damage was found."
	switch {
	case seen[scrubDamaged] || seen[scrubForked]:
		last = "Damage remains. `exonode status` says what to do."
		status = cli.ErrSilent
	case seen[scrubMissing]:
		last = "Some nodes were not checked."
		status = cli.WithStatus(cli.ExitPending, cli.ErrSilent)
	case seen[scrubRequested]:
		last = "`exonode status --details` shows the progress."
	case seen[scrubRepaired]:
		last = "No damage remains. `exonode list --workspace system --kind cluster.repair` lists the repairs."
	}
	if slices.ContainsFunc(scrubs, func(s *nodeScrub) bool { return s.Skipped > 0 }) &&
		!slices.ContainsFunc(scrubs, func(s *nodeScrub) bool { return s.Archived > 0 && s.Skipped == 0 }) {
		last += "\nEntries in the archive were skipped. Only the leader reads them, and only if the archive answers."
	}
	return cmp.Or(pr.Show(map[string]any{"nodes": scrubs}, func(p *cli.Page) { p.Table(rows); p.Printf("\n%s\n", last) }), status)
}

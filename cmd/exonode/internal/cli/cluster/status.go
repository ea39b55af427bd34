package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/server/describe"
)

// clusterView is the output of status: the cluster's health, one node's state, and the members as
// seen by the leader or a node that is in touch with it.
type clusterView struct {
	Health   health.Report `json:"health"`
	Node     string        `json:"node"`
	Address  string        `json:"address"`
	Version  string        `json:"version"`
	Rules    uint64        `json:"rules,omitempty"`
	Ready    bool          `json:"ready"`
	NotReady string        `json:"not_ready,omitempty"`
	Phase    string        `json:"phase"`
	State    string        `json:"state"`
	Leader   string        `json:"leader"`
	Term     uint64        `json:"term"`
	Commit   uint64        `json:"commit_index"`
	Queue    uint64        `json:"queue_length"`
	Started  string        `json:"started"`
	CatchUp  *catchUpView  `json:"catch_up,omitempty"`
	Head     cli.HeadView  `json:"head"`
	Members  []memberView  `json:"members"`
	Final    finalView     `json:"checkpoint"`
	// ClockAhead is how far the node's clock is ahead of a quorum's, nil if that is unknown.
	ClockAhead *float64 `json:"clock_ahead_seconds,omitempty"`
	Warning    string   `json:"warning,omitempty"`
	// Docket counts what waits for people. It is nil if the node doesn't report it.
	Docket       *docketView       `json:"waiting,omitempty"`
	Destinations []destinationView `json:"destinations,omitempty"`
	Backups      []reportedBackup  `json:"backups,omitempty"`
	Busiest      []busyWorkspace   `json:"busiest_workspaces,omitempty"`
	Recoveries   []openRecovery    `json:"recoveries,omitempty"`
	RunningOut   []runningOutView  `json:"running_out,omitempty"`
	Undelivered  []undeliveredView `json:"undelivered,omitempty"`
	// Clusters is set if the addresses reach several clusters, and has each one's own view. Health then says that, and
	// the other fields are those of the first cluster.
	Clusters []*clusterView `json:"clusters,omitempty"`
	// Addresses are the addresses at which the cluster's nodes have answered. Only the views in Clusters have them.
	Addresses []string `json:"addresses,omitempty"`

	asked string // the shown node's address, with its scheme
	// nodes has the state of each member.
	nodes []health.Node
	// brief leaves hashes, terms and each member's storage out of the text.
	brief bool
}

// finalView is the state of checkpoints.
type finalView struct {
	Size     uint64            `json:"final_size"`
	At       string            `json:"final_at,omitempty"`
	Cosigned uint32            `json:"cosigned"`
	Problem  string            `json:"problem,omitempty"`
	Refusals map[string]string `json:"refusals,omitempty"`
	// Witnessed is the size of the newest checkpoint that outside witnesses cosigned.
	Witnessed uint64            `json:"witnessed_size,omitempty"`
	Witnesses map[string]string `json:"witnesses,omitempty"`
}

func newFinalView(c client.CheckpointStatus) finalView {
	v := finalView{Size: c.Size, Cosigned: c.Cosigned, Problem: c.Problem, Refusals: c.Refusals, Witnessed: c.Witnessed, Witnesses: c.Witnesses}
	if !c.At.IsZero() {
		v.At = c.At.UTC().Format(time.RFC3339)
	}
	return v
}

// print prints the checkpoint's lines; names are those of the nodes.
func (v *finalView) print(p *cli.Page, name func(id string) string) {
	text := "none yet"
	if v.Size > 0 {
		text = fmt.Sprintf("%s at %s, cosigned by %s", plural.Of(v.Size, "entry"), v.At, plural.Of(v.Cosigned, "voter"))
	}
	p.Printf("final    %s\n", text)
	if v.Witnessed > 0 {
		p.Printf("         %s cosigned by outside witnesses\n", plural.Of(v.Witnessed, "entry"))
	}
	for _, outside := range slices.Sorted(maps.Keys(v.Witnesses)) {
		p.Printf("         witness %s has not cosigned it: %s\n", outside, v.Witnesses[outside])
	}
	if v.Problem != "" {
		p.Printf("         nothing newer: %s\n", v.Problem)
	}
	for _, id := range slices.Sorted(maps.Keys(v.Refusals)) {
		p.Printf("         %s has not cosigned it: %s\n", name(id), v.Refusals[id])
	}
}

// docketView counts what waits for people, as far as the caller may know.
type docketView struct {
	Requests        int `json:"requests"`
	DanglingPermits int `json:"dangling_permits"`
	Reviews         int `json:"reviews"`
	OverdueReviews  int `json:"overdue_reviews"`
	// Partial is set if the caller may not see everything.
	Partial bool `json:"partial,omitempty"`
	// Nodes are the requests to admit or remove a node.
	Nodes []nodeRequestView `json:"nodes,omitempty"`
}

type nodeRequestView struct {
	Request uint64 `json:"request"`
	Title   string `json:"title"`
}

// nodeRequest describes a request about a node. Only its entry has the name of a node that isn't a member yet.
func nodeRequest(ctx context.Context, r client.Reader, q *client.Request) nodeRequestView {
	subject := q.Subject
	if e, err := r.Get(ctx, q.Sequence); err == nil {
		if v, err := cli.EntryView(&e); err == nil && v.Beside != nil {
			subject = describe.Subject(q.Workspace, q.Kind, q.Subject, v.Beside.JSON)
		}
	}
	return nodeRequestView{q.Sequence, describe.Title(q.Workspace, q.Kind, subject)}
}

// docket returns what waits for people, according to any node that responds. It returns nil if that
// node doesn't report it.
func docket(ctx context.Context, r client.Reader) *docketView {
	ctx, cancel := context.WithTimeout(ctx, cli.AskTimeout)
	defer cancel()
	partial := false
	r = r.OnPartial(func() { partial = true })
	requests, err := r.Requests(ctx)
	if err != nil {
		return nil
	}
	permits, err := r.Permits(ctx)
	if err != nil {
		return nil
	}
	reviews, err := r.Reviews(ctx)
	if err != nil {
		return nil
	}
	v := &docketView{Requests: len(requests), Reviews: len(reviews), Partial: partial}
	for i := range requests {
		if q := &requests[i]; describe.AboutNode(q.Workspace, q.Kind) {
			v.Nodes = append(v.Nodes, nodeRequest(ctx, r, q))
		}
	}
	for _, p := range permits {
		if p.Dangling {
			v.DanglingPermits++
		}
	}
	for _, r := range reviews {
		if r.Overdue {
			v.OverdueReviews++
		}
	}
	return v
}

type catchUpView struct {
	Have uint64 `json:"have"`
	Want uint64 `json:"want"`
}

// memberView is the output for a member.
type memberView struct {
	ID       string `json:"id"`
	ServerID string `json:"server_id,omitempty"`
	Name     string `json:"name"`
	Leader   bool   `json:"leader"`
	Suffrage string `json:"suffrage"`
	// Standby is set for a standby. Lacks is nil unless its lag is known.
	Standby bool            `json:"standby,omitempty"`
	Lacks   *api.StandbyLag `json:"lacks,omitempty"`
	// Removing is set if the member's removal is committed but not carried out. It still takes part.
	Removing bool   `json:"removing,omitempty"`
	Gossip   string `json:"gossip"`
	PeerAddr string `json:"peer_address"`
	APIAddr  string `json:"api_address"`
	Version  string `json:"version"`
	// Answers is set if the member responded. The fields below come from its response.
	Answers bool    `json:"answers"`
	State   string  `json:"state,omitempty"`
	Applied *uint64 `json:"applied_index,omitempty"`
	Size    *uint64 `json:"entries,omitempty"`
	Lag     *uint64 `json:"lag,omitempty"`
	Build   string  `json:"build,omitempty"`
	// Rules is the newest rules version that the member supports.
	Rules      uint64 `json:"rules,omitempty"`
	HoldsRules bool   `json:"holds_rules,omitempty"`
	// Storage is the state of the member's files and disk.
	Storage *api.StorageStatus `json:"storage,omitempty"`
}

func newMemberView(m client.Member) memberView {
	v := memberView{
		ID: m.NodeID, ServerID: m.ServerID, Name: m.Name, Leader: m.Leader, Suffrage: m.Suffrage, Removing: m.Removing, Gossip: m.Gossip,
		PeerAddr: m.PeerAddr, APIAddr: m.APIAddr, Version: m.Version, Answers: m.State != "", State: m.State,
		Build: m.Build, Rules: m.Rules, HoldsRules: m.HoldsRules, Storage: m.Storage, Standby: m.Standby, Lacks: m.Lacks,
	}
	if v.Answers {
		v.Applied = &m.Applied
		v.Size = &m.Entries
	}
	return v
}

func statusCommand(a *cli.App) *cobra.Command {
	var details bool
	var ignored []string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health, leader and members",
		Long: `Show whether the cluster is healthy, and how many nodes may fail before it stops. For each
problem, the command says how to solve it, and gives a code that docs/repair/TROUBLESHOOTING.md
explains. It asks the nodes at --addr, and all members that those nodes know. If they
belong to several clusters, it shows each cluster separately.

The output fits a screen. It has one item per cause, beginning with what to do first. Pass
--details for every problem and remedy, and for hashes, Raft's term and each member's
storage. JSON always has everything.

The figures come from the first node at --addr that responds, and agrees with the others
on who leads. In the output:
- APPLIED is a member's position in Raft's log, and LAG is how many entries it lacks.
- Dashes mark a member that no node can reach.
- "removing" marks a node that is being removed, but still votes.
- "space" is about the member with the least free space.
- "storage" shows each member's free space, and its last scrub (see "exonode cluster
  scrub").
- "index" appears while members fill in their search indexes, as after an upgrade.

If all your roles have a scope, you see only whether the cluster is available, and its
members' addresses.

Exit status:
- 0: The cluster is healthy. For roles with a scope: it is available.
- 1: The cluster is down, a node's chain has forked, or no node responds. Or the addresses
  also reach a restored or cloned cluster.
- 2: The addresses reach unrelated clusters.
- 4: The cluster works, but needs attention. For example, it has only two voters, a
  damaged entry or an almost full disk, or its administrators' tokens end within a week.
  With --ignore, the status is 0 if all warnings have the given codes.`,
		Example: `  exonode status
  until exonode head >/dev/null 2>&1; do sleep 1; done   # wait until the cluster works`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkCodes(ignored); err != nil {
				return err
			}
			v, misuse := clusterStatus(a, cmd)
			if v == nil {
				return misuse
			}
			v.chooseForm(details)
			if err := cmp.Or(a.Show(v, v.print), misuse); err != nil {
				return err
			}
			return verdictOf(&v.Health, ignored)
		},
	}
	cmd.Flags().BoolVar(&details, "details", false, "show every problem with its remedy, and all details")
	cmd.Flags().StringSliceVar(&ignored, "ignore", nil, "problem `codes` whose warnings don't change the exit status, such as running_out")
	return cmd
}

// checkCodes returns an error unless each text is a problem code.
func checkCodes(texts []string) error {
	for _, text := range texts {
		if !slices.Contains(health.Codes(), health.Code(text)) {
			return cli.Usagef("--ignore: %q is not a problem code: see docs/repair/TROUBLESHOOTING.md", text)
		}
	}
	return nil
}

// verdictOf returns the error that gives a report's exit status, or nil. It overlooks the warnings with some codes.
func verdictOf(report *health.Report, ignored []string) error {
	counts := func(p health.Problem) bool {
		return p.Severity == health.Warning && !slices.Contains(ignored, string(p.Code))
	}
	switch {
	case report.State == health.Down:
		return cli.ErrSilent
	case slices.ContainsFunc(report.Problems, counts):
		return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
	}
	return nil
}

// clusterStatus returns the view to show, or nil. If the addresses reach unrelated clusters, it also returns an error.
func clusterStatus(a *cli.App, cmd *cobra.Command) (*clusterView, error) {
	ctx, cancel := a.WithTimeout(cmd)
	defer cancel()
	all, misuse := surveyProcesses(ctx, a)
	if misuse != nil && cli.CodeOf(misuse) != string(cli.CodeOtherCluster) {
		return nil, misuse
	}
	clusters := splitClusters(all)
	var views []*clusterView
	for _, answers := range clusters {
		v := newClusterView(answers)
		if c, err := a.ConnectTo(ctx, []string{v.asked}, client.Config{}); err == nil {
			v.Docket = docket(ctx, c.At(client.Stale))
			if err := c.Close(); err != nil {
				return nil, err
			}
		}
		views = append(views, v)
	}
	return combineViews(views, clusters), misuse
}

// newClusterView combines the responses of a cluster's nodes, of which at least one responded.
func newClusterView(all []answer) *clusterView {
	said := healthAnswers(all)
	own := make(map[string]*client.Status)
	for i := range all {
		if all[i].err == nil {
			own[all[i].NodeID] = &all[i].Status
		}
	}
	report := health.Judge(said)
	best := own[report.View]
	shown := all[0]
	for _, a := range all {
		if a.err == nil && a.named && a.Leader == best.Leader {
			shown = a
			break
		}
	}
	s := shown.Status
	v := &clusterView{
		Health: report, nodes: health.Nodes(said), asked: shown.url,
		Node: s.NodeID, Address: s.Address, Version: s.Version, Ready: s.Ready, NotReady: s.NotReady, Phase: s.Phase,
		State: s.State, Leader: best.Leader, Term: s.Term, Commit: s.CommitIndex, Queue: s.QueueLength,
		Started: s.Started.UTC().Format(time.RFC3339), Head: cli.NewHeadView(s.Head), Members: []memberView{},
		Final: newFinalView(best.Checkpoint), Warning: s.Warning, Rules: best.Rules,
	}
	v.Destinations = newDestinationViews(cmp.Or(own[best.Leader], best).Destinations, own)
	v.Backups = reportedBackups(shown.Answer.Status)
	v.Busiest = busiestWorkspaces(shown.Answer.Status)
	v.Recoveries = openRecoveries(shown.Answer.Status)
	upkeep := health.Upkeep(said)
	v.RunningOut = runningOutViews(upkeep)
	v.Undelivered = undeliveredViews(upkeep)
	if s.CatchUp != nil {
		v.CatchUp = &catchUpView{s.CatchUp.Have, s.CatchUp.Want}
	}
	if s.ClockAhead != nil {
		v.ClockAhead = new(s.ClockAhead.Seconds())
	}
	most := s.Head.Size
	for _, member := range best.Members {
		m := newMemberView(member)
		if o := own[m.ID]; o != nil && !m.Answers {
			m.Answers = true
			m.State = o.State
			m.Applied = &o.AppliedIndex
			m.Size = &o.Head.Size
		}
		if o := own[m.ID]; o != nil && m.Storage == nil {
			m.Storage = o.Storage
		} else if o != nil && o.Storage != nil {
			m.Storage.Unindexed = o.Storage.Unindexed // members tell each other only from rules version 6 on
		}
		if m.Size != nil {
			most = max(most, *m.Size)
		}
		v.Members = append(v.Members, m)
	}
	if report.Limited {
		v.Started = ""
	}
	for i := range v.Members {
		if size := v.Members[i].Size; size != nil {
			v.Members[i].Lag = new(most - *size)
		}
	}
	return v
}

// name is a member's name, or its id.
func (v *clusterView) name(id string) string {
	for _, m := range v.Members {
		if m.ID == id && m.Name != "" {
			return m.Name
		}
	}
	return id
}

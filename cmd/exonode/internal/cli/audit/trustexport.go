package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// votersPatience limits the wait for new voters. A node votes about ten seconds after it has joined.
	votersPatience = 20 * time.Second
	votersEvery    = 500 * time.Millisecond
)

func trustExportCommand(a *cli.App) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Export the public keys needed to verify this cluster",
		Long: `Export the cluster's trust file, which you need to verify its receipts and exports. The
file contains the log's public key and the voters' public keys. It also says how many
voters must cosign a checkpoint. Its format is C2SP tlog-policy.

All later verification relies on this file. So get it once, from a node that you trust,
and over a connection that you trust.

The file has only the current voters. If a new member is about to vote, the command waits
for up to 20 seconds. It warns if the file lacks a node, or requires fewer signatures than
the cluster did before a restore or a recovery.`,
		Example: "  exonode trust export > trust.txt",
		Args:    cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			findCurrentNode(ctx, a, c, "keys")
			// A script may capture both streams as the file, so it gets only warnings.
			note := func(string, ...any) {}
			if a.Output != "json" && (file != "" || cli.IsTerminal(a.Stderr)) {
				note = a.Note
			}
			t, err := settledTrust(ctx, c.Reader, note)
			if err != nil {
				return err
			}
			if file == "" {
				err = a.Say(map[string]string{"policy": t.policy.String()}, "%s", t.policy.String())
			} else {
				err = writePolicy(ctx, file, t.policy)
			}
			if err != nil {
				return err
			}
			if file != "" {
				note("wrote %s: the cluster's public keys, for --trust", file)
			}
			note("the trust file requires %s", t.requirement())
			for _, warning := range t.warnings(formerQuorum(ctx, c.Reader, t.status.GetHead().GetEpoch())) {
				a.Note("warning: %s", warning)
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&file, "out", "", "output `file` (default: standard output)")
	return cmd
}

// trust is a trust file, with the cluster's status at about the same time.
type trust struct {
	policy *checkpoint.Policy
	// status is nil if no node gave it.
	status *exonodev1.StatusResponse
}

// readTrust asks for the status first, so that the trust file has all keys that were in the chain by then.
func readTrust(ctx context.Context, r client.Reader) (t trust, err error) {
	deadline, _ := ctx.Deadline()
	asking, cancel := context.WithTimeout(ctx, min(cli.AskTimeout, time.Until(deadline)/2))
	defer cancel()
	_, t.status, _ = r.ClusterAnswer(asking) // warnings reports a missing status
	t.policy, err = r.TrustPolicy(ctx)
	return t, err
}

// settledTrust returns the trust file once no member is about to vote, or else the latest one. ctx must have a deadline.
func settledTrust(ctx context.Context, r client.Reader, note func(format string, args ...any)) (trust, error) {
	t, err := readTrust(ctx, r)
	if err != nil || !t.changesSoon() {
		return t, err
	}
	note("waiting for the keys of new voters: %s", strings.Join(t.lacks(), ", "))
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, min(votersPatience, time.Until(deadline)*3/4))
	defer cancel()
	for t.changesSoon() && wait.For(ctx, votersEvery) {
		if newer, err := readTrust(ctx, r); err == nil && newer.status != nil {
			t = newer
		}
	}
	return t, nil
}

// voters returns the group of the voters, whose members are their node IDs.
func (t trust) voters() checkpoint.PolicyGroup {
	for _, g := range t.policy.Groups {
		if g.Name == t.policy.Quorum {
			return g
		}
	}
	return checkpoint.PolicyGroup{}
}

func (t trust) requirement() string {
	g := t.voters()
	if len(g.Members) == 1 {
		return "the signature of a single voter"
	}
	return fmt.Sprintf("the signatures of %d of %s", g.Threshold, plural.Of(len(g.Members), "voter"))
}

// awaited returns the members whose keys the file lacks.
func (t trust) awaited() (members []*exonodev1.Member) {
	for _, m := range t.status.GetMembers() {
		isMember := m.GetSuffrage() == exonodev1.Suffrage_SUFFRAGE_VOTER || m.GetSuffrage() == exonodev1.Suffrage_SUFFRAGE_NONVOTER
		if isMember && !m.GetStandby() && !m.GetRemoving() && !slices.Contains(t.voters().Members, m.GetNodeId()) {
			members = append(members, m)
		}
	}
	return members
}

// changesSoon reports whether waiting may add a voter to the file.
func (t trust) changesSoon() bool {
	mayRun := func(m *exonodev1.Member) bool { return m.GetGossip() != "dead" && m.GetGossip() != "left" }
	return t.status.GetLeader() != "" && slices.ContainsFunc(t.awaited(), mayRun)
}

// lacks returns the names of the members and joining nodes whose keys the file lacks.
func (t trust) lacks() (names []string) {
	for _, m := range t.awaited() {
		names = append(names, cmp.Or(m.GetName(), m.GetNodeId()))
	}
	for _, j := range t.status.GetJoiners() {
		if !slices.Contains(t.voters().Members, j.GetNodeId()) {
			names = append(names, cmp.Or(j.GetName(), j.GetNodeId()))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// warnings says why the file may require too few signatures. former is the result of formerQuorum.
func (t trust) warnings(former int) (out []string) {
	const again = "export it again once `exonode status` lists all nodes as voters"
	if t.status == nil {
		return []string{"no node said who the members are, so the trust file may lack some; " + again}
	}
	if names := t.lacks(); len(names) > 0 {
		out = append(out, fmt.Sprintf("the trust file requires %s, and lacks the keys of %s; %s", t.requirement(), strings.Join(names, ", "), again))
	}
	if required := t.voters().Threshold; required < former {
		out = append(out, fmt.Sprintf("the trust file requires only %s, but the cluster needed %d before it was restored or recovered; "+
			"start the other nodes, and %s", plural.Of(required, "signature"), former, again))
	}
	return out
}

// formerQuorum returns how many signatures a checkpoint needed at the end of the previous epoch. It returns 0 in the first
// epoch, and if the cluster has needed as many again: any later change was then deliberate. It also returns 0 if the
// caller can't read the cluster's configurations.
func formerQuorum(ctx context.Context, r client.Reader, epoch uint64) int {
	ctx, cancel := context.WithTimeout(ctx, cli.AskTimeout)
	defer cancel()
	configs := client.ListQuery{Filter: chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindClusterConfig}, Reverse: true, PageSize: 16}
	regained := 0
	for e, err := range r.At(client.Stale).List(ctx, configs) {
		var config catalog.ClusterConfig
		if err != nil || e.Envelope == nil || json.Unmarshal(e.Envelope.Payload, &config) != nil {
			break
		}
		quorum := len(config.Voters)/2 + 1
		switch {
		case e.Header.Epoch >= epoch:
			regained = max(regained, quorum)
		case quorum > regained:
			return quorum
		default:
			return 0
		}
	}
	return 0
}

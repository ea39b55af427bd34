package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// obstacle says what keeps a change to a node from happening, and what to do. It returns "" if the status shows nothing.
type obstacle func(s *client.Status, nodeID string) string

// lookFor limits the search for an obstacle. The change has often used up --timeout by then.
const lookFor = 3 * time.Second

// changeMember runs a change with a --timeout of its own, since people may take long to confirm it. If the change
// stalls, the error's hint names the obstacle.
func changeMember(cmd *cobra.Command, a *cli.App, c *client.Client, nodeID string, find obstacle, change func(context.Context) error) error {
	ctx, cancel := a.WithTimeout(cmd)
	defer cancel()
	err := change(ctx)
	if !mayHaveStalled(err) {
		return err
	}
	ctx, cancel = context.WithTimeout(cmd.Context(), lookFor)
	defer cancel()
	s, noStatus := c.ClusterStatus(ctx)
	if noStatus != nil || s.Limited {
		return err
	}
	if hint := find(&s, nodeID); hint != "" {
		return withHint(err, hint)
	}
	return err
}

func mayHaveStalled(err error) bool {
	codes := []api.Code{api.Precondition, api.NoLeader, api.NotReady, api.DeadlineExceeded, api.UnknownOutcome}
	return slices.Contains(codes, api.CodeOf(err)) || errors.Is(err, context.DeadlineExceeded)
}

// withHint replaces the hint of an error, and keeps its code.
func withHint(err error, hint string) error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		advised := *e
		advised.Hint = hint
		return &advised
	}
	return &cli.Failure{Hint: hint, Err: err}
}

// removalObstacle says how far a removal has come, and what it waits for.
func removalObstacle(s *client.Status, nodeID string) string {
	node, isMember := memberOf(s, nodeID)
	if s.Leader == "" {
		return noLeader(s)
	}
	if !isMember {
		return "the node has been removed meanwhile, so don't repeat the command"
	}
	trouble := votersInTrouble(s, nodeID)
	switch {
	case trouble == "":
		return ""
	case node.Removing:
		return trouble + "; the recorded removal takes effect by itself once enough of the remaining voters are up to date"
	}
	return trouble + "; retry once the remaining voters are up to date"
}

// transferObstacle says why a node can't take over as the leader. Without a node ID, any voter could.
func transferObstacle(s *client.Status, nodeID string) string {
	if s.Leader == "" {
		return noLeader(s)
	}
	const advice = "; only a voter with all entries can lead, so retry once `exonode cluster members` shows no lag"
	node, isMember := memberOf(s, nodeID)
	trouble := ""
	switch {
	case nodeID == "":
		trouble = votersInTrouble(s, s.Leader)
	case !isMember || node.Standby: // the error says so
	case node.Suffrage != "voter":
		trouble = nameOrID(node) + " has only just joined, and doesn't vote yet"
	default:
		trouble = troubleOf(s, node)
	}
	if trouble == "" {
		return ""
	}
	return trouble + advice
}

func noLeader(s *client.Status) string {
	trouble := votersInTrouble(s, "")
	if trouble == "" {
		return ""
	}
	return "this needs a leader, but " + trouble + "; start enough voters for a majority, or if they are lost for good, see `exonode cluster recover --help`"
}

// votersInTrouble lists the voters that don't answer or lag behind, except for one node.
func votersInTrouble(s *client.Status, except string) string {
	var all []string
	for _, m := range s.Members {
		trouble := troubleOf(s, m)
		if m.Suffrage == "voter" && m.NodeID != except && trouble != "" {
			all = append(all, trouble)
		}
	}
	return strings.Join(all, ", and ")
}

// usualLag is how many entries a healthy member may lack under load.
const usualLag = 250

// troubleOf says that a member doesn't answer or lags behind. Otherwise, it returns "".
func troubleOf(s *client.Status, m client.Member) string {
	most := mostEntries(s)
	switch {
	case m.State == "":
		return nameOrID(m) + " doesn't answer"
	case m.Entries+usualLag < most:
		return fmt.Sprintf("%s is still catching up, with %d of %d entries", nameOrID(m), m.Entries, most)
	}
	return ""
}

// mostEntries returns the size of the longest chain. The node that has answered may be the one that lags.
func mostEntries(s *client.Status) uint64 {
	most := s.Head.Size
	for _, m := range s.Members {
		most = max(most, m.Entries)
	}
	return most
}

func memberOf(s *client.Status, nodeID string) (client.Member, bool) {
	for _, m := range s.Members {
		if m.NodeID == nodeID && m.Suffrage != "none" {
			return m, true
		}
	}
	return client.Member{}, false
}

func nameOrID(m client.Member) string { return cli.Visible(cmp.Or(m.Name, m.NodeID)) }

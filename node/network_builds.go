package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

const (
	// A node that isn't a member is reported for strangerShown after its last attempt, up to maxMismatches nodes.
	strangerShown = 5 * time.Minute
	maxMismatches = 16
)

// mismatches remembers the peers whose build can't work with this node's. A build that is too old stops at
// its first contact, and would then look like a failed machine.
type mismatches struct {
	mu    sync.Mutex // guards peers
	peers map[string]mismatch
}

type mismatch struct {
	why string
	at  time.Time
}

// note records the outcome of a contact with a peer. Errors that are not about its build change nothing.
func (m *mismatches) note(nodeID string, member bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		delete(m.peers, nodeID)
	}
	// If this node's build is the outdated one, the node stops and says so.
	build, ok := errors.AsType[*transport.PeerBuildError](err)
	if !ok || nodeID == "" {
		return
	}
	if !member && len(m.peers) >= maxMismatches {
		return
	}
	if m.peers == nil {
		m.peers = make(map[string]mismatch)
	}
	m.peers[nodeID] = mismatch{"it " + build.Describe("its peer"), time.Now()}
}

// current forgets the nodes that aren't members and have given up, and returns the others.
func (m *mismatches) current(member func(nodeID string) bool) map[string]mismatch {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.peers, func(id string, p mismatch) bool { return time.Since(p.at) > strangerShown && !member(id) })
	return maps.Clone(m.peers)
}

func (n *network) isMember(nodeID string) bool {
	_, ok := n.members.Server(nodeID)
	return ok
}

// checkedStats is like stats, and notes whether the member's build is compatible.
func (n *network) checkedStats(ctx context.Context, nodeID string) (serverStats, error) {
	s, err := n.stats(ctx, nodeID, struct{}{})
	n.mismatches.note(nodeID, n.isMember(nodeID), err)
	return s, err
}

// addMismatches sets a status's incompatible peers, and its whole warning, which starts with them.
func (n *network) addMismatches(s *nodeapi.Status) {
	var sentences []string
	s.IncompatibleBuilds = make(map[string]string)
	peers := n.mismatches.current(n.isMember)
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		if !n.members.Removed(id) {
			s.IncompatibleBuilds[id] = peers[id].why
			sentences = append(sentences, wording.Incompatible(id, peers[id].why))
		}
	}
	sentences = append(sentences, s.OtherWarning)
	s.Warning = strings.TrimSpace(strings.Join(sentences, " "))
}

// runMismatches asks incompatible members again. Otherwise a member that was upgraded and fails later would
// still be reported for its build.
func (n *network) runMismatches(ctx context.Context) error {
	for wait.For(ctx, regossip) {
		for id := range n.mismatches.current(n.isMember) {
			if n.isMember(id) {
				ctx, cancel := context.WithTimeout(ctx, askFor)
				_, _ = n.checkedStats(ctx, id) // it notes the outcome
				cancel()
			}
		}
	}
	return nil
}

// outdated implements transport.Config.Outdated. The node can't apply the log, so it stops. It doesn't if its own
// cluster still accepts it: the peer may belong to a clone that rehearses an upgrade.
func (n *network) outdated(inForce uint64) {
	if !n.host.Current().Leads() && !n.copies.AnyMemberAnswers(context.Background()) {
		n.cfg.Fatal(gates.Supported(inForce))
	}
}

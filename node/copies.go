package node

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/runs"
	"github.com/exonode/exonode/node/acts"
)

const (
	// copyShown is how long the status reports a copy that has stopped, and twinShown a twin that no longer answers.
	copyShown = 10 * time.Minute
	twinShown = 3 * twinsEvery
)

// copies has the processes that this node has recently found to share an identity. The zero value is usable, and safe
// for concurrent use.
type copies struct {
	mu    sync.Mutex // guards until
	until map[api.Copy]time.Time
}

// add reports whether a copy is news.
func (c *copies) add(found api.Copy) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.until == nil {
		c.until = make(map[api.Copy]time.Time)
	}
	news := time.Now().After(c.until[found])
	if c.until[found] = time.Now().Add(twinShown); found.Stopped {
		c.until[found] = time.Now().Add(copyShown)
	}
	return news
}

// currentCopies returns the copies for the status. A copy is over once its host has joined as a new node.
func (n *network) currentCopies() []api.Copy {
	n.copies.mu.Lock()
	defer n.copies.mu.Unlock()
	maps.DeleteFunc(n.copies.until, func(c api.Copy, until time.Time) bool {
		return time.Now().After(until) || slices.ContainsFunc(n.members.others(), func(id string) bool {
			addr, _ := n.members.resolve(id)
			return id != c.NodeID && addr == c.Address
		})
	})
	return slices.SortedFunc(maps.Keys(n.copies.until), func(a, b api.Copy) int { return strings.Compare(a.Address, b.Address) })
}

// foundCopy implements runs.Config.Found.
func (n *network) foundCopy(c runs.Copy) {
	n.reportCopy(api.Copy{NodeID: c.NodeID, SeatAddress: c.Seat, Address: c.Addr, Stopped: true})
}

// reportCopy shows a copy in the log and the status. The chain records it, once the cluster has formed.
func (n *network) reportCopy(c api.Copy) {
	if !n.copies.add(c) {
		return
	}
	n.log.Error("two hosts use the same identity, so one runs on a copy of a data directory", "member", n.nameOf(c.NodeID),
		"address", c.SeatAddress, "other_address", c.Address, "hint", "start the second host with an empty data directory")
	if n.store.view().Rules() < gates.RunRules {
		return
	}
	record := catalog.ClusterCopy{NodeID: c.NodeID, SeatAddr: c.SeatAddress, CopyAddr: c.Address, Stopped: c.Stopped}
	if err := n.journal.record("copy/"+acts.CallID(), c.NodeID, record); err != nil {
		n.log.Error("failed to record a copy of a node", "error", err)
	}
}

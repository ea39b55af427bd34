package node

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/cluster/runs"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/node/acts"
)

// This file reports the processes that this node doesn't count: in the log, the status and the chain.

const (
	// copyShown is how long the status reports a copy that has stopped, and twinShown a twin that no longer answers.
	copyShown = 10 * time.Minute
	twinShown = 3 * twinsEvery
	// refusalShown is how long it reports a refused process that no longer answers.
	refusalShown = 3 * regossip
)

// reports has things that the status shows for a while. The zero value is usable, and safe for concurrent use.
type reports[T comparable] struct {
	mu    sync.Mutex // guards until
	until map[T]time.Time
}

// add shows a thing for a time from now, and reports whether it is news.
func (r *reports[T]) add(thing T, shown time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.until == nil {
		r.until = make(map[T]time.Time)
	}
	news := time.Now().After(r.until[thing])
	r.until[thing] = time.Now().Add(shown)
	return news
}

// current forgets the things that have expired or are over, and returns the others.
func (r *reports[T]) current(over func(T) bool) []T {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.until, func(thing T, until time.Time) bool { return time.Now().After(until) || over(thing) })
	return slices.Collect(maps.Keys(r.until))
}

// forget ends the report of a thing.
func (r *reports[T]) forget(thing T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.until, thing)
}

// report implements runs.Config.Report.
func (n *network) report(r runs.Report) {
	if r.Stops {
		n.reportCopy(api.Copy{NodeID: r.NodeID, SeatAddress: r.Seat, Address: r.Addr, Stopped: true})
		return
	}
	news := n.reportRefusal(api.Refusal{NodeID: r.NodeID, Address: r.Addr, Cloned: r.Cloned})
	if news && r.Seat != "" {
		n.recordCopy(api.Copy{NodeID: r.NodeID, SeatAddress: r.Seat, Address: r.Addr})
	}
}

// reportCopy shows a copy in the log and the status, and records it.
func (n *network) reportCopy(c api.Copy) {
	shown := twinShown
	if c.Stopped {
		shown = copyShown
		n.copies.forget(api.Copy{NodeID: c.NodeID, SeatAddress: c.SeatAddress, Address: c.Address})
	}
	if news := n.copies.add(c, shown); !news {
		return
	}
	n.log.Error("two hosts use the same identity, so one runs on a copy of a data directory", "member", n.nameOf(c.NodeID),
		"address", c.SeatAddress, "other_address", c.Address, "hint", "start the second host with an empty data directory")
	n.recordCopy(c)
}

// recordCopy adds a copy to the chain, once the cluster has formed.
func (n *network) recordCopy(c api.Copy) {
	if n.store.view().Rules() < gates.RunRules || n.board.State().Fenced() {
		return
	}
	record := catalog.ClusterCopy{NodeID: c.NodeID, SeatAddr: c.SeatAddress, CopyAddr: c.Address, Stopped: c.Stopped}
	if err := n.journal.record("copy/"+acts.CallID(), c.NodeID, record); err != nil {
		n.log.Error("failed to record a copy of a node", "error", err)
	}
}

// currentCopies returns the copies for the status. A copy is over once its host has joined as a new node.
func (n *network) currentCopies() []api.Copy {
	all := n.copies.current(func(c api.Copy) bool {
		return slices.ContainsFunc(n.members.others(), func(id string) bool {
			addr, _ := n.members.resolve(id)
			return id != c.NodeID && addr == c.Address
		})
	})
	slices.SortFunc(all, func(a, b api.Copy) int { return strings.Compare(a.Address, b.Address) })
	return all
}

// reportRefusal shows a refused process in the log and the status, and reports whether it is news. A barred node
// refuses all peers, so it reports none.
func (n *network) reportRefusal(r api.Refusal) bool {
	if n.board.State().Barred {
		return false
	}
	if news := n.refusals.add(r, refusalShown); !news {
		return false
	}
	if r.Cloned {
		n.log.Warn("refused a process from a copy of this cluster", "member", n.nameOf(r.NodeID), "address", r.Address,
			"hint", "stop the copy, or cut its network from this cluster's")
	} else {
		n.log.Warn("refused a process whose disk lacks what this cluster has seen of it",
			"member", n.nameOf(r.NodeID), "address", r.Address)
	}
	return true
}

// currentRefusals returns the refused processes for the status.
func (n *network) currentRefusals() []api.Refusal {
	all := n.refusals.current(func(api.Refusal) bool { return false })
	slices.SortFunc(all, func(a, b api.Refusal) int { return strings.Compare(a.Address, b.Address) })
	return all
}

// runRefusals reports each refused process for as long as it answers. It may not call again by itself.
func (n *network) runRefusals(ctx context.Context) error {
	for wait.For(ctx, lookAgain) {
		for _, r := range n.currentRefusals() {
			n.recheckRefusal(ctx, r)
		}
	}
	return nil
}

func (n *network) recheckRefusal(ctx context.Context, r api.Refusal) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	answer, err := challengeAt(ctx, n.trans, "", r.Address, challenge{})
	if err != nil {
		return // the report expires, unless the process calls again from behind a NAT
	}
	server, _ := n.members.Member(r.NodeID)
	isNewNode := !strings.HasPrefix(string(answer.Server), r.NodeID)
	isCounted := answer.Self.ID == n.runs.Mark(server).ID
	if isNewNode || isCounted {
		n.refusals.forget(r)
		return
	}
	n.refusals.add(r, refusalShown)
}

// describeSeats adds what this node knows about copies, bars and forks to its status.
func (n *network) describeSeats(s *api.StorageStatus) {
	if copies := n.currentCopies(); len(copies) > 0 {
		s.Copies = &copies
	}
	if refusals := n.currentRefusals(); len(refusals) > 0 {
		s.Refusals = &refusals
	}
	s.Bar = n.barStatus()
	s.Split = n.split.found.Load()
}

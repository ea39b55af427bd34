package copies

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
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/runs"
)

// This file reports the processes that this node doesn't count: in the log, the status and the chain.

const (
	// copyShown is how long the status reports a copy that has stopped, and twinShown a twin that no longer answers.
	copyShown = 10 * time.Minute
	twinShown = 3 * twinsEvery
	// refusalShown is how long it reports a refused process that no longer answers.
	refusalShown = 3 * addressesEvery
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

// Report shows a process that this node doesn't count.
func (d *Detector) Report(r runs.Report) {
	if r.Stops {
		d.reportCopy(api.Copy{NodeID: r.NodeID, SeatAddress: r.Seat, Address: r.Addr, Stopped: true})
		return
	}
	news := d.reportRefusal(api.Refusal{NodeID: r.NodeID, Address: r.Addr, Cloned: r.Cloned})
	if news && r.Seat != "" {
		d.recordCopy(api.Copy{NodeID: r.NodeID, SeatAddress: r.Seat, Address: r.Addr})
	}
}

// reportCopy shows a copy in the log and the status, and records it.
func (d *Detector) reportCopy(c api.Copy) {
	shown := twinShown
	if c.Stopped {
		shown = copyShown
		d.copies.forget(api.Copy{NodeID: c.NodeID, SeatAddress: c.SeatAddress, Address: c.Address})
	}
	if news := d.copies.add(c, shown); !news {
		return
	}
	d.cfg.Log.Error("two hosts use the same identity, so one runs on a copy of a data directory", "member", d.cfg.Node.NameOf(c.NodeID),
		"address", c.SeatAddress, "other_address", c.Address, "hint", "start the second host with an empty data directory")
	d.recordCopy(c)
}

// recordCopy adds a copy to the chain, once the cluster has formed.
func (d *Detector) recordCopy(c api.Copy) {
	if d.view().Rules() < gates.RunRules || d.cfg.Board.State().Fenced() {
		return
	}
	record := catalog.ClusterCopy{NodeID: c.NodeID, SeatAddr: c.SeatAddress, CopyAddr: c.Address, Stopped: c.Stopped}
	if err := d.cfg.Node.Record(record); err != nil {
		d.cfg.Log.Error("failed to record a copy of a node", "error", err)
	}
}

// currentCopies returns the copies for the status. A copy is over once its host has joined as a new node.
func (d *Detector) currentCopies() []api.Copy {
	all := d.copies.current(func(c api.Copy) bool {
		return slices.ContainsFunc(d.cfg.Members.Others(), func(id string) bool {
			addr, _ := d.cfg.Members.Resolve(id)
			return id != c.NodeID && addr == c.Address
		})
	})
	slices.SortFunc(all, func(a, b api.Copy) int { return strings.Compare(a.Address, b.Address) })
	return all
}

// reportRefusal shows a refused process in the log and the status, and reports whether it is news. A barred node
// refuses all peers, so it reports none.
func (d *Detector) reportRefusal(r api.Refusal) bool {
	if d.cfg.Board.State().Barred {
		return false
	}
	if news := d.refusals.add(r, refusalShown); !news {
		return false
	}
	if r.Cloned {
		d.cfg.Log.Warn("refused a process from a copy of this cluster", "member", d.cfg.Node.NameOf(r.NodeID), "address", r.Address,
			"hint", "stop the copy, or cut its network from this cluster's")
	} else {
		d.cfg.Log.Warn("refused a process whose disk lacks what this cluster has seen of it",
			"member", d.cfg.Node.NameOf(r.NodeID), "address", r.Address)
	}
	return true
}

// Refusals returns the refused processes for the status.
func (d *Detector) Refusals() []api.Refusal {
	all := d.refusals.current(func(api.Refusal) bool { return false })
	slices.SortFunc(all, func(a, b api.Refusal) int { return strings.Compare(a.Address, b.Address) })
	return all
}

// RunRefusals reports each refused process for as long as it answers. It may not call again by itself.
func (d *Detector) RunRefusals(ctx context.Context) error {
	for wait.For(ctx, lookAgain) {
		for _, r := range d.Refusals() {
			d.recheckRefusal(ctx, r)
		}
	}
	return nil
}

func (d *Detector) recheckRefusal(ctx context.Context, r api.Refusal) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	answer, err := challengeAt(ctx, d.trans, "", r.Address, challenge{})
	if err != nil {
		return // the report expires, unless the process calls again from behind a NAT
	}
	server, _ := d.cfg.Members.Member(r.NodeID)
	isNewNode := !strings.HasPrefix(string(answer.Server), r.NodeID)
	isCounted := answer.Self.ID == d.book.Mark(server).ID
	if isNewNode || isCounted {
		d.refusals.forget(r)
		return
	}
	d.refusals.add(r, refusalShown)
}

// Describe adds what this node knows about copies, bars and forks to its status.
func (d *Detector) Describe(s *api.StorageStatus) {
	if copies := d.currentCopies(); len(copies) > 0 {
		s.Copies = &copies
	}
	if refusals := d.Refusals(); len(refusals) > 0 {
		s.Refusals = &refusals
	}
	s.Bar = d.barStatus()
	s.Split = d.fork.found.Load()
}

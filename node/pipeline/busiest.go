package pipeline

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/nodeapi"
)

const (
	// The leader counts events in periods, which together make about a minute.
	loadPeriod  = 10 * time.Second
	loadPeriods = 6
	// maxCounted limits the workspaces of one period. A busy one is among the first to appear.
	maxCounted = 10_000
	// maxBusiest is how many workspaces the status names.
	maxBusiest = 3
)

// loads counts each workspace's recent events. It is safe for concurrent use.
type loads struct {
	mu      sync.Mutex // guards periods
	periods []period   // oldest first
}

type period struct {
	start  time.Time
	events map[string]*uint64
}

// count adds the events that a command has appended, without the nodes' own.
func (l *loads) count(items []*item, results []fsm.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	events := l.current()
	for i, it := range items {
		workspace := it.proposal.Workspace
		if results[i].Status != fsm.Appended || workspace == SystemWorkspace {
			continue
		}
		if n := events[workspace]; n != nil {
			*n++
		} else if len(events) < maxCounted {
			events[strings.Clone(workspace)] = new(uint64(1)) // the name may share memory with its request
		}
	}
}

// current returns the counts of the current period. The caller holds l.mu.
func (l *loads) current() map[string]*uint64 {
	if n := len(l.periods); n == 0 || time.Since(l.periods[n-1].start) >= loadPeriod {
		l.dropOld()
		l.periods = append(l.periods, period{time.Now(), make(map[string]*uint64)})
	}
	return l.periods[len(l.periods)-1].events
}

func (l *loads) dropOld() {
	l.periods = slices.DeleteFunc(l.periods, func(p period) bool { return time.Since(p.start) >= loadPeriods*loadPeriod })
}

// totals returns the events of all periods, by workspace.
func (l *loads) totals() map[string]uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropOld()
	totals := make(map[string]uint64)
	for _, p := range l.periods {
		for workspace, n := range p.events {
			totals[workspace] += *n
		}
	}
	return totals
}

// Busiest returns the workspaces for which this node, as leader, has committed the most events in about the last minute.
func (p *Pipeline) Busiest() (busiest []nodeapi.WorkspaceLoad) {
	for workspace, events := range p.loads.totals() {
		busiest = append(busiest, nodeapi.WorkspaceLoad{Workspace: workspace, Events: events})
		slices.SortFunc(busiest, func(a, b nodeapi.WorkspaceLoad) int {
			return cmp.Or(cmp.Compare(b.Events, a.Events), cmp.Compare(a.Workspace, b.Workspace))
		})
		busiest = busiest[:min(len(busiest), maxBusiest)]
	}
	return busiest
}

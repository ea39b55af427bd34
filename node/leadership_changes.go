package node

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
)

// leaderChanges logs and counts changes of leader. Only leadership.run uses it.
type leaderChanges struct {
	log     *slog.Logger
	name    func(nodeID string) string
	changes prometheus.Counter
	// current is the leader, or "" if there is none. last is the most recent leader.
	current, last string
}

// see notes the leader that raft names. Neither the first leader nor a re-elected one counts as a change.
func (l *leaderChanges) see(leader string, term uint64) {
	if leader == l.current {
		return
	}
	l.current = leader
	if leader == "" {
		l.log.Info("lost the leader", "leader", l.name(l.last), "term", term)
		return
	}
	l.log.Info("new leader", "leader", l.name(leader), "leader_id", leader, "term", term)
	if l.last != "" && l.last != leader {
		l.changes.Inc()
	}
	l.last = leader
}

package node

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/cluster/runs"
)

// This file gathers what a barred node needs for the rule runs.Accusations.Refuted.

// liftIfRefuted removes the bar if all accusers are proven to be copies.
func (n *network) liftIfRefuted(ctx context.Context) (lifted bool, err error) {
	before := n.bar.current()
	if !before.Refutable() {
		return false, nil
	}
	testimonies := n.testimonies(ctx, before)
	n.bar.mu.Lock()
	defer n.bar.mu.Unlock()
	if len(n.bar.accusations) > len(before) || !n.bar.accusations.Refuted(testimonies) {
		return false, nil
	}
	n.bar.accusations = nil // a later accusation begins a new bar
	return true, n.store.dir.LiftBar()
}

// testimonies asks the accusers and the other voters, at the addresses at which this node has last counted them.
func (n *network) testimonies(ctx context.Context, accusations runs.Accusations) map[raft.ServerID]runs.Testimony {
	ctx, cancel := context.WithTimeout(ctx, 2*askFor)
	defer cancel()
	marks := make(map[raft.ServerID]runs.Mark) // of the servers to ask
	for _, s := range n.store.view().Configuration().Servers {
		server := raft.ServerID(s.ID)
		if s.Voter && server != n.host.id {
			marks[server] = n.runs.Mark(server)
		}
	}
	accusers := make(map[raft.ServerID]runs.Mark)
	for _, a := range accusations {
		accusers[a.Server] = a.Run
		marks[a.Server] = a.Mark // the file of marks may be older
	}
	var mu sync.Mutex // guards all
	all := make(map[raft.ServerID]runs.Testimony)
	var wg sync.WaitGroup
	for server, mark := range marks {
		wg.Go(func() {
			t := n.testimony(ctx, server, mark, accusers[server])
			mu.Lock()
			defer mu.Unlock()
			all[server] = t
		})
	}
	wg.Wait()
	return all
}

// testimony asks the process at a mark's address. accuser is the run of that member that has accused this node, if any.
func (n *network) testimony(ctx context.Context, server raft.ServerID, mark, accuser runs.Mark) (silence runs.Testimony) {
	if mark.Addr == "" {
		return silence
	}
	id := fsm.NodeID(string(server))
	answer, err := challengeAt(ctx, n.trans, id, mark.Addr, challenge{Seen: mark, Server: n.host.id})
	if err != nil || answer.Server != server {
		return silence
	}
	t := runs.Testimony{Run: answer.Self.ID, Continues: answer.Holds, Accuses: !n.runs.Covers(answer.Seen)}
	if accuser.ID == "" {
		return t
	}
	accuser.Index = 0 // ask only whether the disk lists that run
	second, err := challengeAt(ctx, n.trans, id, mark.Addr, challenge{Seen: accuser})
	if err != nil || second.Self.ID != t.Run {
		return silence
	}
	t.FollowsAccuser = second.Holds
	return t
}

package copies

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/cluster/runs"
)

// This file gathers what a barred node needs for the rule runs.Accusations.Refuted.

// liftIfRefuted removes the bar if all accusers are proven to be copies.
func (d *Detector) liftIfRefuted(ctx context.Context) (lifted bool, err error) {
	before := d.bar.current()
	if !before.Refutable() {
		return false, nil
	}
	testimonies := d.testimonies(ctx, before)
	d.bar.mu.Lock()
	defer d.bar.mu.Unlock()
	if len(d.bar.accusations) > len(before) || !d.bar.accusations.Refuted(testimonies) {
		return false, nil
	}
	d.bar.accusations = nil // a later accusation begins a new bar
	return true, d.cfg.Dir.LiftBar()
}

// testimonies asks the accusers and the other voters, at the addresses at which this node has last counted them.
func (d *Detector) testimonies(ctx context.Context, accusations runs.Accusations) map[raft.ServerID]runs.Testimony {
	ctx, cancel := context.WithTimeout(ctx, 2*askFor)
	defer cancel()
	marks := make(map[raft.ServerID]runs.Mark) // of the servers to ask
	for _, s := range d.view().Configuration().Servers {
		server := raft.ServerID(s.ID)
		if s.Voter && server != d.cfg.Server {
			marks[server] = d.book.Mark(server)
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
			t := d.testimony(ctx, server, mark, accusers[server])
			mu.Lock()
			defer mu.Unlock()
			all[server] = t
		})
	}
	wg.Wait()
	return all
}

// testimony asks the process at a mark's address. accuser is the run of that member that has accused this node, if any.
func (d *Detector) testimony(ctx context.Context, server raft.ServerID, mark, accuser runs.Mark) (silence runs.Testimony) {
	if mark.Addr == "" {
		return silence
	}
	id := fsm.NodeID(string(server))
	answer, err := challengeAt(ctx, d.trans, id, mark.Addr, challenge{Seen: mark, Server: d.cfg.Server})
	if err != nil || answer.Server != server {
		return silence
	}
	t := runs.Testimony{Run: answer.Self.ID, Continues: answer.Holds, Accuses: !d.book.Covers(answer.Seen)}
	if accuser.ID == "" {
		return t
	}
	accuser.Index = 0 // ask only whether the disk lists that run
	second, err := challengeAt(ctx, d.trans, id, mark.Addr, challenge{Seen: accuser})
	if err != nil || second.Self.ID != t.Run {
		return silence
	}
	t.FollowsAccuser = second.Holds
	return t
}

package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api/health/lastcopy"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rejoin"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/transport"
)

// replacements decides on the leader whether a damaged member may give up its state, and join again under
// a new ID. The plan then replaces the old ID as it does for any node that comes back with an empty disk.
//
// Safety rests on the checks in decide, which each node passes by itself. Taking turns only limits the load,
// and the number of missing copies. So a new leader needn't know whose turn it is.
type replacements struct {
	*planner

	turn rejoinTurn
}

// rejoinTurn lets one server rejoin at a time.
type rejoinTurn struct {
	mu sync.Mutex // guards the fields below
	// server was last allowed to rejoin, and since says when.
	server raft.ServerID
	since  time.Time
}

// turnFor is how long other damaged nodes wait for one that doesn't complete its replacement.
const turnFor = 10 * time.Minute

// serveReplacements answers rejoin.Method.
func serveReplacements(p *planner) {
	r := &replacements{planner: p}
	atLeader := serve(p.net.trans, p.id, rejoin.Method, r.decide)
	ask := p.net.secret.guard(func(ctx context.Context, from transport.Peer, b []byte) ([]byte, error) {
		var request rejoin.Request
		if err := json.Unmarshal(b, &request); err != nil {
			return nil, err
		}
		request.Addr = withCallerHost(request.Addr, from.Addr)
		leader := p.members.Leader()
		if leader == "" {
			return json.Marshal(rejoin.Answer{Objection: "they have no leader"})
		}
		answer, err := atLeader(ctx, leader, request)
		if err != nil {
			answer.Objection = "their leader does not respond: " + err.Error()
		}
		return json.Marshal(answer)
	})
	p.net.trans.Handle(transport.ClassJoin, rejoin.Method, func(ctx context.Context, from transport.Peer, b []byte) ([]byte, error) {
		if p.board.State().Barred {
			return nil, &transport.RemoteError{Code: rejoin.CodeBarred, Message: "it is barred"}
		}
		return ask(ctx, from, b)
	})
}

// withCallerHost returns the address on which a caller listens. Unless that names one IP address, it gets the caller's.
func withCallerHost(listen, caller string) string {
	source, err := netip.ParseAddrPort(caller)
	if err != nil {
		return listen
	}
	bind, err := netip.ParseAddrPort(listen)
	if err == nil && !bind.Addr().IsUnspecified() {
		return listen
	}
	return members.OnHost(source.Addr(), listen)
}

// decide agrees if the other voters form a quorum, and have everything that the damaged node is known to have.
func (r *replacements) decide(ctx context.Context, q rejoin.Request) (rejoin.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, rejoin.CallTimeout/2)
	defer cancel()
	object := func(final bool, format string, args ...any) (rejoin.Answer, error) {
		return rejoin.Answer{Objection: fmt.Sprintf(format, args...), Final: final}, nil
	}
	// The damaged node doesn't run raft, so this barrier passes without it. Its leader has every
	// committed entry, including those that the damaged node has acknowledged.
	if !r.leads() || r.host.Barrier(rejoin.CallTimeout/2) != nil {
		return object(false, "they have no leader")
	}
	servers := r.members.Configuration().Servers
	at := slices.IndexFunc(servers, func(s raft.Server) bool {
		id, incarnation, _ := strings.Cut(string(s.ID), ".")
		return id == q.NodeID || incarnation == q.Incarnation
	})
	var old raft.Server
	if at >= 0 {
		old = servers[at]
		q.NodeID = fsm.NodeID(string(old.ID))
	}
	switch {
	case r.members.RemovalRecorded(q.NodeID):
		return object(true, "this node was removed from the cluster")
	case at < 0 && !q.Joining:
		return object(true, "this node is not a member of the cluster that the other nodes form, so it may hold the only copy of its chain")
	case at >= 0 && r.contact(old.ID) <= 0:
		if seat := r.net.copies.SeatOf(ctx, old.ID); seat != "" { // the node that asks doesn't listen
			r.net.copies.Report(runs.Report{NodeID: q.NodeID, Seat: seat, Addr: q.Addr, Stops: true})
			return rejoin.Answer{Objection: "another process has this node's identity", Final: true, Rival: seat}, nil
		}
		return object(false, "a node with this one's ID still responds to the leader")
	}
	if atRisk, _ := r.net.mayHaveLastCopy(ctx, q.NodeID); atRisk {
		return rejoin.Answer{Objection: lastcopy.Reason + ", so this node may hold the only copy of some", Final: true, Refill: true}, nil
	}
	if why, final := r.lacks(ctx, q); why != "" {
		return object(final, "%s", why)
	}
	if other := r.takeTurn(old.ID); other != "" {
		return rejoin.Answer{Objection: "node " + r.net.nameOf(other) + " is joining again, and only one node does so at a time", Queued: true}, nil
	}
	meta := r.store.ledger.Meta()
	answer := rejoin.Answer{Tree: signing.Head{Size: meta.Head.Size, Root: meta.Root}}
	for _, m := range (clusterView{network: r.net}).Members() {
		if m.NodeID != q.NodeID && m.PeerAddr != "" {
			answer.Members = append(answer.Members, m.PeerAddr)
		}
	}
	return answer, nil
}

// lacks says what the cluster would lose with the damaged node's state, or returns "". final is set if
// waiting alone can't help.
func (r *replacements) lacks(ctx context.Context, q rejoin.Request) (why string, final bool) {
	size := r.store.head().Size
	for _, tree := range q.Trees {
		if tree.Size > size {
			return fmt.Sprintf("this node had %d entries, and the cluster has %d, so it may hold the only copy of some", tree.Size, size), true
		}
		switch root, err := r.store.read(ctx).RootAt(tree.Size); {
		case err != nil:
			return "the leader cannot read its own tree: " + err.Error(), false
		case root != tree.Root:
			return fmt.Sprintf("this node's first %d entries differ from the cluster's, so it may hold the only copy of some", tree.Size), true
		}
	}
	if loss := r.store.blockingLoss(); loss != nil {
		return "no node can join the cluster, since it has lost " + loss.Description, true
	}
	if count, first := r.store.ledger.Unrepaired(); count > 0 {
		return fmt.Sprintf("they have no intact copy of entry %d", first), false
	}
	if r.cfg.Checkpoints.Off {
		return "", false
	}
	if !r.checkpoints.HasLogKey() {
		return "their leader lacks the log's key", false
	}
	// Otherwise the voters could not confirm the new node without the damaged node's keys.
	if _, err := r.checkpoints.Await(ctx, size, false); err != nil {
		return "they make no final checkpoints: " + r.checkpoints.Status().Problem, false
	}
	return "", false
}

// takeTurn makes it a server's turn, unless it is another's. It then returns that node's ID.
func (r *replacements) takeTurn(id raft.ServerID) (other string) {
	if id == "" {
		return "" // the node isn't a member yet
	}
	last, taken := r.turn.take(id, time.Now(), func(s raft.ServerID) bool {
		_, member := r.members.Server(fsm.NodeID(string(s)))
		return member && r.contact(s) > 0
	})
	if !taken {
		return fsm.NodeID(string(last))
	}
	if last != id {
		r.log.Warn("a member will set its state aside, and join again under a new ID", "member", r.net.nameOf(fsm.NodeID(string(id))))
	}
	return ""
}

// take gives a server the turn if it is free, and returns whose turn it was. A turn ends after turnFor, or
// once its server is no longer missing: it has been removed, or has come back after all.
func (t *rejoinTurn) take(id raft.ServerID, now time.Time, missing func(raft.ServerID) bool) (last raft.ServerID, taken bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last = t.server
	if last != id && now.Sub(t.since) < turnFor && missing(last) {
		return last, false
	}
	t.server = id
	t.since = now
	return last, true
}

package failover

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/wait"
)

// round is the longest pause between two requests for pre-votes.
func (w *Watch) round() time.Duration { return w.Lease / 5 }

// standsBack reports whether another node that this one has backed may still be on its way to an election.
func (w *Watch) standsBack() bool { return time.Since(*w.backed.Load()) < 3*w.round() }

// campaign tries to replace each leader that is lost.
func (w *Watch) campaign() {
	for wait.On(w.ctx, w.poll) {
		if !w.Fit() {
			wait.For(w.ctx, 2*w.round()) // the others go first
		}
		voters := w.voters()
		leader := w.leader()
		b := ballot{Watch: w, term: w.Raft.CurrentTerm(), voters: voters, asking: make(map[raft.ServerID]bool), granted: make(map[raft.ServerID]time.Time)}
		b.others = slices.DeleteFunc(slices.Clone(voters), func(s raft.Server) bool { return s.ID == w.ID || string(s.Address) == leader })
		b.answers = make(chan answer, len(b.others))
		if w.votes(w.ID) {
			b.run()
		}
	}
}

// ballot gathers pre-votes to replace the leader of one term.
type ballot struct {
	*Watch
	term uint64
	// others are the voters apart from this node and the leader.
	voters, others []raft.Server
	answers        chan answer
	// asking has the voters whose answer is outstanding, and granted says since when a voter has backed this node.
	asking  map[raft.ServerID]bool
	granted map[raft.ServerID]time.Time
	// quorumSince is zero while too few voters back this node.
	quorumSince time.Time
}

type answer struct {
	from    raft.ServerID
	granted bool
}

// open reports whether the ballot's leader is still lost, and nothing else has changed.
func (b *ballot) open() bool {
	return b.Lost() && b.Raft.State() == raft.Follower && b.Raft.CurrentTerm() == b.term && slices.Equal(b.Watch.voters(), b.voters)
}

// run returns once this node has stood, or the ballot is no longer open.
func (b *ballot) run() {
	b.competes.Store(true)
	defer b.competes.Store(false)
	pause := firstRetry
	next := time.After(0)
	for b.open() {
		due := true
		select {
		case <-b.ctx.Done():
			return
		case <-b.poll:
		case <-next:
			next = time.After(pause)
			pause = min(2*pause, b.round())
		case a := <-b.answers:
			due = false
			delete(b.asking, a.from)
			delete(b.granted, a.from)
			if a.granted {
				b.granted[a.from] = time.Now()
			}
		}
		if b.won() && b.stand() {
			return
		}
		if due { // only now, since the votes need the connections that asking would take
			b.ask()
		}
	}
	if b.Lost() && b.Raft.State() == raft.Follower { // it is another leader, or there are other voters
		wait.Wake(b.poll, struct{}{})
	}
}

// ask asks the voters whose answer isn't outstanding.
func (b *ballot) ask() {
	if b.standsBack() || !b.settle() {
		return
	}
	self := b.self()
	req := raft.RequestPreVoteRequest{Term: b.term + 1, LastLogTerm: self.term, LastLogIndex: self.index}
	for _, voter := range b.others {
		if !b.asking[voter.ID] {
			b.asking[voter.ID] = true
			b.wg.Go(func() { b.answers <- answer{voter.ID, b.Election.Ask(voter, req)} })
		}
	}
}

// won reports whether a quorum backs this node. Unless all others do, a better node has a round in which to ask too.
func (b *ballot) won() bool {
	backers := 0
	for _, at := range b.granted {
		if time.Since(at) < b.Lease && at.After(*b.backed.Load()) {
			backers++
		}
	}
	if backers+1 <= len(b.voters)/2 {
		b.quorumSince = time.Time{}
		return false
	}
	if b.quorumSince.IsZero() {
		b.quorumSince = time.Now()
	}
	return backers == len(b.others) || time.Since(b.quorumSince) >= b.round()
}

// stand starts the election, and reports whether it did.
func (b *ballot) stand() bool {
	ctx, cancel := context.WithTimeout(b.ctx, b.round())
	defer cancel()
	stood := b.Election.Stand(ctx, b.term+1, 2*b.Lease, func() bool { return b.open() && !b.standsBack() })
	if stood {
		b.Log.Info("a quorum has lost the leader; standing for election", "term", b.term+1)
	}
	return stood
}

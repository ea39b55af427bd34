package node

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/cluster/runs"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/internal/storage/datadir"
	"github.com/exonode/exonode/node/signing"
	"github.com/exonode/exonode/transport"
)

// This file connects package runs to the node. copies.go reports other processes, and bar.go handles accusations.

const (
	// methodChallenge takes a challenge, and returns a challengeAnswer. It uses connections of the join class.
	methodChallenge = "challenge"
	// methodCard takes a runs.Card, and returns one.
	methodCard = "card"
	// cardEvery is the shortest time between two cards to a member. A disk can go back by that much unnoticed.
	cardEvery = 250 * time.Millisecond
)

// challenge asks which process answers for a node.
type challenge struct {
	// Seen is the caller's mark of that node.
	Seen runs.Mark `json:"seen"`
	// Server is set by a caller without other voters (see twins.go). If it has found that the callee is its twin, Twin
	// is its run, and Stops says whether it stops.
	Server raft.ServerID `json:"server,omitempty"`
	Twin   runs.Mark     `json:"twin,omitzero"`
	Stops  bool          `json:"stops,omitempty"`
}

// challengeAnswer is the answer to a challenge.
type challengeAnswer struct {
	runs.Answer
	// Server is the callee, and Seen its mark of challenge.Server.
	Server raft.ServerID `json:"server"`
	Seen   runs.Mark     `json:"seen,omitzero"`
	// Started is set if it runs Raft.
	Started bool `json:"started,omitempty"`
	// VotersAt is the Raft index of its configuration if that has other voters, or else 0.
	VotersAt uint64 `json:"voters_at,omitempty"`
}

// openRuns reads what this node knows of its own runs and of its peers'. Raft must not have started.
func (n *network) openRuns() error {
	state, err := n.store.stores.State()
	if err != nil {
		return err
	}
	n.loadBar()
	meta := n.store.ledger.Meta()
	n.twins.began = signing.Head{Size: meta.Head.Size, Root: meta.Root}
	n.runs, err = runs.Open(runs.Config{
		FS:     n.store.dir.SigningFiles(),
		Path:   n.store.dir.Path(datadir.RunsFile),
		LogEnd: max(state.LastLog, state.SnapshotIndex),
		Rules:  func() uint64 { return n.store.view().Rules() },
		Self: func() (index uint64, addr string) {
			if r := n.host.get(); r != nil {
				index = n.host.log.Synced(r.CommitIndex())
			}
			return index, n.handler.Self().PeerAddr
		},
		API:     n.APIAddr,
		Counted: n.keepCard,
		Member: func(s raft.ServerID) bool {
			member, _ := n.members.Member(fsm.NodeID(string(s)))
			return member == s
		},
		Ask: func(ctx context.Context, nodeID, addr string, seen runs.Mark) (runs.Answer, error) {
			answer, err := challengeAt(ctx, n.trans, nodeID, addr, challenge{Seen: seen})
			return answer.Answer, err
		},
		Recheck:   func() { n.trans.Recheck() },
		HasLeader: n.hearsLeader,
		Barred:    n.board.State().Barred,
		Bar:       n.accused,
		Stop:      n.stopAsCopy,
		Report:    n.report,
	})
	return err
}

// hearsLeader reports whether this node leads, or has heard from its leader within the heartbeat timeout. Raft keeps naming
// a silent leader for up to three times as long. In that time, a copy may have been elected behind a partition.
func (n *network) hearsLeader() bool {
	r := n.host.get()
	if r.leader() == "" {
		return false
	}
	return r.State() == raft.Leader || time.Since(r.LastContact()) < n.host.timing.Heartbeat
}

// challengeAt challenges the process at an address. Unless nodeID is "", it must prove that it is that node.
func challengeAt(ctx context.Context, t *transport.Transport, nodeID, addr string, c challenge) (answer challengeAnswer, err error) {
	request, _ := json.Marshal(c) // strings and numbers always encode
	reply, peer, err := callAt(ctx, t, addr, methodChallenge, request)
	if err != nil {
		return answer, err
	}
	if nodeID != "" && peer.NodeID != nodeID {
		return answer, fmt.Errorf("%w: %s", transport.ErrWrongIdentity, addr)
	}
	err = json.Unmarshal(reply, &answer)
	return answer, err
}

// seatOf returns the address at which a member's process answers a challenge, or "".
func (n *network) seatOf(ctx context.Context, server raft.ServerID) string {
	if server == n.host.id && n.store.view().Rules() >= gates.RunRules {
		return n.runs.Self().Addr
	}
	seen := n.runs.Mark(server)
	if seen.Addr == "" {
		return ""
	}
	answer, err := challengeAt(ctx, n.trans, fsm.NodeID(string(server)), seen.Addr, challenge{Seen: seen})
	if err != nil || !answer.Covers {
		return ""
	}
	return seen.Addr
}

// answerChallenge handles methodChallenge.
func (n *network) answerChallenge(_ context.Context, _ transport.Peer, request []byte) ([]byte, error) {
	var c challenge
	if err := json.Unmarshal(request, &c); err != nil {
		return nil, err
	}
	if c.Twin.ID != "" {
		votersDecide := !c.Stops && n.hasVoters() // they will when the twin joins
		if !votersDecide {
			n.foundTwin(c.Twin.Addr, c.Stops)
		}
	}
	answer := challengeAnswer{
		Answer:  n.runs.Answer(c.Seen),
		Server:  n.host.id,
		Seen:    n.runs.Mark(c.Server),
		Started: n.host.get() != nil,
	}
	if n.host.gate.isClosed() {
		answer.Covers = false // this process may be about to give way, so its twin must not
	}
	if n.hasVoters() {
		answer.VotersAt = n.store.view().Configuration().RaftIndex
	}
	return json.Marshal(answer)
}

// answerCard handles methodCard.
func (n *network) answerCard(_ context.Context, from transport.Peer, request []byte) ([]byte, error) {
	var card runs.Card
	if err := json.Unmarshal(request, &card); err != nil {
		return nil, err
	}
	n.runs.Hear(from, card)
	return json.Marshal(n.runs.Card(from.ServerID))
}

// runCards exchanges cards with all members when the node starts, and whenever its chain has grown.
func (n *network) runCards(ctx context.Context) error {
	warn := func(err error) { n.log.Warn("failed to save what this node has seen of its peers", "error", err) }
	stopSaving := spawn(ctx, func(ctx context.Context) { n.runs.Keep(ctx, warn) })
	defer stopSaving()
	for {
		size := n.store.head().Size
		if n.store.view().Rules() >= gates.RunRules {
			if err := n.runs.Begin(); err != nil {
				return err
			}
			n.sendCards(ctx)
		}
		if !wait.On(ctx, n.store.growth.beyond(size)) {
			return nil
		}
	}
}

// sendCards exchanges cards with all members, and returns after cardEvery. A member that it misses gets a card with its
// next connection.
func (n *network) sendCards(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cardEvery)
	defer cancel()
	var wg sync.WaitGroup
	for _, id := range n.members.others() {
		wg.Go(func() { n.exchangeCards(ctx, id) })
	}
	wg.Wait()
	<-ctx.Done()
}

// exchangeCards sends this node's card to a member, and hears the member's.
func (n *network) exchangeCards(ctx context.Context, nodeID string) {
	server, _ := n.members.Member(nodeID)
	request, _ := json.Marshal(n.runs.Card(server)) // strings and numbers always encode
	reply, peer, err := n.trans.Call(ctx, transport.ClassCall, transport.PeerRef{NodeID: nodeID}, methodCard, request)
	if err != nil {
		return
	}
	var card runs.Card
	if err := json.Unmarshal(reply, &card); err != nil {
		return
	}
	n.runs.Hear(peer, card)
	preferred, _ := n.members.resolve(nodeID)
	if preferred != card.Self.Addr && preferred != peer.Addr { // a copy may have announced it
		n.members.missed(nodeID, preferred)
	}
}

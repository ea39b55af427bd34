package copies

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/transport"
)

// This file asks which process answers at an address, and answers that question.

// methodChallenge takes a challenge, and returns a challengeAnswer. It uses connections of the join class.
const methodChallenge = "challenge"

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

// challengeAt challenges the process at an address. Unless nodeID is "", it must prove that it is that node.
func challengeAt(ctx context.Context, t *transport.Transport, nodeID, addr string, c challenge) (answer challengeAnswer, err error) {
	request, _ := json.Marshal(c) // strings and numbers always encode
	err = call(ctx, t, nodeID, addr, methodChallenge, request, &answer)
	return answer, err
}

// call makes a call of the join class, and decodes its answer. Unless nodeID is "", the process at the address must
// prove that it is that node.
func call(ctx context.Context, t *transport.Transport, nodeID, addr, method string, request []byte, answer any) error {
	reply, peer, err := t.Call(ctx, transport.ClassJoin, transport.PeerRef{Addr: addr}, method, request)
	if err != nil {
		return err // a joining node's status shows it, with the address
	}
	if nodeID != "" && peer.NodeID != nodeID {
		return fmt.Errorf("%w: %s", transport.ErrWrongIdentity, addr)
	}
	if err := json.Unmarshal(reply, answer); err != nil {
		return fmt.Errorf("decode the answer to %s: %w", method, err)
	}
	return nil
}

// SeatOf returns the address at which a member's process answers a challenge, or "".
func (d *Detector) SeatOf(ctx context.Context, server raft.ServerID) string {
	if server == d.cfg.Server && d.view().Rules() >= gates.RunRules {
		return d.book.Self().Addr
	}
	seen := d.book.Mark(server)
	if seen.Addr == "" {
		return ""
	}
	answer, err := challengeAt(ctx, d.trans, fsm.NodeID(string(server)), seen.Addr, challenge{Seen: seen})
	if err != nil || !answer.Covers {
		return ""
	}
	return seen.Addr
}

// answerChallenge handles methodChallenge.
func (d *Detector) answerChallenge(_ context.Context, _ transport.Peer, request []byte) ([]byte, error) {
	var c challenge
	if err := json.Unmarshal(request, &c); err != nil {
		return nil, fmt.Errorf("decode the challenge: %w", err)
	}
	if c.Twin.ID != "" {
		votersDecide := !c.Stops && d.hasVoters() // they will when the twin joins
		if !votersDecide {
			d.foundTwin(c.Twin.Addr, c.Stops)
		}
	}
	answer := challengeAnswer{
		Answer:  d.book.Answer(c.Seen),
		Server:  d.cfg.Server,
		Seen:    d.book.Mark(c.Server),
		Started: d.cfg.Raft.Started(),
	}
	if d.cfg.Gate.isClosed() {
		answer.Covers = false // this process may be about to give way, so its twin must not
	}
	if d.hasVoters() {
		answer.VotersAt = d.view().Configuration().RaftIndex
	}
	return json.Marshal(answer)
}

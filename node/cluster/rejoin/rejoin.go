// Package rejoin asks the cluster whether a damaged or barred node may give up its state, and join again under a new ID.
// The leader decides that, in node/planner_replacement.go. This package changes nothing on the node's disk.
package rejoin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/transport"
)

// Method takes a Request, and returns a Answer. Damaged nodes call it over connections of
// the join class, and members pass it on to the leader.
const Method = "may-rejoin"

// CodeBarred is the answer of a barred node, which may be the one that asks.
const CodeBarred = "barred"

// Request describes the state that a damaged node would give up.
type Request struct {
	// NodeID and Incarnation identify the member. Either is "" if its file is damaged.
	NodeID      string `json:"node_id,omitempty"`
	Incarnation string `json:"incarnation,omitempty"`
	// Joining is set if the node has no raft state, and so may not be a member yet.
	Joining bool `json:"joining,omitempty"`
	// Trees are the trees that the node still knows its chain to contain.
	Trees []signing.Head `json:"trees,omitempty"`
	// Addr is the node's --peer-listen. If that names no host, the member that passes the request on adds the caller's.
	Addr string `json:"address,omitempty"`
}

// Answer is the leader's decision. The node may rejoin if Objection is "".
type Answer struct {
	Objection string `json:"objection,omitempty"`
	// Final is set if asking again is useless. Queued is set if the node only waits for its turn.
	Final  bool `json:"final,omitempty"`
	Queued bool `json:"queued,omitempty"`
	// Refill is set if the archive may need the node's entries.
	Refill bool `json:"refill,omitempty"`
	// Rival is the address of another process with the node's identity, which keeps its seat.
	Rival string `json:"rival,omitempty"`
	// Members has the peer addresses of the other members.
	Members []string `json:"members,omitempty"`
	// Tree is the cluster's tree, which has every entry that the node has acknowledged.
	Tree signing.Head `json:"tree,omitzero"`

	// FromKnown is set if the answer came from an address at which the node knows a member. No peer may set it.
	FromKnown bool `json:"-"`
}

// Advice returns a final objection with what the operator should do.
func (a Answer) Advice(dataDir string) string {
	if a.Refill {
		return fmt.Sprintf("%s; keep the data directory, run `exonode cluster refill-archive --from %s`, "+
			"and start this node again once `exonode status` has no problem with the archive", a.Objection, dataDir)
	}
	return fmt.Sprintf("%s; keep the data directory; %s", a.Objection, datadir.ReplaceNode)
}

// ErrNoAnswer means that the caller should ask again later.
var ErrNoAnswer = errors.New("no other node responds")

// CallTimeout limits one request.
const CallTimeout = 5 * time.Second

// Question is what a node knows when it asks.
type Question struct {
	Seen datadir.Rejoin
	// Addr is Request.Addr. Found has the addresses that discovery has found.
	Addr  string
	Found []string
	// Accusations are those of the node's bar, if it has one.
	Accusations runs.Accusations
}

// Ask asks once whether this node may join again: at the members' known addresses, and at those that discovery has
// found. A clone of the cluster may answer at the latter, so they count only if no known address answers. They don't count
// at all once a peer has named a rival, whose place this node must not take.
func Ask(ctx context.Context, trans *transport.Transport, q Question) (none Answer, err error) {
	request, err := json.Marshal(Request{
		NodeID:      q.Seen.NodeID,
		Incarnation: q.Seen.Incarnation,
		Joining:     q.Seen.Joining,
		Trees:       q.Seen.Trees,
		Addr:        q.Addr,
	})
	if err != nil {
		return none, fmt.Errorf("encode the request to join again: %w", err)
	}
	found := slices.DeleteFunc(slices.Clone(q.Found), func(addr string) bool {
		return q.Accusations.Rival() != "" || slices.Contains(q.Seen.Addrs, addr)
	})
	slices.Sort(found)
	found = slices.Compact(found)

	var other Answer
	var otherAnswered bool
	othersDone := make(chan struct{})
	stopOthers := wait.Spawn(ctx, func(ctx context.Context) {
		defer close(othersDone)
		other, otherAnswered = askMembers(ctx, trans, found, request)
	})
	defer stopOthers()
	if answer, answered := askMembers(ctx, trans, q.Seen.Addrs, request); answered {
		answer.FromKnown = true
		return answer, nil
	}
	<-othersDone
	if !otherAnswered {
		return none, ErrNoAnswer
	}
	return other, nil
}

// askMembers sends a request to all addresses at once, and returns the most decisive answer, if there is any.
func askMembers(ctx context.Context, trans *transport.Transport, addrs []string, request []byte) (best Answer, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	answers := make(chan *Answer, len(addrs))
	for _, addr := range addrs {
		go func() { // ends with ctx
			answer := new(Answer)
			reply, _, err := trans.Call(ctx, transport.ClassJoin, transport.PeerRef{Addr: addr}, Method, request)
			remote, responded := errors.AsType[*transport.RemoteError](err)
			switch {
			case responded && remote.Code == CodeBarred:
				answer = nil
			case responded:
				answer.Objection = "the node at " + addr + " says: " + remote.Message
			case err != nil || json.Unmarshal(reply, answer) != nil:
				answer = nil
			}
			answers <- answer
		}()
	}
	for range addrs {
		answer := <-answers
		if answer == nil {
			continue
		}
		best = *answer
		ok = true
		if best.Objection == "" || best.Final || best.Queued {
			break
		}
	}
	return best, ok
}

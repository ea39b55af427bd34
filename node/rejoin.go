package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/internal/cluster/runs"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/internal/storage/datadir"
	"github.com/exonode/exonode/node/signing"
	"github.com/exonode/exonode/transport"
)

// This file is the side of a damaged node that asks whether it may rejoin. The leader's side is in
// replacement.go.

// methodRejoin takes a rejoinRequest, and returns a rejoinAnswer. Damaged nodes call it over connections of
// the join class, and members pass it on to the leader.
const methodRejoin = "may-rejoin"

// codeBarred is the answer of a barred node, which may be the one that asks.
const codeBarred = "barred"

// rejoinRequest describes the state that a damaged node would give up.
type rejoinRequest struct {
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

// rejoinAnswer is the leader's decision. The node may rejoin if Objection is "".
type rejoinAnswer struct {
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

	// fromKnown is set if the answer came from an address at which the node knows a member.
	fromKnown bool
}

const (
	// rejoinPatience is how long a damaged node waits for the other voters. They may be starting too.
	rejoinPatience = 15 * time.Second
	// barredPatience is the same for a barred node. It asks again once it answers the status.
	barredPatience = 3 * time.Second
	// rejoinCall limits one request, and rejoinEvery is the pause between rounds.
	rejoinCall  = 5 * time.Second
	rejoinEvery = 250 * time.Millisecond
)

// askToRejoin implements datadir.Config.AskToRejoin. The leader decides.
func (s *storage) askToRejoin(seen datadir.Rejoin) (members []string, tree signing.Head, err error) {
	search, err := discovery.New(s.searchConfig(temporaryIdentity().NodeID()))
	if err != nil {
		return nil, tree, err
	}
	stopSearch := spawn(context.Background(), func(ctx context.Context) {
		_ = search.Run(ctx, func(discovery.Event) {}) // it never fails
	})
	defer stopSearch()
	onlyBarred := seen.Damage.Intact
	patience := rejoinPatience
	if onlyBarred {
		patience = barredPatience
		s.log.Warn("asking the other nodes whether this one may join again", "error", seen.Damage)
	} else {
		s.log.Warn("a file is damaged; asking the other nodes whether this one may join again", "error", seen.Damage)
	}
	var accusations runs.Accusations
	if stored, barred := s.dir.ReadBar(); barred {
		accusations = readAccusations(stored)
	}
	best := rejoinAnswer{Objection: errNoAnswer.Error()}
	deadline := time.Now().Add(patience)
	for ; time.Now().Before(deadline); wait.For(context.Background(), rejoinEvery) {
		var found []string
		for _, c := range search.Candidates() {
			found = append(found, c.Addr)
		}
		answer, err := s.askRound(context.Background(), seen, found, accusations)
		switch {
		case errors.Is(err, errNoAnswer):
			continue
		case err != nil:
			return nil, tree, err
		case answer.Objection == "":
			return answer.Members, answer.Tree, nil
		case answer.Rival != "" && answer.fromKnown:
			return nil, tree, s.dir.MarkCopy(answer.Rival)
		case answer.Final:
			return nil, tree, errors.New(answer.advice(s.cfg.DataDir))
		case answer.Queued && !onlyBarred:
			if !best.Queued {
				s.log.Info("waiting to join again", "reason", answer.Objection)
			}
			deadline = time.Now().Add(rejoinPatience)
		}
		best = answer
	}
	return nil, tree, fmt.Errorf("this node can only join again with a quorum of the other voters, but %s: start them, and then this node; if they are lost, %s",
		best.Objection, datadir.WithoutPeers)
}

// advice returns a final objection with what the operator should do.
func (a rejoinAnswer) advice(dataDir string) string {
	if a.Refill {
		return fmt.Sprintf("%s; keep the data directory, run `exonode cluster refill-archive --from %s`, "+
			"and start this node again once `exonode status` has no problem with the archive", a.Objection, dataDir)
	}
	return fmt.Sprintf("%s; keep the data directory; %s", a.Objection, datadir.ReplaceNode)
}

var errNoAnswer = errors.New("no other node responds")

// askRound asks once whether this node may join again: at the members' known addresses, and at those that discovery has
// found. A clone of the cluster may answer at the latter, so they count only if no known address answers. They don't count
// at all once a peer has named a rival, whose place this node must not take.
func (s *storage) askRound(
	ctx context.Context, seen datadir.Rejoin, found []string, accusations runs.Accusations,
) (none rejoinAnswer, err error) {
	_, secret, _, err := readSecret(s.dir, s.cfg.Cluster.Secret, s.dir.IntactFiles())
	if err != nil {
		return none, err
	}
	trans, err := strangerTransport(secret, s.cfg.Cluster.Hash, nil, s.cfg.Platform.Dial)
	if err != nil {
		return none, err
	}
	defer trans.Close()
	request, err := json.Marshal(rejoinRequest{
		NodeID:      seen.NodeID,
		Incarnation: seen.Incarnation,
		Joining:     seen.Joining,
		Trees:       seen.Trees,
		Addr:        s.cfg.Listen.Peer,
	})
	if err != nil {
		return none, err
	}
	found = slices.DeleteFunc(slices.Clone(found), func(addr string) bool {
		return accusations.Rival() != "" || slices.Contains(seen.Addrs, addr)
	})
	slices.Sort(found)
	found = slices.Compact(found)

	var other rejoinAnswer
	var otherAnswered bool
	othersDone := make(chan struct{})
	stopOthers := spawn(ctx, func(ctx context.Context) {
		defer close(othersDone)
		other, otherAnswered = askMembers(ctx, trans, found, request)
	})
	defer stopOthers()
	if answer, answered := askMembers(ctx, trans, seen.Addrs, request); answered {
		answer.fromKnown = true
		return answer, nil
	}
	<-othersDone
	if !otherAnswered {
		return none, errNoAnswer
	}
	return other, nil
}

// askMembers sends a request to all addresses at once, and returns the most decisive answer, if there is any.
func askMembers(ctx context.Context, trans *transport.Transport, addrs []string, request []byte) (best rejoinAnswer, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, rejoinCall)
	defer cancel()
	answers := make(chan *rejoinAnswer, len(addrs))
	for _, addr := range addrs {
		go func() { // ends with ctx
			answer := new(rejoinAnswer)
			reply, _, err := callAt(ctx, trans, addr, methodRejoin, request)
			remote, responded := errors.AsType[*transport.RemoteError](err)
			switch {
			case responded && remote.Code == codeBarred:
				answer = nil
			case responded && remote.Code == transport.CodeUnknownMethod:
				answer.Objection = "the node at " + addr + " runs an older build"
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

// searchConfig returns the settings with which a damaged node looks for members, under a temporary ID.
func (s *storage) searchConfig(nodeID string) discovery.Config {
	config := discovery.Config{Seeds: s.cfg.Discovery.Seeds, DefaultPort: DefaultPeerPort, Log: slog.New(slog.DiscardHandler)}
	if peer, err := resolveBind(s.cfg.Listen.Peer); s.cfg.Discovery.MDNS && err == nil && peer.Port() != 0 {
		config.MDNS = &discovery.MDNS{Genesis: s.cfg.Cluster.Hash, NodeID: nodeID, Protocol: 1, Port: peer.Port(), Wanted: func() bool { return true }}
	}
	return config
}

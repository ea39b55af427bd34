package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/cluster/copies"
	"github.com/exonode/exonode/node/cluster/rejoin"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/node/datadir"
)

// This file is the side of a damaged node that asks whether it may rejoin. The leader's side is in
// planner_replacement.go.

const (
	// rejoinPatience is how long a damaged node waits for the other voters. They may be starting too.
	rejoinPatience = 15 * time.Second
	// barredPatience is the same for a barred node. It asks again once it answers the status.
	barredPatience = 3 * time.Second
	// rejoinEvery is the pause between rounds.
	rejoinEvery = 250 * time.Millisecond
)

// askToRejoin implements datadir.Config.AskToRejoin. The leader decides.
func (s *storage) askToRejoin(seen datadir.Rejoin) (members []string, tree signing.Head, err error) {
	search, err := discovery.New(s.searchConfig(temporaryIdentity().NodeID()))
	if err != nil {
		return nil, tree, err
	}
	stopSearch := wait.Spawn(context.Background(), func(ctx context.Context) {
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
		accusations = copies.ReadAccusations(stored)
	}
	best := rejoin.Answer{Objection: rejoin.ErrNoAnswer.Error()}
	deadline := time.Now().Add(patience)
	for ; time.Now().Before(deadline); wait.For(context.Background(), rejoinEvery) {
		var found []string
		for _, c := range search.Candidates() {
			found = append(found, c.Addr)
		}
		answer, err := s.askRound(context.Background(), seen, found, accusations)
		switch {
		case errors.Is(err, rejoin.ErrNoAnswer):
			continue
		case err != nil:
			return nil, tree, err
		case answer.Objection == "":
			return answer.Members, answer.Tree, nil
		case answer.Rival != "" && answer.FromKnown:
			return nil, tree, s.dir.MarkCopy(answer.Rival)
		case answer.Final:
			return nil, tree, errors.New(answer.Advice(s.cfg.DataDir))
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

// askRound calls rejoin.Ask with a temporary key, since the node's own may be damaged.
func (s *storage) askRound(
	ctx context.Context, seen datadir.Rejoin, found []string, accusations runs.Accusations,
) (none rejoin.Answer, err error) {
	_, secret, _, err := readSecret(s.dir, s.cfg.Cluster.Secret, s.dir.IntactFiles())
	if err != nil {
		return none, err
	}
	trans, err := strangerTransport(secret, s.cfg.Cluster.Hash, nil, s.cfg.Platform.Dial)
	if err != nil {
		return none, err
	}
	defer trans.Close()
	return rejoin.Ask(ctx, trans, rejoin.Question{Seen: seen, Addr: s.cfg.Listen.Peer, Found: found, Accusations: accusations})
}

// searchConfig returns the settings with which a damaged node looks for members, under a temporary ID.
func (s *storage) searchConfig(nodeID string) discovery.Config {
	config := discovery.Config{Seeds: s.cfg.Discovery.Seeds, DefaultPort: DefaultPeerPort, Log: slog.New(slog.DiscardHandler)}
	if peer, err := resolveBind(s.cfg.Listen.Peer); s.cfg.Discovery.MDNS && err == nil && peer.Port() != 0 {
		config.MDNS = &discovery.MDNS{Genesis: s.cfg.Cluster.Hash, NodeID: nodeID, Protocol: 1, Port: peer.Port(), Wanted: func() bool { return true }}
	}
	return config
}

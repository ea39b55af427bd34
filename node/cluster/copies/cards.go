package copies

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/transport"
)

// This file keeps the members' marks of each other current, by exchanging cards.

const (
	// methodCard takes a runs.Card, and returns one.
	methodCard = "card"
	// cardEvery is the shortest time between two cards to a member. A disk can go back by that much unnoticed.
	cardEvery = 250 * time.Millisecond
)

// answerCard handles methodCard.
func (d *Detector) answerCard(_ context.Context, from transport.Peer, request []byte) ([]byte, error) {
	var card runs.Card
	if err := json.Unmarshal(request, &card); err != nil {
		return nil, fmt.Errorf("decode the card: %w", err)
	}
	d.book.Hear(from, card)
	return json.Marshal(d.book.Card(from.ServerID))
}

// RunCards exchanges cards with all members when the node starts, and whenever its chain has grown.
func (d *Detector) RunCards(ctx context.Context) error {
	warn := func(err error) { d.cfg.Log.Warn("failed to save what this node has seen of its peers", "error", err) }
	stopSaving := wait.Spawn(ctx, func(ctx context.Context) { d.book.Keep(ctx, warn) })
	defer stopSaving()
	for {
		size := d.view().Head().Size
		if d.view().Rules() >= gates.RunRules {
			if err := d.book.Begin(); err != nil {
				return err
			}
			d.sendCards(ctx)
		}
		if !wait.On(ctx, d.cfg.Growth.Beyond(size)) {
			return nil
		}
	}
}

// sendCards exchanges cards with all members, and returns after cardEvery. A member that it misses gets a card with its
// next connection.
func (d *Detector) sendCards(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cardEvery)
	defer cancel()
	var wg sync.WaitGroup
	for _, id := range d.cfg.Members.Others() {
		wg.Go(func() { d.exchangeCards(ctx, id) })
	}
	wg.Wait()
	<-ctx.Done()
}

// exchangeCards sends this node's card to a member, and hears the member's.
func (d *Detector) exchangeCards(ctx context.Context, nodeID string) {
	server, _ := d.cfg.Members.Member(nodeID)
	request, _ := json.Marshal(d.book.Card(server)) // strings and numbers always encode
	reply, peer, err := d.trans.Call(ctx, transport.ClassCall, transport.PeerRef{NodeID: nodeID}, methodCard, request)
	if err != nil {
		return
	}
	var card runs.Card
	if err := json.Unmarshal(reply, &card); err != nil {
		return
	}
	d.book.Hear(peer, card)
	preferred, _ := d.cfg.Members.Resolve(nodeID)
	if preferred != card.Self.Addr && preferred != peer.Addr { // a copy may have announced it
		d.cfg.Members.Missed(nodeID, preferred)
	}
}

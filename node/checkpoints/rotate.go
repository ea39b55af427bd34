package checkpoints

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// ErrRotate is wrapped if the log's key was not rotated. Nothing has changed then.
var ErrRotate = errors.New("the log's signing key was not rotated")

// Rotate generates the log's next key, makes sure that a quorum of the voters has it on disk, and
// returns the entry that introduces it, signed by both keys. The caller commits the entry. Until
// then the old key stays in use. Only the leader rotates.
//
// The entry is the commit point. A voter that crashes before or after it either has both keys, or
// fetches the missing one from another voter.
func (s *Service) Rotate(ctx context.Context) (catalog.ChainRotate, error) {
	var none catalog.ChainRotate
	view := s.cfg.View()
	if view.Genesis() == nil || !s.cfg.Leading() {
		return none, fmt.Errorf("checkpoints: %w: this node is not the leader", ErrRotate)
	}
	old := s.key(view)
	if old == nil {
		return none, fmt.Errorf("checkpoints: %w: this node does not have the current key", ErrRotate)
	}
	next := signing.NewKey()
	kept := make(map[string]bool)
	voters := Voters(view)
	var last error
	for _, v := range voters {
		err := s.offer(ctx, v.NodeID, next)
		kept[v.NodeID] = err == nil
		if err != nil {
			last = fmt.Errorf("voter %s: %w", v.NodeID, err)
		}
	}
	if !quorum(kept, voters) {
		return none, fmt.Errorf("checkpoints: %w: no quorum of the voters saved the new key: %w", ErrRotate, last)
	}
	was := old.Public().(ed25519.PublicKey)
	is := next.Public().(ed25519.PublicKey)
	return catalog.ChainRotate{
		OldKey: hex.EncodeToString(was), NewKey: hex.EncodeToString(is),
		OldProof: hex.EncodeToString(checkpoint.SignRotation(old, s.cfg.Chain, was, is)),
		NewProof: hex.EncodeToString(checkpoint.SignRotation(next, s.cfg.Chain, was, is)),
	}, nil
}

func (s *Service) offer(ctx context.Context, id string, next ed25519.PrivateKey) error {
	if id == s.cfg.Identity.NodeID() {
		return s.keepKey(next)
	}
	_, err := s.call(ctx, id, MethodOffer, next.Seed())
	return err
}

// serveOffer saves the log's next key, if the leader sent it.
func (s *Service) serveOffer(from string, seed []byte) error {
	if from != s.cfg.Leader() {
		return fmt.Errorf("%s offered a log key, but is not the leader", from)
	}
	if len(seed) != ed25519.SeedSize {
		return fmt.Errorf("the key seed has %d bytes, want %d", len(seed), ed25519.SeedSize)
	}
	return s.keepKey(ed25519.NewKeyFromSeed(seed))
}

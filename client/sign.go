package client

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"

	"github.com/exonode/exonode/chain"
)

// Sign signs an event with a key that is registered for the submitter. It fills in the same fields
// as Append, the key's id, and a salt if there is none. Don't change the event afterwards. The
// signature covers the chain and its epoch, which Sign gets from the cluster.
func (c *Client) Sign(ctx context.Context, ev *chain.Event, key ed25519.PrivateKey) error {
	sign, err := c.Signer(ctx, key)
	if err != nil {
		return err
	}
	sign(ev)
	return nil
}

// senderKey marks the context of a call that precedes events, as Config.Sender does for all calls.
type senderKey struct{}

// Signer returns a function that signs events as Sign does. Only Signer itself contacts the
// cluster, so the function can sign any number of events. Its signatures stay valid until a
// recovery from quorum loss starts an epoch more than three numbers later.
func (c *Client) Signer(ctx context.Context, key ed25519.PrivateKey) (func(*chain.Event), error) {
	head, err := c.At(Stale).Head(context.WithValue(ctx, senderKey{}, true))
	if err != nil {
		return nil, fmt.Errorf("client: sign: %w", err)
	}
	return func(ev *chain.Event) {
		c.fill(ev)
		ev.SetDefaults()
		salt(ev)
		ev.ClientKeyID = keyID(key)
		digest, _ := chain.EventDigest(head.Chain, head.Epoch, ev) // can only fail without a salt
		ev.ClientSignature = ed25519.Sign(key, digest[:])
	}, nil
}

// salt generates a salt for an event without one. The event's digest needs it.
func salt(ev *chain.Event) {
	if ev.Salt == nil {
		ev.Salt = new([chain.SaltSize]byte)
		rand.Read(ev.Salt[:]) // never fails: crypto/rand would end the program instead
	}
}

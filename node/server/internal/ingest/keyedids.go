package ingest

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"fmt"

	"github.com/exonode/exonode/chain"
)

// An ID outlasts an erasure. If it were a plain hash of a record, anyone who guessed the record could confirm the guess.
// So a hook replaces such an ID with a keyed hash, just before it submits the event. A redelivery still gets the same ID.

// idEncoding isn't hexadecimal, since an erasure's verdict takes hexadecimal IDs for plain hashes.
var idEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// idKey is the key for the IDs of one hook.
type idKey []byte

// newIDKey derives the key from a secret. If IDs used a signing secret itself, each would be a valid signature.
func newIDKey(secret []byte) idKey {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("exonode/hook-id/1"))
	return mac.Sum(nil)
}

// idFor returns the keyed form of an event's ID. It differs between workspaces and sources, so equal records can't be
// linked across them. It also differs between scopes.
func (k idKey) idFor(ev *chain.Event, scope string) string {
	mac := hmac.New(sha256.New, k)
	fmt.Fprintf(mac, "%q %q %q", ev.Workspace, ev.Source, ev.ID)
	if scope != "" {
		fmt.Fprintf(mac, " %q", scope)
	}
	return idEncoding.EncodeToString(mac.Sum(nil)[:16])
}

// hideID gives an event the keyed form of its ID. It leaves the ID alone if the chain has it from a release up to 0.5.0:
// a redelivery must stay a duplicate, or it could bring back an erased payload. That doesn't apply if the event has a scope
// (see delivery.scope), since the earlier entry may then be another event.
func (s *Recorder) hideID(ctx context.Context, key idKey, ev *chain.Event, scope string) error {
	if scope != "" {
		ev.ID = key.idFor(ev, scope)
		return nil
	}
	taken, err := s.Submitter.Taken(ctx, chain.Key{Workspace: ev.Workspace, Source: ev.Source, ID: ev.ID})
	if err == nil && !taken {
		ev.ID = key.idFor(ev, "")
	}
	return err
}

package resent

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/erasure/selectors"
	"github.com/exonode/exonode/node/sharedfile"
)

// Selector is what a chain.erase says about the events that senders may still restore. The fold and verifiers ignore it.
type Selector struct {
	// Epoch is the one in which the erasure searched. It covers the events that earlier epochs acknowledged.
	Epoch uint64 `json:"epoch"`
	// Workspace is the selection's, or "".
	Workspace string `json:"workspace,omitempty"`
	// Filters has the names of the filters in Box, for approvers.
	Filters []string `json:"filters,omitempty"`
	// Until is when the members delete the key to Box. Both are absent if the erasure came after that time.
	Until time.Time `json:"until,omitzero"`
	// Box is a nonce, followed by the encrypted selection.
	Box []byte `json:"box,omitempty"`
}

// KeyRing has keys in hexadecimal, each with the Unix time at which it is deleted.
type KeyRing map[string]int64

// Keys has the keys of the remembered selectors. The members share them, and no backup has them.
type Keys struct {
	*sharedfile.Value[KeyRing]
	now func() time.Time
}

// OpenKeys reads this node's keys. The caller then calls Run and Expire.
func OpenKeys(cfg sharedfile.Config[KeyRing], now func() time.Time) *Keys {
	k := &Keys{now: now}
	k.Value = sharedfile.Open(cfg, k.merge)
	return k
}

// merge returns the keys of two rings whose time isn't over, or nil.
func (k *Keys) merge(a, b KeyRing) (merged KeyRing) {
	for _, ring := range []KeyRing{a, b} {
		for key, until := range ring {
			if k.now().Unix() >= until {
				continue
			}
			if merged == nil {
				merged = make(KeyRing)
			}
			merged[key] = until
		}
	}
	return merged
}

// Expire deletes each key within a minute of its time, until ctx ends.
func (k *Keys) Expire(ctx context.Context) error {
	for {
		k.Add(nil)
		if !wait.For(ctx, time.Minute) {
			return nil
		}
	}
}

// lasting returns the keys that are deleted at a time, in order.
func (k *Keys) lasting(until time.Time) (keys [][]byte) {
	ring := k.merge(k.Get(), nil)
	for _, text := range slices.Sorted(maps.Keys(ring)) {
		if key, err := hex.DecodeString(text); err == nil && ring[text] == until.Unix() {
			keys = append(keys, key)
		}
	}
	return keys
}

// Seal sets a selector's Box. It returns once a quorum has the key on disk.
func (k *Keys) Seal(ctx context.Context, s *Selector, selection map[string]string) (err error) {
	key := make([]byte, 32)
	if keys := k.lasting(s.Until); len(keys) > 0 {
		key = keys[0]
	} else {
		rand.Read(key) // never fails
		k.Add(KeyRing{hex.EncodeToString(key): s.Until.Unix()})
	}
	if err := k.Agree(ctx); err != nil {
		return fmt.Errorf("share the key of the erasure's selector: %w", err)
	}
	s.Box, err = selectors.Encrypt(key, selection)
	return err
}

// open returns a selector's selection, or nil if no key fits.
func (k *Keys) open(s *Selector) map[string]string {
	for _, key := range k.lasting(s.Until) {
		if selection, err := selectors.Decrypt(key, s.Box); err == nil {
			return selection
		}
	}
	return nil
}

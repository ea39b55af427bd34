package succession_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/succession"
)

func private(i int) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32d", i)) }

func public(i int) ed25519.PublicKey { return private(i).Public().(ed25519.PublicKey) }

// encoded returns the succession of keys 0 to n, as docs/FORMAT.md describes it.
func encoded(n int) []byte {
	b, node := []byte(public(0)), chain.NodeID(public(0))
	for i := range n {
		lines := "exonode node key rotation v1\n" + node + "\n" + hex.EncodeToString(public(i)) + "\n" + hex.EncodeToString(public(i+1)) + "\n"
		b = slices.Concat(b, ed25519.Sign(private(i), []byte(lines)), public(i+1))
	}
	return b
}

func TestExtend(t *testing.T) {
	keys := succession.First(public(0))
	for i := range 2 {
		if _, err := keys.Extend(private(i+1), public(i+1)); err == nil {
			t.Errorf("key %d introduced itself", i+1)
		}
		var err error
		if keys, err = keys.Extend(private(i), public(i+1)); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(keys.Bytes(), encoded(2)) {
		t.Errorf("got %x, want %x", keys.Bytes(), encoded(2))
	}
	if keys.NodeID() != chain.NodeID(public(0)) || keys.Rotations() != 2 || !keys.Current().Equal(public(2)) {
		t.Errorf("node %s has key %x after %d rotations", keys.NodeID(), keys.Current(), keys.Rotations())
	}
	for i := range 4 {
		if got := keys.Contains(public(i)); got != (i <= 2) {
			t.Errorf("Contains(key %d) = %v", i, got)
		}
	}
}

func TestDamage(t *testing.T) {
	whole := encoded(2)
	for i := range whole {
		b := bytes.Clone(whole)
		b[i] ^= 1
		if _, err := succession.Parse(b); err == nil {
			t.Errorf("accepted a change of byte %d", i)
		}
		if _, err := succession.Parse(whole[:i]); (err == nil) != (i == 32 || i == 128) {
			t.Errorf("the first %d bytes: %v", i, err)
		}
	}
}

func TestLimit(t *testing.T) {
	keys, err := succession.Parse(encoded(succession.MaxRotations))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := keys.Extend(private(succession.MaxRotations), public(-1)); !errors.Is(err, succession.ErrFull) {
		t.Errorf("got %v, want ErrFull", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(encoded(0))
	f.Add(encoded(2))
	f.Fuzz(func(t *testing.T, b []byte) {
		if keys, err := succession.Parse(b); err == nil && (!bytes.Equal(keys.Bytes(), b) || !bytes.HasSuffix(b, keys.Current())) {
			t.Errorf("%x became %x, with key %x", b, keys.Bytes(), keys.Current())
		}
	})
}

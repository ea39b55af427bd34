//level:full

package eddsa_test

import (
	"crypto/ed25519"
	"encoding/binary"
	"math/big"
	"slices"
	"testing"

	"github.com/exonode/exonode/internal/crypto/eddsa"
)

// TestKeyless checks that Keyless detects every encoding of a small-order key, and that a constant
// signature is valid for each of them.
func TestKeyless(t *testing.T) {
	forgeable := func(public []byte) bool {
		signature := make([]byte, ed25519.SignatureSize)
		signature[0] = 1 // R is the neutral element, and S 0
		for i := range uint64(256) {
			if ed25519.Verify(public, binary.BigEndian.AppendUint64(nil, i), signature) {
				return true
			}
		}
		return false
	}
	found := 0
	for _, y := range small(t) {
		for _, odd := range []byte{0, 0x80} {
			public := slices.Clone(y)
			public[31] |= odd
			found++
			if !eddsa.Keyless(public) || !forgeable(public) {
				t.Errorf("%x: keyless %t, and a constant signs for it: %t", public, eddsa.Keyless(public), forgeable(public))
			}
		}
	}
	if found != 14 {
		t.Errorf("%d encodings, want 14", found)
	}
	good := byte(20)
	if testing.Short() {
		good = 2
	}
	for i := range good {
		public := ed25519.NewKeyFromSeed(append(make([]byte, 31), i)).Public().(ed25519.PublicKey)
		if eddsa.Keyless(public) || forgeable(public) || eddsa.Keyless(public[:31]) {
			t.Errorf("%x is a good key", public)
		}
	}
}

// small returns the y of each point whose order divides 8 on the curve -x² + y² = 1 + dx²y², in
// every little-endian encoding below 2^255. Doubling a point of order 8 gives y = 0, so y² = -x².
func small(t *testing.T) (list [][]byte) {
	t.Helper()
	one := big.NewInt(1)
	p := new(big.Int).Sub(new(big.Int).Lsh(one, 255), big.NewInt(19))
	mod := func(v *big.Int) *big.Int { return v.Mod(v, p) }
	d := mod(new(big.Int).Mul(big.NewInt(-121665), new(big.Int).ModInverse(big.NewInt(121666), p)))
	ys := []*big.Int{big.NewInt(0), one, new(big.Int).Sub(p, one)}
	// 2y² = 1 - dy⁴, so that dy² = -1 ± sqrt(1 + d).
	root := new(big.Int).ModSqrt(mod(new(big.Int).Add(one, d)), p)
	if root == nil {
		t.Fatal("1 + d has no root")
	}
	for _, r := range []*big.Int{root, new(big.Int).Neg(root)} {
		square := mod(new(big.Int).Mul(new(big.Int).Sub(r, one), new(big.Int).ModInverse(d, p)))
		if y := new(big.Int).ModSqrt(square, p); y != nil {
			ys = append(ys, y, new(big.Int).Sub(p, y))
		}
	}
	for _, y := range ys {
		for ; y.BitLen() <= 255; y = new(big.Int).Add(y, p) {
			b := y.FillBytes(make([]byte, 32))
			slices.Reverse(b)
			list = append(list, b)
		}
	}
	return list
}

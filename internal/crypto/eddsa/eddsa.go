// Package eddsa detects Ed25519 public keys of small order, for which anyone can forge signatures.
// Code that accepts a public key into a chain or a policy calls it.
package eddsa

import (
	"crypto/ed25519"
	"slices"
)

// smallOrder lists the encodings of the points whose order divides 8, without the last bit, which
// says whether x is odd. Two points have a second encoding, in which y is not reduced. The list
// matches ge25519_has_small_order in libsodium.
var smallOrder = [...][ed25519.PublicKeySize]byte{
	{},  // y = 0, of order 4
	{1}, // y = 1, the neutral element
	{
		0x26, 0xe8, 0x95, 0x8f, 0xc2, 0xb2, 0x27, 0xb0, 0x45, 0xc3, 0xf4, 0x89, 0xf2, 0xef, 0x98, 0xf0,
		0xd5, 0xdf, 0xac, 0x05, 0xd3, 0xc6, 0x33, 0x39, 0xb1, 0x38, 0x02, 0x88, 0x6d, 0x53, 0xfc, 0x05,
	}, // of order 8
	{
		0xc7, 0x17, 0x6a, 0x70, 0x3d, 0x4d, 0xd8, 0x4f, 0xba, 0x3c, 0x0b, 0x76, 0x0d, 0x10, 0x67, 0x0f,
		0x2a, 0x20, 0x53, 0xfa, 0x2c, 0x39, 0xcc, 0xc6, 0x4e, 0xc7, 0xfd, 0x77, 0x92, 0xac, 0x03, 0x7a,
	}, // of order 8
	below2to255(19 + 1), // y = p - 1, of order 2
	below2to255(19),     // y = p, which is 0
	below2to255(19 - 1), // y = p + 1, which is 1
}

// below2to255 encodes 2^255 - n. The prime p is 2^255 - 19.
func below2to255(n byte) (b [ed25519.PublicKeySize]byte) {
	for i := range b {
		b[i] = 0xff
	}
	b[0] = -n
	b[31] = 0x7f
	return b
}

// Keyless reports whether a public key has small order. Signing for such a key needs no private
// key: on average, one constant signature is valid for at least one message in eight.
func Keyless(public []byte) bool {
	if len(public) != ed25519.PublicKeySize {
		return false
	}
	y := [ed25519.PublicKeySize]byte(public)
	y[31] &= 0x7f
	return slices.Contains(smallOrder[:], y)
}

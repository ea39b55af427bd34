package interop

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"filippo.io/mldsa"
	"github.com/cloudflare/circl/sign/mldsa/mldsa44"
)

// TestMLDSAAgreesWithCIRCL compares the module that signs our checkpoints with an independent implementation.
func TestMLDSAAgreesWithCIRCL(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	for _, context := range []string{"", "", "a context"} {
		var seed [mldsa44.SeedSize]byte
		_, _ = random.Read(seed[:]) // it never fails
		message := bytes.Repeat(seed[:], int(seed[0]))
		public, private := mldsa44.NewKeyFromSeed(&seed)
		theirs := make([]byte, mldsa44.SignatureSize)
		if err := mldsa44.SignTo(private, message, []byte(context), false, theirs); err != nil {
			t.Fatal(err)
		}

		key, err := mldsa.NewPrivateKey(mldsa.MLDSA44(), seed[:])
		if err != nil || !bytes.Equal(key.PublicKey().Bytes(), public.Bytes()) {
			t.Fatalf("seed %x: the public keys differ (%v)", seed, err)
		}
		options := &mldsa.Options{Context: context}
		ours, err := key.SignDeterministic(message, options)
		if err != nil || !bytes.Equal(ours, theirs) {
			t.Fatalf("seed %x: the signatures differ (%v)", seed, err)
		}

		signatures := [][]byte{theirs, theirs[:len(theirs)-1]}
		for i := range theirs {
			changed := bytes.Clone(theirs)
			changed[i] ^= 1 << (i % 8)
			signatures = append(signatures, changed)
		}
		for i, signature := range signatures {
			err := mldsa.Verify(key.PublicKey(), message, signature, options)
			if want := mldsa44.Verify(public, message, []byte(context), signature); (err == nil) != want {
				t.Errorf("seed %x, signature %d: got %v, but CIRCL says %t", seed, i, err, want)
			}
		}
	}
}

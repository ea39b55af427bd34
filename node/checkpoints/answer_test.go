package checkpoints

import (
	"bytes"
	"crypto/ed25519"
	"net/http"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/tlogwitness"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// TestWitnessStatusCodes follows the clauses of c2sp.org/tlog-witness, with one witness.
func TestWitnessStatusCodes(t *testing.T) {
	key := func(b byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{b}, 32)) }
	log := func(origin string, seed byte) *checkpoint.Signer {
		s, err := checkpoint.NewLogSigner(origin, key(seed))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	known := log("known", 1)
	cosigner, err := checkpoint.NewCosigner("w", key(3))
	if err != nil {
		t.Fatal(err)
	}
	w, err := signing.NewWitness(inMemory(t), []checkpoint.Key{known.Key()}, time.Now, cosigner)
	if err != nil {
		t.Fatal(err)
	}
	request := func(by *checkpoint.Signer, old, size uint64, root chain.Hash, proof ...chain.Hash) []byte {
		note := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: by.Key().Name, Size: max(size, 1), Root: root}}
		signature, err := by.Sign(&note.Checkpoint, 0)
		if err != nil {
			t.Fatal(err)
		}
		note.Add(signature)
		note.Checkpoint.Size = size // our signers refuse an empty tree with another root
		return (&tlogwitness.Request{Old: old, Proof: proof, Note: note}).Bytes()
	}
	a, b := chain.Hash{1}, chain.Hash{2}
	for _, c := range []struct {
		name    string
		request []byte
		status  int
	}{
		{"no request", []byte("old 0\n"), http.StatusBadRequest},
		{"an unknown origin", request(log("unknown", 1), 0, 1, a), http.StatusNotFound},
		{"an unknown key", request(log("known", 2), 0, 1, a), http.StatusForbidden},
		{"an old size above the new one", request(known, 2, 1, a), http.StatusBadRequest},
		{"an empty tree with a root", request(known, 0, 0, a), http.StatusUnprocessableEntity},
		{"a proof from size 0", request(known, 0, 1, a, b), http.StatusUnprocessableEntity},
		{"the first checkpoint", request(known, 0, 1, a), http.StatusOK},
		{"another old size", request(known, 0, 2, b), http.StatusConflict},
		{"another old size, with a proof", request(known, 0, 2, b, b), http.StatusConflict},
		{"the same checkpoint", request(known, 1, 1, a), http.StatusOK},
		{"another root at the same size", request(known, 1, 1, b), http.StatusUnprocessableEntity},
		{"a proof at the same size", request(known, 1, 1, a, b), http.StatusUnprocessableEntity},
		{"a wrong proof", request(known, 1, 2, b, b), http.StatusUnprocessableEntity},
		{"a right proof", request(known, 1, 2, chain.NodeHash(a, b), b), http.StatusOK},
	} {
		got := AnswerWitness(w, c.request)
		hasSize := got.ContentType == tlogwitness.SizeType && string(got.Body) == "1\n"
		if got.Status != c.status || hasSize != (c.status == http.StatusConflict) {
			t.Errorf("%s: %d, %s, %q; want %d", c.name, got.Status, got.ContentType, got.Body, c.status)
		}
	}
}

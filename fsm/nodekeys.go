package fsm

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/gates/fields"
)

// CosignerName returns the name of a node's cosigning keys.
func CosignerName(nodeID string) string { return "exonode/node/" + nodeID }

// foldKeys records the cosigning keys of a node. The node itself must submit them and prove that it
// has them. The newest entry counts.
func (s *state) foldKeys(f fact) error {
	m := fields.Read(f.payload)
	id, cosign, mldsa := m.Text("node_id"), m.Text("cosign_key"), m.Text("mldsa_key")
	proofs := []string{m.Text("cosign_proof"), m.Text("mldsa_proof")}
	tls, proof := m.Text("tls_key"), m.Text("tls_proof")
	if m.Err != nil {
		return m.Err
	}
	if want := NodePrincipal(id); f.header.Principal != want {
		return fmt.Errorf("%s's keys were submitted by %s", want, f.header.Principal)
	}
	keys, err := checkKeys(f.header.ChainID, id, []string{cosign, mldsa}, proofs)
	if err != nil {
		return err
	}
	if err := checkSignedBy(checkpoint.Possession(f.header.ChainID, id, keys...), id, tls, proof); err != nil {
		return err
	}
	at, known := slices.BinarySearchFunc(s.nodes, id, compareNode)
	if !known {
		if _, removed := slices.BinarySearch(s.removed, id); removed {
			return nil
		}
		s.nodes = put(s.nodes, Node{ID: id, TLSKey: tls, CosignKey: cosign, MLDSAKey: mldsa}, id, compareNode)
		return nil
	}
	n := s.nodes[at]
	n.TLSKey, n.CosignKey, n.MLDSAKey = tls, cosign, mldsa
	s.nodes = put(s.nodes, n, id, compareNode)
	return nil
}

// checkKeys checks the types of a node's keys, and the proof of possession for each of them. The
// ML-DSA key may be missing.
func checkKeys(chainID chain.ID, node string, vkeys, proofs []string) ([]checkpoint.Key, error) {
	if vkeys[1] == "" && proofs[1] == "" {
		vkeys = vkeys[:1]
	}
	types := []checkpoint.KeyType{checkpoint.Cosigner, checkpoint.MLDSACosigner}
	var keys []checkpoint.Key
	for i, vkey := range vkeys {
		k, err := checkpoint.ParseKey(vkey)
		if err != nil {
			return nil, err
		}
		if k.Type != types[i] || k.Name != CosignerName(node) {
			return nil, fmt.Errorf("key %s of type 0x%02x, want %s of type 0x%02x", k.Name, byte(k.Type), CosignerName(node), byte(types[i]))
		}
		keys = append(keys, k)
	}
	for i := range keys {
		proof, err := hex.DecodeString(proofs[i])
		if err != nil || !keys[i].VerifyPossession(proof, chainID, node, keys...) {
			return nil, fmt.Errorf("the proof that node %s has key %s does not verify", node, vkeys[i])
		}
	}
	return keys, nil
}

// checkSignedBy checks that a node signed a message with its TLS key. The node's ID is the hash of that
// key.
func checkSignedBy(message []byte, node, key, proof string) error {
	public, err := hex.DecodeString(key)
	if err != nil || len(public) != ed25519.PublicKeySize || chain.NodeID(public) != node {
		return fmt.Errorf("tls_key %q is not the key of node %s, which must sign its cosigning keys", key, node)
	}
	if signature, err := hex.DecodeString(proof); err != nil || !ed25519.Verify(public, message, signature) {
		return fmt.Errorf("tls_proof is not node %s's signature of the keys", node)
	}
	return nil
}

package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/statecodec"
)

// ErrState is wrapped by errors about encoded states. The data directory was written by a newer
// version, or is damaged.
var ErrState = errors.New("cannot read the saved state")

// encode returns the encoded state. Equal states have equal encodings.
func (s *state) encode() ([]byte, error) {
	governance, err := s.gates.AppendBinary(nil)
	if err != nil {
		return nil, fmt.Errorf("fsm: encode state: %w", err)
	}
	version := s.gates.Rules()
	return statecodec.Encode(nil, statecodec.CBOR, func(c *statecodec.Coder) { s.code(c, &version, &governance) }), nil
}

// digest returns the digest of the encoded state, which manifests contain.
func (s *state) digest() (chain.Hash, error) {
	encoded, err := s.encode()
	if err != nil {
		return chain.Hash{}, err
	}
	return chain.StateDigest(encoded), nil
}

// decodeState accepts only what encode writes. Its error wraps errUpgrade if an older build wrote the
// state.
func decodeState(data []byte) (state, error) {
	var s state
	var version uint64
	var governance []byte
	err := statecodec.Decode(data, statecodec.CBOR, func(c *statecodec.Coder) { s.code(c, &version, &governance) })
	if err == nil {
		s.gates, err = gates.DecodeState(governance, policyHash)
	}
	if err == nil && version != s.gates.Rules() {
		err = fmt.Errorf("state version %d, but rules version %d", version, s.gates.Rules())
	}
	if err != nil {
		return state{}, fmt.Errorf("%w: %w", ErrState, err)
	}
	return s, nil
}

// code defines the encoding of the state: a map in which empty fields are absent. governance is the
// encoding of s.gates. Key 11 is reserved. A new field takes the next key and is optional, so that states without it
// keep their digests.
func (s *state) code(c *statecodec.Coder, version *uint64, governance *[]byte) {
	c.Map()
	c.Key(0).Uint(version)
	c.Check(func() error {
		if *version < CommandVersion {
			return errUpgrade
		}
		return gates.Supported(*version)
	})
	c.Key(1).Uint(&s.epoch)
	if c.Optional(2, s.genesis != nil) {
		statecodec.Pointer((*GenesisFacts).code)(&s.genesis, c)
	}
	if c.Optional(3, len(s.waiting) > 0) {
		compare := func(a, b Configuration) int { return cmp.Compare(a.RaftIndex, b.RaftIndex) }
		statecodec.Sorted(c, &s.waiting, statecodec.Unlimited, compare, (*Configuration).code)
	}
	if c.Optional(4, s.config.there()) {
		s.config.code(c)
	}
	if c.Optional(5, len(s.explanations) > 0) {
		compare := func(a, b explanation) int { return compareExplanation(a, b.change) }
		statecodec.Sorted(c, &s.explanations, statecodec.Unlimited, compare, (*explanation).code)
	}
	if c.Optional(6, len(s.removed) > 0) {
		statecodec.Sorted(c, &s.removed, statecodec.Unlimited, cmp.Compare[string], statecodec.String)
	}
	if c.Optional(7, len(s.nodes) > 0) {
		compare := func(a, b Node) int { return compareNode(a, b.ID) }
		statecodec.Sorted(c, &s.nodes, statecodec.Unlimited, compare, (*Node).code)
	}
	c.Key(8).Bytes(governance)
	if c.Optional(9, len(s.trusted) > 0) {
		statecodec.Sorted(c, &s.trusted, statecodec.Unlimited, cmp.Compare[string], statecodec.String)
	}
	if c.Optional(10, s.rotated) {
		c.Bool(&s.rotated)
	}
	if c.Optional(12, len(s.restored) > 0) {
		statecodec.Sorted(c, &s.restored, statecodec.Unlimited, cmp.Compare[uint64], func(epoch *uint64, c *statecodec.Coder) { c.Uint(epoch) })
	}
}

func (g *GenesisFacts) code(c *statecodec.Coder) {
	c.Tuple(5)
	c.Fixed(g.ChainID[:])
	c.Text(&g.ClusterName, &g.Origin)
	c.Fixed(g.Hash[:])
	c.Fixed(g.LogKey[:])
}

// there reports whether c comes from raft's log. It is false for the zero value.
func (c *Configuration) there() bool { return c.RaftIndex != 0 || len(c.Servers) > 0 }

func (c *Configuration) code(coder *statecodec.Coder) {
	coder.Tuple(2)
	coder.Uint(&c.RaftIndex)
	statecodec.List(coder, &c.Servers, statecodec.Unlimited, (*Server).code)
	sorted := slices.IsSortedFunc(c.Servers, func(a, b Server) int { return cmp.Compare(a.ID, b.ID) })
	coder.Require(sorted, "servers are not in order")
}

func (s *Server) code(c *statecodec.Coder) {
	c.Tuple(3)
	c.Text(&s.ID, &s.Address)
	c.Bool(&s.Voter)
}

func (w *explanation) code(c *statecodec.Coder) {
	c.Tuple(3)
	c.Text(&w.kind, &w.nodeID)
	c.Uint(&w.sequence)
}

func (n *Node) code(c *statecodec.Coder) {
	c.Tuple(11)
	c.Text(&n.ID, &n.Name, &n.Platform, &n.PeerAddr, &n.APIAddr, &n.GossipAddr, &n.TLSKey, &n.CosignKey, &n.MLDSAKey)
	c.Uint(&n.Sequence)
	c.Bool(&n.Added)
}

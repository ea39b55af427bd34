package transport

import (
	"encoding/binary"
	"fmt"
)

// Rules holds the rules versions that a node reports to its peers when they connect. It is zero for
// a caller that applies no log, and so suits every version.
type Rules struct {
	// InForce is the version in force, as far as the node has applied the chain. Newest is the newest
	// version that its build supports.
	InForce, Newest uint64
}

func (r Rules) append(b []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, r.InForce), r.Newest)
}

func (d *decoder) rules() Rules { return Rules{InForce: d.uvarint(), Newest: d.uvarint()} }

func (t *Transport) rules() Rules {
	if t.cfg.Rules == nil {
		return Rules{}
	}
	return t.cfg.Rules()
}

// checkRules returns an error that wraps ErrVersion if either end's build is too old for the rules in
// force at the other end, or the peer's is below the floor. The peer must have proven that it is a member, or that it
// knows the secret.
func (t *Transport) checkRules(class Class, peer Rules) error {
	switch own := t.rules(); {
	case own == Rules{} || peer == Rules{}:
	case peer.InForce > own.Newest:
		if !class.provesSecret() && t.cfg.Outdated != nil {
			t.cfg.Outdated(peer.InForce)
		}
		return fmt.Errorf("%w: this build is too old: it supports rules up to version %d, but version %d is in force", ErrVersion, own.Newest, peer.InForce)
	case own.InForce > peer.Newest:
		return &PeerBuildError{InForce: own.InForce, Newest: peer.Newest}
	case t.cfg.RulesFloor > peer.Newest:
		return &PeerBuildError{Floor: t.cfg.RulesFloor, Newest: peer.Newest}
	}
	t.noteRules(peer)
	return nil
}

// noteRules remembers the rules of a peer that has passed the handshake.
func (t *Transport) noteRules(peer Rules) {
	if peer.InForce > t.peerRules.Load() {
		t.peerRules.Store(peer.InForce)
	}
}

// PeerRules returns a rules version that is in force according to a peer, or 0. It is usually the highest one.
func (t *Transport) PeerRules() uint64 { return t.peerRules.Load() }

package checkpoints

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
)

// Voter is a voter of the cluster, with its keys according to the chain.
type Voter struct {
	NodeID string
	// Keys are the cosigning key and, if there is one, the ML-DSA key. If the voter has not
	// published its keys, Keys is empty: the voter counts, but can't sign.
	Keys []checkpoint.Key
}

// Voters returns the voters of a view, sorted by node ID, without those whose removal is
// recorded.
func Voters(v *fsm.View) []Voter {
	var out []Voter
	for _, m := range votingMembers(v) {
		out = append(out, Voter{m.nodeID, parseKeys([]string{m.cosignKey, m.mldsaKey})}) // skips empty keys
	}
	return out
}

// votingMember is a Voter whose keys aren't parsed yet.
type votingMember struct{ nodeID, cosignKey, mldsaKey string }

func votingMembers(v *fsm.View) []votingMember {
	var out []votingMember
	for _, s := range v.Configuration().Servers {
		id := fsm.NodeID(s.ID)
		if s.Voter && !v.Removed(id) {
			n, _ := v.Node(id)
			out = append(out, votingMember{id, n.CosignKey, n.MLDSAKey})
		}
	}
	slices.SortFunc(out, func(a, b votingMember) int { return strings.Compare(a.nodeID, b.nodeID) })
	return out
}

// trusted returns the voters under which the newest recorded checkpoint was final.
func trusted(v *fsm.View) []Voter {
	var out []Voter
	for _, c := range v.Trusted() {
		out = append(out, Voter{c.NodeID, parseKeys(c.Keys)})
	}
	return out
}

// ErrNamed: the chain has other cosigning keys for this node than its own. Their holder signs as
// this node.
var ErrNamed = errors.New("the chain has other cosigning keys for this node than its own, so it cosigns nothing until its keys are recorded; " +
	"if that takes more than a few seconds, another process uses this node's identity, such as a node started on a copy of its data directory")

// named returns ErrNamed if a view has a key for this node that is not the node's own.
func (s *Service) named(v *fsm.View) error {
	n, _ := v.Node(s.cfg.Identity.NodeID())
	own := s.own.Load()
	for i, vkey := range []string{n.CosignKey, n.MLDSAKey} {
		if vkey != "" && vkey != own.current.vkey(i) && vkey != own.previous.vkey(i) {
			return fmt.Errorf("%w: %s", ErrNamed, vkey)
		}
	}
	return nil
}

func parseKeys(vkeys []string) (keys []checkpoint.Key) {
	for _, vkey := range vkeys {
		if k, err := checkpoint.ParseKey(vkey); err == nil {
			keys = append(keys, k)
		}
	}
	return keys
}

// cosigner returns the voter as chain.checkpoint entries name it.
func (v *Voter) cosigner() string {
	c := fsm.Cosigner{NodeID: v.NodeID}
	for _, k := range v.Keys {
		c.Keys = append(c.Keys, k.String())
	}
	return c.String()
}

// signedText is a note or a step.
type signedText interface {
	Verify(...checkpoint.Key) ([]checkpoint.Verified, error)
}

// signedBy returns which voters signed a note or a step. The error wraps checkpoint.ErrSignature.
func signedBy(n signedText, voters []Voter) (map[string]bool, error) {
	out := make(map[string]bool)
	for _, v := range voters {
		by, err := n.Verify(v.Keys...)
		if err != nil {
			return nil, fmt.Errorf("voter %s: %w", v.NodeID, err)
		}
		if len(by) > 0 {
			out[v.NodeID] = true
		}
	}
	return out, nil
}

// quorum reports whether more than half of the voters are in a set. No voters have no quorum.
func quorum(signed map[string]bool, voters []Voter) bool {
	n := 0
	for _, v := range voters {
		if signed[v.NodeID] {
			n++
		}
	}
	return n > len(voters)/2
}

// Policy returns a C2SP tlog-policy for final checkpoints: the log's key, and a quorum of the
// voters. Each voter is a group, so that its two keys count once. Voters without published keys
// can't be listed, so more of the others are required.
func Policy(origin string, log [32]byte, voters []Voter) *checkpoint.Policy {
	p := &checkpoint.Policy{
		Logs:   []checkpoint.PolicyLog{{Key: checkpoint.Key{Name: origin, Type: checkpoint.Log, Public: log[:]}}},
		Quorum: checkpoint.NoQuorum,
	}
	keys := keysOf(voters)
	threshold := len(voters)/2 + 1
	p = p.WithVoters(keys, threshold)
	if len(keys) < threshold {
		p.Groups = p.Groups[:len(keys)] // without the group of all voters, which comes last
		return p
	}
	p.Quorum = checkpoint.VotersGroup
	return p
}

// sameVoters reports whether two lists have the same voters with the same keys.
func sameVoters(a, b []Voter) bool {
	return slices.EqualFunc(a, b, func(a, b Voter) bool { return a.cosigner() == b.cosigner() })
}

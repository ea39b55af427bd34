package fsm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// View is the applied state at one moment. It is immutable: callers must not change what it
// returns.
type View struct {
	meta  Meta
	state state
}

// Meta returns head, root and applied index.
func (v *View) Meta() Meta { return v.meta }

// Head returns the chain's head.
func (v *View) Head() chain.Head { return v.meta.Head }

// Epoch returns the chain's epoch, which counts recoveries and restores.
func (v *View) Epoch() uint64 { return v.state.epoch }

// Origin returns the origin of this epoch's checkpoints, or "" before genesis.
func (v *View) Origin() string {
	g := v.state.genesis
	if g == nil {
		return ""
	}
	return originAt(g.Origin, g.ChainID, v.state.epoch)
}

// EpochOf returns the epoch of this chain that an origin names. Before genesis, it accepts any log.
func (v *View) EpochOf(origin string) (epoch uint64, ok bool) {
	epoch, err := strconv.ParseUint(origin[strings.LastIndexByte(origin, '/')+1:], 10, 64)
	g := v.state.genesis
	return epoch, err == nil && (g == nil || origin == originAt(g.Origin, g.ChainID, epoch))
}

// Genesis returns the facts from entry 0, or nil before genesis.
func (v *View) Genesis() *GenesisFacts { return v.state.genesis }

// Configuration returns the newest applied raft configuration, even if it waits for genesis.
func (v *View) Configuration() Configuration { return *v.state.latest() }

// Gates returns the governance state.
func (v *View) Gates() gates.State { return v.state.gates }

// Rules returns the rules version in force.
func (v *View) Rules() uint64 { return v.state.gates.Rules() }

// Expiry returns what has expired so far. The pointer stays the same until the next sweep.
func (v *View) Expiry() *chain.Expiry { return v.state.gates.Expiry() }

// Losses returns the ranges of entries whose data is recorded as lost. Callers must not change them.
func (v *View) Losses() chain.Losses { return v.state.gates.Losses() }

// Revision returns the governance revision.
func (v *View) Revision() uint64 { return v.state.gates.Revision() }

// Evaluate returns the verdict on a proposal that would be sealed at the given time. It returns nil
// if the kind has no gate, or the chain has no policy yet.
func (v *View) Evaluate(p *Proposal, now int64) *chain.Verdict {
	e := v.state.eventToEvaluate(p, now)
	e.Facts = v.state.gates.FactsOf(p.evaluated(&e))
	verdict, gated, err := v.state.gates.Verdict(e, v.state.permitFor(&e, &p.Event))
	if err != nil || !gated {
		// Without a policy the chain has not begun, and Apply refuses.
		return nil
	}
	return &verdict
}

// Rested returns a view whose rules see no recent events. Its verdicts are not for the chain.
func (v *View) Rested() *View {
	rested := *v
	rested.state.gates = v.state.gates.Rested()
	return &rested
}

// EvaluateWith is like Evaluate, but faster for a caller that evaluates many events with one memo.
func (v *View) EvaluateWith(memo *gates.Memo, p *Proposal, now int64) *chain.Verdict {
	if len(p.Causes) > 0 { // one of them may be a permit
		return v.Evaluate(p, now)
	}
	e := v.state.eventToEvaluate(p, now)
	e.Facts = v.state.gates.FactsOf(p.evaluated(&e))
	var verdict chain.Verdict
	if gated, err := memo.Verdict(&v.state.gates, &e, &verdict); err != nil || !gated {
		return nil
	}
	return new(verdict) // a copy, so that events without a gate allocate nothing
}

// Withhold replaces the payload and salt of a denied proposal with the event's digest. The denial's
// entry has no payload, so no redaction could remove it from raft's log. The same goes for erasable names.
func (v *View) Withhold(p *Proposal) (err error) {
	if p.Digest, err = v.state.deniedDigest(p); err == nil {
		p.Payload = nil
		p.Salt = nil
		*p = *v.state.lasting(p)
	}
	return err
}

// Node returns the chain's record of a node.
func (v *View) Node(id string) (Node, bool) {
	i, ok := slices.BinarySearchFunc(v.state.nodes, id, compareNode)
	if !ok {
		return Node{}, false
	}
	return v.state.nodes[i], true
}

// Nodes returns all node records, sorted by id.
func (v *View) Nodes() []Node { return v.state.nodes }

// Removed reports whether a node was removed and not added again. Accept nothing from such a node.
func (v *View) Removed(nodeID string) bool {
	_, ok := slices.BinarySearch(v.state.removed, nodeID)
	return ok
}

// RemovedNodes returns the ids of all nodes for which Removed is true, sorted.
func (v *View) RemovedNodes() []string { return v.state.removed }

// GenesisFacts are the parts of entry 0 that the state keeps.
type GenesisFacts struct {
	ChainID     chain.ID
	ClusterName string
	Origin      string
	// Hash is GenesisHash of the document.
	Hash chain.Hash
	// LogKey is the log's public key (Ed25519): the first one, or the one that the
	// newest chain.rotate names.
	LogKey [32]byte
}

package fsm

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/fields"
)

// state is the folded state. Its slices are never changed in place, so a copy of the struct, as in
// a View, stays as it was.
type state struct {
	// epoch is the chain's epoch.
	epoch   uint64
	genesis *GenesisFacts
	// waiting holds raft's configurations from before genesis, oldest first. No entry records them
	// yet.
	waiting []Configuration
	// config is the configuration in the newest cluster.config entry.
	config Configuration
	// explanations are the entries that can explain the next configuration changes, sorted by (kind,
	// nodeID).
	explanations []explanation
	// removed has the IDs of the removed nodes, sorted.
	removed []string
	// nodes is sorted by ID.
	nodes []Node
	// trusted lists the voters that must confirm new checkpoints, with their keys. They are the
	// voters of the newest chain.checkpoint in which every voter had a key.
	trusted []string
	// rotated is set if the log's key changed after the newest chain.checkpoint.
	rotated bool
	// restored has the epoch that each restored backup was in, ascending.
	restored []uint64
	gates    gates.State
}

func newState() state { return state{gates: gates.NewState(policyHash)} }

// policyHash hashes a policy as the chain's format does. Package gates takes it as an argument.
func policyHash(policy []byte) [32]byte { return chain.PolicyHash(policy) }

// latest returns the newest configuration, including those that wait for genesis.
func (s *state) latest() *Configuration {
	if n := len(s.waiting); n > 0 {
		return &s.waiting[n-1]
	}
	return &s.config
}

// fact is what the fold needs to know about an entry.
type fact struct {
	header *chain.Header
	hash   chain.Hash // of the header
	// payload is nil if it is redacted, which never happens in workspace system.
	payload []byte
	// earlier returns the entry that a redaction names. It is nil in a replay, because package chain
	// checks the redactions there.
	earlier func(seq uint64) (redactionTarget, error)
	// owner owns the meter that counts the entry. It may be nil.
	owner *gates.Owner
	// asked is set if others still have to approve the entry; see gates.Fact.
	asked bool
}

// effects are the results of folding an entry, besides the new state.
type effects struct {
	slots  []SlotChange
	redact []Redaction
	// changed is set if the state may have changed.
	changed bool
}

// ErrFold is wrapped by errors about entries that can't be folded. They must not be sealed, and a
// chain that contains one doesn't verify.
var ErrFold = errors.New("entry cannot be applied")

// fold folds one entry into the state. Apply, catch-up and replay all use it. It reads payloads
// only in workspace system. If it returns an error, the state is unchanged.
func (s *state) fold(f fact) (effects, error) {
	h := f.header
	basis := gates.BasisOf(h.Verdict)
	if h.Workspace != catalog.SystemWorkspace && basis == (gates.Basis{}) {
		return effects{changed: s.count(f.owner, h.Workspace, h.Principal, h.Verdict, h.Time)}, nil
	}
	next := *s
	var e effects
	var err error
	if h.Workspace == catalog.SystemWorkspace {
		if err = next.checkAuthor(f); err == nil {
			e, err = next.foldSystem(f)
		}
	}
	if err == nil && gates.Folds(h.Workspace, h.Kind, basis) {
		var effective chain.Effect
		if h.Verdict != nil {
			effective = h.Verdict.Effective
		}
		next.gates, err = next.gates.Fold(gates.Fact{
			ChainID:    h.ChainID.String(),
			Epoch:      h.Epoch,
			Sequence:   h.Sequence,
			Hash:       f.hash,
			Time:       h.Time,
			Workspace:  h.Workspace,
			Kind:       h.Kind,
			Facts:      facts.Of(h.Verdict),
			Source:     h.Source,
			ID:         h.ID,
			Subject:    h.Permanent().Subject, // an erasable one is gone on some nodes
			Principal:  h.Principal,
			Credential: h.Credential,
			Causes:     h.Causes,
			Basis:      basis,
			Effective:  effective,
			Payload:    f.payload,
			Asked:      f.asked,
		})
	}
	if err != nil {
		return effects{}, fmt.Errorf("fsm: %w: entry %d, kind %s: %w", ErrFold, h.Sequence, h.Kind, err)
	}
	next.count(f.owner, f.countedIn(), h.Principal, h.Verdict, h.Time)
	*s = next
	e.changed = true
	return e, nil
}

// checkAuthor returns an error if the principal of an entry in workspace system may not write it. A
// node may change the voters in its own name only if it is the leader, and so seals the entry
// itself: such a change needs no approval.
func (s *state) checkAuthor(f fact) error {
	h := f.header
	if gates.ChangesVoters(h.Kind) && gates.IsNode(h.Principal) && h.Principal != NodePrincipal(h.SealingNode) {
		return fmt.Errorf("%w: %s submitted a change of voters, but node %s is the leader", gates.ErrNotAllowed, h.Principal, h.SealingNode)
	}
	act := gates.ActOf(h.Workspace, h.Kind)
	if act.Attested && h.SealingNode != "" && h.Principal != NodePrincipal(h.SealingNode) { // a trial fold has no sealing node
		return fmt.Errorf("%w: %s submitted %s, but node %s is the leader", gates.ErrNotAllowed, h.Principal, h.Kind, h.SealingNode)
	}
	if !act.Proposed() {
		return nil // the state machine writes it, or a later version
	}
	return s.gates.Writes(h.Principal, h.Kind)
}

// foldSystem folds what an act changes outside the governance state: members and their keys, the
// slots of events, and envelopes.
func (s *state) foldSystem(f fact) (effects, error) {
	h := f.header
	switch h.Kind {
	case catalog.KindChainGenesis:
		return effects{}, s.foldGenesis(f)
	case catalog.KindClusterConfig:
		return effects{}, s.foldConfig(f)
	case catalog.KindClusterPeerAdd, catalog.KindClusterPeerRemove, catalog.KindClusterPromote, catalog.KindClusterDemote:
		return effects{}, s.foldPeer(f)
	case catalog.KindClusterPeerState:
		return effects{}, s.foldPeerState(f)
	case catalog.KindBootNetwork:
		return effects{}, s.named(f, s.foldAddresses)
	case catalog.KindChainCheckpoint:
		return effects{}, s.foldCheckpoint(f)
	case catalog.KindChainRotate:
		return effects{}, s.foldRotate(f)
	case catalog.KindClusterPeerKeys:
		return effects{}, s.named(f, s.foldKeys)
	case catalog.KindGovernanceDeny:
		return slotOf(f, Denied)
	case catalog.KindGovernanceEscalate:
		return slotOf(f, Pending)
	case catalog.KindChainRecover:
		return effects{}, s.foldRecover(f)
	}
	switch act := gates.ActOf(h.Workspace, h.Kind); {
	case act.Redacts:
		return s.foldRedact(f)
	case act.Ends():
		return s.closed(f, act)
	}
	return effects{}, nil
}

// slotOf returns the slot change for the event that a denial or an escalation is about.
func slotOf(f fact, to SlotState) (effects, error) {
	m := fields.Read(f.payload)
	key := chain.Key{Workspace: m.Text("workspace"), Source: m.Text("source"), ID: m.Text("id")}
	if m.Err != nil {
		return effects{}, m.Err
	}
	if key.Workspace == "" || key.Source == "" || key.ID == "" {
		return effects{}, errors.New("workspace, source or id is missing")
	}
	return effects{slots: []SlotChange{{Key: key, Slot: Slot{State: to, Sequence: f.header.Sequence}}}}, nil
}

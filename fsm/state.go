package fsm

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/gates"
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
	// witnesses are the entries that can explain the next configuration changes, sorted by (kind,
	// nodeID).
	witnesses []witness
	// removed has the IDs of the removed nodes, sorted.
	removed []string
	// spared is the node that a recovery kept although its removal was sealed. Older builds still
	// treated it as removed, so the checkpoints in their chains don't list it as a voter.
	spared string
	// nodes is sorted by ID.
	nodes []Node
	// trusted lists the voters that must confirm new checkpoints, with their keys. They are the
	// voters of the newest chain.checkpoint in which every voter had a key.
	trusted []string
	// rotated is set if the log's key changed after the newest chain.checkpoint.
	rotated bool
	gates   gates.State
}

func newState() state { return state{gates: gates.NewState(policyHash)} }

// policyHash hashes a policy as the chain's format does. Package gates takes it as an argument.
func policyHash(policy []byte) [32]byte { return chain.PolicyHash(policy) }

// Governs reports whether an entry of the given kind, in workspace system, raises the governance
// revision. A command with such an entry is never in flight together with another one.
func Governs(kind string) bool { return gates.Bumps(catalog.SystemWorkspace, kind) }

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
	// earlier returns the header of an earlier entry. It is nil in a replay, because package chain
	// checks the redactions there.
	earlier func(seq uint64) (*chain.Header, error)
	// owner owns the tally that counts the entry. It may be nil.
	owner *gates.Owner
	// new is set if the entry isn't in the chain yet; see gates.Fact.
	new bool
	// asked is set if others still have to approve the entry; see gates.Fact.
	asked bool
}

// effects are the results of folding an entry, besides the new state.
type effects struct {
	slots  []SlotChange
	redact []Redaction
	// changed is set if the state changed in more than its tally.
	changed bool
	// counted is set if the tally changed.
	counted bool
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
		return effects{counted: s.count(f.owner, h.Principal, h.Verdict, h.Time)}, nil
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
		e.changed = true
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
			Source:     h.Source,
			ID:         h.ID,
			Subject:    h.Subject,
			Principal:  h.Principal,
			Credential: h.Credential,
			OnBehalfOf: h.OnBehalfOf,
			Basis:      basis,
			Effective:  effective,
			Payload:    f.payload,
			New:        f.new,
			Asked:      f.asked,
		})
	}
	if err != nil {
		return effects{}, fmt.Errorf("fsm: %w: entry %d, kind %s: %w", ErrFold, h.Sequence, h.Kind, err)
	}
	e.counted = next.count(f.owner, h.Principal, h.Verdict, h.Time)
	*s = next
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
	kind := h.Kind
	switch {
	case f.new:
	case kind == catalog.KindChainRelease:
		kind = catalog.KindChainHold // in older chains, anyone who could place a hold could release it
	case kind == catalog.KindChainRotate && gates.IsNode(h.Principal):
		return nil // in older chains, the leader rotated the key in its own name
	}
	if !gates.Written(kind) || !f.new && gates.BasisOf(h.Verdict).Request != 0 { // in older chains, approved events took effect whoever had submitted them
		return nil
	}
	return s.gates.Writes(h.Principal, kind)
}

func (s *state) foldSystem(f fact) (effects, error) {
	h := f.header
	switch h.Kind {
	case catalog.KindChainGenesis:
		return s.foldGenesis(f)
	case catalog.KindClusterConfig:
		return s.foldConfig(f)
	case catalog.KindClusterPeerAdd, catalog.KindClusterPeerRemove, catalog.KindClusterPromote, catalog.KindClusterDemote:
		return s.foldPeer(f)
	case catalog.KindClusterPeerState:
		return s.foldPeerState(f)
	case catalog.KindBootNetwork:
		return s.foldAddresses(f)
	case catalog.KindChainCheckpoint:
		return s.foldCheckpoint(f)
	case catalog.KindChainRotate:
		return s.foldRotate(f)
	case catalog.KindClusterPeerKeys:
		return s.foldKeys(f)
	case catalog.KindGovernanceDeny:
		return slotOf(f, Denied)
	case catalog.KindGovernanceEscalate:
		return slotOf(f, Pending)
	case catalog.KindGovernanceReject, catalog.KindGovernanceWithdraw, catalog.KindGovernanceExpire, catalog.KindGovernanceVeto:
		return s.closed(f)
	case catalog.KindChainRedact:
		return s.foldRedact(f)
	case catalog.KindChainRecover:
		return s.foldRecover(f)
	}
	return effects{}, nil
}

func (s *state) foldGenesis(f fact) (effects, error) {
	if f.header.Sequence != 0 {
		return effects{}, errors.New("the chain already has a genesis")
	}
	facts, document, err := parseGenesisPayload(f.payload)
	if err != nil {
		return effects{}, err
	}
	if facts.ChainID != f.header.ChainID {
		return effects{}, fmt.Errorf("the document belongs to chain %s", facts.ChainID)
	}
	policy, err := gates.DecodePolicy(document.Policy)
	if err != nil {
		return effects{}, err
	}
	if s.gates, err = document.found(s.gates, &policy); err != nil {
		return effects{}, err
	}
	s.genesis, s.epoch, s.waiting = facts, f.header.Epoch, nil
	return effects{changed: true}, nil
}

func (s *state) foldConfig(f fact) (effects, error) {
	c, _, err := parseConfigPayload(f.payload)
	if err != nil {
		return effects{}, err
	}
	if c.RaftIndex != f.header.RaftIndex {
		return effects{}, fmt.Errorf("raft index %d, the header's is %d", c.RaftIndex, f.header.RaftIndex)
	}
	// The witnesses that explained this change are used up.
	kept := make([]witness, 0, len(s.witnesses))
	for _, w := range s.witnesses {
		if !slices.Contains(f.header.Causes, w.sequence) {
			kept = append(kept, w)
		}
	}
	s.config, s.witnesses = c, kept
	return effects{changed: true}, nil
}

func (s *state) foldPeer(f fact) (effects, error) {
	m, err := readMembers(f.payload)
	if err != nil {
		return effects{}, err
	}
	id := m.text("node_id")
	n := Node{
		ID: id, Name: m.text("name"), Platform: m.text("platform"),
		PeerAddr: m.text("peer_addr"), APIAddr: m.text("api_addr"),
		Sequence: f.header.Sequence, Added: true,
	}
	if err := m.result(); err != nil {
		return effects{}, err
	}
	if id == "" {
		return effects{}, errors.New("node_id is missing")
	}
	change := change{f.header.Kind, id}
	s.witnesses = put(s.witnesses, witness{change, f.header.Sequence}, change, compareWitness)
	at, known := slices.BinarySearchFunc(s.nodes, id, compareNode)
	gone, removed := slices.BinarySearch(s.removed, id)
	switch f.header.Kind {
	case catalog.KindClusterPeerAdd:
		if known {
			// Keep what the node announced unless the entry specifies it.
			old := s.nodes[at]
			n.PeerAddr = orElse(n.PeerAddr, old.PeerAddr)
			n.APIAddr = orElse(n.APIAddr, old.APIAddr)
			n.GossipAddr = old.GossipAddr
			n.TLSKey, n.CosignKey, n.MLDSAKey = old.TLSKey, old.CosignKey, old.MLDSAKey
		}
		s.nodes = put(s.nodes, n, id, compareNode)
		if removed {
			s.removed = slices.Delete(slices.Clone(s.removed), gone, gone+1)
		}
	case catalog.KindClusterPeerRemove:
		if known {
			s.nodes = slices.Delete(slices.Clone(s.nodes), at, at+1)
		}
		if !removed {
			before := len(s.voters())
			s.removed = slices.Insert(slices.Clone(s.removed), gone, id)
			if f.new && before == 1 && len(s.voters()) == 0 {
				return effects{}, ErrLastVoter
			}
		}
	}
	return effects{changed: true}, nil
}

// peerReplaced is the state of a node's previous incarnation once the node has returned with an
// empty disk (membership.PeerReplaced).
const peerReplaced = "replaced"

// foldPeerState records that a node was replaced. This explains the removal of its old server. A
// cluster.peer.remove entry would explain it, too, but would also lock the node out.
func (s *state) foldPeerState(f fact) (effects, error) {
	m, err := readMembers(f.payload)
	if err != nil {
		return effects{}, err
	}
	id, to := m.text("node_id"), m.text("to")
	if err := m.result(); err != nil {
		return effects{}, err
	}
	if to != peerReplaced {
		return effects{}, nil
	}
	if id == "" {
		return effects{}, errors.New("node_id is missing")
	}
	change := change{catalog.KindClusterPeerRemove, id}
	s.witnesses = put(s.witnesses, witness{change, f.header.Sequence}, change, compareWitness)
	return effects{changed: true}, nil
}

// foldAddresses records the addresses that a node announced at boot.
func (s *state) foldAddresses(f fact) (effects, error) {
	m, err := readMembers(f.payload)
	if err != nil {
		return effects{}, err
	}
	id, peer, api, gossip := m.text("node_id"), m.text("peer_addr"), m.text("api_addr"), m.text("gossip_addr")
	if err := m.result(); err != nil {
		return effects{}, err
	}
	if want := NodePrincipal(id); id == "" || f.header.Principal != want {
		return effects{}, fmt.Errorf("%s's addresses were submitted by %s", want, f.header.Principal)
	}
	var n Node
	if at, known := slices.BinarySearchFunc(s.nodes, id, compareNode); known {
		n = s.nodes[at]
		if n.PeerAddr == peer && n.APIAddr == api && n.GossipAddr == gossip {
			return effects{}, nil
		}
	}
	if _, removed := slices.BinarySearch(s.removed, id); removed {
		return effects{}, nil
	}
	n.ID, n.PeerAddr, n.APIAddr, n.GossipAddr = id, peer, api, gossip
	s.nodes = put(s.nodes, n, id, compareNode)
	return effects{changed: true}, nil
}

// foldKeys records the cosigning keys of a node. The node itself must submit them and prove that it
// has them. The newest entry counts.
func (s *state) foldKeys(f fact) (effects, error) {
	m, err := readMembers(f.payload)
	if err != nil {
		return effects{}, err
	}
	id, cosign, mldsa := m.text("node_id"), m.text("cosign_key"), m.text("mldsa_key")
	proofs := []string{m.text("cosign_proof"), m.text("mldsa_proof")}
	tls, proof := m.text("tls_key"), m.text("tls_proof")
	if err := m.result(); err != nil {
		return effects{}, err
	}
	if want := NodePrincipal(id); f.header.Principal != want {
		return effects{}, fmt.Errorf("%s's keys were submitted by %s", want, f.header.Principal)
	}
	keys, err := checkKeys(f.header.ChainID, id, []string{cosign, mldsa}, proofs)
	if err != nil {
		return effects{}, err
	}
	// Older chains have entries without tls_key. New entries need it, and so do all entries after
	// the first one that has it.
	if tls != "" || f.new || slices.ContainsFunc(s.nodes, func(n Node) bool { return n.TLSKey != "" }) {
		if err := checkOwn(checkpoint.Possession(f.header.ChainID, id, keys...), id, tls, proof); err != nil {
			return effects{}, err
		}
	}
	at, known := slices.BinarySearchFunc(s.nodes, id, compareNode)
	if !known {
		if _, removed := slices.BinarySearch(s.removed, id); removed {
			return effects{}, nil
		}
		s.nodes = put(s.nodes, Node{ID: id, TLSKey: tls, CosignKey: cosign, MLDSAKey: mldsa}, id, compareNode)
		return effects{changed: true}, nil
	}
	n := s.nodes[at]
	n.TLSKey, n.CosignKey, n.MLDSAKey = tls, cosign, mldsa
	s.nodes = put(s.nodes, n, id, compareNode)
	return effects{changed: true}, nil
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

// checkOwn checks that a node signed a message with its TLS key. The node's ID is the hash of that
// key.
func checkOwn(message []byte, node, key, proof string) error {
	public, err := hex.DecodeString(key)
	if err != nil || len(public) != ed25519.PublicKeySize || chain.NodeID(public) != node {
		return fmt.Errorf("tls_key %q is not the key of node %s, which must sign its cosigning keys", key, node)
	}
	if signature, err := hex.DecodeString(proof); err != nil || !ed25519.Verify(public, message, signature) {
		return fmt.Errorf("tls_proof is not node %s's signature of the keys", node)
	}
	return nil
}

// CosignerName returns the name of a node's cosigning keys.
func CosignerName(nodeID string) string { return "exonode/node/" + nodeID }

// put returns a copy of a sorted list in which e is inserted, or replaces the element with its key.
func put[E, K any](list []E, e E, key K, compare func(E, K) int) []E {
	i, found := slices.BinarySearchFunc(list, key, compare)
	list = slices.Clone(list)
	if found {
		list[i] = e
		return list
	}
	return slices.Insert(list, i, e)
}

func orElse(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}

// slotOf returns the slot change for the event that a denial or an escalation is about.
func slotOf(f fact, to SlotState) (effects, error) {
	m, err := readMembers(f.payload)
	if err != nil {
		return effects{}, err
	}
	key := chain.Key{Workspace: m.text("workspace"), Source: m.text("source"), ID: m.text("id")}
	if err := m.result(); err != nil {
		return effects{}, err
	}
	if key.Workspace == "" || key.Source == "" || key.ID == "" {
		return effects{}, errors.New("workspace, source or id is missing")
	}
	return effects{slots: []SlotChange{{Key: key, Slot: Slot{State: to, Sequence: f.header.Sequence}}}}, nil
}

// redactTarget returns the sequence of the entry that a redaction deletes. sequence is the
// redaction's own, which must be higher.
func redactTarget(sequence uint64, payload []byte) (uint64, error) {
	m, err := readMembers(payload)
	if err != nil {
		return 0, err
	}
	target := m.uint("target_seq")
	if err := m.result(); err != nil {
		return 0, err
	}
	if target >= sequence {
		return 0, fmt.Errorf("target_seq %d is not below the entry's own sequence", target)
	}
	return target, nil
}

func (s *state) foldRedact(f fact) (effects, error) {
	target, err := redactTarget(f.header.Sequence, f.payload)
	if err != nil || f.earlier == nil {
		return effects{}, err
	}
	h, err := f.earlier(target)
	if err != nil {
		return effects{}, err
	}
	redaction, err := s.redaction(h)
	if err == nil && f.new {
		err = s.decided(h)
	}
	return effects{slots: s.close(target, f.header), redact: []Redaction{redaction}}, err
}

// members reads the members of a JSON payload. Missing texts are "". It keeps the first error.
type members struct {
	m   map[string][]byte
	err error
}

func readMembers(payload []byte) (*members, error) {
	m, err := catalog.ReadObject(payload)
	if err != nil {
		return nil, err
	}
	return &members{m: m}, nil
}

func (m *members) result() error { return m.err }

func (m *members) fail(name string, err error) {
	if m.err == nil && err != nil {
		m.err = fmt.Errorf("%s: %w", name, err)
	}
}

func (m *members) text(name string) string {
	raw, ok := m.m[name]
	if !ok {
		return ""
	}
	s, err := catalog.ReadString(raw)
	m.fail(name, err)
	return s
}

func (m *members) uint(name string) uint64 {
	raw, ok := m.m[name]
	if !ok {
		m.fail(name, errors.New("is missing"))
		return 0
	}
	// In base ten, ParseUint accepts neither "+" nor "_", so it accepts no more than JSON does.
	v, err := strconv.ParseUint(string(raw), 10, 64)
	if err == nil && v > math.MaxInt64 {
		err = strconv.ErrRange
	}
	m.fail(name, err)
	return v
}

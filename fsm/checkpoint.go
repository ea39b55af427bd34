package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/fields"
)

// Cosigner is a voter as listed in a chain.checkpoint entry, with its vkeys. The Ed25519 key comes
// first. Keys is empty if the voter had not registered any.
type Cosigner struct {
	NodeID string
	Keys   []string
}

// String returns the cosigner as it appears in the entry: node ID and vkeys, separated by spaces.
func (c *Cosigner) String() string { return strings.Join(append([]string{c.NodeID}, c.Keys...), " ") }

// ParseCosigner parses the result of String.
func ParseCosigner(s string) (Cosigner, error) {
	fields := strings.Split(s, " ")
	if fields[0] == "" || len(fields) > 3 {
		return Cosigner{}, fmt.Errorf("cosigner %q: want a node id and at most two vkeys", s)
	}
	for _, vkey := range fields[1:] {
		if k, err := checkpoint.ParseKey(vkey); err != nil {
			return Cosigner{}, err
		} else if k.Name != CosignerName(fields[0]) {
			return Cosigner{}, fmt.Errorf("cosigner %s has key %s", fields[0], k.Name)
		}
	}
	return Cosigner{fields[0], fields[1:]}, nil
}

// ErrNotFinal means that the checkpoint lacks the log's signature, or those of a quorum.
var ErrNotFinal = errors.New("the checkpoint is not final")

// ErrLastVoter means that the removal would leave no voter whose own removal isn't sealed. No
// checkpoint could ever become final again. Add another node to take its place first.
var ErrLastVoter = errors.New("the node is the last voter that is not being removed")

// voters returns the voters as a chain.checkpoint entry lists them, sorted. A node whose removal is
// sealed isn't included, although it votes until raft removes it. By that time the previous voters,
// including this node, have confirmed the remaining ones.
func (s *state) voters() []string {
	var out []string
	for _, server := range s.config.Servers {
		c := Cosigner{NodeID: NodeID(server.ID)}
		if _, removed := slices.BinarySearch(s.removed, c.NodeID); !server.Voter || removed {
			continue
		}
		if i, ok := slices.BinarySearchFunc(s.nodes, c.NodeID, compareNode); ok {
			for _, vkey := range []string{s.nodes[i].CosignKey, s.nodes[i].MLDSAKey} {
				if vkey != "" {
					c.Keys = append(c.Keys, vkey)
				}
			}
		}
		out = append(out, c.String())
	}
	slices.Sort(out)
	return out
}

// checkFinal checks that a note is signed by the log and by more than half of each set of voters.
// Final checkpoints let deadlines pass and make keys trusted, so the leader's word is not enough.
func (s *state) checkFinal(note *checkpoint.Note, sets ...[]string) error {
	g := s.genesis
	if g == nil || note.Checkpoint.Origin != originAt(g.Origin, g.ChainID, s.epoch) {
		return fmt.Errorf("%w: its origin is %q", ErrNotFinal, note.Checkpoint.Origin)
	}
	by, err := note.Verify(checkpoint.Key{Name: note.Checkpoint.Origin, Type: checkpoint.Log, Public: g.LogKey[:]})
	if err != nil {
		return fmt.Errorf("%w: the log's signature: %w", ErrNotFinal, err)
	}
	if len(by) == 0 {
		return fmt.Errorf("%w: not signed by the log", ErrNotFinal)
	}
	for _, voters := range sets {
		signed := 0
		for _, text := range voters {
			c, err := ParseCosigner(text)
			if err != nil {
				return err
			}
			var keys []checkpoint.Key
			for _, vkey := range c.Keys {
				k, err := checkpoint.ParseKey(vkey)
				if err != nil {
					return err
				}
				keys = append(keys, k)
			}
			if by, err := note.Verify(keys...); err == nil && len(by) > 0 {
				signed++
			}
		}
		if len(voters) > 0 && signed <= len(voters)/2 {
			return fmt.Errorf("%w: %d of %d voters signed it", ErrNotFinal, signed, len(voters))
		}
	}
	return nil
}

// foldCheckpoint records the voters under which the newest checkpoint is final. They must confirm
// the next ones. A voter without a registered key could never do so. If the new set contains one,
// the previous set continues to confirm checkpoints.
func (s *state) foldCheckpoint(f fact) error {
	m := fields.Read(f.payload)
	size := m.Number("tree_size")
	root := m.Text("root_hash")
	voters := fields.Texts[string](m, "cosigners")
	text := m.Text("note")
	if m.Err != nil {
		return m.Err
	}
	note, err := checkpoint.ParseNote([]byte(text))
	if err != nil {
		return err
	}
	if c := &note.Checkpoint; c.Size != size || c.Root.String() != root || size > f.header.Sequence {
		return fmt.Errorf("it has size %d and root %s, but its note has %d and %v, in entry %d", size, root, c.Size, c.Root, f.header.Sequence)
	}
	keyless := false
	for _, v := range voters {
		c, err := ParseCosigner(v)
		if err != nil {
			return err
		}
		keyless = keyless || len(c.Keys) == 0
	}
	voters = slices.Clone(voters)
	slices.Sort(voters)
	if len(voters) == 0 || len(slices.Compact(slices.Clone(voters))) != len(voters) {
		return errors.New("cosigners are missing or duplicated")
	}
	if now := s.voters(); !slices.Equal(voters, now) {
		return fmt.Errorf("%w: it names voters %q, want %q", ErrNotFinal, voters, now)
	}
	if err := s.checkFinal(note, voters, s.trusted); err != nil {
		return err
	}
	s.rotated = false
	if !keyless {
		s.trusted = voters
	}
	return nil
}

// checkRoot checks that a chain.checkpoint entry describes this chain. The entry is already folded,
// so the checkpoint is final.
func (r *Replay) checkRoot(h *chain.Header, payload []byte) error {
	if r.RootAt == nil || !isAct(h, catalog.KindChainCheckpoint) {
		return nil
	}
	m := fields.Read(payload)
	size := m.Number("tree_size")
	want := m.Text("root_hash")
	if m.Err != nil {
		return m.Err
	}
	root, err := r.RootAt(size)
	if err != nil {
		return fmt.Errorf("fsm: root of %d entries: %w", size, err)
	}
	if root.String() != want {
		return replayError("entry %d has a final checkpoint with root %s, but the first %d entries have root %v", h.Sequence, want, size, root)
	}
	return nil
}

// Trusted returns the voters under which the newest checkpoint in the chain was final, sorted.
// Checkpoints with a voter that had no registered key don't count. The result is empty if the chain
// has no such checkpoint in this epoch.
func (v *View) Trusted() []Cosigner {
	var out []Cosigner
	for _, text := range v.state.trusted {
		if c, err := ParseCosigner(text); err == nil { // foldCheckpoint has already checked it
			out = append(out, c)
		}
	}
	return out
}

// Rotated reports whether the log's key changed after the newest checkpoint in the chain.
func (v *View) Rotated() bool { return v.state.rotated }

// View returns the state after the entries checked so far. Its Meta is empty.
func (r *Replay) View() *View {
	r.owner = new(gates.Owner) // count into a copy: the view keeps the current meter
	return &View{state: r.state}
}

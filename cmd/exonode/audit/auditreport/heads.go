package auditreport

import (
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
)

// Head identifies the log at a size.
type Head struct {
	Size uint64     `json:"size"`
	Root chain.Hash `json:"root"`
}

// heads returns the log's heads at the start and the end of the period, and checks the checkpoint's root.
func (c *collector) heads(p *proofs) ([]Head, error) {
	var list []Head
	for _, size := range []uint64{c.first, c.end, c.Covered} {
		root, err := p.root(size)
		if err != nil {
			return nil, err
		}
		list = append(list, Head{Size: size, Root: root})
	}
	if c.Covered > 0 && list[2].Root != c.Checkpoint.Checkpoint.Root {
		return nil, fmt.Errorf("%w: for the first %d entries, it has root %v, and the chain has %v", ErrCheckpoint, c.Covered, c.Checkpoint.Checkpoint.Root, list[2].Root)
	}
	return list[:2], nil
}

// Signers are the nodes that signed the checkpoint.
type Signers struct {
	Size   uint64 `json:"size"`
	Origin string `json:"origin"`
	// Voters is how many nodes vote, and Signed are those of them that signed.
	Voters int      `json:"voters"`
	Signed []string `json:"signed"`
	// Names has the name and address of each signer, as far as the chain has them.
	Names map[string]string `json:"names,omitempty"`
}

// signersOf checks a checkpoint's signatures with the keys that the chain has at the checkpoint's size.
// Whether these keys are the right ones, only a policy can tell that the reader trusts.
func signersOf(note *checkpoint.Note, view *fsm.View) (*Signers, error) {
	c := &note.Checkpoint
	if c.Origin != view.Origin() {
		return nil, fmt.Errorf("%w: its log is %s, the chain's is %s", ErrCheckpoint, c.Origin, view.Origin())
	}
	log := checkpoint.Key{Name: c.Origin, Type: checkpoint.Log, Public: view.Genesis().LogKey[:]}
	if by, err := note.Verify(log); err != nil || len(by) == 0 {
		return nil, fmt.Errorf("%w: the log has not signed it", ErrCheckpoint)
	}
	out := &Signers{Size: c.Size, Origin: c.Origin}
	for _, server := range view.Configuration().Servers {
		id := fsm.NodeID(server.ID)
		if !server.Voter || view.Removed(id) {
			continue
		}
		out.Voters++
		node, _ := view.Node(id)
		for _, vkey := range []string{node.CosignKey, node.MLDSAKey} {
			key, err := checkpoint.ParseKey(vkey)
			if err != nil {
				continue // it has named none
			}
			if by, err := note.Verify(key); err == nil && len(by) > 0 {
				out.Signed = append(out.Signed, id)
				break
			}
		}
	}
	return out, nil
}

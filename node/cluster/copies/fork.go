package copies

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/transport"
)

// This file compares this node's chain with another's, by the roots of their trees.

// methodTree takes a size, and returns a signing.Head: the callee's tree of that size, or its whole tree if that is
// smaller. It uses connections of the join class.
const methodTree = "tree"

// answerTree handles methodTree.
func (d *Detector) answerTree(ctx context.Context, _ transport.Peer, request []byte) ([]byte, error) {
	var size uint64
	if err := json.Unmarshal(request, &size); err != nil {
		return nil, fmt.Errorf("decode the tree's size: %w", err)
	}
	tree, err := d.ownTree(ctx, size)
	if err != nil {
		return nil, fmt.Errorf("read the tree of %d entries: %w", size, err)
	}
	return json.Marshal(tree)
}

func (d *Detector) ownTree(ctx context.Context, size uint64) (tree signing.Head, err error) {
	tree.Size = min(size, d.view().Head().Size)
	tree.Root, err = d.read(ctx).RootAt(tree.Size)
	return tree, err
}

// treeAt is AskTree for a node that must answer promptly.
func treeAt(ctx context.Context, t *transport.Transport, nodeID, addr string, size uint64) (signing.Head, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	return AskTree(ctx, t, nodeID, addr, size)
}

// AskTree calls methodTree at an address. Unless nodeID is "", the process there must prove that it is that node.
func AskTree(ctx context.Context, t *transport.Transport, nodeID, addr string, size uint64) (tree signing.Head, err error) {
	err = call(ctx, t, nodeID, addr, methodTree, fmt.Append(nil, size), &tree)
	return tree, err
}

// treeSource returns a chain's tree of a size, or its whole tree if that is smaller.
type treeSource func(size uint64) (signing.Head, error)

// firstDifference returns the sequence of the first entry that differs between two chains. found is false if one chain
// continues the other. The first chain has size entries.
func firstDifference(size uint64, ours, theirs treeSource) (sequence uint64, found bool, err error) {
	whole, err := theirs(size)
	if err != nil {
		return 0, false, err
	}
	agree := func(size uint64) (bool, error) {
		a, err := ours(size)
		if err != nil {
			return false, err
		}
		b, err := theirs(size)
		return a == b, err
	}
	same, err := agree(whole.Size)
	if err != nil || same {
		return 0, false, err
	}
	// The trees of size common agree, and those of size differing don't.
	common := uint64(0)
	differing := whole.Size
	for differing-common > 1 {
		middle := common + (differing-common)/2
		same, err := agree(middle)
		switch {
		case err != nil:
			return 0, false, err
		case same:
			common = middle
		default:
			differing = middle
		}
	}
	return common, true, nil
}

// forkFinder holds what a forked node has found out about the other members' chains.
type forkFinder struct {
	found atomic.Pointer[api.Split] // never changed in place
}

// RunFork runs once the chain has forked. It finds the members with another history, and the entry at which that
// begins. Members that are down may come back, so it keeps asking.
func (d *Detector) RunFork(ctx context.Context) error {
	var differing []string // node IDs
	for {
		for _, id := range d.cfg.Members.Others() {
			if slices.Contains(differing, id) {
				continue
			}
			if sequence, found := d.forkFrom(ctx, id); found {
				differing = append(differing, id)
				d.fork.add(sequence, d.cfg.Node.NameOf(id))
			}
		}
		if !wait.For(ctx, lookAgain) {
			return nil
		}
	}
}

// forkFrom compares this node's chain with a member's. found is false if they agree, or the member doesn't answer.
func (d *Detector) forkFrom(ctx context.Context, nodeID string) (sequence uint64, found bool) {
	ours := func(size uint64) (signing.Head, error) { return d.ownTree(ctx, size) }
	for _, addr := range d.cfg.Members.Addresses(nodeID) {
		theirs := func(size uint64) (signing.Head, error) { return treeAt(ctx, d.trans, nodeID, addr, size) }
		sequence, found, _ := firstDifference(d.view().Head().Size, ours, theirs) // after an error, the next round asks again
		if found {
			return sequence, true
		}
	}
	return 0, false
}

// add notes a member whose chain differs from a sequence on. Only one goroutine may call it.
func (f *forkFinder) add(sequence uint64, name string) {
	next := api.Split{Sequence: sequence, Others: []string{name}}
	if before := f.found.Load(); before != nil {
		next.Sequence = min(sequence, before.Sequence)
		next.Others = append(next.Others, before.Others...)
	}
	slices.SortFunc(next.Others, strings.Compare)
	f.found.Store(&next)
}

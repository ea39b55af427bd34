package checkpoints

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// This file lets a node notice its fork on an idle ledger. There will be no further checkpoint, so it must use the
// last one, even if it has missed that, or has too few entries to compute its root.

// methodPrefix takes a prefixRequest, and returns a prefixAnswer.
const methodPrefix = "checkpoint.prefix"

// prefixRequest asks for the first Size entries of the tree with Of entries.
type prefixRequest struct {
	Size uint64 `json:"size"`
	Of   uint64 `json:"of"`
}

// prefixAnswer is the root of a tree's first entries, with its consistency proof.
type prefixAnswer struct {
	Root  chain.Hash   `json:"root"`
	Proof []chain.Hash `json:"proof"`
}

// catchUp turns to the members whenever this node has waited a whole hearEvery for a newer final checkpoint,
// until ctx ends.
func (s *Service) catchUp(ctx context.Context) {
	var before uint64
	for wait.For(ctx, hearEvery) {
		var final uint64
		if f := s.Final(); f != nil {
			final = f.Note.Checkpoint.Size
		}
		if final != before {
			before = final
			continue
		}
		if final < s.cfg.Tree.Size() {
			s.askMembers(ctx, final+1)
		}
		s.checkPrefix(ctx)
	}
}

// checkPrefix reports a fork if a final checkpoint has more entries than this node, and provably begins with other ones.
// A forked chain can stay shorter for good: entries were cut out, or it has refused the other history's checkpoint.
func (s *Service) checkPrefix(ctx context.Context) {
	note := s.against.Load()
	size := s.cfg.Tree.Size()
	if note == nil || note.Checkpoint.Size <= size {
		return
	}
	final := &note.Checkpoint
	own, err := s.cfg.Tree.RootAt(size)
	if err != nil {
		s.cfg.Log.Debug("failed to read this node's root", "error", err)
		return
	}
	if final.Origin != s.cfg.View().Origin() {
		return
	}
	for _, id := range s.cfg.Members() {
		proven, err := s.ProvenRoot(ctx, id, size, signing.Head{Size: final.Size, Root: final.Root})
		if err != nil {
			s.cfg.Log.Debug("failed to get a proof from a member", "member", id, "error", err)
			continue
		}
		if proven != own {
			why := fmt.Errorf("in a final checkpoint of %d entries, the first %d have root %v, this node's entries have %v", final.Size, size, proven, own)
			s.reportFork(note, why)
		}
		return
	}
}

// ProvenRoot asks a member for the root of a tree's first size entries, and verifies the answer.
func (s *Service) ProvenRoot(ctx context.Context, member string, size uint64, tree signing.Head) (chain.Hash, error) {
	request, _ := json.Marshal(prefixRequest{Size: size, Of: tree.Size}) // numbers always encode
	answer, err := s.call(ctx, member, methodPrefix, request)
	if err != nil {
		return chain.Hash{}, err
	}
	var p prefixAnswer
	if err := json.Unmarshal(answer, &p); err != nil {
		return chain.Hash{}, err
	}
	return p.Root, chain.VerifyConsistency(size, tree.Size, p.Root, tree.Root, p.Proof)
}

// servePrefix handles methodPrefix.
func (s *Service) servePrefix(ctx context.Context, request []byte) ([]byte, error) {
	if s.cfg.Prefix == nil {
		return nil, errors.ErrUnsupported
	}
	var r prefixRequest
	if err := json.Unmarshal(request, &r); err != nil {
		return nil, err
	}
	root, proof, err := s.cfg.Prefix(ctx, r.Size, r.Of)
	if err != nil {
		return nil, err
	}
	return json.Marshal(prefixAnswer{Root: root, Proof: proof})
}

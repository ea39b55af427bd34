package submit

import (
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// sharedPart finds the beginning that an export's history has in common with the cluster's chain. It uses proofs, which
// need no right to read.
type sharedPart struct {
	// size is the number of entries that are proven to be the same in both. The histories may agree further, if the file
	// lacks the entries that would show it.
	size uint64

	cluster client.Reader
	timeout time.Duration // for each request
	head    client.Head   // of the cluster
	// open is set until an entry differs. waiting has the entries that weren't compared yet.
	open    bool
	waiting []leaf
}

// leaf is an entry in the chain's tree.
type leaf struct {
	sequence uint64
	hash     chain.Hash
}

// comparedAtOnce is the number of entries per proof, while the histories agree.
const comparedAtOnce = 4096

// begin compares the chains up to the file's first entry.
func (s *sharedPart) begin(ctx context.Context, c *client.Client, file *exportFile) (err error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	s.cluster = c.At(client.Linearizable)
	s.head, err = s.cluster.Head(ctx)
	if api.CodeOf(err) == api.Unimplemented { // a relay has no chain
		return nil
	}
	if err != nil {
		return fmt.Errorf("compare the export with the cluster's chain: %w", err)
	}
	s.open = s.head.Chain == file.chain
	if !s.open || file.start == nil {
		return nil
	}
	from := file.start.Head.Size
	if from > s.head.Size {
		s.open = false
		return nil
	}
	proof, err := s.cluster.ConsistencyProof(ctx, from, s.head.Size)
	if err != nil {
		return fmt.Errorf("compare the export with the cluster's chain: %w", err)
	}
	s.open = chain.VerifyConsistency(from, s.head.Size, file.start.Tree.Root(), s.head.Root, proof.Hashes) == nil
	if s.open {
		s.size = from
	}
	return nil
}

// add takes the file's next entry. Call compare after the last one.
func (s *sharedPart) add(ctx context.Context, e *chain.Entry) error {
	if !s.open || e.Header.Sequence >= s.head.Size {
		return nil
	}
	s.waiting = append(s.waiting, leaf{e.Header.Sequence, chain.LeafHash(e.Record.Header)})
	if len(s.waiting) < comparedAtOnce {
		return nil
	}
	return s.compare(ctx)
}

// compare searches the waiting entries for the last one that the cluster has. An entry's hash covers all earlier entries, so
// the search begins at the end.
func (s *sharedPart) compare(ctx context.Context) error {
	unknown := s.waiting
	s.waiting = nil
	for i := len(unknown) - 1; len(unknown) > 0; i = len(unknown) / 2 {
		same, err := s.clusterHas(ctx, unknown[i])
		if err != nil {
			return fmt.Errorf("compare the export with the cluster's chain: %w", err)
		}
		if same {
			s.size = unknown[i].sequence + 1
			unknown = unknown[i+1:]
		} else {
			s.open = false
			unknown = unknown[:i]
		}
	}
	return nil
}

func (s *sharedPart) clusterHas(ctx context.Context, l leaf) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	proof, err := s.cluster.InclusionProof(ctx, l.sequence, s.head.Size)
	if err != nil {
		return false, err
	}
	return chain.VerifyInclusion(l.hash, l.sequence, s.head.Size, s.head.Root, proof.Hashes) == nil, nil
}

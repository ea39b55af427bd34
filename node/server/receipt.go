package server

import (
	"net/http"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
)

// getReceipt answers with the receipt of an entry, once a final checkpoint covers it.
func (s *service) getReceipt(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	q := query.FromRequest(r)
	seq, err := query.PathSequence(r)
	if err != nil {
		return err
	}
	consistency := q.Consistency()
	if err := q.Done(); err != nil {
		return err
	}
	if _, err := s.node.AwaitConsistency(ctx, consistency); err != nil {
		return err
	}
	record, err := s.node.Record(ctx, seq)
	if err != nil {
		return err
	}
	final, err := s.node.FinalCheckpoint(ctx, seq+1, false)
	if err != nil {
		return err
	}
	if _, err := s.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Session, Sequence: final.Size - 1}); err != nil {
		return err
	}
	out := receipt.Receipt{Index: seq, Header: record.Header}
	out.Include(&record)
	if out.Note, err = checkpoint.ParseNote(final.Note); err != nil {
		return err
	}
	if out.Proof, err = s.node.ProverFor(ctx).InclusionProof(seq, final.Size); err != nil {
		return err
	}
	setHeaders(w, map[string]string{"Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff"})
	_, _ = w.Write(out.Bytes()) // fails only if the client is gone
	return nil
}

package extracts

import (
	"context"

	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/node/nodeapi"
)

// addHistory adds the log's start and its breaks to the appendix.
func (x *extraction) addHistory(ctx context.Context) (err error) {
	if x.out.Claims, err = x.Reader.Breaks(ctx, x.final.Size); err != nil {
		return err
	}
	header, err := x.Reader.GenesisHeader(ctx, x.isForCustomer())
	if header == nil {
		return err
	}
	proof, err := x.Prover(ctx).InclusionProof(0, x.final.Size)
	x.out.Genesis = &extract.Genesis{Header: header, Proof: proof}
	return nodeapi.StoreError(err)
}

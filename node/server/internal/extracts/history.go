package extracts

import (
	"context"
	"time"

	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/node/nodeapi"
)

// historyWait is how long an extract waits for the log's first entry and its breaks, which may be in an archive that is down.
const historyWait = 5 * time.Second

// addHistory adds the log's start and its breaks to the appendix, as far as it can read them. Verifiers see breaks without it.
func (x *extraction) addHistory(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, historyWait)
	defer cancel()
	if err := x.readHistory(limited); err != nil {
		x.out.Genesis = nil
		x.doubts.AddHints("this extract may not say when the log began, or when it was restored: the node can't read those entries now")
	}
	return ctx.Err()
}

func (x *extraction) readHistory(ctx context.Context) (err error) {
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

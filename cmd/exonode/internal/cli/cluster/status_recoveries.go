package cluster

import (
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

const afterRecovery = "Repeat all later erasures, legal holds and lock-outs, since the cluster may have lost them."

// openRecovery is a restore or a recovery whose review is open. It doesn't affect the cluster's health.
type openRecovery struct {
	Sequence uint64 `json:"sequence"`
	ReviewID string `json:"review_id"`
	BackTo   string `json:"back_to"`
	Remedy   string `json:"remedy"`
}

func openRecoveries(s *exonodev1.StatusResponse) (list []openRecovery) {
	for _, r := range s.GetRecoveries() {
		backTo := r.GetBackTo().AsTime().Format(time.RFC3339)
		list = append(list, openRecovery{r.GetSequence(), r.GetReviewId(), backTo, afterRecovery})
	}
	return list
}

func (v *clusterView) printRecoveries(p *cli.Page) {
	for _, r := range v.Recoveries {
		p.Printf("\nnote: a restore or recovery took the cluster back to %s (entry %d)\n", r.BackTo, r.Sequence)
		p.Printf("  %s\n", r.Remedy)
		p.Printf("  Then ask a judge to run `exonode review close %s --verdict TEXT --reason TEXT`.\n", cli.Visible(r.ReviewID))
	}
}

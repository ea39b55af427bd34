package years

import (
	"fmt"

	"github.com/exonode/exonode/chain"
)

const retentionText = `retain:
  - {what: acme/*, for: 100d}
  - {what: globex/*, for: 45d}
  - {what: initech/*, for: 200d}
`

// neighbours are the other customers.
var neighbours = []string{"globex", "initech"}

// lawsuits are the holds of each year: their first and last week, and what they select.
var lawsuits = []struct {
	placed, released int
	selection        []string
}{
	{6, 30, []string{"--workspace", "globex"}},
	{20, 45, []string{"--workspace", customerName}},
	{10, 40, []string{"--source", "initech-erp"}},
}

// retention lets the customers' payloads expire, and places holds on them.
type retention struct {
	idle
	*story
}

func (r *retention) week() {
	if !r.expires {
		return
	}
	await("the leader's daily checkpoint", func() error {
		if r.cluster.view().Gates().Paced() < r.now().Add(-day).UnixNano() {
			return errNotYet
		}
		return nil
	})
	if r.weeks%4 == 1 {
		r.order()
	}
	for i, l := range lawsuits {
		id := fmt.Sprintf("lawsuit-%d-%d", r.year(), i)
		switch r.weekOfYear() {
		case l.placed:
			r.run(r.staff.able(judge), append([]string{"hold", "add", "--id", id, "--reason", "a lawsuit", "--yes"}, l.selection...)...)
		case l.released:
			r.run(r.staff.able(judge), "hold", "release", id, "--reason", "settled", "--yes")
		}
	}
}

// order records an event for each neighbour.
func (r *retention) order() {
	shop := r.cluster.connect(r.cluster.entrance, r.staff.observer)
	defer shop.Close()
	for _, name := range neighbours {
		sure(shop.Append(r.ctx, chain.Event{Workspace: name, Source: name + "-erp", Kind: "app.order", ID: fmt.Sprint(r.weeks)}))
	}
}

package runout

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/gates/operations"
)

// undoneOperations returns the operations of the cluster that were approved, but have no outcome. An approval carries
// nothing out: the operator must repeat the command.
func undoneOperations(in *Input) (items []Item) {
	for _, p := range in.State.Permits() {
		life := Period{Until: time.Unix(0, p.Expires)}
		if !operations.OfNodes(p.Workspace, p.Source) || in.Now.Sub(life.Until) > expiredFor {
			continue
		}
		item := Item{
			What: Operation, Subject: p.Kind, Principal: p.Principal, Expires: life.Until,
			Problem: fmt.Sprintf("%s has approval to %s, but hasn't carried that out; the approval %s", p.Principal, operations.Named(p.Kind).Action, life.expiry(in.Now)),
			Remedy:  fmt.Sprintf("Have %s repeat the command that asked for it.", p.Principal),
		}
		if life.over(in.Now) {
			item.Remedy = "Unless it was done under another approval, or is no longer needed, run the command again, which opens a new request."
		}
		items = append(items, item)
	}
	return items
}

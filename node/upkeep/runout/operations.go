package runout

import (
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// undoneOperations returns the operations of the cluster that were approved, but have no outcome. An approval carries
// nothing out: the operator must repeat the command.
func undoneOperations(in *Input) (items []Item) {
	permits := in.State.Permits()
	for i, p := range permits {
		life := Period{Until: time.Unix(0, p.Expires)}
		if !operations.OfNodes(p.Workspace, p.Source) || in.Now.Sub(life.Until) > expiredFor {
			continue
		}
		same := func(q *gates.OpenPermit) bool {
			return operations.OfNodes(q.Workspace, q.Source) && q.Kind == p.Kind && q.Subject == p.Subject
		}
		if slices.ContainsFunc(permits[i+1:], same) || in.Superseded(p) {
			continue
		}
		item := Item{
			What: Operation, Subject: p.Kind, Principal: p.Principal, Expires: life.Until,
			Problem: fmt.Sprintf("%s has approval to %s (%s), but hasn't carried that out; the approval %s",
				p.Principal, operations.Named(p.Kind).Action, p.Subject, life.expiry(in.Now)),
			Remedy: fmt.Sprintf("Have %s repeat the command that asked for it.", p.Principal),
		}
		if life.over(in.Now) {
			item.Remedy = "If it is still needed, run the command again, which opens a new request. Otherwise, this notice ends a week after the approval did."
		}
		items = append(items, item)
	}
	return items
}

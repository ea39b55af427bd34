package events

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
)

// aboutEvents are the kinds of the system workspace that say what became of a user's event, besides vetoes. An
// event that waits or was denied has no other entry.
var aboutEvents = []string{
	catalog.KindGovernanceEscalate, catalog.KindGovernanceDeny, catalog.KindGovernanceApprove,
	catalog.KindGovernancePermit, catalog.KindGovernanceExpire, catalog.KindGovernanceReject,
	catalog.KindGovernanceWithdraw, catalog.KindGovernanceRetract,
}

// clustersOwn reports whether an entry is about the cluster itself, such as a node's start or a checkpoint.
func clustersOwn(h *chain.Header) bool {
	return h.Workspace == catalog.SystemWorkspace && !slices.Contains(aboutEvents, h.Kind) && !gates.IsVeto(h.Workspace, h.Kind)
}

// atMostPeriod reports whether a filter limits nothing but times. Any other filter may be a search for the
// cluster's own entries.
func atMostPeriod(f chain.Filter) bool {
	f.TimeFrom = 0
	f.TimeTo = 0
	f.EventTimeFrom = 0
	f.EventTimeTo = 0
	return f == chain.Filter{}
}

// noteOwn says how to see the cluster's own entries, of which list has left out some.
func noteOwn(pr *cli.Printer, f chain.Filter, noEvents bool, skipped uint64) {
	switch {
	case noEvents && f == chain.Filter{}:
		pr.Note("no events yet: record one with `exonode submit`")
	case noEvents:
		pr.Note("no events in this period")
	}
	pr.Note("not shown: %s about the cluster itself; use --workspace system for those, or --from 0 for everything", plural.Of(skipped, "entry"))
}

package node

import (
	"context"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// AdviseBackup implements nodeapi.BackupAdviser.
func (o *operator) AdviseBackup(ctx context.Context, report api.BackupReport) (warning string, _ error) {
	if report.Entries == 0 && report.Findings == nil { // the report has no details
		report.Epoch = o.store.view().Epoch()
	}
	single := report.Location == "" && report.Entries > 0
	return o.backups.Note(ctx, report, single && o.mayHaveRedacted(ctx, report.Entries))
}

// AdviseVerification implements nodeapi.BackupAdviser.
func (o *operator) AdviseVerification(ctx context.Context, result api.BackupVerification) (confirmed time.Time, _ error) {
	return o.backups.NoteVerification(ctx, result)
}

// mayHaveRedacted reports whether the chain has a redaction from an entry on, or can't be read.
func (o *operator) mayHaveRedacted(ctx context.Context, from uint64) bool {
	redactions := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.RedactKind}
	size := o.store.head().Size
	for range o.store.read(ctx).Scan(redactions, min(from, size), size, true) {
		return true
	}
	return false
}

// addBackupsTo sets the fields of a status that are about backups.
func (o *operator) addBackupsTo(s *nodeapi.Status) {
	view := o.store.view()
	if view.Genesis() == nil || o.cfg.Rehearsal {
		return
	}
	s.Backups = o.backups.Status(view.Epoch())
	exists := slices.ContainsFunc(s.Backups, func(b nodeapi.Backup) bool { return !b.Unconfirmed })
	s.BackupMissing = !exists && view.Gates().Policy().Environment != gates.Development
}

package backupreports

import (
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/sharedfile"
)

// Tracker is safe for concurrent use. The methods of Record explain its results.
type Tracker struct {
	*sharedfile.Value[Record]
	now func() time.Time
}

// Open reads what this node has recorded. The caller then calls Run.
func Open(cfg sharedfile.Config[Record], now func() time.Time) *Tracker {
	return &Tracker{sharedfile.Open(cfg, Merge), now}
}

// Note records a report on this node's disk, and passes it on to the members that respond. overtaken is set
// if the chain has a redaction that the backup lacks.
func (t *Tracker) Note(ctx context.Context, r api.BackupReport, overtaken bool) (warning string, _ error) {
	t.Sync(ctx)
	news, warning, err := t.Get().Note(r, t.now())
	if err != nil {
		return "", err
	}
	if overtaken {
		news.Overtake()
	}
	return warning, t.share(ctx, news)
}

// NoteVerification is like Note, for the result of a verification, or for a confirmation.
func (t *Tracker) NoteVerification(ctx context.Context, v api.BackupVerification) (confirmed time.Time, _ error) {
	t.Sync(ctx)
	if v.Confirms {
		news, at, err := t.Get().confirm(t.now())
		if err != nil {
			return time.Time{}, err
		}
		return at, t.share(ctx, news)
	}
	news, confirmed := t.Get().NoteVerification(v, t.now())
	return confirmed, t.share(ctx, news)
}

func (t *Tracker) share(ctx context.Context, news Record) error {
	if _, err := t.Keep(news); err != nil {
		return fmt.Errorf("save the report of a backup: %w", err)
	}
	t.Sync(ctx)
	return nil
}

// Promise returns the date for an erasure, and remembers it.
func (t *Tracker) Promise(e Erasure) erasurereport.Backups {
	date, news := t.Get().Promise(e, t.now())
	t.Add(news)
	return date
}

// Status returns the backups of a chain.
func (t *Tracker) Status(epoch uint64) []nodeapi.Backup { return t.Get().Status(epoch, t.now()) }

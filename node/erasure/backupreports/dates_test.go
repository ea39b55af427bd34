package backupreports

import (
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/erasure/erasurereport"
)

// TestNoDateWhileABackupMayKeepThePayloads erases entry 100 by entry 200. Most cases lie next to one of these.
func TestNoDateWhileABackupMayKeepThePayloads(t *testing.T) {
	const byHand, repair = erasurereport.BackupsByHand, erasurereport.BackupsNeedRepair
	// series changes the only series of the following backup.
	series := func(epoch, base, entries uint64, stays string) func(Record, *Erasure) {
		return func(known Record, _ *Erasure) {
			known["/backups"].Findings.Series[0] = api.BackupSeries{ID: "s", Epoch: epoch, Base: base, Entries: entries, Stays: stays}
		}
	}
	// single adds a backup that was reported after the confirmation.
	single := func(epoch, entries uint64) func(Record, *Erasure) {
		return func(known Record, _ *Erasure) {
			known[""] = report{BackupReport: api.BackupReport{Epoch: epoch, Entries: entries}, At: start.Add(time.Minute).UnixNano()}
		}
	}
	for name, test := range map[string]struct {
		change func(Record, *Erasure)
		want   erasurereport.BackupObstacle
	}{
		"a sound backup":   {func(Record, *Erasure) {}, ""},
		"a damaged backup": {func(known Record, _ *Erasure) { known["/backups"].Findings.Damage = "a part is missing" }, repair},

		"a lasting series that ends before the entry":      {series(1, 50, 100, "other keys"), ""},
		"a lasting series that ends with the entry":        {series(1, 50, 101, "other keys"), byHand},
		"a lasting series that began before the redaction": {series(1, 200, 500, "other keys"), byHand},
		"a lasting series that began with the redaction":   {series(1, 201, 500, "other keys"), ""},
		"a series without a date that may still grow":      {series(1, 50, 100, ""), repair},

		"a single backup that ends before the entry":     {single(1, 100), ""},
		"a single backup that ends with the entry":       {single(1, 101), byHand},
		"a single backup that ends before the redaction": {single(1, 200), byHand},
		"a single backup that ends with the redaction":   {single(1, 201), ""},
		"a single backup of another history":             {single(7, 500), byHand},

		"a restore that has lost the earlier reports": {func(_ Record, e *Erasure) {
			e.Then = nil
			e.Restored = true
		}, byHand},
	} {
		found := &api.BackupFindings{Series: []api.BackupSeries{{ID: "s", Epoch: 1, Base: 50, Due: start.Add(20 * day)}}, Tip: "s/1", Parts: 1}
		follower := api.BackupReport{Location: "/backups", Epoch: 1, Entries: 500, EverySeconds: 3600, KeepSeconds: (30 * day).Seconds(), Findings: found}
		known := Record{"/backups": {BackupReport: follower, At: start.UnixNano()}}
		e := Erasure{Epoch: 1, First: 100, Last: 200, Committed: start.Add(-day), Deleted: start, Then: &Known{Locations: []string{"/backups"}}}
		test.change(known, &e)
		if got, _ := known.Promise(e, start); got.Obstacle != test.want || (got.Keep > 0) != (test.want == "") {
			t.Errorf("%s: got %+v, want the obstacle %q", name, got, test.want)
		}
	}
}

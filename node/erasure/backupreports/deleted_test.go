package backupreports

import (
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/erasure/erasurereport"
)

// noted returns a record after another report.
func noted(t *testing.T, known Record, r api.BackupReport, at time.Time) Record {
	t.Helper()
	news, _, err := known.Note(r, at)
	if err != nil {
		t.Fatal(err)
	}
	return Merge(known, news)
}

func TestDeletedSingleBackupNoLongerCounts(t *testing.T) {
	made := start.Add(time.Hour)
	known := noted(t, nil, api.BackupReport{Epoch: 1, Entries: 150}, made)
	e := Erasure{Epoch: 1, First: 100, Last: 200, Committed: start, Deleted: start.Add(2 * time.Hour), Then: new(known.Known())}
	now := start.Add(day)
	says := func(after string, want erasurereport.BackupObstacle, listed int) {
		t.Helper()
		if got, _ := known.Promise(e, now); got.Obstacle != want || len(known.Status(1, now)) != listed {
			t.Errorf("after %s: %+v, and the status has %+v", after, got, known.Status(1, now))
		}
	}
	says("the backup", erasurereport.BackupsByHand, 1)
	known = noted(t, known, api.BackupReport{Ended: true, DeletedBefore: made.Add(-time.Second)}, now)
	says("the deletion of older ones", erasurereport.BackupsByHand, 1)
	known = noted(t, known, api.BackupReport{Ended: true, DeletedBefore: now.Add(100 * day)}, now)
	says("its deletion", erasurereport.BackupsDeleted, 0)
	known = noted(t, known, api.BackupReport{Epoch: 1, Entries: 300}, now.Add(time.Minute))
	says("a later backup", erasurereport.BackupsDeleted, 1)
}

func TestReplicaOutlastsItsSeries(t *testing.T) {
	report := func(id string, base uint64, replicated bool) api.BackupReport {
		series := []api.BackupSeries{{ID: id, Epoch: 1, Base: base, Due: start.Add(20 * day)}}
		return api.BackupReport{
			Location: "s3://backups", Epoch: 1, Entries: 500, EverySeconds: 60, KeepSeconds: (30 * day).Seconds(),
			Findings: &api.BackupFindings{Series: series, Tip: id + "/1", Parts: 1, Earlier: "old/1", Replicated: replicated},
		}
	}
	for replicated, want := range map[bool]erasurereport.BackupObstacle{false: "", true: erasurereport.BackupsReplicated} {
		now := start.Add(time.Hour)
		known := noted(t, nil, report("old", 50, replicated), now)
		e := Erasure{Epoch: 1, First: 100, Last: 200, Committed: start, Deleted: now, Then: new(known.Known())}
		for _, known := range []Record{known, noted(t, known, report("new", 300, false), now)} {
			if got, _ := known.Promise(e, now); got.Obstacle != want || (got.Keep > 0) == replicated {
				t.Errorf("replicated is %v: %+v", replicated, got)
			}
		}
	}
}

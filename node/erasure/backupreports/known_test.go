package backupreports

import (
	"testing"
	"time"

	"github.com/exonode/exonode/api"
)

// TestLaterBackups erases entry 100 by entry 200, in epoch 1. A series of /backups has it for 30 days.
func TestLaterBackups(t *testing.T) {
	series := func(epoch, base uint64) api.BackupSeries {
		return api.BackupSeries{ID: "s", Epoch: epoch, Base: base, Due: start.Add(20 * day)}
	}
	follower := func(location string, keep time.Duration, s api.BackupSeries) api.BackupReport {
		found := &api.BackupFindings{Series: []api.BackupSeries{s}, Tip: "s/1", Parts: 1}
		return api.BackupReport{Location: location, Epoch: s.Epoch, Entries: 500, EverySeconds: 3600, KeepSeconds: keep.Seconds(), Findings: found}
	}
	single := func(entries uint64) api.BackupReport { return api.BackupReport{Epoch: 1, Entries: entries} }
	restore := func(c *cluster, e *Erasure) {
		c.Record = nil
		e.Restored = true
		e.Epoch = 2
		e.Epochs = []uint64{1}
	}
	notes := func(reports ...api.BackupReport) func(*cluster, *Erasure) {
		return func(c *cluster, _ *Erasure) {
			for _, r := range reports {
				c.note(r)
			}
		}
	}
	afterRestore := func(reports ...api.BackupReport) func(*cluster, *Erasure) {
		return func(c *cluster, e *Erasure) {
			restore(c, e)
			notes(reports...)(c, e)
		}
	}
	unfollow := api.BackupReport{Location: "/other", Ended: true}
	for name, c := range map[string]struct {
		before []api.BackupReport
		later  func(*cluster, *Erasure)
		dated  bool
	}{
		"single backups":                   {later: notes(single(300), single(400)), dated: true},
		"they hide an earlier one":         {before: []api.BackupReport{single(150)}, later: notes(single(300))},
		"one ran during the erasure":       {later: notes(single(150))},
		"one doesn't say what it has":      {later: notes(single(0))},
		"a location without --keep":        {later: notes(follower("/other", 0, series(1, 300))), dated: true},
		"one with a longer period":         {later: notes(follower("/other", 365*day, series(1, 300))), dated: true},
		"an unfollowed one":                {later: notes(follower("/other", day, series(1, 300)), unfollow), dated: true},
		"an unfollowed one with the entry": {later: notes(follower("/other", day, series(1, 150)), unfollow)},
		"one of an older writer":           {later: notes(api.BackupReport{Location: "/other", Epoch: 1, Entries: 500, KeepSeconds: 60})},
		"one of another history":           {later: notes(follower("/other", day, series(7, 300)))},
		"a restore, once the series went":  {later: afterRestore(follower("/backups", 30*day, series(1, 300))), dated: true},
		"a restore, while it stays":        {later: afterRestore(follower("/backups", 30*day, series(1, 50)))},
		"a restore forgets the location":   {later: afterRestore(follower("/other", 30*day, series(2, 300)))},
		"a later one hides one that ran": {later: func(c *cluster, _ *Erasure) {
			news, _, _ := c.Note(single(150), c.now)
			news.Overtake()
			c.Record = Merge(c.Record, news)
			c.note(single(300))
		}},
	} {
		cluster := newCluster(t)
		notes(append(c.before, follower("/backups", 30*day, series(1, 50)))...)(cluster, nil)
		e := Erasure{Epoch: 1, First: 100, Last: 200, Committed: start.Add(-day), Deleted: start, Then: new(cluster.Known())}
		cluster.now = start.Add(time.Minute)
		c.later(cluster, &e)
		got := cluster.promise(e)
		if c.dated && got.Keep != 30*day || !c.dated && got.Obstacle == "" {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

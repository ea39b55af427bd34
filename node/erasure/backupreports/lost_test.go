package backupreports

import (
	"testing"
	"time"

	"github.com/exonode/exonode/api"
)

func TestWhichDeletionsAreLosses(t *testing.T) {
	const keep = 30 * day
	old := dated("a", start.Add(-20*day))
	young := dated("b", start.Add(-5*day))
	damaged := api.BackupSeries{ID: "a", Began: old.Began, Damaged: true}
	staying := api.BackupSeries{ID: "a", Began: old.Began, Stays: "it has other keys"}
	ripe := dated("b", start.Add(-15*day))
	fresh := dated("c", start)
	for name, test := range map[string]struct {
		keep          time.Duration
		before, after [2]api.BackupSeries
		lost          int
		total         bool
	}{
		"by the writer":          {keep, [2]api.BackupSeries{old, ripe}, [2]api.BackupSeries{ripe, fresh}, 0, false},
		"too early":              {keep, [2]api.BackupSeries{old, young}, [2]api.BackupSeries{young, fresh}, 1, false},
		"by hand without --keep": {0, [2]api.BackupSeries{old, young}, [2]api.BackupSeries{young, fresh}, 0, false},
		"the newest":             {0, [2]api.BackupSeries{old, young}, [2]api.BackupSeries{old, fresh}, 1, false},
		"a damaged one":          {keep, [2]api.BackupSeries{damaged, young}, [2]api.BackupSeries{young, fresh}, 0, false},
		"as the status advises":  {keep, [2]api.BackupSeries{staying, young}, [2]api.BackupSeries{young, fresh}, 0, false},
		"all":                    {keep, [2]api.BackupSeries{staying, ripe}, [2]api.BackupSeries{fresh, dated("d", start)}, 2, true},
	} {
		c := newCluster(t)
		c.follows(test.keep, "", test.before[:]...)
		c.follows(test.keep, "b/0", test.after[:]...)
		loss := c.only().Loss
		if (loss == nil) != (test.lost == 0) || loss != nil && (len(loss.Series) != test.lost || loss.Total != test.total) {
			t.Errorf("%s: got %+v", name, loss)
		}
	}
}

func TestLossLastsUntilItIsMended(t *testing.T) {
	a := dated("a", start)
	b := dated("b", start.Add(2*time.Minute))
	for writer, earlier := range map[string]string{"running": "a/0", "restarted": ""} {
		for way, mend := range map[string]func(*cluster){
			"accepted":    func(c *cluster) { c.note(api.BackupReport{Location: "/backups", Ended: true, DeletedBefore: c.now}) },
			"copied back": func(c *cluster) { c.follows(0, "b/0", a, b) },
		} {
			c := newCluster(t)
			c.follows(0, "", a)
			c.verify("a", "", "/backups")
			c.follows(0, earlier, b)
			c.follows(0, "b/0", b)
			c.follows(0, "", b)
			if got := c.only(); got.Loss == nil || !got.Loss.Total || !got.Verified.IsZero() || !got.ReachesBackTo.Equal(b.Began) {
				t.Fatalf("a %s writer: got %+v", writer, got)
			}
			stale := c.Record
			mend(c)
			c.Record = Merge(stale, c.Record)
			if got := c.only(); got.Loss != nil {
				t.Errorf("a %s writer, %s: got %+v", writer, way, got.Loss)
			}
		}
	}
}

func TestLossEndsAfterThePeriod(t *testing.T) {
	c := newCluster(t)
	c.follows(2*day, "", dated("a", start))
	c.follows(2*day, "a/0", dated("b", c.now))
	c.now = c.now.Add(day)
	during := c.only().Loss
	c.now = c.now.Add(day)
	if after := c.only().Loss; during == nil || after != nil {
		t.Errorf("got %+v, and then %+v", during, after)
	}
}

func TestSecondHostIsNoLoss(t *testing.T) {
	c := newCluster(t)
	c.follows(0, "", dated("a", start))
	b := dated("b", c.now.Add(time.Second))
	for range 3 {
		c.follows(0, "", b)
		c.follows(0, "a/0", dated("a", start))
	}
	for range 5 { // the first host has stopped
		c.follows(0, "b/0", b)
	}
	if all := c.Status(0, c.now); len(all) != 2 || all[0].Loss != nil || all[1].Loss != nil {
		t.Errorf("got %+v", all)
	}
}

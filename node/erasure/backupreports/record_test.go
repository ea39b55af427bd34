package backupreports

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/erasure/erasurereport"
)

const day = 24 * time.Hour

var start = time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)

// cluster is a record with a clock.
type cluster struct {
	*testing.T
	Record
	now time.Time
}

func newCluster(t *testing.T) *cluster { return &cluster{T: t, now: start} }

func (c *cluster) note(r api.BackupReport) (warning string) {
	c.Helper()
	news, warning, err := c.Note(r, c.now)
	if err != nil {
		c.Fatal(err)
	}
	c.Record = Merge(c.Record, news)
	return warning
}

func (c *cluster) promise(e Erasure) erasurereport.Backups {
	date, news := c.Promise(e, c.now)
	c.Record = Merge(c.Record, news)
	return date
}

// at returns a report for /backups, whose newest series is the last. A part's name ends with its writer's letter.
func at(parts uint64, writer string, ids ...string) api.BackupReport {
	found := &api.BackupFindings{Parts: parts, Tip: fmt.Sprint(ids[len(ids)-1], "/", parts, writer)}
	for _, id := range ids {
		found.Series = append(found.Series, api.BackupSeries{ID: id})
	}
	return api.BackupReport{Location: "/backups", EverySeconds: 60, Findings: found}
}

func after(earlier, r api.BackupReport) api.BackupReport {
	r.Findings.Earlier = earlier.Findings.Tip
	return r
}

func TestLocationsAreToldApart(t *testing.T) {
	type story = []api.BackupReport
	old := api.BackupReport{Location: "/backups", EverySeconds: 60}
	damaged := at(0, "", "a")
	damaged.Findings.Tip = ""
	for name, c := range map[string]struct {
		reports story
		want    int
	}{
		"an idle writer restarts":         {story{at(5, "x", "a"), at(5, "x", "a")}, 1},
		"a writer crashes unreported":     {story{at(5, "x", "a"), at(9, "x", "a")}, 1},
		"it restarts with a new series":   {story{at(5, "x", "a"), at(1, "x", "a", "b")}, 1},
		"a running one loses all":         {story{at(5, "x", "a"), after(at(5, "x", "a"), at(1, "x", "b"))}, 1},
		"it restarts and repairs":         {story{at(5, "x", "a"), damaged, at(1, "x", "a", "b")}, 1},
		"a running one repairs":           {story{at(5, "x", "a"), lostAll(at(5, "x", "a")), after(at(5, "x", "a"), at(1, "x", "b"))}, 1},
		"it is upgraded, and goes back":   {story{old, at(5, "x", "a"), old}, 1},
		"its share isn't mounted":         {story{at(5, "x", "a"), at(1, "x", "b")}, 2},
		"the share comes back":            {story{at(5, "x", "a"), at(1, "x", "b"), at(6, "x", "a")}, 2},
		"two hosts take turns":            {story{at(1, "x", "a"), at(1, "y", "b"), at(2, "x", "a"), at(2, "y", "b")}, 2},
		"a copy is continued from behind": {story{at(9, "x", "a"), at(6, "y", "a")}, 2},
		"a copy is continued in step":     {story{at(5, "x", "a"), at(6, "y", "a"), after(at(5, "x", "a"), at(6, "x", "a"))}, 2},
		"a copy lacks the newest series":  {story{at(1, "x", "a", "b"), at(6, "y", "a")}, 2},
	} {
		cluster := newCluster(t)
		warnings := 0
		for _, r := range c.reports {
			if cluster.note(r) != "" {
				warnings++
			}
		}
		status := cluster.Status(0, start)
		if len(status) != c.want || warnings != c.want-1 || status[len(status)-1].Location != "/backups" {
			t.Errorf("%s: got %d warnings, and %+v", name, warnings, status)
		}
	}
}

func TestShareIsMountedUnderARunningWriter(t *testing.T) {
	c := newCluster(t)
	c.note(at(5, "x", "share"))
	c.note(at(1, "x", "local"))
	c.now = c.now.Add(time.Hour)
	c.note(after(at(1, "x", "local"), at(6, "x", "share")))
	if status := c.Status(0, c.now); len(status) != 2 || status[1].Findings.Series[0].ID != "local" {
		t.Errorf("want the stray backup to be the old one, got %+v", status)
	}
}

// lostAll returns the report of a writer that finds its location empty.
func lostAll(earlier api.BackupReport) api.BackupReport {
	return after(earlier, api.BackupReport{Location: "/backups", EverySeconds: 60, Findings: &api.BackupFindings{Damage: "gone"}})
}

func TestUnfollowSparesTheRunningNamesake(t *testing.T) {
	for _, silence := range []time.Duration{time.Second, time.Hour} {
		c := newCluster(t)
		c.note(at(1, "x", "running"))
		c.note(at(1, "y", "stopped"))
		c.now = c.now.Add(silence)
		c.note(at(2, "x", "running"))
		c.note(api.BackupReport{Location: "/backups", Ended: true})
		if status := c.Status(0, c.now); len(status) != 1 || status[0].Findings.Series[0].ID != "running" {
			t.Errorf("after %v: got %+v", silence, status)
		}
	}
}

func TestMergeForgetsOldestLocation(t *testing.T) {
	oldest := Record{"/old": {BackupReport: api.BackupReport{Location: "/old"}, Serial: 1}}
	full := Record{}
	for i := range uint64(maxLocations) {
		location := fmt.Sprint("/", i)
		full[location] = report{BackupReport: api.BackupReport{Location: location}, Serial: 2 + i}
	}
	for _, got := range []Record{Merge(oldest, full), Merge(full, oldest)} {
		if !reflect.DeepEqual(got, full) {
			t.Errorf("the locations are %q, want all but /old", slices.Sorted(maps.Keys(got)))
		}
	}
}

// keeping returns the report of a backup with --keep 30d, and 100 entries.
func keeping(location string, series ...api.BackupSeries) api.BackupReport {
	return api.BackupReport{
		Location: location, Entries: 100, EverySeconds: 60, KeepSeconds: (30 * day).Seconds(),
		Findings: &api.BackupFindings{Series: series, Tip: location + "/1"},
	}
}

var erasure = Erasure{First: 50, Last: 60, Committed: start.Add(-day), Deleted: start}

func TestDates(t *testing.T) {
	soon := api.BackupSeries{ID: "a", Base: 40, Entries: 100, Due: start.Add(10 * day)}
	later := api.BackupSeries{ID: "b", Base: 61, Entries: 100, Due: start.Add(99 * day)}
	usual := erasurereport.Backups{Keep: 30 * day}
	byHand := erasurereport.Backups{Obstacle: erasurereport.BackupsByHand}
	repair := erasurereport.Backups{Obstacle: erasurereport.BackupsNeedRepair}
	stopped := func(r api.BackupReport) api.BackupReport {
		r.AgeSeconds = 301
		return r
	}
	for name, c := range map[string]struct {
		other api.BackupReport
		want  erasurereport.Backups
	}{
		"a series began later":     {keeping("/b", soon, later), usual},
		"a series is due later":    {keeping("/b", api.BackupSeries{ID: "c", Base: 60, Due: start.Add(35 * day)}), erasurereport.Backups{Keep: 35 * day}},
		"a series stays":           {keeping("/b", api.BackupSeries{ID: "c", Entries: 51, Stays: "keys"}, later), byHand},
		"it ends before the entry": {keeping("/b", api.BackupSeries{ID: "c", Entries: 50, Stays: "keys"}, later), usual},
		"its end is unknown":       {keeping("/b", api.BackupSeries{ID: "c", Stays: "hidden"}, later), byHand},
		"it is of another epoch":   {keeping("/b", api.BackupSeries{ID: "c", Epoch: 1, Base: 70, Stays: "epoch"}, later), byHand},
		"a series has no date":     {keeping("/b", api.BackupSeries{ID: "c"}), repair},
		"a series is overdue":      {keeping("/b", api.BackupSeries{ID: "c", Due: start.Add(day), Overdue: true}), repair},
		"the writer has stopped":   {stopped(keeping("/b", soon)), repair},
		"it stopped after its job": {stopped(keeping("/b", later)), usual},
		"it never deletes":         {api.BackupReport{Location: "/b", Findings: &api.BackupFindings{Series: []api.BackupSeries{soon}}}, byHand},
		"the writer is 0.4.0":      {api.BackupReport{Location: "/b", KeepSeconds: 60}, erasurereport.Backups{Obstacle: erasurereport.BackupsNeedUpgrade}},
		"it predates a recovery":   {api.BackupReport{Location: "/b", Epoch: 1, KeepSeconds: 60, Findings: &api.BackupFindings{}}, byHand},
		"a single backup has it":   {api.BackupReport{}, byHand},
		"it was ended":             {api.BackupReport{Location: "/a", Ended: true}, byHand},
	} {
		cluster := newCluster(t)
		cluster.note(keeping("/a", soon))
		cluster.note(c.other)
		if got := cluster.promise(erasure); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOlderSingleBackup(t *testing.T) {
	for entries, dated := range map[uint64]bool{0: true, 50: true, 51: false} {
		c := newCluster(t)
		c.now = start.Add(-2 * day)
		c.note(api.BackupReport{Entries: entries})
		c.now = start
		c.note(keeping("/a", api.BackupSeries{ID: "a", Due: start.Add(day)}))
		if got := c.promise(erasure); (got.Keep > 0) != dated {
			t.Errorf("with %d entries: got %+v", entries, got)
		}
	}
}

func TestReportFromTheFutureIsNotFresh(t *testing.T) {
	c := newCluster(t)
	c.note(keeping("/a", api.BackupSeries{ID: "a", Due: start.Add(day)}))
	c.now = start.Add(-10 * day)
	if got := c.promise(erasure); c.Status(0, c.now)[0].Age < day || got.Keep > 0 {
		t.Errorf("got %+v and %+v", c.Status(0, c.now), got)
	}
}

func TestGivenDateOutlastsThePeriod(t *testing.T) {
	for _, given := range []bool{false, true} {
		c := newCluster(t)
		c.note(keeping("/a", api.BackupSeries{ID: "a", Due: start.Add(day)}))
		if given {
			c.promise(erasure)
		}
		c.note(api.BackupReport{Location: "/a"}) // through a node of 0.4.0
		paused := keeping("/a", api.BackupSeries{ID: "a"})
		paused.KeepSeconds = 0
		for days, want := range map[time.Duration]bool{30: false, 32: given} {
			c.now = start.Add(days * day)
			c.note(paused)
			if got := c.Status(0, c.now)[0].Findings.Series[0].Overdue; got != want {
				t.Errorf("after %d days, with a date given: %v: overdue is %v", days, given, got)
			}
		}
	}
}

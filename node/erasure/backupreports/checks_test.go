package backupreports

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
)

// verify passes the record through JSON, as a restart or another member would.
func (c *cluster) verify(series, failure string, names ...string) {
	c.Helper()
	c.now = c.now.Add(time.Second)
	news, _ := c.NoteVerification(api.BackupVerification{Names: names, Series: series, Failure: failure}, c.now)
	merged := Merge(c.Record, news)
	if reversed := Merge(news, c.Record); !reflect.DeepEqual(merged.Status(0, c.now), reversed.Status(0, c.now)) {
		c.Errorf("the order of a merge matters: %+v and %+v", merged, reversed)
	}
	text, err := json.Marshal(merged)
	if err != nil {
		c.Fatal(err)
	}
	c.Record = nil
	if err := json.Unmarshal(text, &c.Record); err != nil {
		c.Fatal(err)
	}
}

// only returns the one backup of the status.
func (c *cluster) only() nodeapi.Backup {
	c.Helper()
	all := c.Status(0, c.now)
	if len(all) != 1 {
		c.Fatalf("the status has %+v", all)
	}
	return all[0]
}

func (c *cluster) wantCheck(after string, verified bool, failure string) {
	c.Helper()
	if b := c.only(); b.Verified.IsZero() == verified || b.Failure != failure {
		c.Errorf("after %s: verified at %v, with the failure %q", after, b.Verified, b.Failure)
	}
}

// dated returns a series that has a part.
func dated(id string, began time.Time) api.BackupSeries {
	return api.BackupSeries{ID: id, Entries: 10, Began: began}
}

// follows notes a report for /backups, a minute after the last step. A writer that has been restarted passes no earlier tip.
func (c *cluster) follows(keep time.Duration, earlier string, series ...api.BackupSeries) {
	c.Helper()
	c.now = c.now.Add(time.Minute)
	found := &api.BackupFindings{Series: series, Tip: series[len(series)-1].ID + "/0", Earlier: earlier}
	c.note(api.BackupReport{Location: "/backups", Entries: 10, EverySeconds: 60, KeepSeconds: keep.Seconds(), Findings: found})
}

func TestVerificationOfSeries(t *testing.T) {
	c := newCluster(t)
	a := dated("a", start)
	c.follows(0, "", a)
	c.wantCheck("the first report", false, "")
	c.verify("foreign", "bad", "/backups")
	c.wantCheck("another cluster's series", false, "")
	c.verify("a", "", "/mnt/copy")
	c.wantCheck("a sound copy", true, "")
	c.verify("a", "bad copy", "/tmp/1")
	c.wantCheck("a damaged copy", false, "bad copy")
	c.verify("a", "", "/tmp/2")
	c.wantCheck("another copy", true, "")
	c.verify("a", "bad", "/backups")
	c.follows(0, "", a)
	c.verify("a", "", "/mnt/copy")
	c.wantCheck("damage, a restart of the writer, and a sound copy", false, "bad")
	c.now = c.now.Add(-time.Hour)
	c.verify("a", "", "/backups")
	c.wantCheck("a repair, with a clock that was set back", true, "")

	c.now = c.now.Add(2 * time.Hour)
	c.verify("a", "bad", "/backups")
	b := dated("b", c.now)
	c.follows(0, "a/0", a, b)
	c.wantCheck("a new series", false, "")
	if got := c.only().ReachesBackTo; !got.Equal(b.Began) {
		t.Errorf("the backup reaches back to %v, although its older series has failed", got)
	}
}

func TestEmptyLocationFailsUntilTheWriterLooks(t *testing.T) {
	c := newCluster(t)
	c.follows(0, "", dated("a", start))
	c.verify("", "empty", "/backups")
	c.wantCheck("the verification", false, "empty")
	c.follows(0, "a/0", dated("a", start))
	c.wantCheck("the writer's next report", false, "")
}

func TestHiddenSeriesIsNotVerified(t *testing.T) {
	c := newCluster(t)
	c.follows(0, "", dated("a", start))
	c.verify("a", "", "/backups")
	c.follows(0, "a/0", api.BackupSeries{ID: "a"}, dated("b", c.now))
	c.wantCheck("its deletion", false, "")
}

func TestResultFromTheLocation(t *testing.T) {
	c := newCluster(t)
	a := dated("a", start)
	a.Checked = start.Add(365 * day)
	c.follows(0, "", a)
	c.wantCheck("a pass from the future", false, "")
	a.Checked = c.now
	a.Failure = "bad"
	c.follows(0, "a/0", a)
	c.wantCheck("a failure", false, "bad")
	c.verify("a", "", "/backups")
	c.follows(0, "a/0", a)
	c.wantCheck("a pass that couldn't replace the file", true, "")
}

func TestVerificationOfSingleBackups(t *testing.T) {
	c := newCluster(t)
	single := func(r api.BackupReport, names ...string) {
		c.now = c.now.Add(time.Minute)
		r.Names = names
		c.note(r)
	}
	single(api.BackupReport{}, "/full", "start:1", "head:1")
	c.verify("", "bad", "/older", "start:0")
	c.wantCheck("damage to another file", false, "")
	c.verify("", "", "/moved", "head:1")
	c.wantCheck("a pass of the moved file", true, "")
	c.verify("", "bad", "/moved", "start:1")
	for i := range 2 * maxChecks {
		c.verify("", "", fmt.Sprint("/old", i))
	}
	c.wantCheck("its damage, and many other passes", false, "bad")
	single(api.BackupReport{}, "/full", "start:1", "head:1")
	c.wantCheck("a new backup of the same entries", false, "")

	single(api.BackupReport{After: "/full"}, "/monday", "head:2")
	c.verify("", "", "/full", "head:1")
	c.wantCheck("a pass of only the earlier file", false, "")
	c.verify("", "bad", "/full")
	c.wantCheck("damage to the earlier file", false, "bad")

	single(api.BackupReport{}, "/daily", "head:3")
	c.verify("", "", "/daily", "head:3")
	single(api.BackupReport{Continues: true}, "/daily", "head:4")
	c.wantCheck("a further file in a verified directory", true, "")
	c.verify("", "bad", "/daily")
	single(api.BackupReport{Continues: true}, "/daily", "head:5")
	c.wantCheck("a further file in a damaged directory", false, "bad")
}

func TestPipedBackupCountsOnceConfirmed(t *testing.T) {
	for way, confirm := range map[string]func(*cluster){
		"verified":  func(c *cluster) { c.verify("", "", "head:2") },
		"confirmed": func(c *cluster) { c.note(api.BackupReport{Confirms: true}) },
	} {
		c := newCluster(t)
		if _, _, err := c.Note(api.BackupReport{Confirms: true}, c.now); api.CodeOf(err) != api.NotFound {
			t.Errorf("confirming nothing gives %v", err)
		}
		c.note(api.BackupReport{Entries: 1})
		for range 2 {
			c.now = c.now.Add(day)
			c.note(api.BackupReport{Entries: 2, Unconfirmed: true, Names: []string{"head:2"}})
		}
		if all := c.Status(0, c.now); len(all) != 2 || !all[0].Unconfirmed || all[1].Unconfirmed || all[1].Age != 2*day {
			t.Fatalf("want the piped backup beside the stored one, got %+v", all)
		}
		confirm(c)
		if b := c.only(); b.Unconfirmed || b.Entries != 2 {
			t.Errorf("%s: got %+v", way, b)
		}
		c.note(api.BackupReport{Entries: 2, Unconfirmed: true, Names: []string{"head:2"}})
		if all := c.Status(0, c.now); len(all) != 2 {
			t.Errorf("%s: the next piped backup counts too: %+v", way, all)
		}
	}
}

package backupreports

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
)

func (c *cluster) verify(series, failure string, names ...string) {
	c.Helper()
	c.noteResult(api.BackupVerification{Names: names, Series: series, Failure: failure})
}

// noteResult passes the record through JSON, as a restart or another member would.
func (c *cluster) noteResult(v api.BackupVerification) {
	c.Helper()
	c.now = c.now.Add(time.Second)
	news, _ := c.NoteVerification(v, c.now)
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
	c.wantCheck("a damaged copy", true, "")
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
		"verified": func(c *cluster) { c.verify("", "", "head:2") },
		"confirmed": func(c *cluster) {
			news, at, err := c.confirm(c.now.Add(time.Hour))
			if err != nil || !at.Equal(c.now) {
				t.Errorf("the backup of %v is confirmed as of %v: %v", c.now, at, err)
			}
			c.Record = Merge(c.Record, news)
		},
	} {
		c := newCluster(t)
		if _, _, err := c.confirm(c.now); api.CodeOf(err) != api.NotFound {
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
		if _, _, err := c.confirm(c.now); api.CodeOf(err) != api.NotFound {
			t.Errorf("%s: confirming it again gives %v", way, err)
		}
		c.note(api.BackupReport{Entries: 2, Unconfirmed: true, Names: []string{"head:2"}})
		if all := c.Status(0, c.now); len(all) != 2 {
			t.Errorf("%s: the next piped backup counts too: %+v", way, all)
		}
	}
}

func TestFailedCopyIsNoDamage(t *testing.T) {
	a := dated("a", start)
	a.Due = start.Add(30 * day)
	for way, pass := range map[string]func(*cluster){
		"a copy":       func(c *cluster) { c.noteResult(api.BackupVerification{Series: "a", LastPart: start}) },
		"the location": func(c *cluster) { c.verify("a", "", "/backups") },
		"the writer": func(c *cluster) {
			checked := a
			checked.Checked = c.now.Add(time.Second)
			c.follows(30*day, "a/0", checked)
		},
	} {
		c := newCluster(t)
		c.follows(30*day, "", a)
		c.verify("a", "torn", "/tmp/copy")
		c.follows(30*day, "a/0", a)
		if b := c.only(); b.Damage() != "" || b.Found().Risk != api.BackupCopyFailed+"torn" || !b.ReachesBackTo.Equal(start) {
			t.Errorf("got %+v with %+v", b, b.Found())
		}
		date := c.promise(Erasure{First: 1, Last: 2, Committed: start, Deleted: c.now})
		if date != (erasurereport.Backups{Keep: 30 * day}) {
			t.Errorf("an erasure gets %+v", date)
		}
		pass(c)
		if risk := c.only().Found().Risk; risk != "" {
			t.Errorf("after a pass from %s, the risk is %q", way, risk)
		}
	}
}

func TestCopyIsDatedByItsLastPart(t *testing.T) {
	c := newCluster(t)
	c.now = start.Add(10 * day)
	c.follows(0, "", dated("a", start))
	for _, step := range []struct{ lastPart, want time.Duration }{{day, day}, {3 * day, 3 * day}, {2 * day, 3 * day}} {
		c.noteResult(api.BackupVerification{Names: []string{"/copy"}, Series: "a", LastPart: start.Add(step.lastPart)})
		if got := c.only().Verified.Sub(start); got != step.want {
			t.Errorf("%+v: got %v", step, got)
		}
	}
	for _, v := range []api.BackupVerification{
		{Names: []string{"/backups"}, Series: "a", LastPart: start},
		{Names: []string{"/copy"}, Series: "a", LastPart: start.Add(365 * day)},
	} {
		c.noteResult(v)
		if got := c.only().Verified; !got.Equal(c.now) {
			t.Errorf("%+v: got %v, want %v", v, got, c.now)
		}
	}
}

func TestPassNeedsTheReportedHead(t *testing.T) {
	c := newCluster(t)
	c.note(api.BackupReport{Names: []string{"/daily", "head:2"}})
	c.verify("", "", "/daily", "head:1")
	c.wantCheck("a pass without the newest file", false, "")
	c.verify("", "bad", "/daily")
	c.verify("", "", "/daily", "head:1")
	c.wantCheck("the deletion of the damaged file", false, "bad")

	c.note(api.BackupReport{Names: []string{"head:3"}, Unconfirmed: true})
	c.verify("", "", "/daily", "head:1")
	if stored := c.Status(0, c.now)[1]; stored.Failure != "bad" {
		t.Errorf("beside a piped backup: got %+v", stored)
	}
	c.verify("", "", "/daily", "head:2")
	if stored := c.Status(0, c.now)[1]; stored.Failure != "" || stored.Verified.IsZero() {
		t.Errorf("after a repair: got %+v", stored)
	}
}

func TestUnusedSeriesIsNotVerified(t *testing.T) {
	for _, otherLedger := range []bool{false, true} {
		c := newCluster(t)
		a := dated("a", start)
		a.Checked = start
		c.follows(0, "", a)
		c.verify("a", "", "/copy")
		a.OtherLedger = otherLedger
		a.Superseded = !otherLedger
		b := dated("b", c.now)
		c.follows(0, "a/0", a, b)
		c.wantCheck("its replacement", false, "")
		c.verify("a", "", "/backups")
		c.verify("a", "", "/copy")
		c.wantCheck("further passes", false, "")
		if got := c.only().ReachesBackTo; got.Equal(a.Began) == otherLedger {
			t.Errorf("another ledger: %t, but the backup reaches back to %v", otherLedger, got)
		}
		c.follows(0, "b/0", b)
		c.wantCheck("its deletion", false, "")
	}
}

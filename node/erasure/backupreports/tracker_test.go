package backupreports

import (
	"context"
	"log/slog"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/sharedfile"
)

func config(t *testing.T, peers ...string) sharedfile.Config[Record] {
	return sharedfile.Config[Record]{
		Path:  filepath.Join(t.TempDir(), "backups.json"),
		Peers: func() []string { return peers },
		Log:   slog.New(slog.DiscardHandler),
	}
}

// clockAt returns a clock that stands still.
func clockAt(second int64) func() time.Time {
	return func() time.Time { return time.Unix(second, 0) }
}

func note(t *testing.T, tracker *Tracker, r api.BackupReport) {
	t.Helper()
	if _, err := tracker.Note(t.Context(), r, false); err != nil {
		t.Fatal(err)
	}
}

func wantStatus(t *testing.T, got []nodeapi.Backup, want ...nodeapi.Backup) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the status is %+v, want %+v", got, want)
	}
}

func TestStatusAfterRestart(t *testing.T) {
	cfg := config(t)
	tracker := Open(cfg, clockAt(100))
	note(t, tracker, api.BackupReport{Location: "/a", Entries: 9, EverySeconds: 1, Problem: "locked"})
	note(t, tracker, api.BackupReport{Entries: 7, AgeSeconds: 60})

	tracker = Open(cfg, clockAt(160))
	wantStatus(t, tracker.Status(0),
		nodeapi.Backup{Location: "/a", Entries: 9, Age: time.Minute, Every: time.Second, Problem: "locked"},
		nodeapi.Backup{Entries: 7, Age: 2 * time.Minute})
	if got := tracker.Get().Last().Unix(); got != 100 {
		t.Errorf("the last report arrived at %d, want 100", got)
	}
}

func TestAnotherEpoch(t *testing.T) {
	tracker := Open(config(t), clockAt(100))
	note(t, tracker, api.BackupReport{Epoch: 1, Entries: 7})
	note(t, tracker, api.BackupReport{Epoch: 1, Entries: 9, Location: "/a"})
	wantStatus(t, tracker.Status(2), nodeapi.Backup{Location: "/a"})
}

func TestUnfollow(t *testing.T) {
	tracker := Open(config(t), clockAt(100))
	ended := api.BackupReport{Location: "/a", Ended: true}
	if _, err := tracker.Note(t.Context(), ended, false); api.CodeOf(err) != api.NotFound {
		t.Errorf("an unknown location gives %v, want %v", err, api.NotFound)
	}

	note(t, tracker, api.BackupReport{Location: "/a"})
	stale := tracker.Get()
	note(t, tracker, ended)
	tracker.Add(stale) // from a peer that missed the end
	wantStatus(t, tracker.Status(0))

	note(t, tracker, api.BackupReport{Location: "/a"})
	wantStatus(t, tracker.Status(0), nodeapi.Backup{Location: "/a"})
}

func TestLaterReportWinsDespiteSlowClock(t *testing.T) {
	peer := Open(config(t), clockAt(160))
	note(t, peer, api.BackupReport{Entries: 7})

	cfg := config(t, "peer")
	cfg.Exchange = func(_ context.Context, _ string, mine Record) (Record, error) { return peer.Add(mine), nil }
	note(t, Open(cfg, clockAt(100)), api.BackupReport{Entries: 9})
	wantStatus(t, peer.Status(0), nodeapi.Backup{Entries: 9, Age: time.Minute})
}

func TestPromiseSurvivesRestart(t *testing.T) {
	cfg := config(t)
	series := []api.BackupSeries{{ID: "a", Due: time.Unix(3600, 0)}}
	report := api.BackupReport{Location: "/a", EverySeconds: 60, KeepSeconds: 3600, Findings: &api.BackupFindings{Series: series, Tip: "a/1"}}
	tracker := Open(cfg, clockAt(100))
	note(t, tracker, report)
	until := tracker.Promise(Erasure{Deleted: time.Unix(100, 0)}).Until(time.Unix(100, 0))
	note(t, tracker, report)

	tracker = Open(cfg, clockAt(until.Unix()+1))
	if got := tracker.Status(0); until.IsZero() || !got[0].Findings.Series[0].Overdue {
		t.Errorf("after the date %v, the status is %+v", until, got)
	}
}

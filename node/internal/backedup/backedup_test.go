package backedup

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/node/shared"
)

func config(t *testing.T, peers ...string) shared.Config[Record] {
	return shared.Config[Record]{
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
	if err := tracker.Note(t.Context(), r); err != nil {
		t.Fatal(err)
	}
}

func wantStatus(t *testing.T, got []nodeapi.Backup, want ...nodeapi.Backup) {
	t.Helper()
	if !slices.Equal(got, want) {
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
	if got := tracker.Last().Unix(); got != 100 {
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
	if err := tracker.Note(t.Context(), ended); api.CodeOf(err) != api.NotFound {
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

func TestMergeForgetsOldestLocation(t *testing.T) {
	oldest := Record{"/old": {BackupReport: api.BackupReport{Location: "/old"}, Serial: 1}}
	full := Record{}
	for i := range uint64(maxLocations) {
		location := fmt.Sprint("/", i)
		full[location] = report{BackupReport: api.BackupReport{Location: location}, Serial: 2 + i}
	}
	for _, got := range []Record{merge(oldest, full), merge(full, oldest)} {
		if !maps.Equal(got, full) {
			t.Errorf("the locations are %q, want all but /old", slices.Sorted(maps.Keys(got)))
		}
	}
}

func TestPeriod(t *testing.T) {
	deleting := api.BackupReport{Location: "/a", EverySeconds: 60, KeepSeconds: 3600}
	for name, c := range map[string]struct {
		other          api.BackupReport
		committed, now int64
		want           time.Duration
	}{
		"the longest counts":       {api.BackupReport{Location: "/b", KeepSeconds: 7200}, 50, 100, 2 * time.Hour},
		"one never deletes":        {api.BackupReport{Location: "/b"}, 50, 100, 0},
		"one fails to delete":      {api.BackupReport{Location: "/b", KeepSeconds: 60, Problem: "locked"}, 50, 100, 0},
		"a single backup has it":   {api.BackupReport{}, 50, 100, 0},
		"a single backup is older": {api.BackupReport{}, 150, 200, time.Hour},
		"it was ended":             {api.BackupReport{Location: "/a", Ended: true}, 50, 100, 0},
		"it has stopped":           {deleting, 50, 10_000, 0},
	} {
		tracker := Open(config(t), clockAt(100))
		note(t, tracker, deleting)
		note(t, tracker, c.other)
		tracker.now = clockAt(c.now)
		if got := tracker.Period(time.Unix(c.committed, 0)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

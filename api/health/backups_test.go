package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

func TestBackups(t *testing.T) {
	backup := func(age, every time.Duration) *exonodev1.Backup {
		return &exonodev1.Backup{Location: "/backups", Age: durationpb.New(age), Every: durationpb.New(every)}
	}
	type list = []*exonodev1.Backup
	overdue := []Code{CodeBackupOverdue}
	for _, test := range []struct {
		name    string
		backups list
		state   State
		codes   []Code
	}{
		{"five intervals", list{backup(5*time.Minute, time.Minute)}, Healthy, nil},
		{"over five intervals", list{backup(5*time.Minute+time.Second, time.Minute)}, Degraded, overdue},
		{"a minute of short intervals", list{backup(time.Minute, time.Second)}, Healthy, nil},
		{"over a minute of short intervals", list{backup(61*time.Second, time.Second)}, Degraded, overdue},
		{"one of two has stopped", list{backup(0, time.Minute), backup(time.Hour, time.Minute)}, Degraded, overdue},
		{"an old single backup", list{backup(1000*time.Hour, 0)}, Healthy, nil},
		{"none", nil, Healthy, []Code{CodeBackupMissing}},
	} {
		t.Run(test.name, func(t *testing.T) {
			reported := func(s *exonodev1.StatusResponse) {
				s.Backups = test.backups
				s.BackupMissing = len(test.backups) == 0
			}
			got := Judge([]Answer{said("A", "A", "ABC", "ABC", reported), said("B", "A", "ABC", "ABC", reported)})
			var codes []Code
			for _, p := range got.Problems {
				codes = append(codes, p.Code)
			}
			if got.State != test.state || !slices.Equal(codes, test.codes) {
				t.Errorf("got %+v, want %v with %v", got, test.state, test.codes)
			}

			for _, p := range Judge([]Answer{said("A", "", "A", "ABC", reported)}).Problems {
				if p.Code == CodeBackupOverdue || p.Code == CodeBackupMissing {
					t.Errorf("a cluster without a leader reports %+v", p)
				}
			}
		})
	}
}

func TestBackupFindings(t *testing.T) {
	type series = []*exonodev1.BackupSeries
	for name, c := range map[string]struct {
		backup   *exonodev1.Backup
		code     Code
		severity Severity
		text     string
	}{
		"damage":            {&exonodev1.Backup{Damage: "no beginning"}, CodeBackupUnrestorable, Warning, "no beginning"},
		"another ledger":    {&exonodev1.Backup{OtherLedger: "epoch 7"}, CodeBackupOtherLedger, Warning, "epoch 7"},
		"a rule":            {&exonodev1.Backup{Risk: "a rule"}, CodeBackupAtRisk, Notice, "a rule"},
		"in memory":         {&exonodev1.Backup{Ephemeral: "in memory"}, CodeDataEphemeral, Notice, "the backup is in memory"},
		"an obstacle":       {&exonodev1.Backup{Obstacle: "a lock", Series: series{{Id: "a"}}}, CodeBackupNotDeleted, Notice, "a lock"},
		"it has delayed":    {&exonodev1.Backup{Obstacle: "a lock", Series: series{{Id: "a", Overdue: true}}}, CodeBackupNotDeleted, Warning, "a lock"},
		"a late series":     {&exonodev1.Backup{Series: series{{Id: "a", Overdue: true}}}, CodeBackupNotDeleted, Warning, "series a is overdue"},
		"a series stays":    {&exonodev1.Backup{Series: series{{Id: "a", Stays: "keys"}}}, CodeBackupNotDeleted, Notice, "keys"},
		"it stays too long": {&exonodev1.Backup{Series: series{{Id: "a", Stays: "keys", Overdue: true}}}, CodeBackupNotDeleted, Warning, "keys"},
		"only a problem":    {&exonodev1.Backup{Problem: "locked"}, CodeBackupNotDeleted, Warning, "locked"},
	} {
		reported := func(s *exonodev1.StatusResponse) { s.Backups = []*exonodev1.Backup{c.backup} }
		got := Judge([]Answer{said("A", "A", "ABC", "ABC", reported)}).Problems
		if len(got) != 1 || got[0].Code != c.code || got[0].Severity != c.severity || !strings.Contains(got[0].Text, c.text) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

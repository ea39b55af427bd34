package years

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
)

// backupKeep is just under eight weeks, so that each renewal and deletion is due shortly before a weekly run.
const backupKeep = 8*week - 12*time.Hour

// backup keeps a following backup. Its writer runs once a week, until it has nothing left to do.
type backup struct {
	*story
	// dates has the first date that the status gave for each series, by ID.
	dates map[string]time.Time
}

// reportedBackup is the part of the status about it.
type reportedBackup struct {
	Age     int64 `json:"age_seconds"`
	Problem string
	Series  []struct {
		ID  string
		Due time.Time
	}
}

func (b *backup) begin() { b.dates = make(map[string]time.Time) }

func (b *backup) week() {
	out := new(sharedOutput)
	args := []string{"backup", "follow", b.in("backup"), "--every", "24h", "--keep", backupKeep.String()}
	args = slices.Concat(args, b.flags(b.staff.observer, b.cluster.entrance))
	writer := b.newApp(out, out)
	status := 0
	stop := sync.OnceFunc(wait.Spawn(b.ctx, func(ctx context.Context) { status = writer.Run(ctx, args) }))
	defer stop()
	await("the backup's writer", func() error {
		if err := b.checkDone(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	})
	stop()
	b.spent = append(b.spent, spentApp{writer, b.weeks})
	if status != 0 {
		failf("the backup's writer has exited with status %d\n%s", status, out)
	}
	for id, due := range b.dates {
		if b.now().After(due.Add(day)) && len(sure(filepath.Glob(b.in("backup/*"+id+"*")))) > 0 {
			failf("series %s has outlasted its date, %v", id, due)
		}
	}
}

// checkDone returns nil once the backup is up to date, and no series is due for renewal or deletion.
func (b *backup) checkDone() error {
	var st struct{ Backups []reportedBackup }
	b.tryAt(b.cluster.entrance, b.staff.observer, "status").decode(&st)
	if len(st.Backups) != 1 {
		return fmt.Errorf("the status has the backups %+v", st.Backups)
	}
	reported := st.Backups[0]
	newest := reported.Series[len(reported.Series)-1]
	fresh := reported.Age < 3600 && reported.Problem == ""
	renewed := newest.Due.After(b.now().Add(backupKeep/2 + time.Hour))
	pruned := reported.Series[0].Due.After(b.now())
	if !fresh || !renewed || !pruned {
		return fmt.Errorf("the status has %+v", reported)
	}
	for _, s := range reported.Series {
		if b.dates[s.ID].IsZero() {
			b.dates[s.ID] = s.Due
		}
	}
	return nil
}

func (b *backup) end() {
	b.offline("backup", "verify", b.in("backup")).succeeded()
	if want := b.weeks / 4; !b.over && len(b.dates) < want {
		failf("the backup has had %d series, want %d", len(b.dates), want)
	}
}

// sharedOutput keeps the output of a running command.
type sharedOutput struct {
	mu     sync.Mutex
	output bytes.Buffer
}

func (w *sharedOutput) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.output.Write(p)
}

func (w *sharedOutput) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.output.String()
}

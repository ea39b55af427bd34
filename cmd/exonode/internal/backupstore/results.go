package backupstore

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/outfile"
)

// A verifier may have no access to the cluster. So it leaves its result in the location, and the writer passes that on.

// ResultsName is the name of the record with the last result for each series.
const ResultsName = "VERIFIED"

// maxResults is the number of series that the record has.
const maxResults = 16

// Result is the outcome of a series' verification.
type Result struct {
	Time time.Time `json:"time"`
	// Failure describes the damage, or is "".
	Failure string `json:"failure,omitempty"`
}

// results is keyed by the series' ID.
type results map[string]Result

// readResults returns none if it fails. The cluster remembers those that it has been told.
func readResults(ctx context.Context, store bucket.Store) results {
	var all results
	if err := readRecord(ctx, store, ResultsName, &all); err != nil {
		return nil
	}
	return all
}

// LeaveResult stores a result for the writer. dir is the store's directory, or "" for a bucket.
func LeaveResult(ctx context.Context, store bucket.Store, dir, id string, result Result) error {
	all := results{}
	maps.Copy(all, readResults(ctx, store))
	delete(all, id)
	for _, oldest := range slices.Sorted(maps.Keys(all))[:max(0, len(all)+1-maxResults)] {
		delete(all, oldest)
	}
	all[id] = result
	text, err := encodeRecord(ResultsName, all)
	if err != nil {
		return err
	}
	if dir != "" {
		return replaceReadable(dir, ResultsName, text)
	}
	return store.Put(ctx, ResultsName, bytes.NewReader(text), int64(len(text)), time.Time{})
}

// replaceReadable writes a file that the directory's owner can read, even if this is another user. It follows no link.
// The writer's next start removes what a crash leaves behind.
func replaceReadable(dir, name string, text []byte) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	unfinished := outfile.UnfinishedPrefix + randomName()
	f, err := root.OpenFile(unfinished, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_ = f.Chmod(0o644) // despite the umask; some shares have no modes
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err == nil {
		err = root.Rename(unfinished, name)
	}
	if err != nil {
		_ = root.Remove(unfinished) // err says more
	}
	return err
}

// ShowsDamage reports whether a reader's error is a fault of the backup. A lack of permission may be the reader's own.
func ShowsDamage(err error) bool { return isDamage(err) && !errors.Is(err, fs.ErrPermission) }

// NewestDamaged returns the ID of the newest series whose end is unknown, or "".
func NewestDamaged(all []Series) string {
	for _, s := range slices.Backward(all) {
		if s.damage != nil {
			return s.ID
		}
	}
	return ""
}

// recheck reads a series back after each failed verification. The result itself isn't enough to end a series, since the
// verifier's own connection may be at fault.
func (u *upkeep) recheck(ctx context.Context, s *Series) error {
	u.mu.Lock()
	result := u.results[s.ID]
	u.mu.Unlock()
	if result.Failure == "" || result.Time.Equal(u.rechecked) {
		return nil
	}
	if err := s.checkDigests(ctx, u.Store); err != nil {
		return err
	}
	u.rechecked = result.Time
	return nil
}

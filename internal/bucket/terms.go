package bucket

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/replication"

	"github.com/exonode/exonode/internal/host/hostinfo"
)

// Terms tells in advance what a store will do with its objects. None of its methods changes anything.
type Terms interface {
	// Lifecycle returns the enabled rules that can apply to the objects in a folder.
	Lifecycle(ctx context.Context, folder string) ([]Rule, error)
	// Lock returns what protects an object from Destroy. It fails if the store may have locks, but doesn't show them.
	Lock(ctx context.Context, name string) (Lock, error)
	// Replicated reports whether the store copies an object to a place that Destroy may not reach.
	Replicated(ctx context.Context, name string) (bool, error)
	// MayDestroy returns an error that wraps fs.ErrPermission if the store would refuse every Destroy.
	MayDestroy(ctx context.Context) error
	// FoldersWithVersions returns those folders at the top that are wanted, and in which any version of an object
	// survives, even behind a delete marker. A store that can't list versions has none.
	FoldersWithVersions(ctx context.Context, wanted func(folder string) bool) ([]string, error)
	// Room returns how many more bytes fit, if the store tells.
	Room() (bytes int64, known bool)
}

// Lock is an object's Object Lock.
type Lock struct {
	// Until is when the lock ends, or zero. Hold is set if the object has a legal hold, which has no end.
	Until time.Time
	Hold  bool
	// Period is how long the store locks each new object.
	Period time.Duration
}

// Lock implements Terms. An object's headers omit a lock that the caller may not read, so their silence proves nothing.
func (s *S3) Lock(ctx context.Context, name string) (lock Lock, _ error) {
	info, err := s.head(ctx, name)
	if err != nil {
		return lock, s.explain(reading, name, err)
	}
	lock.Hold = info.Metadata.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"
	lock.Until, _ = time.Parse(time.RFC3339, info.Metadata.Get("X-Amz-Object-Lock-Retain-Until-Date")) // absent without a lock
	if info.VersionID == "" && lock.Until.IsZero() {
		return lock, nil // only versions can be locked
	}
	var enabled bool
	enabled, lock.Period, err = s.defaultRetention(ctx)
	switch {
	case err != nil && lock.Until.IsZero():
		return lock, s.explain(readingLocks, "", err)
	case err != nil:
		lock.Period = lock.Until.Sub(info.LastModified)
	case !enabled && lock.Until.IsZero():
		return lock, nil
	}
	if !lock.Hold {
		if lock.Hold, err = s.legalHold(ctx, name); err != nil {
			return lock, err
		}
	}
	if lock.Until.IsZero() {
		lock.Until, err = s.retainedUntil(ctx, name)
	}
	return lock, err
}

// isAbsent reports whether an error says that there is no such setting, or that the store has none at all.
func isAbsent(err error) bool {
	answer := minio.ToErrorResponse(err)
	return answer.StatusCode == http.StatusNotFound || answer.StatusCode == http.StatusNotImplemented ||
		answer.Code == "NoSuchObjectLockConfiguration" // MinIO sends it with the status 400
}

// legalHold reports whether an object has a legal hold.
func (s *S3) legalHold(ctx context.Context, name string) (bool, error) {
	var status *minio.LegalHoldStatus
	err := s.persist(ctx, func() (err error) {
		status, err = s.core.GetObjectLegalHold(ctx, s.bucket, s.prefix+name, minio.GetObjectLegalHoldOptions{})
		return err
	})
	if isAbsent(err) {
		return false, nil
	}
	return status != nil && *status == minio.LegalHoldEnabled, s.explain(readingHold, name, err)
}

// retainedUntil returns the end of an object's retention, or zero.
func (s *S3) retainedUntil(ctx context.Context, name string) (time.Time, error) {
	var until *time.Time
	err := s.persist(ctx, func() (err error) {
		_, until, err = s.core.GetObjectRetention(ctx, s.bucket, s.prefix+name, "")
		return err
	})
	if isAbsent(err) {
		return time.Time{}, nil
	}
	if err != nil || until == nil {
		return time.Time{}, s.explain(readingRetention, name, err)
	}
	return *until, nil
}

// Replicated implements Terms. S3 marks the objects that it replicates, and never passes the deletion of a version on. MinIO can.
func (s *S3) Replicated(ctx context.Context, name string) (bool, error) {
	info, err := s.head(ctx, name)
	if err != nil || info.ReplicationStatus == "" {
		return false, s.explain(reading, name, err)
	}
	config, err := s.core.GetBucketReplication(ctx, s.bucket)
	keeps := func(r replication.Rule) bool {
		return r.Status != replication.Enabled || r.DeleteReplication.Status != replication.Enabled
	}
	passesDeletionsOn := err == nil && len(config.Rules) > 0 && !slices.ContainsFunc(config.Rules, keeps)
	return !passesDeletionsOn, nil
}

// defaultRetention reports whether the bucket has Object Lock, and how long it locks each new object.
func (s *S3) defaultRetention(ctx context.Context) (enabled bool, _ time.Duration, _ error) {
	var state string
	var count *uint
	var unit *minio.ValidityUnit
	err := s.persist(ctx, func() (err error) {
		state, _, count, unit, err = s.core.GetObjectLockConfig(ctx, s.bucket)
		return err
	})
	if isAbsent(err) {
		return false, 0, nil
	}
	enabled = state == "Enabled"
	if err != nil || count == nil || unit == nil {
		return enabled, 0, err
	}
	days := *count
	if *unit == minio.Years {
		days *= 366
	}
	const mostDays = 100 * 366 // as on Amazon; a Duration holds under 300 years
	return enabled, time.Duration(min(days, mostDays)) * 24 * time.Hour, nil
}

// neverWritten names no object.
const neverWritten = "exonode-check-never-written"

// MayDestroy implements Terms. It deletes a version that doesn't exist, which leaves no delete marker.
func (s *S3) MayDestroy(ctx context.Context) error {
	_, err := s.firstVersions(ctx, neverWritten)
	if err == nil {
		err = s.core.RemoveObject(ctx, s.bucket, s.prefix+neverWritten, minio.RemoveObjectOptions{VersionID: "null"})
		err = s.explain(deleting, neverWritten, err)
	}
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil // stores differ in their other answers to such a request
}

// FoldersWithVersions implements Terms.
func (s *S3) FoldersWithVersions(ctx context.Context, wanted func(string) bool) (folders []string, _ error) {
	err := s.inAnyForm(ctx, func(options minio.ListObjectsOptions) error {
		folders = nil
		options.Prefix = s.prefix
		for info, err := range s.list(ctx, options) {
			if err != nil {
				return err
			}
			folder, isFolder := strings.CutSuffix(strings.TrimPrefix(info.Key, s.prefix), "/")
			if !isFolder || !wanted(folder) {
				continue
			}
			survives, err := s.hasVersion(ctx, options, info.Key)
			if err != nil {
				return err
			}
			if survives {
				folders = append(folders, folder)
			}
		}
		return nil
	})
	return folders, s.explain(listingVersions, "", err)
}

// hasVersion reports whether anything but delete markers has a key with a prefix.
func (s *S3) hasVersion(ctx context.Context, options minio.ListObjectsOptions, prefix string) (bool, error) {
	options.Prefix = prefix
	options.Recursive = true
	for info, err := range s.list(ctx, options) {
		if err != nil {
			return false, err
		}
		if !info.IsDeleteMarker && !strings.HasSuffix(info.Key, "/") {
			return true, nil
		}
	}
	return false, nil
}

// Room implements Terms.
func (s *S3) Room() (int64, bool) { return 0, false }

func (d *directory) Lifecycle(context.Context, string) ([]Rule, error) { return nil, nil }

func (d *directory) Lock(context.Context, string) (Lock, error) { return Lock{}, nil }

func (d *directory) Replicated(context.Context, string) (bool, error) { return false, nil }

func (d *directory) MayDestroy(context.Context) error { return nil }

func (d *directory) FoldersWithVersions(context.Context, func(string) bool) ([]string, error) {
	return nil, nil
}

func (d *directory) Room() (int64, bool) { return hostinfo.FreeSpace(d.root) }

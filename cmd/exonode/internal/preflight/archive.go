package preflight

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/archive"
)

const (
	archiveCheck = "archive"
	// fewestVersionDays is the time that an operator needs to notice a deleted object, and to put its old version back.
	fewestVersionDays = 7
)

// Archive tries the archive that a valid configuration names, if any. A problem is only a warning, since a node starts
// without its archive.
func Archive(ctx context.Context, cfg node.Config) (found []Finding) {
	const remedy = "correct the settings, the credentials or the bucket, or bring the archive back; until then, the node can't use it"
	tiers := cfg.Storage.Tiers
	if tiers.Archive == "" || tiers.Archive == node.NoArchive {
		return nil
	}
	b, err := bucket.Open(tiers.Archive)
	if err != nil {
		return []Finding{FailedWith(archiveCheck, remedy, err)}
	}
	// warn reports whether there is an error.
	warn := func(err error, effect, remedy string) bool {
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%v has not answered within --timeout", b)
		}
		if err != nil {
			found = append(found, Warning(archiveCheck, remedy, "%s%v", effect, err))
		}
		return err != nil
	}
	chainID := cfg.Cluster.Genesis.ChainID.String()
	window := tiers.Window != ledger.Window{}
	listing, err := archive.Bucket{Bucket: b, ChainID: chainID}.ReadPacks(ctx)
	if warn(err, "", remedy) {
		return found
	}
	trial := bucket.Try(ctx, b, chainID, tiers.Lock)
	if !warn(trial.Use, "", remedy) && !warn(trial.Erase, "no redaction could complete: ", "correct the bucket or the permissions; see docs/run/BUCKETS.md") {
		found = append(found, Passed(archiveCheck, "%v has %s of this chain, and can be written, read and erased", b, plural.Of(len(listing.Packs), "segment")))
	}
	warn(trial.Cleanup, "a scratch object may remain: ", "delete it and its versions; nodes ignore it")
	if window && trial.NoVersions {
		found = append(found, Warning(archiveCheck, "use a bucket with versioning, or remove --local-window; otherwise, rely on frequent backups",
			"%v keeps no old versions, so with --local-window, one mistake there can destroy the only copy of old entries", b))
	}
	if s3, ok := b.(*bucket.S3); ok {
		rules, err := s3.Lifecycle(ctx, chainID)
		warn(err, "can't tell whether a lifecycle rule would delete the archive: ", "allow the request, or read the bucket's rules yourself")
		for _, r := range rules {
			if effect, remedy := harm(r, window); effect != "" {
				found = append(found, Warning(archiveCheck, remedy, "the lifecycle rule %.80q of %v %s", r.ID, b, effect))
			}
		}
	}
	return found
}

// harm says what a lifecycle rule would do to the archive, if that is harmful.
func harm(r bucket.Rule, window bool) (effect, remedy string) {
	const exclude = "limit the rule to another prefix, or give the archive a bucket of its own"
	switch {
	case r.Unknown:
		return "isn't in S3's form, and may delete the archive", "read the rule yourself"
	case r.Expires:
		return "would delete the archive's objects", exclude
	case r.Freezes != "":
		return fmt.Sprintf("would move the archive to the storage class %.40q, which nodes can't read", r.Freezes), exclude
	case window && r.VersionDays > 0 && r.VersionDays < fewestVersionDays:
		return "leaves only " + plural.Of(r.VersionDays, "day") + " to bring back a deleted object, which may be the only copy",
			fmt.Sprintf("keep old versions for at least %d days; redactions delete them anyway", fewestVersionDays)
	}
	return "", ""
}

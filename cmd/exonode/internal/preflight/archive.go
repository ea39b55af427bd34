package preflight

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/internal/archive"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/plural"
	"github.com/exonode/exonode/node"
)

// Archive lists the archive that a valid configuration names, if any. It writes nothing there. A problem is only a
// warning, since a node starts without its archive.
func Archive(ctx context.Context, cfg node.Config) []Finding {
	const check, remedy = "archive", "correct --archive or the credentials, or bring the archive back; until then, the node can't use it"
	tiers := cfg.Storage.Tiers
	if tiers.Archive == "" || tiers.Archive == node.NoArchive {
		return nil
	}
	b, err := bucket.Open(tiers.Archive)
	if err != nil {
		return []Finding{FailedWith(check, remedy, err)}
	}
	listing, err := archive.Bucket{Bucket: b, ChainID: cfg.Cluster.Genesis.ChainID.String()}.Read(ctx)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%v has not answered within --timeout", b)
	}
	if err != nil {
		return []Finding{Warning(check, remedy, "%v", err)}
	}
	if s3, ok := b.(*bucket.S3); ok && tiers.Lock != 0 {
		if err := s3.CheckLock(ctx); err != nil {
			return []Finding{Warning(check, "correct the bucket, or remove --archive-lock; until then, nothing is archived", "%v", err)}
		}
	}
	return []Finding{Passed(check, "%v has %s of this chain", b, plural.Of(len(listing.Packs), "segment"))}
}

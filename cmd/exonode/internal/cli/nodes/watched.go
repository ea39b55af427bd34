package nodes

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/forward"
)

// nameFiles has status report the files without which the next start would fail. --hooks and --forward report themselves.
func (f *serveFlags) nameFiles(set *reread.Set) {
	set.NameFlag(certificateFlag, f.tlsCert)
	set.NameFlag("--webhook-secret-file", f.webhook.secretFile)
	set.NameFlag("--witness-logs", f.witnessLogs)
	set.NameFlag("--witnesses", f.witnesses)
}

// A node reads some credentials for each request, without package reread. The functions below add those files to a set, so that
// its next check still records a replacement.

// watch adds such a file to a set. A file that can't be read counts as empty: its user reports that.
func watch(set *reread.Set, what, path string) {
	_, _ = reread.Load(set, reread.Source[struct{}]{ // neither Read nor Parse fails
		What: what + " in " + path, Paths: []string{path},
		Read: func(path string) ([]byte, error) {
			if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
				return nil, nil
			}
			b, _ := smallfile.Read(path, smallfile.Secret)
			return b, nil
		},
		Parse: func([][]byte) (struct{}, error) { return struct{}{}, nil },
	})
}

// watchKubernetesAccount watches the files of --kubernetes-account.
func watchKubernetesAccount(set *reread.Set, dir string) {
	if dir != "" {
		watch(set, "token", filepath.Join(dir, "token"))
		watch(set, "authorities", filepath.Join(dir, "ca.crt"))
	}
}

// watchBucketCredentials watches the credentials for S3, once the archive or a destination needs them. destinations may
// be nil.
func watchBucketCredentials(set *reread.Set, tiers node.Tiers, destinations *forward.File) {
	begin := sync.OnceFunc(func() {
		for _, path := range bucket.CredentialFiles() {
			watch(set, "credentials for S3", path)
		}
	})
	toS3 := func(d *forward.Destination) bool { return bucket.IsS3(d.Target) }
	beginIfNeeded := func() {
		if bucket.IsS3(tiers.Archive) || destinations != nil && slices.ContainsFunc(destinations.Destinations(), toS3) {
			begin()
		}
	}
	beginIfNeeded()
	set.OnCheck(func(context.Context, bool) { beginIfNeeded() })
}

package preflight

import (
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/test/s3"
)

// TestCheckFindsNoLock checks that exonode check names a bucket in which --archive-lock can't work.
func TestCheckFindsNoLock(t *testing.T) {
	s := s3.Start(t)
	cfg := node.Config{Cluster: &node.ClusterFile{Genesis: new(fsm.Genesis)}}
	for bucket, want := range map[string]string{s.NewBucket(s3.Locked): "has 0 segments", s.NewBucket(s3.Plain): "no Object Lock", "absent": "no bucket"} {
		cfg.Storage.Tiers = node.Tiers{Archive: "s3://" + bucket, Lock: time.Hour}
		if got := Archive(t.Context(), cfg); len(got) != 1 || !strings.Contains(got[0].Message, want) {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}

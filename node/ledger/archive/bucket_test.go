package archive

import (
	"context"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/bucket"
)

// slowBucket lists its names, and pauses before each.
type slowBucket struct {
	bucket.Bucket
	names []string
	pause time.Duration
}

func (slowBucket) String() string { return "slow" }

func (b slowBucket) List(ctx context.Context, _, _ string) iter.Seq2[bucket.Object, error] {
	return func(yield func(bucket.Object, error) bool) {
		for _, name := range b.names {
			select {
			case <-ctx.Done():
			case <-time.After(b.pause):
			}
			if !yield(bucket.Object{Name: name, Size: 1}, ctx.Err()) {
				return
			}
		}
	}
}

func TestRead(t *testing.T) {
	const pack = "c/segments/0000000000000005-0000000000000009-ab"
	names := []string{
		"c/checkpoints/0000000000000012-00000000000000cd.txt", "c/notes.txt", "c/owners/000001-900", "c/owners/000002-7", "c/owners/README",
		pack + ".headers", pack + ".payloads", pack + ".payloads.bak", "c/segments/0000000000000010-0000000000070000-ef.headers", "c/segments/-",
	}
	synctest.Test(t, func(t *testing.T) {
		l, err := Bucket{slowBucket{names: names, pause: listTimeout / 2}, "c"}.Read(t.Context())
		if err != nil || len(l.Checkpoints) != 1 || l.Checkpoints[0] != (Published{12, 0xcd}) || l.Owner != 7 || len(l.Packs) != 1 || l.With(9) == nil || l.With(9).Name != pack || l.With(10) != nil {
			t.Errorf("a slow listing gave %+v, %v", l, err)
		}
		_, err = Bucket{slowBucket{names: names, pause: 2 * listTimeout}, "c"}.Read(t.Context())
		if err == nil || !strings.Contains(err.Error(), "slow has not answered") {
			t.Errorf("a stalled listing gave %v", err)
		}
	})
}

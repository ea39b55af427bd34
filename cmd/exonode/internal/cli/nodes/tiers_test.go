package nodes

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
)

func TestTierFlags(t *testing.T) {
	dir := t.TempDir()
	data, unmounted := filepath.Join(dir, "data"), filepath.Join(dir, "data-share")
	for _, test := range []struct {
		flags   tierFlags
		want    node.Tiers
		refusal string
	}{
		{flags: tierFlags{age: "90m", archive: unmounted, window: "1.5 GiB"}, want: node.Tiers{SegmentAge: 90 * time.Minute, Archive: unmounted, Window: ledger.Window{Bytes: 3 << 29}}},
		{flags: tierFlags{archive: "s3://b/p", window: "2d", lock: "1d"}, want: node.Tiers{Archive: "s3://b/p", Window: ledger.Window{Age: 48 * time.Hour}, Lock: 24 * time.Hour}},
		{flags: tierFlags{archive: "none"}, refusal: "not a directory"},
		{flags: tierFlags{archive: "s3:/b"}, refusal: "not a directory"},
		{flags: tierFlags{archive: data}, refusal: "inside the data directory"},
		{flags: tierFlags{archive: filepath.Join(data, "archive")}, refusal: "inside the data directory"},
		{flags: tierFlags{age: "1w", archive: "s3://b/p", window: "3mo", lock: "10y"}, want: node.Tiers{
			SegmentAge: 7 * 24 * time.Hour, Archive: "s3://b/p", Window: ledger.Window{Age: 92 * 24 * time.Hour}, Lock: 3653 * 24 * time.Hour,
		}},
		{flags: tierFlags{window: "13m"}, refusal: "minutes, months or megabytes"},
		{flags: tierFlags{window: "0"}, refusal: "want an age"},
	} {
		got, err := test.flags.tiers(data)
		if test.refusal == "" && (err != nil || got != test.want) || test.refusal != "" && (err == nil || !strings.Contains(err.Error(), test.refusal)) {
			t.Errorf("%+v gave %+v, %v", test.flags, got, err)
		}
	}
}

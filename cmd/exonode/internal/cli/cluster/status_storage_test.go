package cluster

import (
	"testing"

	"github.com/exonode/exonode/api"
)

func TestDescribeGrowth(t *testing.T) {
	const mib, day = 1 << 20, 86400
	growing := func(perDay int64) *api.DiskUsage {
		return &api.DiskUsage{Growth: &api.Growth{BytesPerDay: perDay, Days: 7}}
	}
	for want, s := range map[string]api.StorageStatus{
		", enough for 3 days":                                             {DiskFullSeconds: 3 * day},
		"; growth not known yet":                                          {Usage: new(api.DiskUsage)},
		", enough for 5 hours; growth not known yet":                      {DiskFullSeconds: 5 * 3600, Usage: new(api.DiskUsage)},
		", enough for 400 days; grew by 42 MiB per day over 7 days":       {DiskFullSeconds: 400 * day, Usage: growing(42 * mib)},
		", enough for over 10 years; grew by 1.0 MiB per day over 7 days": {DiskSize: 1, Usage: growing(mib)},
		"; grew by 2.0 MiB per day over 7 days":                           {Usage: growing(2 * mib)}, // the free space is unknown
		"; shrank by 3.0 MiB per day over 7 days":                         {DiskSize: 1, Usage: growing(-3 * mib)},
	} {
		if got := describeGrowth(&s); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

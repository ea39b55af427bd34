//level:full

package losses_test

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/losses"
)

func report(faults ...api.ArchiveFault) *api.StorageStatus {
	return &api.StorageStatus{Usage: &api.DiskUsage{Archive: &api.ArchiveStatus{Faults: faults}}}
}

func TestOnlyWhatNoNodeHasIsLost(t *testing.T) {
	leader := report(api.ArchiveFault{First: 0, Last: 9, Headers: true}, api.ArchiveFault{First: 10, Last: 19}, api.ArchiveFault{First: 20, Last: 39},
		api.ArchiveFault{First: 50, Last: 50, Erased: true})
	all := losses.Of(leader, []*api.StorageStatus{
		nil, {}, leader, report(api.ArchiveFault{First: 25, Last: 29, Local: true}, api.ArchiveFault{First: 60, Last: 70}),
	})
	whole := &api.StorageStatus{Usage: &api.DiskUsage{Plain: api.Tier{Entries: 99}}} // it has no archive
	if lost := losses.Of(leader, []*api.StorageStatus{leader, whole}); lost != nil {
		t.Errorf("%+v is lost, although a node has all entries", lost)
	}
	mounted := report()
	mounted.Usage.Archive.Bytes = 5000
	if lost := losses.Of(leader, []*api.StorageStatus{leader, mounted}); lost != nil {
		t.Errorf("%+v is lost, although only the leader lacks the objects", lost)
	}
	if want := (chain.Losses{{Last: 9, Headers: true}, {First: 10, Last: 24}, {First: 30, Last: 39}, {First: 50, Last: 50}}); !slices.Equal(all, want) {
		t.Fatalf("%+v, want %+v", all, want)
	}
	for r, ok := range map[chain.Loss]bool{
		{First: 5, Last: 24}: true, {First: 5, Last: 9, Headers: true}: true, {First: 50, Last: 50}: true,
		{First: 5, Last: 10, Headers: true}: false, {First: 20, Last: 30}: false, {First: 39, Last: 40}: false,
	} {
		if err := losses.Check(all, chain.Losses{r}); (err == nil) != ok {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

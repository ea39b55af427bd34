package cluster

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestRemovingIsShown: a voter whose removal is not made yet is told from the others.
func TestRemovingIsShown(t *testing.T) {
	var b cli.Page
	printMembers(&b, []memberView{
		newMemberView(client.Member{Name: "n1", Suffrage: "voter"}), newMemberView(client.Member{Name: "n2", Suffrage: "voter", Removing: true}),
	})
	if strings.Count(b.String(), "voter") != 2 || strings.Count(b.String(), "voter, removing") != 1 {
		t.Errorf("%s", &b)
	}
}

func TestIndexIsShown(t *testing.T) {
	for unindexed, want := range map[uint64]string{
		65535: "",
		65536: "index    not indexed yet: 65536 entries on n2; searches over them are slower, and may need the archive\n",
	} {
		v := clusterView{Members: []memberView{{ID: "n1"}, {ID: "n2", Storage: &api.StorageStatus{Unindexed: unindexed}}}}
		if got := cli.Render(v.printIndex); got != want {
			t.Errorf("%d entries: got %q, want %q", unindexed, got, want)
		}
	}
}

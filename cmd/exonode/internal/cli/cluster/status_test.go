package cluster

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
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

// TestDetailsNeedTheirFlag also checks that the brief form keeps the lines that guides cite.
func TestDetailsNeedTheirFlag(t *testing.T) {
	usage := &api.DiskUsage{Archive: &api.ArchiveStatus{Location: "s3://audit"}}
	look := health.Problem{Severity: health.Notice, Text: "look"}
	v := clusterView{
		Ready: true, Leader: "a", Rules: 1, Docket: &docketView{}, Busiest: []busyWorkspace{{"shop", 1}},
		Health: health.Report{Problems: []health.Problem{look}, Items: []health.Item{{Problem: look}}},
		Members: []memberView{
			{ID: "a", Name: "n1", Storage: &api.StorageStatus{DiskSize: 9, DiskFree: 8, Usage: usage}},
			{ID: "b", Name: "n2", Standby: true, Storage: &api.StorageStatus{DiskSize: 9, DiskFree: 7, Unindexed: manyUnindexed}},
			{ID: "c", Name: "n3", Storage: &api.StorageStatus{}},
		},
	}
	for _, state := range []health.State{health.Healthy, health.Degraded, health.Down} {
		for _, details := range []bool{false, true} {
			v.Health.State = state
			v.chooseForm(details)
			text := cli.Render(v.print)
			for label := range strings.FieldsSeq("notice: leader chain entries final rules archive index busiest standby waiting n1 n2") {
				if !strings.Contains(text, "\n"+label+" ") {
					t.Errorf("%s, details %t: %s is missing:\n%s", state, details, label, text)
				}
			}
			for _, detail := range []string{"\nnode ", "\nterm ", "\nhash ", "\nroot ", "\nstorage ", "\ndisk ", "APPLIED", "PEER"} {
				if strings.Contains(text, detail) != details {
					t.Errorf("%s, details %t: want %q only in the full form:\n%s", state, details, detail, text)
				}
			}
			if !details && !strings.Contains(text, " free on n2") {
				t.Errorf("the disk with the least space is missing:\n%s", text)
			}
		}
	}
}

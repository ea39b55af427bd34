package cluster

import (
	"strings"
	"testing"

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

package cli

import (
	"testing"

	"github.com/exonode/exonode/client"
)

func TestApprovalBySignIn(t *testing.T) {
	r := client.Request{Sequence: 7, Teams: []client.TeamNeed{{Who: []string{"lee"}, SignsIn: true}}}
	if got := ApproveCommandLine(&r); got != "exonode request approve 7 --key-file lee.key" {
		t.Error(got)
	}
}

package main

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/servertest"
)

// purging is a node whose members report a certain progress of a redaction.
type purging struct {
	*servertest.Node
	members []nodeapi.MemberPurge
	kept    uint64
}

func (p *purging) Purged(context.Context, uint64) ([]nodeapi.MemberPurge, error) {
	return p.members, nil
}

func (p *purging) ConfirmErasure(_ context.Context, _, _ uint64, _ []string) (nodeapi.Confirmation, error) {
	return nodeapi.Confirmation{Members: p.members}, nil
}

func (p *purging) Redact(context.Context, nodeapi.Caller, []uint64, string) ([]nodeapi.Redaction, error) {
	return []nodeapi.Redaction{{Target: 5, Sequence: 9, Kept: p.kept, Stays: "the fact amount"}}, nil
}

// TestRedactOutOfReach checks that the output says, for each node, how old a copy of its disk must
// be to still contain the payload. The exit status must tell a redaction that is still pending on
// some node from a complete one.
func TestRedactOutOfReach(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &purging{Node: servertest.New()}
	command := served(t, n, l)
	gone := time.Date(2026, 12, 23, 20, 19, 41, 1, time.UTC) // a copy from the same second may contain it
	one := nodeapi.MemberPurge{NodeID: "na", Name: "n1", Answers: true, Gone: gone}
	for name, test := range map[string]struct {
		other nodeapi.MemberPurge
		code  int
		want  string
		kept  uint64
	}{
		"done":     {nodeapi.MemberPurge{NodeID: "nb", Name: "n4", Answers: true, Gone: gone.Add(time.Hour)}, cli.ExitOK, "of the disk of n4 made before 2026-12-23T21:19:42Z", 0},
		"away":     {nodeapi.MemberPurge{NodeID: "nb", Name: "n4"}, cli.ExitPending, "of the disk of n4 made before it is done", 0},
		"at it":    {nodeapi.MemberPurge{NodeID: "nb", Name: "n4", Answers: true}, cli.ExitPending, "of the disk of n4 made before it is done", 0},
		"failing":  {nodeapi.MemberPurge{NodeID: "nb", Answers: true, Problem: "no room"}, cli.ExitPending, "of the disk of nb made before it is done", 0},
		"approved": {nodeapi.MemberPurge{NodeID: "nb", Name: "n4", Answers: true, Gone: gone}, cli.ExitPending, "permit 3, which keeps the approved command and data of entry 5", 3},
	} {
		n.members, n.kept = []nodeapi.MemberPurge{one, test.other}, test.kept
		for _, output := range []string{"text", "json"} {
			code, stdout, stderr := command("redact", "5", "--reason", "r", "--yes", "--wait", "1ms", "-o", output)
			if code != test.code || !strings.Contains(stdout, "of the disk of n1 made before 2026-12-23T20:19:42Z") || !strings.Contains(stdout, test.want) ||
				!strings.Contains(stdout, "the fact amount") {
				t.Errorf("%s: exit status %d\n%s%s", name, code, stdout, stderr)
			}
		}
	}
}

package erasurereport

import (
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/erasure/spelling"
)

var firstOfMarch = time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)

func TestJudge(t *testing.T) {
	done := api.Erasure{State: api.ErasureDone, Entries: 2, Erased: 2}
	confirmed := []time.Time{firstOfMarch, firstOfMarch.Add(-48 * time.Hour)}
	for name, c := range map[string]struct {
		erasure api.Erasure
		copies  Copies
		want    api.ErasureOutcome
		page    string
	}{
		"waiting":          {api.Erasure{State: api.ErasureWaiting}, Copies{}, api.OutcomePending, "Nothing is erased yet"},
		"running":          {api.Erasure{State: api.ErasureRunning, Erased: 1}, Copies{Gone: confirmed}, api.OutcomePending, "in progress"},
		"no members known": {done, Copies{}, api.OutcomePending, "may still have"},
		"a silent member":  {done, Copies{Gone: []time.Time{firstOfMarch, {}}}, api.OutcomePending, "1 of 2 nodes"},
		"unknown backups":  {done, Copies{Gone: confirmed}, api.OutcomeDone, "know until when"},
		"known backups":    {done, Copies{Gone: confirmed, Backups: Backups{Keep: 30 * 24 * time.Hour}}, api.OutcomeDone, "1 April 2027"},
		"lasting backups":  {done, Copies{Gone: confirmed, Backups: Backups{Obstacle: BackupsByHand}}, api.OutcomeDone, "until when. An operator must delete"},
		"an upload":        {done, Copies{Gone: confirmed, Outside: []Remainder{Uploads}}, api.OutcomeSomethingLeft, "unfinished upload"},
		"all held": {
			api.Erasure{State: api.ErasureDone, Entries: 2, Remainders: InChain(map[Remainder]int{Payloads: 2}, "")},
			Copies{}, api.OutcomeSomethingLeft, "Nothing could be erased",
		},
	} {
		Judge(&c.erasure, c.copies)
		page, err := Confirmation(&c.erasure, firstOfMarch)
		if err != nil || c.erasure.Verdict.Outcome != c.want || !strings.Contains(page, c.page) {
			t.Errorf("%s: %+v, %v\n%s", name, c.erasure.Verdict, err, page)
		}
	}
}

func TestFormOf(t *testing.T) {
	for _, c := range []struct {
		source, id string
		want       IDForm
	}{
		{"app", "order-7", Chosen},
		{"app", "01JB8ZQ5V3N6T2W9X4Y7K0M1PC", Chosen},
		{"app", "3f2b8c1d-9e7a-4b60-a1c2-d3e4f5061728", Chosen},
		{"app", "3f2b8c1d9e7a4b60a1c2d3e4f5061728", Ambiguous},
		{"hook:portal", "3f2b8c1d9e7a4b60a1c2d3e4f5061728", Derived},
		{"syslog", "web/3f2b8c1d9e7a0b60a1c2d3e4f5061728/2", Derived},
		{"hook:portal", "3f2b8c1d9e7a0b60/7", Derived},
	} {
		if got := FormOf(c.source, c.id); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestInHeader(t *testing.T) {
	parts := spelling.NewParts([]string{"Ann Lee"})
	for _, c := range []struct {
		header chain.Header
		want   string
	}{
		{chain.Header{ID: "lee-7"}, "ID"},
		{chain.Header{Workspace: "ann-lee", Principal: "oidc:ann.lee@example.com"}, "workspace, sender's account"},
		{chain.Header{Verdict: &chain.Verdict{Counts: []chain.Count{{Name: "payee=Ann Lee"}}}}, "recorded facts"},
		{chain.Header{Source: "/phones/Ann%20Lee"}, "source"},
		{chain.Header{Extensions: []chain.Extension{{Name: "owner", Value: "ann.lee"}}}, "extensions"},
		{chain.Header{ID: "fleet-7", Subject: "Ann Lee", Extensions: []chain.Extension{{Name: chain.ActorExtension, Value: "Ann Lee"}}}, ""},
	} {
		if got := strings.Join(InHeader(parts, &c.header, nil), ", "); got != c.want {
			t.Errorf("%+v: got %v", c.header, got)
		}
	}
}

func TestEveryDateNamesItsZone(t *testing.T) {
	late := time.Date(2027, 3, 2, 0, 30, 0, 0, time.FixedZone("Berlin", 3600))
	for _, e := range []api.Erasure{{Later: 1}, {SelectorUntil: late}} {
		e.State, e.Entries, e.Erased, e.Redacted = api.ErasureDone, 3, 3, late
		e.Kinds = []api.ErasureKind{{Kind: "chart.view", Count: 3, Erased: 3, FirstHappened: late, LastHappened: late}}
		Judge(&e, Copies{Gone: []time.Time{late}, Undated: e.Later == 0, Backups: Backups{Keep: 48 * time.Hour}})
		page, err := Confirmation(&e, late)
		if err != nil {
			t.Fatal(err)
		}
		zoned := strings.Count(page, "2027 (UTC)") + strings.Count(page, "2027, 23:30 UTC") + strings.Count(page, "happened (UTC)")
		if dates := strings.Count(page, "March 2027"); dates < 4 || zoned != dates || strings.Contains(page, "2 March") {
			t.Errorf("%d of %d dates name their zone:\n%s", zoned, dates, page)
		}
	}
}

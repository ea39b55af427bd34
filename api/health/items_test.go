package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

func TestOneItemPerCause(t *testing.T) {
	type change = func(*exonodev1.StatusResponse)
	at := func(hour int) *timestamppb.Timestamp { return timestamppb.New(time.Unix(int64(hour)*3600, 0)) }
	standbys := func(s *exonodev1.StatusResponse) {
		for _, m := range s.Members {
			m.Standby = m.Suffrage == exonodev1.Suffrage_SUFFRAGE_NONVOTER
		}
	}
	notFinal := func(s *exonodev1.StatusResponse) {
		s.Checkpoint = &exonodev1.CheckpointStatus{Problem: "too few cosignatures"}
		s.Destinations = []*exonodev1.Destination{{Name: "siem", Settings: "1"}}
	}
	filling := func(in time.Duration) change {
		return func(s *exonodev1.StatusResponse) {
			s.Storage = &exonodev1.StorageStatus{DiskSize: 100 << 30, DiskFree: 50 << 30, DiskFullIn: durationpb.New(in)}
		}
	}
	tokens := func(n int) change {
		return func(s *exonodev1.StatusResponse) {
			s.Upkeep = new(exonodev1.Upkeep)
			for i := range n {
				name := fmt.Sprint("job", i)
				s.Upkeep.RunningOut = append(s.Upkeep.RunningOut, &exonodev1.RunningOut{
					What: "token", Principal: name, Expires: at(i), Problem: "the token of " + name + " ends", Remedy: "Replace that of " + name + ".",
				})
			}
		}
	}
	refusals := func(all ...*exonodev1.Undelivered) change {
		return func(s *exonodev1.StatusResponse) { s.Upkeep.Undelivered = all }
	}
	refused := &exonodev1.Undelivered{Principal: "job0", Reason: reasonExpired, Last: at(1), Ongoing: true, Problem: "job0 is refused", Remedy: "Issue a token."}
	mended := func(name string) *exonodev1.Undelivered {
		return &exonodev1.Undelivered{Principal: name, Reason: "invalid", Last: at(1), Accepted: at(2), Problem: name + " delivers again"}
	}
	whole := func(changes ...change) []Answer { return []Answer{said("A", "A", "ABC", "ABC", changes...)} }

	for _, test := range []struct {
		name    string
		answers []Answer
		summary string
		// items has a part of each item, which is written as "severity: text | remedy".
		items []string
	}{
		{
			"a stopped node", []Answer{said("B", "A", "ABCD", "ABCDE", notFinal), silent("E"), silent("X")}, "needs attention",
			[]string{"warning: nE does not answer | Start it"},
		},
		{
			"a node that keeps crashing", []Answer{said("A", "A", "AB", "ABC", func(s *exonodev1.StatusResponse) { s.Members[2].Crashes = 3 })}, "needs attention",
			[]string{"nC does not answer | Start it, or restore its connection. If it keeps restarting, check its log"},
		},
		{
			"two are cut off", []Answer{said("A", "A", "ABC", "ABCDE"), said("D", "", "DE", "ABCDE"), said("E", "", "DE", "ABCDE")}, "needs attention",
			[]string{"nD runs, but is cut off from the leader nA; likewise nE | Check the network"},
		},
		{
			"two of five", []Answer{said("A", "A", "ABC", "ABCDE")}, "stops if another node fails",
			[]string{"warning: nD and nE do not answer | Start them"},
		},
		{
			"the standbys' site", []Answer{said("A", "A", "ABC", "ABCde", standbys)}, "needs attention",
			[]string{"nd and ne do not answer; while a standby is away, erasures stay pending | Start them"},
		},
		{
			"the voters' site", []Answer{said("d", "", "de", "ABCde", standbys, notFinal), said("e", "", "de", "ABCde", standbys)}, "is down",
			[]string{"failure: nA, nB and nC do not answer | Start them, or restore their connection. If the whole site is lost, fence it"},
		},
		{
			"three of five", []Answer{said("A", "", "AB", "ABCDE", notFinal)}, "is down",
			[]string{"nC, nD and nE do not answer | Start them, or restore their connection. If half of the voters or more are lost for good"},
		},
		{
			"a stopped node beside another cause", []Answer{said("A", "A", "AB", "ABC", tokens(1), filling(4*time.Hour))}, "needs attention",
			[]string{"warning: nC does not answer", "warning: the disk of nA", "notice: the token of job0 ends"},
		},
		{
			"three disks", []Answer{said("A", "A", "ABC", "ABC", filling(time.Hour)), said("B", "A", "ABC", "ABC", filling(time.Hour)), said("C", "A", "ABC", "ABC", filling(99*time.Hour))},
			"needs attention", []string{"; likewise nB | Enlarge", "notice: the disk of nC"},
		},
		{
			"thirty tokens", whole(tokens(30)), "see the notices",
			[]string{"30 tokens of job0, job1, job2 and 27 more run out; first, the token of job0 ends | Replace that of job0."},
		},
		{
			"an expired token and its refusals", whole(tokens(2), refusals(mended("shop"), refused)), "It is refusing events from job0.",
			[]string{"now: job0 is refused | Issue a token.", "the token of job1 ends", "past: shop delivers again | ."},
		},
		{
			"only history", whole(tokens(0), refusals(mended("shop"), mended("till"))), "is healthy",
			[]string{"past: the cluster accepts events from shop and till again"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := Judge(test.answers)
			var got []string
			for _, item := range r.Items {
				label := string(item.Severity)
				if item.Now {
					label = "now"
				}
				if item.Past {
					label = "past"
				}
				got = append(got, fmt.Sprintf("%s: %s | %s.", label, item.Text, item.Remedy))
			}
			ok := len(got) == len(test.items) && strings.Contains(r.Summary, test.summary)
			for i, want := range test.items {
				ok = ok && strings.Contains(got[i], want)
			}
			if !ok {
				t.Errorf("%s\n%s", r.Summary, strings.Join(got, "\n"))
			}
		})
	}
}

// TestEveryCodeKeepsAnItem checks that no problem vanishes, unless its cause is listed.
func TestEveryCodeKeepsAnItem(t *testing.T) {
	c := assemble([]Answer{said("A", "A", "ABC", "ABC")})
	for _, code := range Codes() {
		if code == CodeRunningOut || code == CodeEventsRefused || code == CodeEventsSlowed { // these come from the answers
			continue
		}
		p := Problem{code, Warning, "nB", "text", "Remedy."}
		if got := items(c, []Problem{p}); len(got) != 1 || got[0].Problem != p {
			t.Errorf("%s has the items %+v", code, got)
		}
	}
}

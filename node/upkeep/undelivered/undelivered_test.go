package undelivered

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

var beginning = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func TestEveryCodeIsClassified(t *testing.T) {
	source, err := os.ReadFile("../../../api/error.go")
	if err != nil {
		t.Fatal(err)
	}
	codes := regexp.MustCompile(`(?m)^\t\w+ +Code = "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	if len(codes) != len(byCode) {
		t.Errorf("found %d codes, and the table has %d", len(codes), len(byCode))
	}
	for _, m := range codes {
		if _, listed := byCode[api.Code(m[1])]; !listed {
			t.Errorf("the table lacks %s", m[1])
		}
	}
}

func TestEveryReasonIsExplained(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/API.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "### Refusals that the cluster reports")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, reason := range Reasons() {
		r := Report{Refusal: Refusal{Principal: "shop", Reason: reason, Events: 1}}
		r.describe(beginning)
		if texts[reason].remedy == "" || strings.ContainsAny(r.Problem+r.Remedy, "{}") || !strings.Contains(section, "`"+string(reason)+"`") {
			t.Errorf("%s lacks a text, or a row in docs/API.md: %+v", reason, r)
		}
	}
}

// note adds a refusal to a node's row.
func (record Record) note(node string, r Refusal, after time.Duration) {
	key := node + " " + r.cause()
	record[key] = record[key].with(r, beginning.Add(after).UnixNano())
}

func TestAlertEndsButStatusRemembers(t *testing.T) {
	const week = 7 * 24 * time.Hour
	refusal := Refusal{Principal: "shop", Reason: UnknownKind, Events: 20, Workspace: "default", Kind: "order.placed"}
	record := make(Record)
	expect := func(after time.Duration, events, ongoing uint64) {
		t.Helper()
		var got Report
		for _, r := range record.reports(beginning.Add(after)) {
			got = r
		}
		if got.Events != events || got.Ongoing != ongoing {
			t.Errorf("after %v: %d events, of which %d are recent; want %d and %d", after, got.Events, got.Ongoing, events, ongoing)
		}
	}
	record.note("n1", refusal, 0)
	record.note("n2", refusal, time.Minute)
	expect(time.Minute, 40, 40)
	expect(6*time.Minute-time.Second, 40, 20)
	expect(6*time.Minute, 40, 0)
	record.note("n1", refusal, time.Hour)
	expect(time.Hour, 60, 20)
	expect(week+time.Hour-time.Second, 40, 0)
	expect(week+time.Hour, 0, 0)
	record.note("n1", refusal, 2*week)
	expect(2*week, 20, 20)
	if rest := merge(record, nil, beginning.Add(3*week).UnixNano()); rest != nil {
		t.Errorf("the record keeps %v", rest)
	}
}

func TestMerge(t *testing.T) {
	now := beginning.Add(time.Hour).UnixNano()
	refusal := Refusal{Principal: "shop", Reason: Invalid, Events: 1}
	earlier := make(Record)
	earlier.note("n1", refusal, 0)
	later := maps.Clone(earlier)
	later.note("n1", refusal, 0)
	for i := range 2 * maxRows {
		refusal.Principal = fmt.Sprint("app", i)
		earlier.note("n2", refusal, -time.Duration(i+1))
	}
	merged := merge(earlier, later, now)
	if !reflect.DeepEqual(merged, merge(later, earlier, now)) || !reflect.DeepEqual(merged, merge(merged, earlier, now)) {
		t.Error("the result depends on the order, or on repetitions")
	}
	if latest := merged.reports(beginning)[0]; len(merged) != maxRows || latest.Principal != "shop" || latest.Events != 2 {
		t.Errorf("%d rows, and the latest is %+v", len(merged), latest)
	}
}

func TestNameless(t *testing.T) {
	record := make(Record)
	record.note("n1", Refusal{Principal: "shop", Hook: "github", Reason: UnknownKind, Events: 7, Workspace: "acme", Kind: "order.placed"}, 0)
	record.note("n1", Refusal{Principal: "till", Token: "3k5ma7qwzx", Reason: CredentialExpired, Requests: 7}, 0)
	record.note("n1", Refusal{Principal: "till", Reason: WorkspaceRate, Events: 7, Workspace: "acme"}, 0)
	reports := Nameless(record.reports(beginning))
	text := fmt.Sprint(reports)
	if len(reports) != 2 || regexp.MustCompile(`shop|till|github|acme|order|3k5|7`).MatchString(strings.ReplaceAll(text, beginning.Local().String(), "")) {
		t.Errorf("got %s", text)
	}
}

func TestRemedyFitsTheCredential(t *testing.T) {
	for want, refusal := range map[string]Refusal{
		"Give it a new token":     {Hook: "falco", Token: "abcdefghij"},
		"the hook's token-file":   {Hook: "github", Signed: true, Token: "abcdefghij"},
		"`exonode token register": {Token: "cert0123456789abcdef"},
	} {
		report := Report{Refusal: refusal}
		report.Reason = CredentialExpired
		report.describe(time.Time{})
		if !strings.Contains(report.Remedy, want) {
			t.Errorf("%+v: the remedy lacks %q: %s", refusal, want, report.Remedy)
		}
	}
}

func TestPauseAfterDenialsDoesNotCount(t *testing.T) {
	if got := ReasonOf(&api.Error{Code: api.QueueFull, Reason: api.TooManyDenials}); got != "" {
		t.Errorf("it counts as %s", got)
	}
}

func TestMend(t *testing.T) {
	at := func(seconds int) time.Time { return beginning.Add(time.Duration(seconds) * time.Second) }
	order := func(second int) chain.Header {
		return chain.Header{Principal: "shop", Source: "till", Workspace: "eu", Kind: "order.placed", Time: at(second).UnixNano()}
	}
	refund := order(70)
	refund.Kind = "order.refunded"
	stranger := order(70)
	stranger.Principal = "other"
	stranger.Source = "other"
	of := func(reason Reason) Refusal {
		return Refusal{Principal: "shop", Reason: reason, Events: 2, Workspace: "eu", Kind: "order.placed"}
	}
	twoKinds := of(UnknownKind)
	twoKinds.Kind = refund.Kind
	twoKinds.add(of(UnknownKind))
	// The token expired at 2 seconds, and the refusals were at 10 and 60.
	for _, test := range []struct {
		name    string
		refusal Refusal
		chain   []chain.Header
		now     int
		mended  bool
	}{
		{"nothing since", of(UnknownKind), []chain.Header{order(5)}, 80, false},
		{"accepted since", of(UnknownKind), []chain.Header{order(5), order(70)}, 80, true},
		{"another kind", of(UnknownKind), []chain.Header{refund}, 80, false},
		{"any kind shows a new token", of(CredentialExpired), []chain.Header{refund}, 80, true},
		{"another job has a valid token", of(CredentialExpired), []chain.Header{order(5), order(70)}, 3600, false},
		{"a mistyped kind, a day later", of(UnknownKind), []chain.Header{refund}, 60 + 86400, true},
		{"only the last of two kinds", twoKinds, []chain.Header{order(70)}, 80, false},
		{"both kinds", twoKinds, []chain.Header{order(70), refund}, 80, true},
		{"another sender", of(CredentialExpired), []chain.Header{stranger}, 80, false},
		{"some events are bad", of(Invalid), []chain.Header{order(30), order(70)}, 80, false},
		{"none was bad for five minutes", of(Invalid), []chain.Header{order(30), order(70)}, 360, true},
		{"the sender has given up", of(Invalid), []chain.Header{order(30)}, 360, false},
		{"a hook", Refusal{Hook: "h", Source: "till", Reason: HookToken}, []chain.Header{order(70)}, 80, true},
		{"a hook without a source", Refusal{Hook: "h", Reason: HookToken}, []chain.Header{order(70)}, 80, false},
	} {
		r := Report{Refusal: test.refusal, First: at(10), Last: at(60)}
		r.describe(at(test.now))
		r.Mend(Evidence{Now: at(test.now), Expired: at(2), FirstEvent: func(like chain.Filter) time.Time {
			for _, h := range test.chain {
				if like.Match(&h) {
					return time.Unix(0, h.Time)
				}
			}
			return time.Time{}
		}})
		if r.Accepted.IsZero() == test.mended || (r.Remedy == "") != test.mended {
			t.Errorf("%s: %+v", test.name, r)
		}
	}
}

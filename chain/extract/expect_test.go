package extract

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

// optionCase is a case in which the person who verifies may set Expect and AllowLaterStart.
type optionCase struct {
	testCase
	opts Options
}

// allCases returns the rows of cases.json.
func allCases() (all []optionCase) {
	for _, c := range slices.Concat(cases(), filterCases(), lineCases()) {
		// Allowing a later start must not excuse the other faults.
		all = append(all, optionCase{c, Options{AllowLaterStart: c.want == "previous"}})
	}
	all = slices.Concat(all, expectCases(), laterStartCases(), completeCases(), contentCases())
	for _, c := range newsCases() {
		all = append(all, c.optionCase)
	}
	for _, c := range customerCases() {
		all = append(all, c.optionCase)
	}
	return all
}

// timeOf returns the time of entry n, plus some nanoseconds.
func timeOf(n, nanoseconds int64) *time.Time {
	t := time.Unix(0, epochStart+n*1e9+nanoseconds).In(time.FixedZone("", 3600))
	return &t
}

func expectCases() (all []optionCase) {
	l := shop(1, 10)
	period := func(picks string) file {
		return l.extract(where(0, 13, "time_from", second(1), "time_to", second(6)), 600, 0, picks)
	}
	acme := l.extract(where(0, 13, "workspace", "acme"), 600, 0, "3 4 5")
	start := l.extract(where(0, 4), 4, 0, "0 1 2 3")
	middle := Expect{From: timeOf(1, 0), To: timeOf(5, 0)}
	add := func(name string, f file, x Expect, want string) {
		all = append(all, optionCase{testCase{name, f, nil, 1, want}, Options{Expect: x}})
	}
	add("the expected workspace", acme, Expect{Workspace: "acme"}, "3+0")
	add("another workspace than expected", acme, Expect{Workspace: "other"}, "expected")
	add("more workspaces than expected", start, Expect{Workspace: "acme"}, "expected")
	add("a workspace without a proof", acme, Expect{Workspace: "acme", Complete: true}, "expected")
	add("the expected period", period("1 2 3 4 5"), middle, "5+0 unbroken 1-5")
	add("a period without its first entry", period("2 3 4 5"), middle, "expected")
	add("a period without an entry after it", period("1 2 3 4"), middle, "expected")
	add("a period without its middle", period("1 2 4 5"), middle, "expected")
	add("a period with one entry left", period("3"), middle, "expected")
	add("a period with no entry left", period(""), middle, "expected")
	add("a period that starts a nanosecond late", period("1 2"), Expect{From: timeOf(1, -1)}, "expected")
	add("an empty period between two entries", period("1 2"), Expect{From: timeOf(1, 5), To: timeOf(2, -5)}, "2+0 unbroken 1-2")
	add("a period in place of everything", period("1 2 3 4 5"), Expect{Complete: true}, "expected")
	add("everything", start, Expect{Complete: true}, "4+0 unbroken 0-3")
	add("a period that starts before the log", start, Expect{From: timeOf(-9, 0), To: timeOf(3, 0)}, "4+0 unbroken 0-3")
	add("an old checkpoint", start, Expect{To: timeOf(3, 2)}, "expected")
	add("a checkpoint from before the period", start, Expect{From: timeOf(4, 0)}, "expected")
	return all
}

func laterStartCases() (all []optionCase) {
	l := shop(1, 10)
	next := func(s Selection, picks string) file { return l.extract(s, 600, 7, picks) }
	pick := func(picks string) file { return l.extract(where(0, 13, "workspace", "acme"), 600, 0, picks) }
	old := l.extract(where(0, 7, "workspace", "acme"), 7, 0, "1 3 4")
	may := l.extract(where(0, 7, "time_to", second(4)), 7, 0, "1 3")
	sliding := next(where(0, 13, "time_from", second(3)), "3 4")
	for _, c := range []testCase{
		{"a later range", next(where(4, 5), "4"), old, 1, "1+0 unbroken 4-4 previous 7: 1 kept, 2 earlier"},
		{"a start after all entries", next(where(7, 13, "workspace", "acme"), "7"), old, 1, "1+0 previous 7: 0 kept, 3 earlier"},
		{"a sliding period", sliding, old, 1, "2+0 unbroken 3-4 previous 7: 2 kept, 1 earlier"},
		{"a time between two periods", next(where(0, 13, "time_from", second(5)), "5 7"), may, 1, "2+0 previous 7: 0 kept, 2 earlier"},
		{"sliding event times", l.extract(where(0, 20, "event_time_from", second(0)), 600, 0, "14"), pick("13 14"), 1, "1+0 previous 600: 1 kept, 1 earlier"},
		{"an explanation that is no longer needed", l.extract(where(7, 8), 600, 0, "7"), pick("1 3a 7 8x"), 1, "1+0 unbroken 7-7 previous 600: 1 kept, 2 earlier"},
	} {
		all = append(all, optionCase{c, Options{AllowLaterStart: true}})
		c.name += ", unasked"
		c.want = "previous"
		all = append(all, optionCase{testCase: c})
	}
	from := func(n int64) Options { return Options{Expect: Expect{From: timeOf(n, 0)}} }
	return append(all,
		optionCase{testCase{"the next period", next(where(0, 13, "time_from", second(4)), "4 7"), may, 1, "2+0 previous 7: 0 kept, 2 earlier"}, Options{}},
		optionCase{testCase{"the expected start", sliding, old, 1, "2+0 unbroken 3-4 previous 7: 2 kept, 1 earlier"}, from(3)},
		optionCase{testCase{"a later start than expected", sliding, old, 1, "expected"}, from(1)},
	)
}

// filterCases has a value that entry 13 matches, and one that it doesn't, for each filter.
func filterCases() (all []testCase) {
	l := shop(1, 10)
	values := map[string][2]string{
		"workspace": {"acme", "acm"}, "kind": {"app.*", "app"}, "source": {"shop", ""}, "principal": {"app", "ann"},
		"subject": {`user/<"é">`, "user/"}, "actor": {"-5", "5"}, "id_prefix": {"1", "3"}, "cause": {"3", "2"}, "verdict": {"warn", "permit"},
		"time_from": {second(13), second(14)}, "time_to": {second(14), second(13)},
		"event_time_from": {"1970-01-01T00:00:01.000000000Z", second(0)}, "event_time_to": {second(0), "1970-01-01T00:00:01.000000000Z"},
	}
	for _, f := range headerFilters {
		claim := func(value string) file { return l.extract(where(0, 13, f.name, value), 16, 0, "13") }
		all = append(all,
			testCase{"a matching " + f.name, claim(values[f.name][0]), nil, 0, "1+0"},
			testCase{"a contradicted " + f.name, claim(values[f.name][1]), nil, 0, "entry"})
	}
	return all
}

func TestNothingIsProvenWithoutTrust(t *testing.T) {
	whole := shop(1, 10).extract(where(0, 2), 2, 0, "0 1")
	if _, err := Verify(strings.NewReader(whole.String()), Options{Expect: Expect{Complete: true}}); !errors.Is(err, ErrExpected) {
		t.Errorf("got %v, want ErrExpected", err)
	}
}

func TestFirstSentenceOfShortPeriod(t *testing.T) {
	l := shop(1, 10)
	for picks, want := range map[string]string{
		"2 3 4": "not proven complete. It has every entry only from " + second(2) + " up to " + second(4),
		"2 4":   "No part",
		"3":     "No part",
		"":      "No part",
	} {
		f := l.extract(where(0, 13, "time_from", second(1), "time_to", second(6)), 600, 0, picks)
		said := must(Verify(strings.NewReader(f.String()), Options{})).Details()
		if !strings.Contains(said[0], want) || strings.Contains(strings.Join(said, " "), "unbroken") {
			t.Errorf("entries %q: %q, want %q first", picks, said, want)
		}
	}
}

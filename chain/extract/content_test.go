package extract

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
)

// contentCases have a checkpoint that was signed 40 days after the events.
func contentCases() (all []optionCase) {
	l := shop(1, 10)
	l.signed = uint64(timeOf(0, int64(40*day)).Unix())
	add := func(name, picks, kept, want string) {
		f := l.extract(where(0, 13, "workspace", "acme"), 600, 0, picks)
		all = append(all, optionCase{testCase{"content: " + name, f, nil, 1, want}, Options{Expect: Expect{Kept: kept}}})
	}
	add("all of it", "1 3 4", "forever", "3+0")
	add("removed", "1a 3 4", "13 months", "expected")
	add("marked as withheld", "1w 3 4", "1y", "expected")
	add("exactly old enough", "1a", "40d", "1+0 unexplained [1]")
	add("a second too young", "1a", "1 Month 10 days 1s", "expected")
	add("erased", "3a 8x", "forever", "1+1 redacted 1")
	add("erased by an application's event", "1a 7", "forever", "expected")
	add("expired by a shorter policy", "4a 9x", "1 year", "expected")
	add("lost", "5a 10x", "1 year", "expected")
	add("a shorter period for a family", "1 4a", "1 year, debug.*=30 days", "2+0 unexplained [4]")
	add("another family than the shorter one", "1a 4a", "1 year, debug.*=30 days", "expected")
	add("a longer period for a kind", "1a", "app.order = 6w,app.*=5min", "expected")
	add("no period for its kind", "1a", "debug.*=forever", "1+0 unexplained [1]")
	l.signed = 1 << 62
	add("signed in the future", "1a", "150 years", "expected")

	tallied := newTalliedLog()
	tallied.add(system, "chain.redact", `{"target_seq":4,"reason":"too \"awkward\"\n"}`) // 14
	before := tallied.between("acme", 0, 5, "1 3 4a 7x 14x")
	size := tallied.head.Size
	tallied.epoch++
	tallied.begin(5, "")
	tallied.record() // 16
	after := tallied.extract(where(0, 5, "workspace", "acme"), tallied.head.Size, size, "1 3 4 7x 16x")
	bare := file{regexp.MustCompile(`,"entry":.*`).ReplaceAllString(before.String(), "}")}
	return append(all,
		optionCase{testCase: testCase{"content: no readable form", bare, nil, firstEpoch, "3+2 redacted 1"}},
		optionCase{testCase: testCase{"epochs: both after the restore", after, after, firstEpoch + 1, "3+2 previous 17: 3 kept, 0 earlier"}},
		optionCase{testCase: testCase{"content: a reason", before, nil, firstEpoch, "3+2 redacted 1"}},
		optionCase{testCase: testCase{"epochs: an old previous extract", after, before, firstEpoch + 1, "3+2 previous 15: 3 kept, 0 earlier"}},
		optionCase{testCase: testCase{"epochs: swapped extracts", before, after, firstEpoch, "previous"}},
		optionCase{testCase: testCase{"epochs: an old trust file", after, nil, firstEpoch, "quorum"}},
	)
}

// Whatever a valid extract lacks, its first sentence must name it, unless the previous extract did.
func TestFirstSentenceNamesWhatIsMissing(t *testing.T) {
	for _, c := range allCases() {
		opts := c.opts
		if c.trust != 0 {
			opts.Trust = must(checkpoint.ParsePolicy([]byte(trustFile(c.trust))))
		}
		if c.previous != nil {
			opts.Previous = strings.NewReader(c.previous.String())
		}
		r, err := Verify(strings.NewReader(c.extract.String()), opts)
		first := fmt.Sprint(err)
		if err == nil {
			first, _, _ = strings.Cut(r.Details()[0], ". ")
		}
		if err == nil && c.previous != nil { // the second sentence has the old news
			first += r.Details()[1]
		}
		if strings.HasPrefix(c.name, "epochs") && !regexp.MustCompile(`recovered \w+ its entr.*may have been lost`).MatchString(first) {
			t.Errorf("%s: %s", c.name, first)
		}
		if err != nil {
			continue
		}
		absent := r.Expired+r.Lost > 0 || len(r.Unexplained) > 0
		hasPeriod := opts.Expect.Kept != "" && !strings.Contains(c.name, "no period")
		for words, want := range map[string]bool{
			"no content":          absent && !hasPeriod,
			"provider has erased": r.Redacted > 0,
			"readable form":       c.name == "content: no readable form" || c.name == "customer: a log that looks like a report",
		} {
			if strings.Contains(first, words) != want {
				t.Errorf("%s: want %q to be said: %t: %s", c.name, words, want, first)
			}
		}
	}
}

func TestOneWrongClockAgesNothing(t *testing.T) {
	by := checkpoint.Judgement{Cosigned: make([]checkpoint.Cosigned, 3)}
	by.Cosigned[0].Time = 5000
	by.Cosigned[1].Time = 100
	if got := signedAt(&by, 0, time.Unix(9000, 0)).Unix(); got != 101 {
		t.Errorf("signed at %d", got)
	}
}

func TestMalformedPeriods(t *testing.T) {
	for _, text := range []string{" ", "90", "3m", "1.5y", "-1d", "1y,", "1y, 6mo", "app*=1y", "acme/app.*=1y", "app=1y", "=1y", "a.b="} {
		if (Expect{Kept: text}).Check() == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

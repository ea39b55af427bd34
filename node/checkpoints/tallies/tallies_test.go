package tallies

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tally"
)

func TestDue(t *testing.T) {
	at := tally.Moment{Size: 10}
	recorded := tally.Progress{Moment: at, Recorded: true}
	for name, c := range map[string]struct {
		p            tally.Progress
		size         uint64
		age          time.Duration
		wanted, want bool
	}{
		"a young chain":         {tally.Progress{}, 50, time.Hour, false, false},
		"its first request":     {tally.Progress{}, 50, 0, true, true},
		"an upgraded chain":     {tally.Progress{}, 50, longestGap, false, true},
		"an early request":      {recorded, 50, time.Minute - 1, true, false},
		"a request to idle log": {recorded, 12, time.Minute, true, true},
		"less than a day":       {recorded, 50, longestGap - 1, false, false},
		"a day":                 {recorded, 13, longestGap, false, true},
		"an idle day":           {recorded, 12, longestGap, false, false},
		"an open tally":         {tally.Progress{Moment: at, Open: true}, 50, longestGap, true, false},
		"the time went back":    {tally.Progress{Moment: at}, 50, -time.Hour, false, true},
	} {
		if got := due(c.p, c.size, time.Unix(0, int64(c.age)), c.wanted); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestEmptyWorkspacesTakeTurns(t *testing.T) {
	r := NewRecorder(RecorderConfig{})
	for _, letter := range "abcdefghijklmnopa" {
		r.Want(Request{Empty: strings.Repeat(string(letter), 64)})
	}
	first, second := r.takeEmpty(), r.takeEmpty()
	if len(strings.Fields(first)) != 15 || second != strings.Repeat("p", 64) {
		t.Errorf("got %q, and then %q", first, second)
	}
}

// longIndex has one stride of entries in the workspace early, and all others in late.
type longIndex struct {
	header  []byte
	counted uint64
}

func (x *longIndex) Header(uint64) ([]byte, error) { return x.header, nil }

func (x *longIndex) CountWorkspaces(from, to uint64) (map[string]uint64, error) {
	x.counted += to - from
	counts := map[string]uint64{}
	if from < stride {
		counts["early"] = min(to, stride) - from
	}
	if to > stride {
		counts["late"] = to - max(from, stride)
	}
	return counts, nil
}

func longCounter(t *testing.T) (*Counter, *longIndex) {
	sealed, err := chain.Seal(&chain.SealInput{Stamp: 1, Principal: "p", Event: &chain.Event{Workspace: "system", Source: "s", ID: "1", Kind: tally.BeginKind}})
	if err != nil {
		t.Fatal(err)
	}
	x := &longIndex{header: sealed.Header}
	return NewCounter(func(context.Context) Index { return x }), x
}

// TestOnePeriodIsCountedOnce has a restarted node write one month's extract for several customers.
func TestOnePeriodIsCountedOnce(t *testing.T) {
	c, x := longCounter(t)
	for customer := range 3 {
		x.counted = 0
		for _, begin := range []uint64{9 * stride, 8 * stride, 5 * stride} { // the newest, closing and opening tally
			if _, err := c.tree(t.Context(), &c.extracts, begin); err != nil {
				t.Fatal(err)
			}
		}
		if customer > 0 && x.counted > 0 {
			t.Errorf("the node counted %d entries again for customer %d", x.counted, customer)
		}
	}
}

func TestCounterTakesTheShortestWay(t *testing.T) {
	c, x := longCounter(t)
	for _, step := range []struct{ size, work uint64 }{
		{stride + 5, stride + 5}, {stride - 2, 7}, {stride + 5, 0}, {9 * stride, 8*stride - 5}, {6 * stride, 3 * stride}, {3, 3},
	} {
		counts, _ := x.CountWorkspaces(0, step.size)
		x.counted = 0
		root, err := c.Root(t.Context(), step.size)
		if err != nil || root != tally.NewTree(x.header, "", counts).Root() || x.counted != step.work {
			t.Errorf("%+v: root %v after %d entries: %v", step, root, x.counted, err)
		}
	}
}

// TestPreparedTallyCountsLittle checks that the first tally after a start takes no longer in a longer chain.
func TestPreparedTallyCountsLittle(t *testing.T) {
	for _, size := range []uint64{7, stride + 7, 60*stride + 7} {
		c, x := longCounter(t)
		counts, _ := x.CountWorkspaces(0, size)
		if err := c.Prepare(t.Context(), size-2); err != nil {
			t.Fatal(err)
		}
		x.counted = 0
		root, err := c.Root(t.Context(), size)
		if err != nil || root != tally.NewTree(x.header, "", counts).Root() || x.counted != 7 {
			t.Errorf("%d entries: root %v after counting %d, want 7: %v", size, root, x.counted, err)
		}

		x.counted = 0
		if err := c.Prepare(t.Context(), size); err != nil || x.counted > 0 {
			t.Errorf("%d entries: preparing after a tally counted %d: %v", size, x.counted, err)
		}
	}
}

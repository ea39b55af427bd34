package appcheck_test

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/appcheck"
	"github.com/exonode/exonode/internal/faults"
)

// step is a note about one event. The nth step of a test happens at second n.
type step struct {
	stage faults.Stage
	event faults.Event
	delay time.Duration
}

// after returns the step with a message that a fault held up for some seconds.
func (s step) after(seconds float64) step {
	s.delay = time.Duration(seconds * float64(time.Second))
	return s
}

func sent(id string, content uint64) step {
	return step{stage: faults.Received, event: faults.Event{ID: id, Kind: "order.placed", Content: content}}
}

func acked(id string, sequence uint64) step {
	return step{stage: faults.Answered, event: faults.Event{ID: id, Sequence: sequence, Hash: 100 + sequence}}
}

func lost(id string, sequence uint64) step {
	return step{stage: faults.Lost, event: acked(id, sequence).event}
}

func refused(id string, open bool) step {
	return step{stage: faults.Answered, event: faults.Event{ID: id, Error: "refused", Open: open}}
}

// busy is a refusal that asks for a retry.
func busy(id string) step {
	return step{stage: faults.Answered, event: faults.Event{ID: id, Error: "busy", Retry: true}}
}

func call(s step) step {
	s.event.Call = true
	return s
}

// findings lists the IDs of each finding of a report.
func findings(r appcheck.Report) string {
	var found []string
	add := func(name string, groups ...[]appcheck.Event) {
		for _, group := range groups {
			var ids []string
			for _, e := range group {
				ids = append(ids, e.ID)
			}
			if ids != nil {
				found = append(found, fmt.Sprint(name, ids))
			}
		}
	}
	add("missing", r.Missing.Examples)
	add("duplicates", r.Duplicates.Examples...)
	add("repeats", r.Repeats.Examples...)
	add("unconfirmed", r.Unconfirmed.Examples)
	add("changed", r.Changed.Examples)
	add("not stored", r.NotStored.Examples)
	add("dropped", r.Dropped.Examples)
	add("overlaps", r.Overlaps.Examples...)
	if r.Absent.Count > 0 {
		found = append(found, fmt.Sprint("absent", r.Absent.Examples))
	}
	return strings.Join(found, " ")
}

func TestReport(t *testing.T) {
	otherHash := step{stage: faults.Answered, event: faults.Event{ID: "a", Sequence: 1, Hash: 7}}
	for name, c := range map[string]struct {
		steps  []step
		chain  string // the IDs of entries 1, 2, ...
		stop   int64  // the second at which the lab began to stop the program
		expect string
		want   string
	}{
		"acknowledged and stored":     {steps: []step{sent("a", 1), acked("a", 1)}, chain: "a"},
		"a retry keeps its ID":        {steps: []step{sent("a", 1), lost("a", 1), sent("a", 1), acked("a", 1)}, chain: "a"},
		"the chain lacks an event":    {steps: []step{sent("a", 1), acked("a", 1), sent("b", 2), acked("b", 2)}, chain: "a", want: "missing[b]"},
		"another event has its entry": {steps: []step{sent("a", 1), acked("a", 1)}, chain: "x", want: "missing[a]"},
		"the event has moved":         {steps: []step{sent("a", 1), acked("a", 1)}, chain: "x a", want: "missing[a]"},
		"the entry has changed":       {steps: []step{sent("a", 1), otherHash}, chain: "a", want: "missing[a]"},
		"two answers disagree":        {steps: []step{sent("a", 1), acked("a", 1), acked("a", 2)}, chain: "a", want: "missing[a]"},
		"a retry has a new ID":        {steps: []step{sent("a", 1), lost("a", 1), sent("b", 1), acked("b", 2)}, chain: "a b", want: "duplicates[a b]"},
		"a new ID after a timeout":    {steps: []step{sent("a", 1), refused("a", true), sent("b", 1), acked("b", 2)}, chain: "a b", want: "duplicates[a b]"},
		"equal events, both answered": {steps: []step{sent("a", 1), acked("a", 1), sent("b", 1), acked("b", 2)}, chain: "a b", want: "repeats[a b]"},
		"a retry has new content too": {steps: []step{sent("a", 1), lost("a", 1), sent("b", 2), acked("b", 2)}, chain: "a b", want: "unconfirmed[a]"},
		"a retry has new content":     {steps: []step{sent("a", 1), lost("a", 1), sent("a", 2), refused("a", false)}, chain: "a", want: "changed[a]"},
		"no time to retry":            {steps: []step{sent("a", 1), lost("a", 1), sent("b", 2), lost("b", 2)}, chain: "a b", stop: 3, want: "unconfirmed[a]"},
		"refused":                     {steps: []step{sent("a", 1), refused("a", false)}, want: "not stored[a]"},
		"only looked up":              {steps: []step{acked("a", 1)}},

		"retried after a 503":       {steps: []step{sent("a", 1), busy("a"), sent("a", 1), acked("a", 1)}, chain: "a"},
		"dropped after a 503":       {steps: []step{sent("a", 1), busy("a")}, want: "not stored[a] dropped[a]"},
		"dropped without an answer": {steps: []step{sent("a", 1)}, want: "not stored[a] dropped[a]"},
		"a new ID after a 503":      {steps: []step{sent("a", 1), busy("a"), sent("b", 1), acked("b", 1)}, chain: "b", want: "not stored[a] dropped[a]"},
		"stored despite a 503":      {steps: []step{sent("a", 1), lost("a", 1), sent("a", 1), busy("a")}, chain: "a", want: "unconfirmed[a]"},
		"invalid after a 503":       {steps: []step{sent("a", 1), busy("a"), sent("a", 1), refused("a", true)}, want: "not stored[a]"},
		"stopped after a 503":       {steps: []step{sent("a", 1), busy("a"), sent("b", 2), busy("b")}, stop: 3, want: "not stored[a b] dropped[a]"},
		"does without a permit":     {steps: []step{call(sent("a", 1)), call(busy("a"))}, want: "not stored[a]"},

		"equals during a slow answer":  {steps: []step{sent("a", 1), sent("b", 1), acked("a", 1).after(2), acked("b", 2)}, chain: "a b", want: "repeats[a b] overlaps[a b]"},
		"the equal was held up too":    {steps: []step{sent("a", 1), acked("a", 1).after(1), sent("b", 1).after(1.5), acked("b", 2)}, chain: "a b", want: "repeats[a b] overlaps[a b]"},
		"equals after a slow answer":   {steps: []step{sent("a", 1), acked("a", 1).after(1), sent("b", 1).after(0.5), acked("b", 2).after(1)}, chain: "a b", want: "repeats[a b]"},
		"equals without a delay":       {steps: []step{sent("a", 1), sent("b", 1), acked("a", 1), acked("b", 2)}, chain: "a b", want: "repeats[a b]"},
		"equals in one request":        {steps: []step{sent("a", 1), sent("b", 1).after(1), acked("a", 1).after(1), acked("b", 2).after(1)}, chain: "a b", want: "repeats[a b]"},
		"only a second answer is slow": {steps: []step{sent("a", 1), acked("a", 1), sent("b", 1), acked("b", 2), sent("a", 1), acked("a", 1).after(1)}, chain: "a b", want: "repeats[a b]"},

		"expected and stored":      {steps: []step{sent("a", 1), acked("a", 1)}, chain: "a", expect: "a a"},
		"expected, but never sent": {steps: []step{sent("a", 1), acked("a", 1)}, chain: "a", expect: "c a b c", want: "absent[c b]"},
		"expected, but refused":    {steps: []step{sent("a", 1), refused("a", false)}, expect: "a", want: "not stored[a] absent[a]"},
	} {
		for _, order := range []iter.Seq2[int, step]{slices.All(c.steps), slices.Backward(c.steps)} {
			var checker appcheck.Checker
			for i, s := range order {
				checker.Note(&faults.Note{At: time.Unix(int64(i+1), 0), Stage: s.stage, Events: []faults.Event{s.event}, Delay: s.delay})
			}
			checker.Expect(strings.Fields(c.expect))
			for i, id := range strings.Fields(c.chain) {
				var hash chain.Hash
				binary.BigEndian.PutUint64(hash[:], uint64(101+i))
				checker.Entry(&chain.Header{Sequence: uint64(i + 1), ID: id}, hash)
			}
			var stopping time.Time
			if c.stop > 0 {
				stopping = time.Unix(c.stop, 0)
			}
			if got := findings(checker.Report(stopping)); got != c.want {
				t.Errorf("%s: found %q, want %q", name, got, c.want)
			}
		}
	}
}

package auditreport_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
)

// altered returns the first size entries of a recorded chain, with changed headers. It links the later
// entries again, so all hashes are valid. Approvals contain the hashes of their requests, so don't change
// an entry between a request and its approval.
func altered(t *testing.T, name string, size uint64, change func(*chain.Header)) auditreport.Input {
	t.Helper()
	r, err := export.NewReader(bytes.NewReader(read(t, "testdata", name, "chain.bin")))
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	info := r.Info()
	info.To = min(info.To, size)
	w, err := export.NewWriter(&out, export.Binary, info)
	if err != nil {
		t.Fatal(err)
	}
	var previous chain.Hash
	for rec, err := range r.Records(t.Context(), 0, info.To) {
		if err != nil {
			t.Fatal(err)
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			t.Fatal(err)
		}
		h.Previous = previous
		change(&h)
		if rec.Header, err = h.MarshalBinary(); err != nil {
			t.Fatal(err)
		}
		previous = chain.HeaderHash(rec.Header)
		if err := w.Write(&rec); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return of(out.Bytes())
}

// exceptions are those of a check, one per line.
func exceptions(t *testing.T, in auditreport.Input, check string) string {
	t.Helper()
	_, report := write(t, in)
	lines := slices.DeleteFunc(strings.Split(string(report["exceptions.csv"].Data), "\n"), func(l string) bool { return !strings.HasPrefix(l, check+",") })
	return strings.Join(lines, "\n")
}

// TestLater: the chain's last entry comes forty days after the others. By then, an emergency should have
// been reviewed, and an operation have had an outcome.
func TestLater(t *testing.T) {
	last := recorded(t, "city").Checkpoint.Checkpoint.Size - 1
	in := altered(t, "city", last+1, func(h *chain.Header) {
		if h.Sequence == last {
			h.Time += int64(40 * 24 * time.Hour)
		}
	})
	for check, want := range map[string]string{
		"emergencies": "and was never reviewed",
		"outcomes":    "submitter was allowed to run shell.exec (never reported), and never reported the outcome",
		"complete":    "no signed checkpoint covers the period from this entry on",
	} {
		if got := exceptions(t, in, check); strings.Count(got, "\n") != 0 || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", check, got, want)
		}
	}

	// The operation was allowed on the day before this period, and its permit expired in it.
	in.From = day("2026-12-25")
	if got := exceptions(t, in, "outcomes"); !strings.Contains(got, "never reported the outcome") {
		t.Errorf("in the next period: got %q", got)
	}
}

// TestOutage: a node took over the lead during two hours without an entry.
func TestOutage(t *testing.T) {
	leader := uint64(0)
	in := altered(t, "city", 30, func(h *chain.Header) {
		if h.Kind == "cluster.leader" {
			leader = h.Sequence
			h.ClientTime = h.Time + int64(2*time.Hour-time.Second)
		}
		if leader > 0 {
			h.Time += int64(2 * time.Hour)
		}
	})
	if got := exceptions(t, in, "logging"); strings.Count(got, "\n") != 0 || !strings.Contains(got, fmt.Sprintf("logging,%d,", leader)) || !strings.Contains(got, "up to 2h0m0s before this entry") {
		t.Errorf("got %q, want an outage before entry %d", got, leader)
	}
}

// TestQueues: events whose number is missing, or comes twice, are named, also when they were lost long ago.
func TestQueues(t *testing.T) {
	const queue = "01K9ZQ3V7M8T5N2B6C4D1E0F9G"
	events := []uint64{36, 37, 38} // no checkpoint covers these yet
	for name, test := range map[string]struct {
		numbers []int
		want    []string
	}{
		"complete":            {[]int{1, 2, 3}, nil},
		"in another order":    {[]int{2, 1, 3}, nil},
		"one is missing":      {[]int{1, 3, 4}, []string{"event 2 of queue " + queue, "never arrived"}},
		"several":             {[]int{5, 9, 1}, []string{"events 2 to 4 of", "events 6 to 8 of"}},
		"the first":           {[]int{2, 3, 4}, []string{"event 1 of"}},
		"a copy of the queue": {[]int{1, 2, 2}, []string{"event 2 of", "a number that another event had"}},
	} {
		in := altered(t, "alone", events[2]+1, func(h *chain.Header) {
			if i := slices.Index(events, h.Sequence); i >= 0 {
				h.Extensions = []chain.Extension{{Name: chain.OutboxItem, Value: fmt.Sprintf("%s/%d", queue, test.numbers[i])}}
			}
		})
		got := exceptions(t, in, "arrival")
		for _, want := range test.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: no %q in %q", name, want, got)
			}
		}
		if test.want == nil && got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

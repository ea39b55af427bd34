package auditreport_test

import (
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
)

// times returns the time of each entry.
func times(t *testing.T, in auditreport.Input) (all []time.Time) {
	t.Helper()
	r, _, err := in.Open()
	if err != nil {
		t.Fatal(err)
	}
	for rec, err := range r.Records(t.Context(), 0, r.Size()) {
		if err != nil {
			t.Fatal(err)
		}
		h, _ := chain.DecodeHeader(rec.Header) // writing the report verifies it
		all = append(all, time.Unix(0, h.Time))
	}
	return all
}

func TestProvenBy(t *testing.T) {
	in := recorded(t, "city")
	at := times(t, in)
	in.From = at[10]
	in.To = at[20]
	r, _ := write(t, in)
	for size, want := range map[uint64]time.Time{0: {}, 10: {}, 11: at[10], 20: at[19], 21: in.To} {
		got, err := r.ProvenBy(t.Context(), &in, size)
		var until time.Time
		if got.Until != nil {
			until = *got.Until
		}
		if err != nil || !until.Equal(want) || got.Complete != (size == 21) {
			t.Errorf("size %d: %+v, %v; want up to %v", size, got, err, want)
		}
	}
}

// TestReportFromTooLittle moves a period's end across the last signed entry.
func TestReportFromTooLittle(t *testing.T) {
	in := recorded(t, "city")
	in.Format = auditreport.Format4
	last := times(t, in)[in.Checkpoint.Checkpoint.Size-1]
	for to, complete := range map[time.Time]bool{last: true, last.Add(1): false} {
		in.To = to
		_, files := write(t, in)
		text := string(files["report.md"].Data) + string(files["report.json"].Data)
		for words, want := range map[string]bool{
			"No entry of the period is missing": complete,
			"entries of the period form":        complete,
			"| none | SOC":                      complete,
			`"complete": true`:                  complete,
			"proven only up to " + last.UTC().Format("2006-01-02 15:04:05"): !complete,
			"could choose the last entry":                                   !complete,
		} {
			if strings.Contains(text, words) != want {
				t.Errorf("complete %t: want %q to be said: %t", complete, words, want)
			}
		}
	}
}

package govern

import (
	"bufio"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/erasure/forecast"
)

// expiryTrial finds the payloads that a policy's retain list would let expire now. The holds are known only at the
// end of the chain, so it lists the payloads that are past their time in a temporary file.
type expiryTrial struct {
	policy *gates.Policy
	sweep  *chain.Sweep // without holds and open entries
	file   *outfile.ScratchFile
	buffer *bufio.Writer
	out    *gob.Encoder
	// failed is the first error of the file, which says nothing about the chain.
	failed error
}

// overdue is a payload that is past its time, counted from the commit or from the event.
type overdue struct {
	chain.Erasable
	Bytes     uint64
	EventTime int64
}

func newExpiryTrial(p *gates.Policy, now time.Time) (*expiryTrial, error) {
	file, err := outfile.Scratch("")
	if err != nil {
		return nil, err
	}
	t := &expiryTrial{policy: p, file: file, buffer: bufio.NewWriter(file)}
	t.sweep = &chain.Sweep{Size: math.MaxInt64, Clock: now.UnixNano(), Rules: p.Cutoffs(now.UnixNano())}
	t.out = gob.NewEncoder(t.buffer)
	return t, nil
}

// add takes note of a verified entry.
func (t *expiryTrial) add(e *chain.Entry) {
	erasable, ok, _ := chain.ErasableOf(&e.Record)
	earliest := erasable
	earliest.Time = min(erasable.Time, e.Header.EventTime())
	if !ok || e.Lacks() || !t.sweep.Due(earliest) || t.failed != nil {
		return
	}
	size := e.Header.Envelope.Size
	if erasable.Beside {
		size = uint64(len(e.Beside.Payload))
	}
	t.failed = t.out.Encode(overdue{erasable, size, e.Header.EventTime()})
}

// checkChainTime returns an error if the chain's time is well ahead of the clock by which a trial counts. Sweeps count
// by the chain's time, and a jump pauses them only if the policy already had a period.
func checkChainTime(newest, now time.Time) error {
	if newest.Sub(now) <= time.Hour {
		return nil
	}
	return cli.Failf("", "check this machine's clock and the nodes' clocks before you amend; see docs/audit/hold-and-erase.md",
		"can't tell what would expire: the chain's time is %s, but this machine's is only %s",
		newest.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
}

// expiryView is what would expire under one item of the retain list.
type expiryView struct {
	What     string `json:"what"`
	For      string `json:"for"`
	Payloads uint64 `json:"payloads"`
	Bytes    uint64 `json:"bytes"`
	// Held and Needed count the payloads that are past their time, but stay: because of a legal hold, or for an open
	// request, call or review.
	Held   uint64 `json:"held"`
	Needed uint64 `json:"needed"`
	// Old counts the payloads that stay although their events are older than the period.
	Old uint64 `json:"old,omitempty"`
	// words is For in words.
	words string
}

// report returns a row for each item, given the state at the end of the chain.
func (t *expiryTrial) report(state gates.State) ([]expiryView, error) {
	if err := errors.Join(t.failed, t.buffer.Flush()); err != nil {
		return nil, err
	}
	plan := forecast.NewPlan(state, t.policy, time.Unix(0, t.sweep.Clock))
	rows := make([]expiryView, len(t.policy.Retain))
	for i, x := range t.policy.Retain {
		rows[i] = expiryView{What: x.What, For: policyfile.FormatPeriod(x.For), words: policyfile.PeriodInWords(x.For)}
	}
	for in := gob.NewDecoder(io.NewSectionReader(t.file, 0, math.MaxInt64)); ; {
		var o overdue
		if err := in.Decode(&o); err == io.EOF {
			return rows, nil
		} else if err != nil {
			return nil, err
		}
		outlook := plan.Of(o.Erasable)
		row := &rows[outlook.Item]
		switch {
		case state.Expiry().Covers(o.Erasable): // it has expired, and is about to be erased
		case plan.IsOld(o.Erasable, o.EventTime, outlook):
			row.Old++
		case !t.sweep.Due(o.Erasable): // only its event is past the time
		case outlook.Fate == forecast.Held:
			row.Held++
		case outlook.Fate == forecast.Needed:
			row.Needed++
		default:
			row.Payloads++
			row.Bytes += o.Bytes
		}
	}
}

func printExpiry(p *cli.Page, list []expiryView) {
	var payloads, bytes, old uint64
	rows := [][]string{{"WHAT", "FOR", "WOULD EXPIRE", "SIZE", "HELD", "NEEDED"}}
	for _, r := range list {
		payloads += r.Payloads
		bytes += r.Bytes
		old += r.Old
		rows = append(rows, []string{r.What, r.words, fmt.Sprint(r.Payloads), sizeText(r.Bytes), fmt.Sprint(r.Held), fmt.Sprint(r.Needed)})
	}
	p.Printf("\n%s (%s) would expire at once, and could not be brought back\n", plural.Of(payloads, "payload"), sizeText(bytes))
	p.Table(rows)
	if old > 0 {
		p.Printf("%s\n", forecast.OldNote(old))
	}
}

func sizeText(bytes uint64) string {
	if bytes < 1<<20 {
		return plural.Of(bytes, "byte")
	}
	return diskspace.Size(bytes)
}

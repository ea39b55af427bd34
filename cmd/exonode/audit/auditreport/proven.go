package auditreport

import (
	"cmp"
	"context"
	"time"

	"github.com/exonode/exonode/chain"
)

// Proven says how much of a period a checkpoint proves complete. The period's start needs no such limit, since every report
// has the entry before it, or entry 0.
type Proven struct {
	// Complete is set if the checkpoint covers an entry after the period.
	Complete bool `json:"complete"`
	// Until is the time up to which no entry is missing: the period's end, or else the time of the last entry that the
	// checkpoint covers. It is nil if the checkpoint covers no entry of the period.
	Until *time.Time `json:"proven_until"`
	// SetBack is a later recovery that set the time back before the period's end, or 0. The period is then incomplete, and
	// Until is at most that recovery's time, since the entries from there on belong to a later report.
	SetBack uint64 `json:"set_back_by,omitempty"`
}

// bounds is what Proven needs from the entries.
type bounds struct {
	// coveredTime is the time of the last entry of the report's checkpoint.
	coveredTime int64
	// setBack is Proven.SetBack, and setBackTime its time.
	setBack     uint64
	setBackTime int64
}

// noteBounds takes the next verified entry.
func (c *collector) noteBounds(h *chain.Header) {
	b := &c.bounds
	if h.Sequence+1 == c.Covered {
		b.coveredTime = h.Time
	}
	if h.Sequence > c.end && h.Time < cmp.Or(b.setBackTime, c.to) {
		b.setBack = h.Sequence
		b.setBackTime = h.Time
	}
}

// ProvenBy returns what a checkpoint of a size proves. in must be the report's input, which it may read again.
func (r *Report) ProvenBy(ctx context.Context, in *Input, size uint64) (Proven, error) {
	if size == r.Covered || size > r.Last+1 {
		return r.proven(size, r.bounds.coveredTime), nil
	}
	var last chain.Header
	err := in.read(func(source chain.Source) error {
		for rec, err := range source.Records(ctx, 0, size) {
			if err != nil {
				return err
			}
			if rec.Sequence+1 == size {
				last, err = chain.DecodeHeader(rec.Header)
				return err
			}
		}
		return nil
	})
	return r.proven(size, last.Time), err
}

// proven is ProvenBy, given the time of the checkpoint's last entry if that is in the period.
func (r *Report) proven(size uint64, lastTime int64) Proven {
	over := size > r.Last+1
	p := Proven{Complete: over && r.bounds.setBack == 0, SetBack: r.bounds.setBack}
	until := r.To
	if !over {
		until = time.Unix(0, lastTime).UTC()
	}
	if back := time.Unix(0, r.bounds.setBackTime).UTC(); p.SetBack != 0 && back.Before(until) {
		until = back
	}
	if size > r.First && !until.Before(r.From) {
		p.Until = &until
	}
	return p
}

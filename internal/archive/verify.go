package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/ledger/segments"
)

// verify downloads a pack, compares it with the chain, and sets its state. If nothing is missing, it saves the stub.
func (r *round) verify(ctx context.Context, p *pack) error {
	began, known := time.Now(), r.excuses(p, r.redacted)
	defer r.Files.Hold(p.Range)()
	report, stub, err := r.examine(ctx, p)
	if err == nil && report.Err == nil && report.Lost && report.Unreadable {
		err = r.checkLost(ctx, p)
	}
	if err != nil {
		return r.Store.NoteDamage(err)
	}
	state := oldVersions
	switch {
	case report.Err != nil:
		state, err = wrong, r.markWrong(p)
	case report.HeadersLost && p.Payloads.Name == "":
		state, err = headersLost, r.Files.Unexpect(p.Range, r.redacted)
	case report.HeadersLost:
		state = headersLost
	default:
		// The stub has no tags yet. So a start checks the pack again, even if the redactions' rows are gone.
		if p.stub, err = nil, stub.Save(""); report.Surplus || report.Unreadable {
			state = surplus
		} else {
			clear(p.retries[:])
		}
	}
	if err != nil {
		return err
	}
	p.state, p.fault, p.faults, p.lost, p.harmless = state, report.Err, report.Faults, report.Lost, r.wasClean(p, r.redacted)
	p.tags, p.checked, p.known, p.stale, p.since = p.Tags(), began, known, false, cmp.Or(p.since, began)
	return nil
}

// examine compares a pack with a new stub. If the entries for that can't be read, since the pack is their only copy and
// is incomplete, it uses the saved stub. The report then says what is missing.
func (r *round) examine(ctx context.Context, p *pack) (segments.Report, *segments.Stub, error) {
	step := func() error { return r.Store.Pace(ctx) }
	stub, err := r.Files.Expect(p.Range, p.Name, r.Store.Source(ctx))
	if fault, _ := errors.AsType[*segments.ArchiveError](err); fault != nil && (fault.Wrong() || errors.As(err, new(*chain.LostError))) {
		if report, failed := r.recall(p.Range, step); failed == nil && (report.Err != nil || report.HeadersLost) {
			return report, nil, nil
		}
	}
	if err == nil && r.Bucket.Name(p.Range, stub.Last) != p.Name {
		err = segments.ErrOvertaken
	}
	if err != nil {
		return segments.Report{}, nil, err
	}
	report, err := stub.Examine(step)
	return report, stub, err
}

// recall compares a pack with its saved stub.
func (a *Archiver) recall(entries segments.Range, step func() error) (segments.Report, error) {
	stub, err := a.Files.Recall(entries)
	if err != nil {
		return segments.Report{}, err
	}
	return stub.Examine(step)
}

// markWrong makes sure that a restart doesn't forget a fault, which may have left the objects' tags unchanged.
func (r *round) markWrong(p *pack) error {
	if p.stub == nil {
		return r.Files.SetTags(p.Range, "")
	}
	stored, err := r.Files.CopyOf(*p.stub)
	if err != nil || stored.Tags == "" || stored.Tags == suspectTags {
		return err
	}
	return r.Files.SetTags(p.Range, suspectTags)
}

// checkLost returns an error if a pack's payloads are recorded as lost, but the bucket has old versions of them. The
// leader would delete those next.
func (r *round) checkLost(ctx context.Context, p *pack) error {
	name := p.Object(segments.Envelope)
	n, err := r.Bucket.OldVersions(ctx, name)
	if n > 0 {
		return fmt.Errorf("the old versions of %s may have what is recorded as lost: put one back, or else delete them", name)
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

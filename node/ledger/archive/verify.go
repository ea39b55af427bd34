package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// verify downloads a pack, compares it with the chain, and sets its state. If nothing is missing, it saves the stub.
func (r *round) verify(ctx context.Context, p *pack) error {
	began := time.Now()
	known := r.absenceReasons(p, r.redacted)
	release := r.Files.Hold(p.Range)
	defer release()
	report, stub, err := r.examine(ctx, p)
	incomplete := report.Err != nil || report.Lost
	if err == nil && report.Unreadable && incomplete {
		err = r.noteVersions(ctx, p, &report)
	}
	if err != nil {
		return r.Store.NoteDamage(err)
	}
	state := oldVersions
	switch {
	case report.Err != nil:
		state = wrong
		err = r.mark(p, report)
	case report.HeadersLost && p.Payloads.Name == "":
		state = headersLost
		err = errors.Join(r.mark(p, report), r.Files.Unexpect(p.Range, r.redacted))
	case report.HeadersLost:
		state = headersLost
		err = r.mark(p, report)
	default:
		// The stub has no tags yet. So a start checks the pack again, even if the redactions' rows are gone.
		p.stub = nil
		err = stub.Save("")
		if report.Surplus || report.Unreadable {
			state = surplus
		} else {
			clear(p.retries[:])
		}
	}
	if err != nil {
		return err
	}
	p.state = state
	p.fault = report.Err
	p.faults = report.Faults
	p.lost = report.Lost
	p.harmless = r.wasClean(p, r.redacted)
	p.tags = p.Tags()
	p.checked = began
	p.known = known
	p.stale = false
	p.since = cmp.Or(p.since, began)
	return nil
}

// examine compares a pack with a new stub. If the entries for that can't be read, since the pack is their only copy and
// is incomplete, it uses the saved stub. The report then says what is missing.
func (r *round) examine(ctx context.Context, p *pack) (segments.Report, *segments.Stub, error) {
	step := func() error { return r.Store.Pace(ctx) }
	stub, err := r.Files.Expect(p.Range, p.Name, r.Store.Source(ctx))
	if isIncomplete(err) {
		report, recallErr := r.recall(p.Range, step)
		foundFault := report.Err != nil || report.HeadersLost
		if recallErr == nil && foundFault {
			return report, nil, nil
		}
	}
	if err != nil {
		return segments.Report{}, nil, err
	}
	if r.Bucket.Name(p.Range, stub.Last) != p.Name {
		return segments.Report{}, nil, segments.ErrOvertaken
	}
	report, err := stub.Examine(step)
	return report, stub, err
}

// isIncomplete reports whether a read has failed because an object is wrong, or lacks what is recorded as lost.
func isIncomplete(err error) bool {
	fault, _ := errors.AsType[*segments.ArchiveError](err)
	if fault == nil {
		return false
	}
	return fault.Wrong() || errors.As(err, new(*chain.LostError))
}

// recall compares a pack with its saved stub.
func (a *Archiver) recall(entries segments.Range, step func() error) (segments.Report, error) {
	stub, err := a.Files.Recall(entries)
	if err != nil {
		return segments.Report{}, err
	}
	return stub.Examine(step)
}

// mark changes the tags in the stub of an incomplete pack, so that a start checks it again: a fault may have left the
// objects' own tags unchanged. A stub without tags is checked anyway.
func (r *round) mark(p *pack, report segments.Report) error {
	if p.stub == nil {
		return nil
	}
	tags := suspectTags
	if slices.ContainsFunc(report.Faults, isDamage) {
		tags = wrongTags
	}
	stored, err := r.Files.CopyOf(*p.stub)
	if err != nil || stored.Tags == "" || stored.Tags == tags {
		return err
	}
	return r.Files.SetTags(p.Range, tags)
}

// noteVersions adds to a report that the bucket has old versions of an unreadable pack's payloads. They may be all that
// is left. So the pack stays wrong even if its loss is recorded: the leader would delete them next.
func (r *round) noteVersions(ctx context.Context, p *pack, report *segments.Report) error {
	name := p.Object(segments.Envelope)
	n, err := r.Bucket.OldVersions(ctx, name)
	switch {
	case n > 0 && report.Err != nil:
		report.Err.Err = fmt.Errorf("%w; the bucket has old versions, so try to put those back first", report.Err.Err)
	case n > 0:
		report.Faults = []segments.Fault{{Range: p.Range, Headers: report.HeadersLost}}
		report.Err = &segments.ArchiveError{Object: name, Err: errors.New("its old versions may have what is recorded as lost: put one back, or else delete them")}
	case report.Err == nil && !errors.Is(err, fs.ErrNotExist):
		return err
	}
	return nil
}

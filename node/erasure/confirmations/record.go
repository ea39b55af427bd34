package confirmations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
)

// This file is the leader's work. It saves no progress: the newest statement says where to continue.

const (
	// recordEvery is the interval at which a growing chain is searched for redactions.
	recordEvery = 2 * time.Second
	// recordAgain is the delay after a failure, as when a member is down.
	recordAgain = 5 * time.Second
)

var errUnconfirmed = errors.New("a member hasn't confirmed it")

// Lead records statements until ctx ends.
func (s *Service) Lead(ctx context.Context) {
	var searched uint64
	for wait.On(ctx, s.cfg.Chain.Grown(searched)) && wait.For(ctx, recordEvery) {
		view := s.cfg.Chain.View()
		size := view.Head().Size
		newest, found, err := firstEntry(ctx, s.cfg.Chain, redactions, searched, size, true)
		if found {
			_, err = s.Record(ctx, newest.Header.Sequence)
		}
		if err == nil {
			searched = size
			continue
		}
		s.cfg.Log.Debug("failed to record an erasure's confirmation; will retry", "error", err)
		wait.For(ctx, recordAgain)
	}
}

// Record makes the statements that are missing up to a redaction. It returns a size of the chain that includes them.
func (s *Service) Record(ctx context.Context, redaction uint64) (size uint64, _ error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	size = s.cfg.Chain.View().Head().Size
	newest, err := firstStatement(ctx, s.cfg.Chain, 0, size, true, func(*payload) bool { return true })
	if err != nil {
		return 0, err
	}
	end := min(redaction+1, size)
	for next := uint64(newest.ToSeq) + 1; ; {
		first, found, err := firstEntry(ctx, s.cfg.Chain, redactions, next, end, false)
		if !found {
			return s.cfg.Chain.View().Head().Size, err
		}
		last, err := s.recordRun(ctx, &first, end)
		if err != nil {
			return 0, fmt.Errorf("redaction %d: %w", first.Header.Sequence, err)
		}
		next = last + 1
	}
}

// recordRun makes one statement, about a redaction and those after it that were done at the same time. It looks no further than
// end, and returns the last redaction of the run.
func (s *Service) recordRun(ctx context.Context, first *chain.Entry, end uint64) (uint64, error) {
	began := time.Now()
	from := first.Header.Sequence
	statement, err := s.ask(ctx, from)
	if err != nil {
		return 0, err
	}
	if !statement.Complete() {
		return 0, errUnconfirmed
	}
	last, err := s.endOfRun(ctx, &statement, *first, end)
	if err != nil {
		return 0, err
	}
	if err := s.cfg.Describe(ctx, &statement); err != nil {
		return 0, err
	}
	to := last.Header.Sequence
	checked := catalog.ChainVerify{
		FromSeq: int64(from), ToSeq: int64(to), HeadHash: last.Hash.String(), Ok: true, DurationMS: time.Since(began).Milliseconds(),
	}
	text, err := json.Marshal(payload{checked, &statement})
	if err != nil {
		return 0, err
	}
	return to, s.cfg.Commit(ctx, chain.Event{
		Workspace: statements.Workspace, Kind: statements.Kind, Source: source, Subject: subject,
		ID: fmt.Sprintf("confirmed/%d/%d-%d", s.cfg.Chain.View().Epoch(), from, to), Payload: text, ContentType: "application/json",
	})
}

// endOfRun returns the last redaction before end about which the members say the same as about last. A member's times never
// decrease, so bisection finds it. It tries the newest redaction first.
func (s *Service) endOfRun(ctx context.Context, known *Statement, last chain.Entry, end uint64) (chain.Entry, error) {
	low := last.Header.Sequence + 1 // the redactions below low belong to the run, and those from end on don't
	for limit := end; low < end; limit = (low + end + 1) / 2 {
		probe, found, err := firstEntry(ctx, s.cfg.Chain, redactions, low, limit, true)
		if err != nil {
			return last, err
		}
		if !found {
			low = limit
			continue
		}
		answers, err := s.ask(ctx, probe.Header.Sequence)
		if err != nil {
			return last, err
		}
		if slices.EqualFunc(known.Members, answers.Members, sameAnswer) {
			last = probe
			low = limit
		} else {
			end = probe.Header.Sequence
		}
	}
	return last, nil
}

func sameAnswer(a, b Member) bool {
	return a.ServerID == b.ServerID && a.Gone.Equal(b.Gone) && a.Late == b.Late
}

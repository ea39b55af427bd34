package deletion

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/records/erasurereport"
	"github.com/exonode/exonode/server/internal/deadline"
)

// A verdict reads every entry of its erasure. So a list has only the verdicts that stay within these limits.
const (
	maxJudgedInList = 5000
	judgeListWithin = 3 * time.Second
)

// judge asks the members about an erasure, and sets its verdict.
func (s *Service) judge(ctx context.Context, e *api.Erasure) {
	var copies erasurereport.Copies
	if erasurereport.Redacted(e) {
		copies = s.copiesOf(ctx, e)
	}
	erasurereport.Judge(e, copies)
}

func (s *Service) copiesOf(ctx context.Context, e *api.Erasure) (copies erasurereport.Copies) {
	members, err := s.Acts.Purged(ctx, e.LastRedaction)
	if err != nil { // without confirmations, the erasure is pending
		return copies
	}
	for _, m := range members {
		copies.Gone = append(copies.Gone, m.Gone)
	}
	if s.Copies == nil {
		copies.Outside = []erasurereport.Remainder{erasurereport.Unchecked}
		return copies
	}
	found := s.Copies.FindCopies(ctx, e.FirstErased, e.LastRedaction, members)
	for _, code := range found.Outside {
		copies.Outside = append(copies.Outside, erasurereport.Remainder(code))
	}
	copies.Backups = erasurereport.Backups{Keep: found.BackupsKeep, Obstacle: erasurereport.BackupObstacle(found.BackupsObstacle)}
	return copies
}

// judgeAll adds verdicts to a page of erasures.
func (s *Service) judgeAll(ctx context.Context, list []api.ErasureSummary) {
	if s.Eraser == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, deadline.AnswerWithin(ctx, judgeListWithin))
	defer cancel()
	var wg sync.WaitGroup
	for i, summary := range list[:min(len(list), 2*erasuresPerPage)] {
		if summary.Entries > maxJudgedInList {
			continue
		}
		wg.Go(func() {
			e, err := s.Eraser.Erasure(ctx, cmp.Or(summary.Sequence, summary.Request))
			if err != nil { // the report gives the cause
				return
			}
			s.judge(ctx, &e)
			if ctx.Err() == nil { // or the verdict could differ from the report's
				list[i].Verdict = e.Verdict
			}
		})
	}
	wg.Wait()
}

// GetConfirmation returns the page for the person who asked for an erasure.
func (s *Service) GetConfirmation(r *http.Request) (any, error) {
	e, err := s.reportErasure(r)
	if err != nil {
		return nil, err
	}
	if e.Verdict == nil {
		return nil, &api.Error{
			Code: api.Precondition, Message: fmt.Sprintf("request %d has ended without erasing anything, so there is nothing to confirm", e.Request),
			Hint: fmt.Sprintf("`exonode request show %d` says why", e.Request),
		}
	}
	page, err := erasurereport.Confirmation(&e, time.Now())
	return api.ErasureConfirmation{HTML: page}, err
}

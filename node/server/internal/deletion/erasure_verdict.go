package deletion

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/limit"
)

// A verdict reads every entry of its erasure. So a list has only the verdicts that stay within these limits.
const (
	maxJudgedInList = 5000
	judgeListWithin = 3 * time.Second
)

// judge asks the members about an erasure, and sets its verdict. It needs all of e.Kinds, so hide them only afterwards.
func (s *Service) judge(ctx context.Context, e *api.Erasure) {
	var copies erasurereport.Copies
	if erasurereport.Redacted(e) {
		copies = s.copiesOf(ctx, e)
	}
	erasurereport.Judge(e, copies)
}

func (s *Service) copiesOf(ctx context.Context, e *api.Erasure) (copies erasurereport.Copies) {
	var workspaces []string
	for _, k := range e.Kinds {
		if k.Erased > 0 {
			workspaces = append(workspaces, k.Workspace)
		}
	}
	c, err := s.Confirmer.ConfirmErasure(ctx, e.FirstErased, e.LastRedaction, workspaces)
	if err != nil { // without confirmations, the erasure is pending
		return copies
	}
	copies = erasurereport.Copies{Gone: nodeapi.GoneTimes(c.Members), Undated: c.Deleted.IsZero(), Entry: c.Entry}
	for _, code := range c.Outside {
		copies.Outside = append(copies.Outside, erasurereport.Remainder(code))
	}
	copies.Backups = erasurereport.Backups{Keep: c.BackupsKeep, Obstacle: erasurereport.BackupObstacle(c.BackupsObstacle)}
	copies.BackupsFrom = c.BackupsFrom
	return copies
}

// judgeAll adds verdicts to a page of erasures.
func (s *Service) judgeAll(ctx context.Context, list []api.ErasureSummary) {
	ctx, cancel := context.WithTimeout(ctx, limit.AnswerWithin(ctx, judgeListWithin))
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

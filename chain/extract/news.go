package extract

import (
	"time"

	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/origins"
)

// addFindings sets the members of the result that say what the extract lacks, and since when. previous may be nil.
func (t *review) addFindings(previous *comparison, periods keptFor, signed time.Time) error {
	out := &t.result
	all, early := t.absent.judge(periods, signed, func(absence) bool { return true })
	out.early = early
	out.NoContent = all.NoContent
	out.ErasureReasons = all.ErasureReasons
	out.LastErasure = all.LastErasure
	if err := t.dateHistory(previous, signed); err != nil {
		return err
	}
	if previous != nil {
		t.sortFindings(previous, periods, signed)
	}
	return nil
}

// dateHistory sets the members of the result that describe the log's start and its breaks.
func (t *review) dateHistory(previous *comparison, signed time.Time) error {
	out := &t.result
	h := t.history
	since := t.firstConcern()
	if previous != nil {
		since = min(since, previous.history.current)
		h.merge(previous.history)
		if err := h.checkClaims(); err != nil {
			return err
		}
	}
	if _, _, ok := origins.Split(out.Origin); ok {
		out.Breaks = h.breaks(since)
	}
	for i := range out.Breaks {
		if b := &out.Breaks[i]; b.Before == "" && signed.UnixNano() > t.newest {
			b.By = entryjson.Time(signed.UnixNano())
		}
	}
	out.Restored = len(out.Breaks) > 0
	if out.Proven == nil || out.Proven.From != "" {
		return nil
	}
	out.Began = timeOrEmpty(h.began)
	if h.began == 0 {
		out.BeganBy = timeOrEmpty(h.oldest())
	}
	return nil
}

// firstConcern returns the epoch after which breaks concern the extract.
func (t *review) firstConcern() uint64 {
	startsWithLog := t.census != nil && t.census.Start == nil
	hasNoStart := t.census == nil && t.result.WithSteps
	switch {
	case startsWithLog, hasNoStart:
		return 0
	case t.firstEpoch != nil:
		return *t.firstEpoch
	}
	return t.history.current
}

// sortFindings divides the findings into those that the previous extract showed, and new ones.
func (t *review) sortFindings(previous *comparison, periods keptFor, signed time.Time) {
	out := &t.result
	isKnown := func(x absence) bool {
		old := &previous.absent
		i, found := old.index(x.sequence)
		return found && old.causeOf(old.list[i]) == t.absent.causeOf(x)
	}
	known, _ := t.absent.judge(periods, signed, isKnown)
	news, _ := t.absent.judge(periods, signed, func(x absence) bool { return !isKnown(x) })
	for _, b := range out.Breaks {
		if b.Epoch > previous.history.current {
			news.Breaks = append(news.Breaks, b)
		} else {
			known.Breaks = append(known.Breaks, b)
		}
	}
	known.Restored = len(known.Breaks) > 0
	news.Restored = len(news.Breaks) > 0 || otherEpoch(previous.old.End.Note.Checkpoint.Origin, out.Origin)
	out.Restored = out.Restored || news.Restored
	out.Known = &known
	out.New = &news
}

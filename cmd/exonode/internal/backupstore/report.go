package backupstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file tells the cluster and the user what the follower knows. Its methods need f.mu.

const (
	// maxListed is the most series that a report names.
	maxListed = 64
	// maxAge is the highest age that a node accepts.
	maxAge = 366 * 24 * time.Hour
	// otherLedgerStays is why a series of another ledger is never deleted.
	otherLedgerStays = "it has another ledger"
)

// situation returns a copy of what the follower knows, which needs no lock.
func (f *Follower) situation() *situation {
	s := &situation{current: -1, keep: f.Keep, node: f.nodeClock(), own: f.now(), room: -1, working: f.working}
	t := cmp.Or(f.survey.terms, new(terms))
	for i, x := range f.survey.series {
		faulty := f.damaged[x.ID] != nil
		if x.ID == f.current && x.damage == nil && !faulty {
			s.current = i
		}
		kept := f.kept[x.ID]
		if x.otherLedger(f.chain, t.first) {
			kept = otherLedgerStays
		}
		s.series = append(s.series, standing{Series: x, faulty: faulty, kept: kept, lock: t.locks[x.ID]})
	}
	s.obstacle = cmp.Or(f.refusal, f.failure, t.obstacle)
	if room, known := f.Store.Room(); known {
		s.room = room
	}
	return s
}

// findings returns those of a location whose newest series is intact, unless damage says otherwise.
func (f *Follower) findings(src *Source, damage string) *api.BackupFindings {
	s := f.situation()
	t := cmp.Or(f.survey.terms, new(terms))
	found := &api.BackupFindings{Earlier: f.reportedTip, Damage: damage, Risk: t.risk, Replicated: t.replicated}
	found.OtherLedger = cmp.Or(s.otherLedger(), src.Rival)
	if s.current >= 0 {
		found.Tip = s.series[s.current].last.File
		found.Parts = s.series[s.current].parts
	}
	if f.Keep == 0 {
		found.Risk = cmp.Or(found.Risk, f.failure)
	} else {
		found.Obstacle = s.whyLate()
	}
	for _, id := range f.survey.hidden {
		found.Series = append(found.Series, s.describeHidden(id))
		if (&Series{ID: id}).otherLedger(f.chain, t.first) {
			const text = "series %s is older than this cluster's first entry, and delete markers hide it"
			found.OtherLedger = cmp.Or(found.OtherLedger, fmt.Sprintf(text, id))
		} else if f.Keep == 0 {
			found.Risk = cmp.Or(found.Risk, "someone has deleted series "+id+", whose versions remain behind delete markers")
		}
	}
	for i := range s.series {
		described := s.describe(i, found.Obstacle == "")
		result := f.results[described.ID]
		described.Checked = result.Time
		described.Failure = result.Failure
		found.Series = append(found.Series, described)
	}
	found.Series = shorten(found.Series)
	return found
}

// describe gives a date only if dated is set.
func (s *situation) describe(i int, dated bool) api.BackupSeries {
	x := &s.series[i]
	described := api.BackupSeries{ID: x.ID, Epoch: x.Epoch, Base: x.Base.Size}
	if x.damage == nil && !x.unindexed {
		described.Entries = x.last.End.Size
	}
	described.Damaged = x.damage != nil || x.faulty
	if x.parts > 0 || described.Damaged {
		described.Began = x.since().UTC()
	}
	described.OtherLedger = x.kept == otherLedgerStays
	if s.current >= 0 && i != s.current && x.parts > 0 {
		current := &s.series[s.current]
		described.Superseded = !x.sameEpoch(&current.Series) || !current.opensWith(&x.Series)
	}
	if s.keep == 0 {
		return described
	}
	fate := s.fate(i)
	described.Stays = fate.stays
	described.Overdue = fate.overdue
	if dated {
		described.Due = fate.due.UTC()
	}
	return described
}

func (s *situation) describeHidden(id string) api.BackupSeries {
	described := api.BackupSeries{ID: id}
	if s.keep > 0 {
		described.Stays = "it is hidden by delete markers, but its versions remain"
		described.Overdue = s.node.After(s.limit((&Series{ID: id}).named()))
	}
	return described
}

// otherLedger describes the newest series that has another ledger, or returns "".
func (s *situation) otherLedger() string {
	for _, x := range slices.Backward(s.series) {
		if x.kept == otherLedgerStays && x.damage != nil {
			return fmt.Sprintf("series %s is damaged, and seems to have another ledger", x.ID)
		}
		if x.kept == otherLedgerStays {
			return fmt.Sprintf("series %s has %s of another ledger, whose first entry differs from this cluster's", x.ID, plural.Of(x.end().Size, "entry"))
		}
	}
	return ""
}

// shorten lets the oldest series stand for those that don't fit into a report. It then claims nothing about their content.
func shorten(all []api.BackupSeries) []api.BackupSeries {
	if len(all) <= maxListed {
		return all
	}
	omitted := all[:len(all)-maxListed+1]
	oldest := api.BackupSeries{ID: omitted[0].ID, Stays: omitted[0].Stays}
	oldest.Overdue = slices.ContainsFunc(omitted, func(s api.BackupSeries) bool { return s.Overdue })
	return slices.Insert(all[len(omitted):], 0, oldest)
}

// sentences returns the findings other than damage, for the log and for api.BackupReport.Problem.
func sentences(found *api.BackupFindings) (all []string) {
	for _, text := range []string{found.OtherLedger, found.Risk} {
		if text != "" {
			all = append(all, text)
		}
	}
	if found.Obstacle != "" {
		all = append(all, "series won't be deleted in time, since "+found.Obstacle)
	}
	for _, s := range found.Series {
		if s.Stays != "" {
			all = append(all, fmt.Sprintf("series %s stays until you delete it, since %s", s.ID, s.Stays))
		} else if s.Overdue {
			all = append(all, fmt.Sprintf("series %s stays beyond --keep, until an intact newer series has lasted for half of that period", s.ID))
		}
	}
	return all
}

// report tells the node that the backup is up to date, and warns the user of each new finding.
func (f *Follower) report(ctx context.Context, src *Source, current *Series) error {
	r := f.newReport(src, "")
	r.Entries = current.last.End.Size
	warnings := sentences(r.Findings)
	for _, text := range warnings {
		if !slices.Contains(f.warnings, text) {
			f.Warn("backups continue", errors.New(text))
		}
	}
	f.warnings = warnings
	r.Problem = strings.Join(warnings, "; ")
	if err := src.Report(ctx, r); err != nil {
		return err
	}
	f.reportedTip = r.Findings.Tip
	return nil
}

// reportTrouble tells the node that no part was added. If that fails, the backup becomes overdue.
func (f *Follower) reportTrouble(ctx context.Context, src *Source, damage, failure string) {
	r := f.newReport(src, damage)
	found := r.Findings
	for i := range found.Series {
		found.Series[i].Due = time.Time{}
	}
	if f.Keep == 0 {
		found.Risk = cmp.Or(failure, found.Risk)
	} else {
		found.Obstacle = cmp.Or(failure, found.Obstacle)
	}
	r.Problem = cmp.Or(damage, failure, "a new series is being written")
	if src.Report(ctx, r) == nil {
		f.reportedTip = cmp.Or(found.Tip, f.reportedTip)
	}
}

// newReport returns a report with the true age of the backup, even if the backup is failing.
func (f *Follower) newReport(src *Source, damage string) api.BackupReport {
	age := time.Since(f.upToDate)
	if f.upToDate.IsZero() {
		age = max(f.nodeClock().Sub(f.lastWritten()), 0)
	}
	return api.BackupReport{
		Epoch:        src.Epoch,
		AgeSeconds:   min(age, maxAge).Seconds(),
		EverySeconds: f.Every.Seconds(),
		KeepSeconds:  f.Keep.Seconds(),
		Findings:     f.findings(src, damage),
	}
}

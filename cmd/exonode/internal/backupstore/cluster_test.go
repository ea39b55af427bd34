package backupstore

import (
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/node/erasure/backupreports"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file passes a world's reports to the code with which nodes and `exonode status` judge them.

// note needs w.mu.
func (w *world) note(r api.BackupReport) error {
	w.reports = append(w.reports, r)
	r.Location = "/backups"
	news, _, err := w.record.Note(r, time.Now().Add(w.nodeAhead))
	w.record = backupreports.Merge(w.record, news)
	return err
}

// erase removes a payload from the chain, and returns the erasure's date for backups.
func (w *world) erase(payload string) erasurereport.Backups {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now().Add(w.nodeAhead)
	e := backupreports.Erasure{Epoch: w.epoch, First: uint64(slices.Index(w.entries, payload)), Last: uint64(len(w.entries)), Deleted: now}
	w.erased = append(w.erased, payload)
	w.entries = append(w.entries, "redaction")
	date, news := w.record.Promise(e, now)
	w.record = backupreports.Merge(w.record, news)
	return date
}

// problems returns those of the status that are about backups.
func (w *world) problems() []health.Problem {
	s := nodeapi.Status{NodeID: "n1", Leader: "n1", State: "Leader", Ready: true}
	w.change(func() { s.Backups = w.record.Status(w.epoch, time.Now().Add(w.nodeAhead)) })
	message := nodeapi.StatusToProto(s)
	message.Members = []*exonodev1.Member{{NodeId: "n1", State: "Leader", Suffrage: exonodev1.Suffrage_SUFFRAGE_VOTER}}
	all := health.Judge([]health.Answer{{Status: message}}).Problems
	return slices.DeleteFunc(all, func(p health.Problem) bool { return !strings.HasPrefix(string(p.Code), "backup_") })
}

// warns reports whether the status has a warning with one of the codes.
func (w *world) warns(codes ...health.Code) bool {
	return slices.ContainsFunc(w.problems(), func(p health.Problem) bool {
		return p.Severity == health.Warning && slices.Contains(codes, p.Code)
	})
}

func (w *world) wantProblem(code health.Code, severity health.Severity, text string) {
	w.Helper()
	matches := func(p health.Problem) bool {
		return p.Code == code && p.Severity == severity && strings.Contains(p.Text, text)
	}
	if problems := w.problems(); !slices.ContainsFunc(problems, matches) {
		w.Errorf("want the %s %s with %q, got %+v", severity, code, text, problems)
	}
}

package archive

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/node/ledger/segments"
)

// Status is the result of the last round.
type Status struct {
	// Listing is nil until the bucket has answered. Tried is set once it has been asked.
	Listing *Listing
	Tried   bool
	// Behind is set if the round has left work for the next one.
	Behind   bool
	Problems []Problem
	// Faults has the entries behind a problem of kind WrongObject. wrong has the ranges of all wrong packs.
	Faults []Fault
	wrong  []segments.Range
	// Unfinished says why unfinished uploads may still have payloads that count as erased, or is nil.
	Unfinished error
}

// Status returns the result of the last round. Callers must not change it. a may be nil.
func (a *Archiver) Status() Status {
	if a == nil || a.status.Load() == nil {
		return Status{}
	}
	return *a.status.Load()
}

// report publishes a status, and logs the kinds of problem that have begun or ended. The first problem counts as the
// obstacle to erasures.
func (a *Archiver) report(status *Status) {
	before := problems(a.Status().Problems)
	for _, p := range status.Problems {
		if !before.has(p.Kind) {
			a.Log.Warn("the archive has a problem; will retry", "archive", a.Bucket.String(), "kind", p.Kind, "error", p.Err)
		}
	}
	if status.Unfinished != nil && a.Status().Unfinished == nil {
		a.Log.Warn("erasures may miss unfinished uploads in the archive", "archive", a.Bucket.String(), "error", status.Unfinished)
	}
	var obstacle error
	if len(status.Problems) > 0 {
		obstacle = fmt.Errorf("archive: %w", status.Problems[0].Err)
	} else if len(before) > 0 {
		a.Log.Info("the archive has no more problems", "archive", a.Bucket.String())
	}
	a.status.Store(status)
	a.Erasures.Archive.SetObstacle(obstacle)
}

// Problem is a fault of the archive.
type Problem struct {
	Kind ProblemKind
	Err  error
}

// ProblemKind says what an operator should do about a Problem.
type ProblemKind string

// These are the kinds of problem.
const (
	// Unavailable: a request failed. Check the bucket, its space and the credentials.
	Unavailable ProblemKind = "unavailable"
	// WrongObject: an object is missing or changed. Restore it, or refill the archive.
	WrongObject ProblemKind = "object"
	// Unerased: payloads that are gone are still in the archive. The error says what prevents their removal.
	Unerased ProblemKind = "erasure"
	// OtherOwner: another epoch owns the archive. Hand it over, or use another location.
	OtherOwner ProblemKind = "owner"
	// OtherHistory: another history of this epoch uses the archive. Stop one of them, and hand it over to the other.
	OtherHistory ProblemKind = "history"
)

// problems has at most one problem of each kind.
type problems []Problem

func (list problems) has(kind ProblemKind) bool {
	return slices.ContainsFunc(list, func(p Problem) bool { return p.Kind == kind })
}

// add adds a problem, unless err is nil or there is one of its kind.
func (list *problems) add(kind ProblemKind, err error) {
	if err != nil && !list.has(kind) {
		*list = append(*list, Problem{kind, err})
	}
}

// Fault is a range of entries that the archive fails to supply.
type Fault struct {
	segments.Fault
	// Local is set if this node has them on its disk.
	Local bool
}

// continues reports whether a fault begins where another one ends, and is of the same kind.
func (f Fault) continues(previous Fault) bool {
	alike := f.Headers == previous.Headers && f.Erased == previous.Erased && f.Local == previous.Local
	return alike && f.From == previous.To
}

// maxFaults limits the faults in a status.
const maxFaults = 1000

// reported returns the faults that an operator must know about, and the ranges of all wrong packs.
func (s *snapshot) reported() (faults []Fault, ranges []segments.Range) {
	for _, p := range s.packs {
		if p.state == wrong {
			ranges = append(ranges, p.Range)
		}
		if s.wrongObject(p) != nil {
			faults = s.appendFaults(faults, p)
		}
	}
	return faults, ranges
}

// appendFaults appends those of a pack. It joins neighbours that are alike.
func (s *snapshot) appendFaults(list []Fault, p *pack) []Fault {
	for _, f := range p.faults {
		fault := Fault{f, s.hasLocally(f.Range)}
		if last := len(list) - 1; last >= 0 && fault.continues(list[last]) {
			list[last].To = f.To
		} else if len(list) < maxFaults {
			list = append(list, fault)
		}
	}
	return list
}

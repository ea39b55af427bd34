package cluster

import (
	"slices"
	"strings"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/plural"
)

// reportedBackup is the output for the last backup to a location.
type reportedBackup struct {
	Location string  `json:"location,omitempty"`
	Age      int64   `json:"age_seconds"`
	Every    float64 `json:"every_seconds,omitempty"`
	// Since counts the entries that the backup lacks. It is nil if that is unknown.
	Since   *uint64 `json:"entries_since,omitempty"`
	Problem string  `json:"problem,omitempty"`
	// Damage says why the newest series can't be restored.
	Damage string           `json:"damage,omitempty"`
	Series []reportedSeries `json:"series,omitempty"`
	// The message Backup in exonode.proto explains these fields. Verified is null for never.
	ReachesBackTo time.Time  `json:"reaches_back_to,omitzero"`
	Verified      *time.Time `json:"verified"`
	Unconfirmed   bool       `json:"unconfirmed,omitempty"`
	// MissingSeries has the IDs of the series that have vanished.
	MissingSeries []string `json:"missing_series,omitempty"`

	// now is the time on the node's clock.
	now time.Time
}

// reportedSeries is the output for a series. Its message in exonode.proto explains the fields.
type reportedSeries struct {
	ID      string    `json:"id"`
	Due     time.Time `json:"due,omitzero"`
	Stays   string    `json:"stays,omitempty"`
	Overdue bool      `json:"overdue,omitempty"`
}

func reportedBackups(s *exonodev1.StatusResponse) (list []reportedBackup) {
	for _, b := range s.GetBackups() {
		v := reportedBackup{
			Location: b.GetLocation(),
			Age:      b.GetAge().GetSeconds(),
			Every:    b.GetEvery().AsDuration().Seconds(),
			Problem:  b.GetProblem(),
			Damage:   b.GetDamage(),

			Unconfirmed:   b.GetUnconfirmed(),
			MissingSeries: b.GetLoss().GetSeries(),
			now:           s.GetTime().AsTime(),
		}
		if at := b.GetReachesBackTo(); at != nil {
			v.ReachesBackTo = at.AsTime()
		}
		if at := b.GetVerified(); at != nil {
			v.Verified = new(at.AsTime())
		}
		for _, s := range b.GetSeries() {
			series := reportedSeries{ID: s.GetId(), Stays: s.GetStays(), Overdue: s.GetOverdue()}
			if due := s.GetDue(); due != nil {
				series.Due = due.AsTime()
			}
			v.Series = append(v.Series, series)
		}
		if entries := b.GetEntries(); entries > 0 {
			v.Since = new(max(s.GetHead().GetSize(), entries) - entries)
		}
		list = append(list, v)
	}
	return list
}

// printBackups prints one line per location. It leaves the details of a problem to the list of problems.
func (v *clusterView) printBackups(p *cli.Page) {
	counts := func(b reportedBackup) bool { return b.Location == "" && !b.Unconfirmed }
	piped := slices.ContainsFunc(v.Backups, func(b reportedBackup) bool { return b.Unconfirmed })
	for _, b := range v.Backups {
		switch {
		case b.Unconfirmed && slices.ContainsFunc(v.Backups, counts):
		case piped && counts(b):
			p.Printf("backup   %s; a newer one went to a pipe, and is unconfirmed\n", b.facts())
		default:
			p.Printf("backup   %s\n", b.facts())
		}
	}
}

func (b *reportedBackup) facts() string {
	age := policyfile.FormatDuration(time.Duration(b.Age) * time.Second)
	facts := []string{age + " old"}
	switch {
	case b.Damage != "":
		facts = []string{"can't be restored"}
	case b.Unconfirmed:
		return "unconfirmed: sent to a pipe " + age + " ago, never verified"
	}
	if b.Since != nil {
		facts = append(facts, plural.Of(*b.Since, "entry")+" since")
	}
	if !b.ReachesBackTo.IsZero() && b.Damage == "" {
		facts = append(facts, "reaches back "+roughly(b.now.Sub(b.ReachesBackTo)))
	}
	switch {
	case b.Damage != "":
	case b.Verified == nil:
		facts = append(facts, "never verified")
	default:
		facts = append(facts, "verified "+roughly(b.now.Sub(*b.Verified))+" ago")
	}
	if b.Location != "" {
		facts = append(facts, "in "+cli.Visible(b.Location))
	}
	return strings.Join(facts, ", ")
}

// roughly rounds a period down to its largest unit.
func roughly(d time.Duration) string {
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		if d >= unit {
			return policyfile.FormatDuration(d.Truncate(unit))
		}
	}
	return "0s"
}

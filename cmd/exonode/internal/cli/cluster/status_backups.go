package cluster

import (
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

// printBackups leaves the details of a problem to the list of problems.
func (v *clusterView) printBackups(p *cli.Page) {
	for _, b := range v.Backups {
		if b.Damage != "" {
			p.Printf("backup   can't be restored")
		} else {
			p.Printf("backup   %s old", policyfile.FormatDuration(time.Duration(b.Age)*time.Second))
		}
		if b.Since != nil {
			p.Printf(", %s since", plural.Of(*b.Since, "entry"))
		}
		if b.Location != "" {
			p.Printf(", in %s", cli.Visible(b.Location))
		}
		p.Printf("\n")
	}
}

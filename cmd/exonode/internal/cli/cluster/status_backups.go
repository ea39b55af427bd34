package cluster

import (
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/helpers/plural"
)

// reportedBackup is the output for the last backup to a location.
type reportedBackup struct {
	Location string  `json:"location,omitempty"`
	Age      int64   `json:"age_seconds"`
	Every    float64 `json:"every_seconds,omitempty"`
	// Since counts the entries that the backup lacks. It is nil if that is unknown.
	Since   *uint64 `json:"entries_since,omitempty"`
	Problem string  `json:"problem,omitempty"`
}

func reportedBackups(s *exonodev1.StatusResponse) (list []reportedBackup) {
	for _, b := range s.GetBackups() {
		v := reportedBackup{
			Location: b.GetLocation(),
			Age:      b.GetAge().GetSeconds(),
			Every:    b.GetEvery().AsDuration().Seconds(),
			Problem:  b.GetProblem(),
		}
		if entries := b.GetEntries(); entries > 0 {
			v.Since = new(max(s.GetHead().GetSize(), entries) - entries)
		}
		list = append(list, v)
	}
	return list
}

func (v *clusterView) printBackups(p *cli.Page) {
	for _, b := range v.Backups {
		p.Printf("backup   %s old", policyfile.FormatDuration(time.Duration(b.Age)*time.Second))
		if b.Since != nil {
			p.Printf(", %s since", plural.Of(*b.Since, "entry"))
		}
		if b.Location != "" {
			p.Printf(", in %s", cli.Visible(b.Location))
		}
		p.Printf("\n")
		if b.Problem != "" {
			p.Printf("         %s\n", cli.Visible(b.Problem))
		}
	}
}

package search

import (
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/host/diskspace"
)

const (
	// longSearch is the remaining time above which a search in payloads gets a notice.
	longSearch = 10 * time.Second
	// longestEstimate keeps an estimate within the range of a Duration.
	longestEstimate = 100 * 365 * 24 * time.Hour
)

// notice returns advice for the caller if a page of a search in payloads has run out of time, and the rest would take
// long at its pace. Otherwise it returns "". The page began at a time, with a number of sequences left to scan.
//
// It uses only the filter, the time and the page's progress. The caller knows these, so it learns nothing about
// hidden entries.
func (p *pager) notice(began time.Time, left uint64) string {
	f := &p.search.Filter
	now := time.Now()
	rest := p.Rest.Size()
	if !f.ReadsPayloads() || now.Before(p.Due) || rest >= left {
		return ""
	}
	estimate := time.Duration(min(float64(now.Sub(began))*float64(rest)/float64(left-rest), float64(longestEstimate)))
	if estimate <= longSearch {
		return ""
	}
	about := "about"
	period := "period"
	if f.TimeFrom != 0 || f.TimeTo != 0 || f.EventTimeFrom != 0 || f.EventTimeTo != 0 {
		about = "up to" // some of the rest may be outside the period
		period = "shorter period"
	}
	filters := []string{period}
	for _, other := range [][2]string{{"workspace", f.Workspace}, {"kind", f.Kind}, {"subject", f.Subject}, {"actor", f.Actor}} {
		if other[1] == "" {
			filters = append(filters, other[0])
		}
	}
	list := strings.Join(filters, ", ")
	if i := strings.LastIndex(list, ", "); i >= 0 {
		list = list[:i] + " or" + list[i+1:]
	}
	return fmt.Sprintf("The rest of this search will take %s %s, because it reads payloads. To narrow it, choose a %s. "+
		"For questions about all payloads, run `exonode export --out chain.jsonl`, and query the file with DuckDB: "+
		"see docs/connect/query-history.md.", about, diskspace.Roughly(estimate), list)
}

package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/node/nodeapi"
)

// backupGauges describe a following backup. A higher value is worse.
var backupGauges = []struct {
	name, help string
	value      func(nodeapi.Backup) float64
}{
	{
		"exonode_backup_age_seconds", "Time since a following backup was last up to date.",
		func(b nodeapi.Backup) float64 { return b.Age.Seconds() },
	},
	{
		"exonode_backup_overdue", "1 if a following backup has missed five intervals, and at least a minute.",
		func(b nodeapi.Backup) float64 { return flag(health.BackupOverdue(b.Age, b.Every)) },
	},
	{
		"exonode_backup_unrestorable", "1 if the writer or a verification has found that the newest series can't be restored.",
		func(b nodeapi.Backup) float64 { return flag(b.Damage() != "") },
	},
	{
		"exonode_backup_vanished", "1 if all series have vanished from the location, until someone accepts that.",
		func(b nodeapi.Backup) float64 { return flag(b.Loss != nil && b.Loss.Total && b.Damage() == "") },
	},
	{
		"exonode_backup_other_ledger", "1 if the writer has found a second ledger in its location, or at its addresses.",
		func(b nodeapi.Backup) float64 { return flag(b.Found().OtherLedger != "") },
	},
	{
		"exonode_backup_overdue_series", "Series that should have been deleted by now. A problem of a writer up to 0.4.0 counts as one.",
		overdueSeries,
	},
}

func overdueSeries(b nodeapi.Backup) (count float64) {
	if len(b.Found().Series) == 0 {
		return flag(b.Problem != "")
	}
	for _, s := range b.Found().Series {
		count += flag(s.Overdue)
	}
	return count
}

// collectBackups exports the gauges for each location. If several backups have one path, the worst counts.
func collectBackups(ch chan<- prometheus.Metric, backups []nodeapi.Backup) {
	for _, g := range backupGauges {
		worst := make(map[string]float64)
		for _, b := range backups {
			if b.Every > 0 && b.Location != "" {
				worst[b.Location] = max(worst[b.Location], g.value(b))
			}
		}
		desc := prometheus.NewDesc(g.name, g.help, []string{"location"}, nil)
		for location, value := range worst {
			ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, location)
		}
	}
}

package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/host/hostinfo"
)

// backups reports the following backups that have stopped, can't be restored, or aren't deleted.
func backups(c *cluster) (out []Problem) {
	if c.leader == nil {
		return nil // no backup can be completed, and other problems say why
	}
	all := c.view.GetBackups()
	for _, b := range all {
		namesake := func(other *exonodev1.Backup) bool { return other != b && other.GetLocation() == b.GetLocation() }
		out = append(out, stoppedBackup(b, slices.ContainsFunc(all, namesake))...)
		out = append(out, damagedBackup(b)...)
		out = append(out, backupFindings(b)...)
		out = append(out, undeletedSeries(b)...)
	}
	return out
}

// backupSetup reports a cluster without any backup, and backups that won't last.
func backupSetup(c *cluster) (out []Problem) {
	if c.leader == nil {
		return nil
	}
	all := c.view.GetBackups()
	for _, b := range all {
		extraCopy := b.GetLocation() == "" && len(all) > 1 // a single backup's report stays until the next
		if b.GetEphemeral() == "" || extraCopy {
			continue
		}
		text := hostinfo.EphemeralBackupProblem(b.GetEphemeral())
		if b.GetLocation() != "" {
			text = "in " + b.GetLocation() + ", " + text
		}
		out = append(out, Problem{CodeDataEphemeral, Notice, "", text, sentence(hostinfo.EphemeralBackupRemedy)})
	}
	switch {
	case !c.view.GetBackupMissing():
	case len(all) == 0:
		out = append(out, Problem{
			CodeBackupMissing, Notice, "", "no backup has been reported",
			"Keep `exonode backup follow LOCATION` running, with a bucket or a directory at another site: see docs/run/back-up.md.",
		})
	case all[0].GetDamage() == "":
		out = append(out, Problem{
			CodeBackupMissing, Notice, "", "the only backup went to a pipe, and nothing shows that it was stored",
			"Check the stored copy with `exonode backup verify`. Or run `exonode backup confirm` whenever the whole pipeline has succeeded.",
		})
	}
	return out
}

// stoppedBackup takes whether another backup has the same path.
func stoppedBackup(b *exonodev1.Backup, hasNamesake bool) []Problem {
	age := b.GetAge().AsDuration()
	every := b.GetEvery().AsDuration()
	if !BackupOverdue(age, every) {
		return nil
	}
	p := Problem{
		CodeBackupOverdue, Warning, "",
		fmt.Sprintf("the backup in %s is %v old, but should follow every %v", b.GetLocation(), age.Round(time.Second), every),
		"Start `exonode backup follow` again, or read its log. If you have stopped it for good, run `exonode backup unfollow LOCATION`.",
	}
	if series := b.GetSeries(); hasNamesake && len(series) > 0 {
		p.Text += fmt.Sprintf("; it has series %s, and another backup at that path has other contents", series[len(series)-1].GetId())
		p.Remedy = "If only one host writes to that path, check that its share is mounted. If it was missing for a while, delete the stray backup " +
			"beneath its mount point, and unfollow that. " + p.Remedy
	}
	return []Problem{p}
}

// damagedBackup reports damage, or else the series that have vanished. A location that is emptied shows both at first.
func damagedBackup(b *exonodev1.Backup) []Problem {
	subject := "the backup in " + b.GetLocation()
	remedy := "The writer begins a new series by itself. If this warning stays, remove the cause that it names. Then run `exonode backup verify LOCATION`."
	switch {
	case b.GetDamage() == "":
		return vanishedSeries(b)
	case b.GetLocation() == "":
		subject = "the last single backup"
		remedy = "Make a new full backup, in a new file or directory. Or repair this one from a copy, and run `exonode backup verify` again."
	case b.GetVerificationFailed():
		remedy = "Unless the writer begins a new series by itself, move the damaged file away, and restart the writer. " +
			"If you repair the file instead, run `exonode backup verify LOCATION` again."
	}
	return []Problem{{CodeBackupUnrestorable, Warning, "", subject + " can't be restored: " + b.GetDamage(), remedy}}
}

// vanishedSeries reports series that something else than the writer has deleted. That is a warning if none was left.
func vanishedSeries(b *exonodev1.Backup) []Problem {
	loss := b.GetLoss()
	if len(loss.GetSeries()) == 0 {
		return nil
	}
	seen := loss.GetLastSeen().AsTime().UTC().Format(time.RFC3339)
	series := list(loss.GetSeries(), mostNamed)
	p := Problem{
		CodeBackupAtRisk, Notice, "", fmt.Sprintf("in %s, series %s went missing after %s, and the writer didn't delete it", b.GetLocation(), series, seen),
		"Check that the share is mounted, and stop whatever deletes backups. Then copy them back, or accept the loss with `exonode backup deleted LOCATION`.",
	}
	if loss.GetTotal() {
		p.Severity = Warning
		p.Text = fmt.Sprintf("all backups in %s went missing after %s (series %s), and the writer has begun again", b.GetLocation(), seen, series)
	}
	return []Problem{p}
}

// backupFindings reports what else a writer has found about its location.
func backupFindings(b *exonodev1.Backup) (out []Problem) {
	subject := "the backup in " + b.GetLocation()
	if other := b.GetOtherLedger(); other != "" {
		out = append(out, Problem{
			CodeBackupOtherLedger, Warning, "", subject + " has met two ledgers: " + other,
			"Delete nothing until you know which is the real one. If the cluster has begun again with empty disks, stop it, and restore the other series: " +
				"see docs/repair/restore.md. Otherwise, take the other cluster out of the writer's --addr, or move its series out of the location.",
		})
	}
	risk, failure, copyFailed := strings.Cut(b.GetRisk(), api.BackupCopyFailed)
	if copyFailed {
		out = append(out, Problem{
			CodeBackupAtRisk, Notice, "", "in a copy of " + subject + ", " + failure,
			"A copy may be incomplete if the writer ran meanwhile. Copy it again, or check the original with `exonode backup verify LOCATION`.",
		})
	}
	if risk = strings.TrimSuffix(risk, "; "); risk != "" {
		out = append(out, Problem{
			CodeBackupAtRisk, Notice, "", subject + " is at risk: " + risk,
			"Remove the cause. Limit a lifecycle rule to another prefix, and let --keep delete old series instead. " +
				"If a series was deleted on purpose, delete its versions too; otherwise, see docs/repair/restore.md.",
		})
	}
	return out
}

// undeletedSeries reports what keeps erased payloads in a backup. That is a notice until a series is overdue.
func undeletedSeries(b *exonodev1.Backup) (out []Problem) {
	const (
		noDates = " Until then, erasures may get no date for backups."
		byHand  = "Check the backup with `exonode backup verify LOCATION`. Once you can do without this series, " +
			"delete its folder and its file series-ID.backup, with any old versions." + noDates
	)
	add := func(overdue bool, text, remedy string) {
		severity := Notice
		if overdue {
			severity = Warning
		}
		out = append(out, Problem{CodeBackupNotDeleted, severity, "", "in " + b.GetLocation() + ", " + text, remedy})
	}
	if len(b.GetSeries()) == 0 && b.GetProblem() != "" { // a user's own job may report only that
		add(true, b.GetProblem(), byHand)
	}
	var overdue []string
	for _, s := range b.GetSeries() {
		switch {
		case s.GetStays() != "" && b.GetOtherLedger() != "": // that warning says to delete nothing yet
		case s.GetStays() != "":
			add(s.GetOverdue(), fmt.Sprintf("series %s stays until you delete it, since %s", s.GetId(), s.GetStays()), byHand)
		case s.GetOverdue():
			overdue = append(overdue, s.GetId())
		}
	}
	late := "the deletion of series " + strings.Join(overdue, ", ") + " is overdue"
	const removeCause = "Remove the cause. The writer then catches up by itself, or at once if you restart it." + noDates
	switch obstacle := b.GetObstacle(); {
	case len(overdue) > 0 && obstacle != "":
		add(true, late+", since "+obstacle, removeCause)
	case len(overdue) > 0:
		add(true, late, "If you have raised or removed --keep, an erasure's date has passed: set it back. "+
			"The writer deletes a series once a newer one has lasted for half of that period. To end this sooner: "+byHand)
	case obstacle != "":
		add(false, "series won't be deleted in time, since "+obstacle, removeCause)
	}
	return out
}

// sentence turns a remedy for logs into one for the status.
func sentence(remedy string) string { return strings.ToUpper(remedy[:1]) + remedy[1:] + "." }

package health

import (
	"fmt"
	"time"
)

// A following backup is overdue once it has missed missedParts parts, and is older than minOverdue.
const missedParts, minOverdue = 5, time.Minute

// backups reports following backups that have stopped, and a cluster without any backup.
func backups(c *cluster) (out []Problem) {
	if c.leader == nil {
		return nil // no backup can be completed, and other problems say why
	}
	for _, b := range c.view.GetBackups() {
		age := b.GetAge().AsDuration()
		every := b.GetEvery().AsDuration()
		if every == 0 || age <= max(missedParts*every, minOverdue) {
			continue
		}
		out = append(out, Problem{
			CodeBackupOverdue, Warning, "",
			fmt.Sprintf("the backup in %s is %v old, but should follow every %v", b.GetLocation(), age.Round(time.Second), every),
			"Start `exonode backup follow` again, or read its log. If you have stopped it for good, run `exonode backup unfollow LOCATION`.",
		})
	}
	if c.view.GetBackupMissing() {
		out = append(out, Problem{
			CodeBackupMissing, Notice, "", "no backup has been reported",
			"Keep `exonode backup follow LOCATION` running, with a bucket or a directory at another site: see docs/run/back-up.md.",
		})
	}
	return out
}

package health

import "time"

// A following backup is overdue once it has missed missedParts parts, and is older than minOverdue.
const missedParts, minOverdue = 5, time.Minute

// BackupOverdue reports whether a backup is too old for its interval. every is 0 for a backup that doesn't follow the chain.
func BackupOverdue(age, every time.Duration) bool {
	return every > 0 && age > max(missedParts*every, minOverdue)
}

package api

// BackupReport tells a cluster that a backup is complete. It is the body of POST /v1/backup. All fields are optional.
type BackupReport struct {
	// Entries is the number of entries that the backup has, or 0 if that is unknown. Epoch is that of the last one.
	Entries uint64 `json:"entries,omitempty"`
	Epoch   uint64 `json:"epoch,omitempty"`
	// AgeSeconds says how long ago the chain had those entries.
	AgeSeconds float64 `json:"age_seconds,omitempty"`
	// A following backup sets the next three fields. The cluster expects another report for Location every EverySeconds.
	// Problem says why old series aren't deleted or checked.
	Location     string  `json:"location,omitempty"`
	EverySeconds float64 `json:"every_seconds,omitempty"`
	Problem      string  `json:"problem,omitempty"`
	// KeepSeconds is the period after which a following backup deletes what it has written, or 0 if it never does.
	KeepSeconds float64 `json:"keep_seconds,omitempty"`
	// Ended means that no more backups will go to Location. Such a report counts as no backup.
	Ended bool `json:"ended,omitempty"`
}

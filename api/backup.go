package api

import "time"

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
	// DeletedBefore, with Ended, says that the backups which were made before that time are deleted: those in Location, or
	// the single backups if that is empty.
	DeletedBefore time.Time `json:"deleted_before,omitzero"`
	// Ephemeral says where the backup is, such as "in memory (tmpfs)", if it won't outlast a restart or its container.
	Ephemeral string `json:"ephemeral,omitempty"`
	// Names are those by which a verification recognises a single backup: its path, and digests of its content. After is the
	// path of an earlier backup that it needs. Continues is set if it has only added a file to a directory.
	Names     []string `json:"names,omitempty"`
	After     string   `json:"after,omitempty"`
	Continues bool     `json:"continues,omitempty"`
	// Unconfirmed is set if a single backup went to a pipe. It counts once it is verified, or confirmed by a BackupVerification.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Findings is nil unless the backup follows the chain, and its writer is newer than 0.4.0. Problem then repeats them.
	// A report with findings, but without Entries, is from a round that has added nothing.
	Findings *BackupFindings `json:"findings,omitempty"`
}

// BackupFindings is what the writer of a following backup knows about its location. An empty text means that all is well.
type BackupFindings struct {
	// Series has everything that the location holds, oldest first.
	Series []BackupSeries `json:"series,omitempty"`
	// Tip is the name of the newest series' last part, and Parts its number of parts. Earlier is the Tip of this writer's
	// previous report. They tell two locations with the same name apart.
	Tip     string `json:"tip,omitempty"`
	Parts   uint64 `json:"parts,omitempty"`
	Earlier string `json:"earlier,omitempty"`
	// Damage says why the newest series can't be restored. The report then counts as no backup.
	Damage string `json:"damage,omitempty"`
	// OtherLedger describes a second ledger in the location, or at the writer's addresses.
	OtherLedger string `json:"other_ledger,omitempty"`
	// Risk says what may soon damage the newest series, or keeps the writer from checking it.
	Risk string `json:"risk,omitempty"`
	// Obstacle says why the writer can't be expected to delete any series in time.
	Obstacle string `json:"obstacle,omitempty"`
	// Replicated is set if the store copies the series to a place where the writer can't delete them.
	Replicated bool `json:"replicated,omitempty"`
}

// BackupSeries is a full backup with the parts that continue it.
type BackupSeries struct {
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch,omitempty"`
	// Base is the chain's size when the series began, so the series lacks the payloads that earlier entries erased.
	// Entries is its size now. Each is 0 if it is unknown.
	Base    uint64 `json:"base,omitempty"`
	Entries uint64 `json:"entries,omitempty"`
	// Due is when the writer expects to delete the series, by the nodes' clocks. It is zero if the writer doesn't.
	Due time.Time `json:"due,omitzero"`
	// Stays says why the writer leaves it to a person to delete this series.
	Stays string `json:"stays,omitempty"`
	// Overdue is set once the series has outlasted the period of KeepSeconds.
	Overdue bool `json:"overdue,omitempty"`
	// Began is the earliest time to which the series can be restored, by the nodes' clocks. It is zero until it has a part.
	Began time.Time `json:"began,omitzero"`
	// Damaged is set if the writer knows that the series can't be restored in full.
	Damaged bool `json:"damaged,omitempty"`
	// OtherLedger is set if the series isn't this cluster's. Superseded is set if the current series has other keys or
	// another epoch, so that a verification of this one says nothing about it.
	OtherLedger bool `json:"other_ledger,omitempty"`
	Superseded  bool `json:"superseded,omitempty"`
	// Checked is the time of the last verification that has left its result in the location. Failure is empty if that has passed.
	Checked time.Time `json:"checked,omitzero"`
	Failure string    `json:"failure,omitempty"`
}

// BackupVerification tells a cluster the result of `exonode backup verify`. It is the body of POST /v1/backup/verification.
type BackupVerification struct {
	// Names has the locations that were read. For a single backup, it also has the digests of BackupReport.Names.
	Names []string `json:"names,omitempty"`
	// Series is the ID of the series that was read, if the backup follows the chain.
	Series string `json:"series,omitempty"`
	// LastPart is when the last part that was read had been written. A copy of a series vouches for nothing later.
	LastPart time.Time `json:"last_part,omitzero"`
	// Failure describes the damage. It is empty if the backup is sound.
	Failure string `json:"failure,omitempty"`
	// Confirms means that the last single backup went through its pipe, and was stored. The other fields are then ignored.
	Confirms bool `json:"confirms,omitempty"`
}

const (
	// BackupHeadPrefix begins the name that has the hash of a single backup's last entry.
	BackupHeadPrefix = "head:"
	// BackupCopyFailed begins the last part of a backup's risk in the status, if a copy has failed its verification.
	BackupCopyFailed = "a copy was checked, and "
)

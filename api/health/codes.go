package health

// Code names the cause of a problem. It never changes its meaning, so programs can rely on it. Newer releases add codes.
//
// A new code needs a row in docs/repair/TROUBLESHOOTING.md, and a test in test/e2e that follows its advice.
type Code string

// The chain and its copies.
const (
	CodeForked         Code = "forked"
	CodeChainSplit     Code = "chain_split"
	CodeCloneRefused   Code = "clone_refused"
	CodeDiskReverted   Code = "disk_reverted"
	CodeDisksReverted  Code = "disks_reverted"
	CodeRevertRepaired Code = "revert_repaired"
	CodeCopyRunning    Code = "copy_running"
	CodeCopyStopped    Code = "copy_stopped"
	CodeTwoClusters    Code = "two_clusters"
	CodeRecoveredTwice Code = "recovered_twice"
)

// The quorum and the members.
const (
	CodeNotFormed          Code = "not_formed"
	CodeFormUnconfirmed    Code = "form_unconfirmed"
	CodeNoLeader           Code = "no_leader"
	CodeVotersDisconnected Code = "voters_disconnected"
	CodeQuorumLost         Code = "quorum_lost"
	CodeNodeDown           Code = "node_down"
	CodeNodeReplaced       Code = "node_replaced"
	CodeNodeCutOff         Code = "node_cut_off"
	CodeNodeCrashing       Code = "node_crashing"
	CodeNodeBehind         Code = "node_behind"
	CodeStandbyBehind      Code = "standby_behind"
	CodeCatchingUp         Code = "catching_up"
	CodeIncompatibleBuild  Code = "incompatible_build"
	CodeRulesTooOld        Code = "rules_too_old"
	CodeClockSkew          Code = "clock_skew"
	CodeFewVoters          Code = "few_voters"
	CodeVoterPending       Code = "voter_pending"
	CodeNotAMember         Code = "not_a_member"
	CodeNodeWarning        Code = "node_warning"
)

// Nodes that join.
const (
	CodeJoining         Code = "joining"
	CodeJoinUnreachable Code = "join_unreachable"
	CodeJoinRefused     Code = "join_refused"
	CodeJoinApproval    Code = "join_approval"
	CodeJoinNotAdmitted Code = "join_not_admitted"
	CodeFetchFailing    Code = "fetch_failing"
	CodeJoinImpossible  Code = "join_impossible"
)

// Checkpoints.
const (
	CodeFinalityDelayed Code = "finality_delayed"
	CodeFinalityStalled Code = "finality_stalled"
)

// A node's files and host.
const (
	CodeDamagedEntries     Code = "damaged_entries"
	CodeFilesRepaired      Code = "files_repaired"
	CodeRejoining          Code = "rejoining"
	CodeDiskLow            Code = "disk_low"
	CodeSnapshotFailing    Code = "snapshot_failing"
	CodeCompressionFailing Code = "compression_failing"
	CodeDataEphemeral      Code = "data_ephemeral"
	CodeMemoryLow          Code = "memory_low"
)

// The archive, expiry and legal holds.
const (
	CodeArchiveUnavailable Code = "archive_unavailable"
	CodeArchiveObject      Code = "archive_object"
	CodeArchiveHistory     Code = "archive_history"
	CodeArchiveErasure     Code = "archive_erasure"
	CodeArchiveOwner       Code = "archive_owner"
	CodeArchiveNotSet      Code = "archive_not_set"
	CodeArchiveProblem     Code = "archive_problem"
	CodeExpiryPaused       Code = "expiry_paused"
	CodeExpiryWaits        Code = "expiry_waits"
	CodeHoldIncomplete     Code = "hold_incomplete"
)

// Backups.
const (
	CodeBackupMissing      Code = "backup_missing"
	CodeBackupOverdue      Code = "backup_overdue"
	CodeBackupUnrestorable Code = "backup_unrestorable"
	CodeBackupOtherLedger  Code = "backup_other_ledger"
	CodeBackupNotDeleted   Code = "backup_not_deleted"
	CodeBackupAtRisk       Code = "backup_at_risk"
)

// Destinations, sources and the webhook.
const (
	CodeForwardFailing   Code = "forward_failing"
	CodeForwardLagging   Code = "forward_lagging"
	CodeForwardTooLarge  Code = "forward_too_large"
	CodeForwardSkipped   Code = "forward_skipped"
	CodeForwardUndecided Code = "forward_undecided"
	CodeForwardFraming   Code = "forward_framing"
	CodeForwardDiffers   Code = "forward_differs"
	CodeForwardUnknown   Code = "forward_unknown"
	CodeFileUnusable     Code = "file_unusable"
	CodeSourceUnreadable Code = "source_unreadable"
	CodeWebhookFailing   Code = "webhook_failing"
)

// Access.
const (
	CodeAddressSilent  Code = "address_silent"
	CodeAPIUnreachable Code = "api_unreachable"
	CodeRehearsal      Code = "rehearsal"
	CodeClusterOpen    Code = "cluster_open"
	CodeTokensUnused   Code = "tokens_unused"
	CodePolicyGap      Code = "policy_gap"
)

// Senders, and things that run out.
const (
	CodeEventsRefused Code = "events_refused"
	CodeEventsSlowed  Code = "events_slowed"
	CodeRunningOut    Code = "running_out"
)

// Only the alerts in deploy/monitoring have these codes, since they need a history of metrics.
const (
	CodeLeaderFlapping Code = "leader_flapping"
	CodeSlowCommits    Code = "slow_commits"
	CodeSlowDisk       Code = "slow_disk"
	CodeLedgerReplaced Code = "ledger_replaced"
	CodeChainShrunk    Code = "chain_shrunk"
	CodeScrubOverdue   Code = "scrub_overdue"
	CodeMixedBuilds    Code = "mixed_builds"
)

// Codes returns all codes.
func Codes() []Code {
	return []Code{
		CodeChainSplit, CodeCloneRefused, CodeDiskReverted, CodeDisksReverted, CodeRevertRepaired,
		CodeForked, CodeCopyRunning, CodeCopyStopped, CodeTwoClusters, CodeRecoveredTwice,
		CodeNotFormed, CodeFormUnconfirmed, CodeNoLeader, CodeVotersDisconnected, CodeQuorumLost, CodeNodeDown, CodeNodeReplaced,
		CodeNodeCutOff, CodeNodeCrashing, CodeNodeBehind, CodeStandbyBehind, CodeCatchingUp, CodeIncompatibleBuild, CodeRulesTooOld,
		CodeClockSkew, CodeFewVoters, CodeVoterPending, CodeNotAMember, CodeNodeWarning,
		CodeJoining, CodeJoinUnreachable, CodeJoinRefused, CodeJoinApproval, CodeJoinNotAdmitted, CodeFetchFailing, CodeJoinImpossible,
		CodeFinalityDelayed, CodeFinalityStalled,
		CodeDamagedEntries, CodeFilesRepaired, CodeRejoining, CodeDiskLow, CodeSnapshotFailing, CodeCompressionFailing,
		CodeDataEphemeral, CodeMemoryLow,
		CodeArchiveUnavailable, CodeArchiveObject, CodeArchiveHistory, CodeArchiveErasure, CodeArchiveOwner, CodeArchiveNotSet,
		CodeArchiveProblem, CodeExpiryPaused, CodeExpiryWaits, CodeHoldIncomplete,
		CodeBackupMissing, CodeBackupOverdue, CodeBackupUnrestorable, CodeBackupOtherLedger, CodeBackupNotDeleted, CodeBackupAtRisk,
		CodeForwardFailing, CodeForwardLagging, CodeForwardTooLarge, CodeForwardSkipped, CodeForwardUndecided,
		CodeForwardFraming, CodeForwardDiffers, CodeForwardUnknown,
		CodeFileUnusable, CodeSourceUnreadable, CodeWebhookFailing,
		CodeAddressSilent, CodeAPIUnreachable, CodeRehearsal, CodeClusterOpen, CodeTokensUnused, CodePolicyGap,
		CodeEventsRefused, CodeEventsSlowed, CodeRunningOut,
		CodeLeaderFlapping, CodeSlowCommits, CodeSlowDisk, CodeLedgerReplaced, CodeChainShrunk,
		CodeScrubOverdue, CodeMixedBuilds,
	}
}

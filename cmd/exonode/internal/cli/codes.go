package cli

import (
	"context"
	"errors"
	"syscall"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/tiledir"
	"github.com/exonode/exonode/cmd/exonode/internal/backupstore"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
)

// Code names an error for programs, in addition to the API's codes.
type Code string

// Meanings documents the codes: docs/CLI.md is generated from it.
var Meanings = map[Code]string{}

// NewCode declares a code with its meaning.
func NewCode(name Code, meaning string) Code {
	Meanings[name] = meaning
	return name
}

// The codes of the commands' own errors.
var (
	CodeAddressInUse   = NewCode("address_in_use", "Another process is listening on one of the node's addresses.")
	CodeAnchor         = NewCode("anchor_fails", "A log is not consistent with one of its anchored checkpoints.")
	CodeArchiveAhead   = NewCode("archive_ahead", "The archive has later entries of this node's epoch: the data directory is a copy, or is out of date.")
	CodeBackupKey      = NewCode("backup_key", "The backup is encrypted, and no --identity opens it.")
	CodeBackup         = NewCode("backup_damaged", "The backup is damaged or incomplete, or the file is not a backup.")
	CodeBadReceipt     = NewCode("receipt_false", "The receipt is forged or was altered.")
	CodeClusterFile    = NewCode("cluster_file", "The cluster file is missing or invalid.")
	CodeConfiguration  = NewCode("configuration", "The node's configuration is invalid.")
	CodeCopiedNode     = NewCode("copied_node", "The data directory is a copy of another node's, and the cluster counts that node.")
	CodeCorrupt        = NewCode("corrupt", "Data on disk is corrupt.")
	CodeDataAccess     = NewCode("data_access", "The data directory cannot be read or written.")
	CodeDataInUse      = NewCode("data_in_use", "Another process is using the directory.")
	CodeDataMissing    = NewCode("data_missing", "Parts of the data directory are missing or do not match.")
	CodeDiskFull       = NewCode("disk_full", "The disk is full.")
	CodeEquivocation   = NewCode("equivocation", "The log signed a statement that cannot be true. The evidence was saved.")
	CodeEvidence       = NewCode("evidence_format", "The file is not an evidence file.")
	CodeExport         = NewCode("export_format", "The file is not an export.")
	CodeFailed         = NewCode("failed", "Any other error. See the message.")
	CodeFalseEvidence  = NewCode("evidence_false", "The evidence file proves nothing.")
	CodeFalseSignature = NewCode("signature_false", "The checkpoint has an invalid signature.")
	CodeFile           = NewCode("file_access", "A file named on the command line cannot be read or written.")
	CodeForeignData    = NewCode("foreign_data", "The directory is not an Exonode data directory.")
	CodeFork           = NewCode("fork", "Two checkpoints of one log contradict each other.")
	CodeGenesis        = NewCode("genesis_mismatch", "Entry 0 does not match the genesis recorded in the data directory.")
	CodeHasState       = NewCode("has_state", "The node has already been part of a cluster.")
	CodeInput          = NewCode("other_input", "The input has changed since the run began, so the run cannot be resumed.")
	CodeInterrupted    = NewCode("interrupted", "The command was interrupted.")
	CodeMonitorState   = NewCode("monitor_state", "The monitor's state directory is damaged or not writable.")
	CodeNewerData      = NewCode("newer_data", "The data was written by a newer version of Exonode.")
	CodeNoCheckpoint   = NewCode("checkpoint_format", "The log's checkpoint is malformed.")
	CodeNoGenesis      = NewCode("no_genesis", "The chain is empty.")
	CodeNoLedger       = NewCode("no_ledger", "The directory does not contain a ledger.")
	CodeNoQuorum       = NewCode("no_quorum", "The checkpoint lacks signatures that the trust file requires.")
	CodeNoRecovery     = NewCode("not_recoverable", "The cluster cannot be recovered from this node.")
	CodeNotVerified    = NewCode("not_verified", "A node's response is inconsistent with itself or with an earlier one.")
	CodeRetiredKey     = NewCode("retired_key", "The data directory is a copy from before a rotation of the node's keys.")
	CodeOlderEpoch     = NewCode("older_epoch", "The cluster lost its quorum, and was recovered without this node.")
	CodeOlderNote      = NewCode("older_checkpoint", "The node returned an older final checkpoint than the published one.")
	CodeOtherCluster   = NewCode("other_cluster", "The data directory or the peer belongs to another cluster.")
	CodeOtherLog       = NewCode("other_log", "The directory contains another log or conflicting files.")
	CodePolicy         = NewCode("policy_format", "The file is not a trust file.")
	CodeRaftBackend    = NewCode("raft_log_backend", "The data directory uses a different `--raft-log` backend.")
	CodeReceipt        = NewCode("receipt_format", "The file is not a receipt.")
	CodeRecovering     = NewCode("recovery_interrupted", "A recovery of this data directory was started but not completed.")
	CodeRemoved        = NewCode("removed", "The node was removed from the cluster.")
	CodeRestoring      = NewCode("restore_interrupted", "A restore of this data directory was started but not completed.")
	CodeSeries         = NewCode("backup_series", "A part of a backup is missing, or does not continue the previous one.")
	CodeSource         = NewCode("source_code", "The Go code cannot be analysed.")
	CodeStale          = NewCode("checkpoint_stale", "The log served an older checkpoint than before.")
	CodeTLS            = NewCode("tls_files", "A certificate or key cannot be loaded.")
	CodeTiles          = NewCode("tiles_mismatch", "The log's tiles or entries are missing or do not match its signed tree.")
	CodeTimeout        = NewCode("timeout", "The command exceeded `--timeout`. Its outcome is unknown.")
	CodeUnknownNode    = NewCode("unknown_node", "The name matches no member, or several.")
	CodeUnreachable    = NewCode("unreachable", "No address responded.")
	CodeUnsigned       = NewCode("unsigned", "The checkpoint is not signed by any log in the trust file.")
	CodeUsage          = NewCode("usage", "The command line is invalid.")
	CodeWrongSecret    = NewCode("wrong_secret", "The cluster file has the wrong secret.")
)

// replaceDamaged says what to do about a node whose data is damaged.
const replaceDamaged = "if other nodes work, remove this one (`exonode cluster remove NODE`), move its data directory away, and start it again: it joins as a new node; if it is the only node, restore a backup"

// known assigns codes to errors of other packages. The first match wins. hint says what to do; if it
// is "", the error's own text does. A row without a code only gives a hint.
var known = []struct {
	err  error
	code Code
	hint string
}{
	{client.ErrAddress, CodeUsage, ""},
	{verifier.ErrTemporary, "", "a chain of over a million entries needs 24 to 32 bytes per entry in the temporary directory: free some space, or set TMPDIR"},
	{syscall.ENOSPC, CodeDiskFull, "free disk space (a node needs about 100 MB to start), and run the command again: no acknowledged event is lost"},
	{syscall.EDQUOT, CodeDiskFull, "raise the quota or free disk space (a node needs about 100 MB to start), and run the command again: no acknowledged event is lost"},
	{syscall.EMFILE, CodeFailed, "raise the limit on open files (ulimit -n, or LimitNOFILE in a systemd unit), and start again"},
	{datadir.ErrForked, CodeCorrupt, ""},
	{datadir.ErrCopy, CodeCopiedNode, `see "copied_node" in docs/repair/TROUBLESHOOTING.md`},
	{datadir.ErrForeignData, CodeForeignData, ""},
	{datadir.ErrNewerData, CodeNewerData, "use the exonode version that wrote the data, or a newer one; data cannot be downgraded"},
	{gates.ErrNewerRules, CodeNewerData, "upgrade exonode; `exonode status` shows the builds that the members run"},
	{datadir.ErrOtherCluster, CodeOtherCluster, "use that cluster's file with --cluster, or another directory with --data-dir; if the file was lost with all nodes, use the one that `exonode restore` writes"},
	{datadir.ErrDataInUse, CodeDataInUse, ""},
	{datadir.ErrDataAccess, CodeDataAccess, "correct its permissions or owner, free disk space, or use another directory with --data-dir"},
	{datadir.ErrDataMissing, CodeDataMissing, ""},
	{datadir.ErrDamaged, CodeCorrupt, ""},
	{node.ErrClusterFile, CodeClusterFile, ""},
	{membership.ErrWrongSecret, CodeWrongSecret, "copy the file again from a node of this cluster: its secret is wrong, or was rotated"},
	{membership.ErrForeignCluster, CodeOtherCluster, "correct --seeds, or use the other cluster's file: the seeds belong to it"},
	{membership.ErrRemoved, CodeRemoved, `join as a new node with another data directory; if a disk was reverted or cloned while this node was down, the old directory may hold the only copy of some events: see "After a fork" in docs/repair/recover.md`},
	{membership.ErrHasState, CodeHasState, ""},
	{datadir.ErrRecovering, CodeRecovering, ""},
	{datadir.ErrRestoring, CodeRestoring, ""},
	{backup.ErrDamaged, CodeBackup, "use another copy of this file; the parts before it can be restored without it"},
	{backupstore.ErrKey, CodeBackupKey, "set --identity to the file with one of its private keys"},
	{backup.ErrSeries, CodeSeries, "pass all parts of one series, in order"},
	{node.ErrRetiredKey, CodeRetiredKey, ""},
	{node.ErrOlderEpoch, CodeOlderEpoch, ""},
	{node.ErrArchiveAhead, CodeArchiveAhead, ""},
	{datadir.ErrEpoch, CodeUsage, ""},
	{datadir.ErrGrant, CodeUsage, ""},
	{fsm.ErrNotRecoverable, CodeNoRecovery, "use the data directory of a stopped node that was a member of the cluster"},
	{raftstore.ErrBackend, CodeRaftBackend, "omit --raft-log to use the backend that the data directory was created with"},
	{raftstore.ErrDamaged, CodeCorrupt, replaceDamaged},
	{ledger.ErrNotExist, CodeNoLedger, ""},
	{ledger.ErrForeign, CodeForeignData, ""},
	{ledger.ErrNewer, CodeNewerData, ""},
	{ledger.ErrLocked, CodeDataInUse, ""},
	{tiledir.ErrOther, CodeOtherLog, "choose another directory; a recovery from quorum loss starts a new log, with its epoch in the name"},
	{tiledir.ErrDamaged, CodeCorrupt, "move the directory away, and export again"},
	{tiledir.ErrBehind, CodeOlderNote, "retry, or choose another node with --node: this one is behind"},
	{tiledir.ErrSource, CodeNotVerified, "choose another node with --node, and check this one with `exonode verify --node`: it is damaged or lies"},
	{tiledir.ErrBusy, CodeDataInUse, "wait until the other process is done"},
	{export.ErrFormat, CodeExport, ""},
	{export.ErrOrder, CodeExport, ""},
	{syscall.EADDRINUSE, CodeAddressInUse, "stop the other process, or use another address (--peer-listen, --gossip-listen, --api-listen)"},
	{lab.ErrForeign, CodeForeignData, "use another directory, or delete this one if nobody needs its files"},
	{lab.ErrInUse, CodeDataInUse, "stop it (a chaos lab with `exonode chaos down`), or use another directory"},
	{node.ErrConfig, CodeConfiguration, ""},
	{context.DeadlineExceeded, CodeTimeout, "a node may hang: retry with the addresses of several nodes in --addr or EXONODE_ADDR, separated by commas, or with a longer --timeout"},
}

// CodeOf returns an error's code.
func CodeOf(err error) string {
	own, isOwn := errors.AsType[*Failure](err)
	incomplete, isIncomplete := errors.AsType[*client.IncompleteError](err)
	switch {
	case isOwn && own.Code != "" && own.Code != CodeUsage:
		return string(own.Code)
	case errors.Is(err, context.Canceled):
		return string(CodeInterrupted)
	case isIncomplete:
		return incompleteCode(incomplete)
	case api.CodeOf(err) != "":
		return string(api.CodeOf(err))
	case Is[*client.UnreachableError](err):
		return string(CodeUnreachable)
	case Is[*client.VerifyError](err), Is[*client.InconsistentError](err):
		return string(CodeNotVerified)
	case Is[*ledger.CorruptError](err):
		return string(CodeCorrupt)
	case Is[*ledger.RaftMismatchError](err):
		return string(CodeDataMissing)
	}
	for _, k := range known {
		if errors.Is(err, k.err) && k.code != "" {
			return string(k.code)
		}
	}
	if isOwn && own.Code != "" {
		return string(own.Code)
	}
	return string(CodeFailed)
}

// incompleteCode returns why an event was not acknowledged. If a node may have received it, the
// outcome is unknown. Otherwise, something kept it from being sent.
func incompleteCode(e *client.IncompleteError) string {
	switch {
	case e.Sent:
		return string(api.UnknownOutcome)
	case api.CodeOf(e) != "":
		return string(api.CodeOf(e))
	case Is[*client.UnreachableError](e):
		return string(CodeUnreachable)
	}
	return string(CodeTimeout)
}

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/tiledir"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/raftstore"
)

// failure is an error of the command itself, with a code and a hint.
type failure struct {
	// code is "" if the wrapped error has one.
	code code
	// hint says what to do. It is "" if the error's text does.
	hint string
	// usage is set if the command line or the configuration is wrong. The exit status is then 2.
	usage bool
	err   error
}

func (e *failure) Error() string { return e.err.Error() }
func (e *failure) Unwrap() error { return e.err }

// failf returns an error with a code and a hint.
func failf(c code, hint, format string, args ...any) error {
	return &failure{code: c, hint: hint, err: fmt.Errorf(format, args...)}
}

// usagef returns an error about the command line.
func usagef(format string, args ...any) error {
	return misuse(codeUsage, "", fmt.Errorf(format, args...))
}

// misuse returns an error about the command line or the configuration, with a code and a hint. If c
// is "", the code of err counts.
func misuse(c code, hint string, err error) error {
	return &failure{code: c, hint: hint, usage: true, err: err}
}

// errSilent is an error whose text the command has printed already.
var errSilent = errors.New("failed")

// code names an error for programs, in addition to the API's codes.
type code string

// meanings documents the codes: docs/CLI.md is written from it.
var meanings = map[code]string{}

func newCode(name code, meaning string) code {
	meanings[name] = meaning
	return name
}

var (
	codeAddressInUse   = newCode("address_in_use", "Another process is listening on one of the node's addresses.")
	codeAnchor         = newCode("anchor_fails", "A log is not consistent with one of its anchored checkpoints.")
	codeBackup         = newCode("backup_damaged", "The backup is damaged or incomplete, or the file is not a backup.")
	codeBadReceipt     = newCode("receipt_false", "The receipt is forged or was altered.")
	codeClusterFile    = newCode("cluster_file", "The cluster file is missing or invalid.")
	codeConfiguration  = newCode("configuration", "The node's configuration is invalid.")
	codeCorrupt        = newCode("corrupt", "Data on disk is corrupt.")
	codeDataAccess     = newCode("data_access", "The data directory cannot be read or written.")
	codeDataInUse      = newCode("data_in_use", "Another process is using the directory.")
	codeDataMissing    = newCode("data_missing", "Parts of the data directory are missing or do not match.")
	codeDiskFull       = newCode("disk_full", "The disk is full.")
	codeEquivocation   = newCode("equivocation", "The log signed something that cannot be true. The evidence was saved.")
	codeEvidence       = newCode("evidence_format", "The file is not an evidence file.")
	codeExport         = newCode("export_format", "The file is not an export.")
	codeFailed         = newCode("failed", "Any other error. See the message.")
	codeFalseEvidence  = newCode("evidence_false", "The evidence file proves nothing.")
	codeFalseSignature = newCode("signature_false", "The checkpoint has an invalid signature.")
	codeFile           = newCode("file_access", "A file named on the command line cannot be read or written.")
	codeForeignData    = newCode("foreign_data", "The directory is not an Exonode data directory.")
	codeFork           = newCode("fork", "Two checkpoints of one log contradict each other.")
	codeGenesis        = newCode("genesis_mismatch", "Entry 0 does not match the genesis recorded in the data directory.")
	codeHasState       = newCode("has_state", "The node has already been part of a cluster.")
	codeInput          = newCode("other_input", "The input differs from the one that the run started with.")
	codeInterrupted    = newCode("interrupted", "The command was interrupted.")
	codeMonitorState   = newCode("monitor_state", "The monitor's state directory is damaged or not writable.")
	codeNewerData      = newCode("newer_data", "The data was written by a newer version of Exonode.")
	codeNoCheckpoint   = newCode("checkpoint_format", "The log's checkpoint is malformed.")
	codeNoGenesis      = newCode("no_genesis", "The chain is empty.")
	codeNoLedger       = newCode("no_ledger", "The directory does not contain a ledger.")
	codeNoQuorum       = newCode("no_quorum", "The checkpoint lacks signatures that the policy requires.")
	codeNoRecovery     = newCode("not_recoverable", "The cluster cannot be recovered from this node.")
	codeNotVerified    = newCode("not_verified", "A node's response is inconsistent with itself or with an earlier one.")
	codeRetiredKey     = newCode("retired_key", "The data directory is a copy from before a rotation of the node's keys.")
	codeOlderEpoch     = newCode("older_epoch", "The cluster was recovered after quorum loss without this node.")
	codeOlderNote      = newCode("older_checkpoint", "The node returned an older final checkpoint than the published one.")
	codeOtherCluster   = newCode("other_cluster", "The data directory or the peer belongs to another cluster.")
	codeOtherLog       = newCode("other_log", "The directory contains another log or conflicting files.")
	codePolicy         = newCode("policy_format", "The file is not a policy.")
	codeRaftBackend    = newCode("raft_log_backend", "The data directory uses a different `--raft-log` backend.")
	codeReceipt        = newCode("receipt_format", "The file is not a receipt.")
	codeRecovering     = newCode("recovery_interrupted", "A recovery of this data directory was started but not completed.")
	codeRemoved        = newCode("removed", "The node was removed from the cluster.")
	codeRestoring      = newCode("restore_interrupted", "A restore of this data directory was started but not completed.")
	codeSeries         = newCode("backup_series", "A part of a backup is missing, or does not continue the previous one.")
	codeSource         = newCode("source_code", "The Go code cannot be analysed.")
	codeStale          = newCode("checkpoint_stale", "The log served an older checkpoint than before.")
	codeTLS            = newCode("tls_files", "A certificate or key cannot be loaded.")
	codeTiles          = newCode("tiles_mismatch", "The log's tiles or entries are missing or do not match its signed tree.")
	codeTimeout        = newCode("timeout", "The command exceeded `--timeout`. Its outcome is unknown.")
	codeUnknownNode    = newCode("unknown_node", "No member, or more than one, matches the name.")
	codeUnreachable    = newCode("unreachable", "No address responded.")
	codeUnsigned       = newCode("unsigned", "The checkpoint is not signed by any log in the policy.")
	codeUsage          = newCode("usage", "The command line is invalid.")
	codeWrongSecret    = newCode("wrong_secret", "The cluster file has the wrong secret.")
)

// replaceDamaged says what to do about a node whose data is damaged.
const replaceDamaged = "if other nodes work, remove this one (`exonode cluster remove NODE`), move its data directory away, and start it again: it joins as a new node; if it is the only node, restore a backup"

// known gives codes to errors of other packages. The first match counts. hint says what to do; if it
// is "", the error's own text does.
var known = []struct {
	err  error
	code code
	hint string
}{
	{client.ErrAddress, codeUsage, ""},
	{syscall.ENOSPC, codeDiskFull, "free disk space (a node needs about 100 MB to start), and run the command again: no acknowledged event is lost"},
	{syscall.EDQUOT, codeDiskFull, "raise the quota or free disk space (a node needs about 100 MB to start), and run the command again: no acknowledged event is lost"},
	{syscall.EMFILE, codeFailed, "raise the limit on open files (ulimit -n, or LimitNOFILE in a systemd unit), and start again"},
	{node.ErrForked, codeCorrupt, ""},
	{node.ErrForeignData, codeForeignData, ""},
	{node.ErrNewerData, codeNewerData, "use the exonode version that wrote the data, or a newer one; data cannot be downgraded"},
	{gates.ErrNewerRules, codeNewerData, "upgrade exonode; `exonode status` shows the builds that the members run"},
	{node.ErrOtherCluster, codeOtherCluster, "use that cluster's file with --cluster, or another directory with --data"},
	{node.ErrDataInUse, codeDataInUse, ""},
	{node.ErrDataAccess, codeDataAccess, "correct its permissions or owner, free disk space, or use another directory with --data"},
	{node.ErrDataMissing, codeDataMissing, ""},
	{node.ErrDamaged, codeCorrupt, ""},
	{node.ErrClusterFile, codeClusterFile, ""},
	{membership.ErrWrongSecret, codeWrongSecret, "copy the file again from a node of this cluster: its secret is wrong, or was rotated"},
	{membership.ErrForeignCluster, codeOtherCluster, "correct --seeds, or use the other cluster's file: the seeds belong to it"},
	{membership.ErrRemoved, codeRemoved, "a removed node cannot rejoin; to reuse the machine, empty its data directory and join as a new node"},
	{membership.ErrHasState, codeHasState, ""},
	{node.ErrRecovering, codeRecovering, ""},
	{node.ErrRestoring, codeRestoring, ""},
	{backup.ErrDamaged, codeBackup, "use another copy of this file; the parts before it can be restored without it"},
	{backup.ErrSeries, codeSeries, "pass all parts of one series, in order"},
	{node.ErrRetiredKey, codeRetiredKey, ""},
	{node.ErrOlderEpoch, codeOlderEpoch, ""},
	{node.ErrEpoch, codeUsage, ""},
	{node.ErrGrant, codeUsage, ""},
	{fsm.ErrNotRecoverable, codeNoRecovery, "use the data directory of a stopped node that was a member of the cluster"},
	{raftstore.ErrBackend, codeRaftBackend, "omit --raft-log to use the backend that the data directory was created with"},
	{raftstore.ErrDamaged, codeCorrupt, replaceDamaged},
	{ledger.ErrNotExist, codeNoLedger, ""},
	{ledger.ErrForeign, codeForeignData, ""},
	{ledger.ErrNewer, codeNewerData, ""},
	{ledger.ErrLocked, codeDataInUse, ""},
	{tiledir.ErrOther, codeOtherLog, "choose another directory; a recovery from quorum loss starts a new log, with its epoch in the name"},
	{tiledir.ErrDamaged, codeCorrupt, "move the directory away, and export again"},
	{tiledir.ErrBehind, codeOlderNote, "retry, or choose another node with --node: this one is behind"},
	{tiledir.ErrSource, codeNotVerified, "choose another node with --node, and check this one with `exonode verify --node`: it is damaged or lies"},
	{tiledir.ErrBusy, codeDataInUse, "wait until the other process is done"},
	{export.ErrFormat, codeExport, ""},
	{export.ErrOrder, codeExport, ""},
	{syscall.EADDRINUSE, codeAddressInUse, "stop the other process, or use another address (--peer-listen, --gossip-listen, --api-listen)"},
	{lab.ErrForeign, codeForeignData, "use another directory, or delete this one if nobody needs its files"},
	{lab.ErrInUse, codeDataInUse, "stop it (a chaos lab with `exonode chaos down`), or use another directory"},
	{node.ErrConfig, codeConfiguration, ""},
	{context.DeadlineExceeded, codeTimeout, "a node may hang: retry with the addresses of several nodes in --addr or EXONODE_ADDR, separated by commas, or with a longer --timeout"},
}

// codeOf names an error for programs.
func codeOf(err error) string {
	own, isOwn := errors.AsType[*failure](err)
	incomplete, isIncomplete := errors.AsType[*client.IncompleteError](err)
	switch {
	case isOwn && own.code != "" && own.code != codeUsage:
		return string(own.code)
	case errors.Is(err, context.Canceled):
		return string(codeInterrupted)
	case isIncomplete:
		return incompleteCode(incomplete)
	case api.CodeOf(err) != "":
		return string(api.CodeOf(err))
	case is[*client.UnreachableError](err):
		return string(codeUnreachable)
	case is[*client.VerifyError](err), is[*client.InconsistentError](err):
		return string(codeNotVerified)
	case is[*ledger.CorruptError](err):
		return string(codeCorrupt)
	case is[*ledger.RaftMismatchError](err):
		return string(codeDataMissing)
	}
	for _, k := range known {
		if errors.Is(err, k.err) {
			return string(k.code)
		}
	}
	if isOwn && own.code != "" {
		return string(own.code)
	}
	return string(codeFailed)
}

// is reports whether err wraps an error of type E.
func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// incompleteCode returns why an event was not acknowledged. If a node may have received it, the
// outcome is unknown. Otherwise, something kept it from being sent.
func incompleteCode(e *client.IncompleteError) string {
	switch {
	case e.Sent:
		return string(api.UnknownOutcome)
	case api.CodeOf(e) != "":
		return string(api.CodeOf(e))
	case is[*client.UnreachableError](e):
		return string(codeUnreachable)
	}
	return string(codeTimeout)
}

// explain formats an error for the user: what is wrong, its code, and what to do.
func (a *app) explain(err error) string {
	if errors.Is(err, errSilent) {
		return ""
	}
	if a.output == "json" {
		b, _ := json.Marshal(map[string]errorView{"error": newErrorView(err)}) // strings and numbers always encode
		return string(b)
	}
	text, hint := problem(err)
	text = fmt.Sprintf("exonode: %s (%s)", text, codeOf(err))
	if hint != "" {
		text += "\n  " + hint
	}
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = visible(lines[i]) // errors quote what users submitted
	}
	return strings.Join(lines, "\n")
}

// problem splits an error into what is wrong and what to do about it. It removes secrets from both,
// since errors quote the command line.
func problem(err error) (text, hint string) {
	text, hint = split(err)
	return api.Blank(text), api.Blank(hint)
}

func split(err error) (text, hint string) {
	if line, ok := errors.AsType[*client.LineError](err); ok {
		text, hint = split(line.Err)
		return fmt.Sprintf("line %d: %s", line.Line, text), hint
	}
	if own, ok := errors.AsType[*failure](err); ok && own.hint != "" {
		return plainly(err), own.hint
	}
	incomplete, isIncomplete := errors.AsType[*client.IncompleteError](err)
	if isIncomplete && !incomplete.Sent {
		if e, ok := errors.AsType[*api.Error](incomplete); ok && e.Code == api.Unauthorized {
			return e.Message + ": nothing was submitted", e.Hint
		} else if ok {
			return e.Message, e.Hint
		}
	}
	if errors.Is(err, context.Canceled) && !isIncomplete {
		return "interrupted", ""
	}
	if e, ok := errors.AsType[*api.Error](err); ok && !isIncomplete {
		return e.Message, e.Hint
	}
	if wrongPort(err) {
		hint = "check the port in --addr: the API's port is 7482 by default"
	} else if !isIncomplete {
		hint = hintOf(err)
	}
	return plainly(err), hint
}

// wrongPort reports that an address has the usual port for peers, or that every address accepted the
// connection and then closed it, as a node's other ports do.
func wrongPort(err error) bool {
	e, ok := errors.AsType[*client.UnreachableError](err)
	if ok && slices.ContainsFunc(e.Tried, func(t client.Attempt) bool {
		return strings.HasSuffix(t.Address, fmt.Sprintf(":%d", node.DefaultPeerPort))
	}) {
		return true
	}
	return ok && len(e.Tried) > 0 && !slices.ContainsFunc(e.Tried, func(t client.Attempt) bool {
		return !errors.Is(t.Err, io.EOF) && !errors.Is(t.Err, io.ErrUnexpectedEOF)
	})
}

// plainly returns the text of an error without package names.
func plainly(err error) string {
	return packageNames().ReplaceAllString(strings.TrimSpace(err.Error()), "$1")
}

// packageNames match the package names with which errors begin, at the start or after a colon. They
// help programmers, but not users.
var packageNames = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(^|: )(?:(?:chain|checkpoint|checkpoints|client|discovery|export|fsm|gates|ledger|membership|node|raftstore|receipt|server|signing|transport): )+`)
})

// hintOf says what to do about an error of another package.
func hintOf(err error) string {
	if errors.Is(err, node.ErrDamaged) {
		return "" // its text has the remedy
	}
	if is[*ledger.CorruptError](err) {
		return replaceDamaged
	}
	for _, k := range known {
		if errors.Is(err, k.err) {
			return k.hint
		}
	}
	return ""
}

// errorView is the JSON form of an error.
type errorView struct {
	Code     string  `json:"code"`
	Message  string  `json:"message"`
	Hint     string  `json:"hint,omitempty"`
	Field    string  `json:"field,omitempty"`
	Sequence *uint64 `json:"sequence,omitempty"`
}

func newErrorView(err error) errorView {
	v := errorView{Code: codeOf(err)}
	v.Message, v.Hint = problem(err)
	if e, ok := errors.AsType[*api.Error](err); ok {
		v.Field = e.Field
		if e.HasSequence {
			v.Sequence = &e.Sequence
		}
	}
	return v
}

// statusError is an error with an exit status of its own.
type statusError struct {
	status int
	err    error
}

func (e *statusError) Error() string { return e.err.Error() }
func (e *statusError) Unwrap() error { return e.err }

func exitStatus(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	if own, ok := errors.AsType[*failure](err); ok && own.usage || errors.Is(err, node.ErrConfig) || errors.Is(err, node.ErrClusterFile) {
		return exitUsage
	}
	return exitFailure
}

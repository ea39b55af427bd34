package datadir

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/transport"
)

// These are the names that package node may use. Dir.Path turns a name into a path.
const (
	IdentityDir  = "identity"
	RaftDir      = "raft"
	KeysDir      = "keys"
	SignedDir    = "signed"
	FormationDir = "formation"
	OutboxDir    = "outbox"

	AppliedFile        = RaftDir + "/applied"
	RunsFile           = RaftDir + "/runs.json"
	WitnessKeyFile     = KeysDir + "/witness.key"
	WitnessHistoryFile = SignedDir + "/witness.json"
	SecretFile         = "secret.json"
	AuthorityFile      = "authority.crt"
	RetiredFile        = "retired.json"
	SpareClusterFile   = "cluster.json"
	PurgedFile         = "purged.json"
	GrowthFile         = "growth.json"
	BackupsFile        = "backups.json"
	TokensFile         = "tokens.json"
	ExpiredFile        = "expired.json"
	UndeliveredFile    = "undelivered.json"
	SelectorKeysFile   = "selector-keys.json"
	WebhookFile        = "webhook.json"
	PositionsFile      = "positions.json"
)

// Only this package uses these names.
const (
	formatFile      = "FORMAT"
	lockFile        = "LOCK"
	sumsFile        = "SUMS"
	ledgerDir       = "ledger"
	keyFile         = IdentityDir + "/" + transport.KeyFile
	incarnationFile = RaftDir + "/" + transport.IncarnationFile
	backendFile     = RaftDir + "/backend"
	peersFile       = "peers.json"
	repairsFile     = "repairs.json"
	forkedFile      = "forked.txt"
	copyFile        = "copy.txt"
	olderFile       = RaftDir + "/older.txt"
	recoveryFile    = "recovery.json"
	// restoringFile contains the hash of the backup's head. No node starts while it exists. At the end of
	// the restore, it becomes restoredFile, which keeps the node from forming a new, empty ledger.
	restoringFile = "restoring"
	restoredFile  = "restored"
	// asideDir has a numbered directory per attempt to rejoin, which is called movingDir until it is complete.
	asideDir  = "damaged"
	movingDir = asideDir + "/moving"
)

// row describes some paths of a data directory. Its texts, except purpose, are Markdown for the manual (see TestDocs).
type row struct {
	// paths has patterns for path.Match, separated by spaces. A folder has its own row, and ends with a slash.
	paths   string
	purpose string
	// stays is set if the paths don't belong to the node's ID, and so stay when the node rejoins.
	stays bool
	// create is set for a folder that no store creates.
	create bool

	// summed is set for the small files, whose checksums are in sumsFile. Write them with Dir.Files.
	// For other files, checked says how damage is found. missed says what can't be detected.
	summed          bool
	checked, missed string
	// remedy is the usual one; a store names the remedy in each report of damage. note continues its text.
	remedy damage.Remedy
	note   string
	// voters is how many voters the cluster must have, if a node can only do without the file with their help.
	// One other node can supply a file, but only a quorum of others can confirm new cosigning keys.
	voters int

	// check, if not nil, adds to the findings of a start. It may use those of earlier rows, and changes nothing.
	check func(*Dir, *findings) error
	// repair carries out any remedy but a rejoin. If it is nil, that of the folder applies, or else the file is removed.
	repair func(*Dir, *damage.Error) error
}

// layout lists every path of a data directory. The first match counts. Checks run in this order, and a node sets its
// folders aside in this order.
var layout []row

func init() { // the rows' functions use layout
	const likeData = "as for `*.data`"
	layout = []row{
		{
			paths:   formatFile,
			purpose: "the rules version that a build must support, and the cluster's genesis hash",
			stays:   true,
			summed:  true,
			remedy:  damage.Rebuild,
			repair:  (*Dir).repairFormat,
			missed:  "damage that turns the version number into a higher one. The node then refuses the directory as `newer_data`",
		},
		{
			paths:   lockFile + " outbox/lock",
			purpose: "locked while a process uses the directory",
			stays:   true,
			checked: "not checked, since they have no content",
			note:    "created again",
		},
		{
			paths:   outfile.IgnoreFile,
			purpose: "keeps the directory out of Git",
			stays:   true,
			checked: "not checked, since the node never reads it",
			note:    "none needed",
		},
		{
			paths:   sumsFile,
			purpose: "the checksums of the small files",
			check:   (*Dir).checkSums,
			checked: "its own checksum; `FORMAT` tells the node that `SUMS` must exist",
			remedy:  damage.Rejoin,
		},

		{
			paths:   OutboxDir + "/",
			purpose: "the node's own events that aren't in the chain yet",
			stays:   true, // it may have their only copy
			check:   (*Dir).checkOutbox,
			repair:  (*Dir).repairOutbox,
		},
		{
			paths:   "outbox/*.seg",
			purpose: "batches of those events",
			stays:   true,
			checked: "a checksum per batch and item",
			remedy:  damage.Reset,
			note:    "; the intact items stay",
			missed:  "the loss of a file's end, which looks like a crash. Lost or damaged items are the node's own undelivered events, never a client's",
		},
		{
			paths:   repairsFile,
			purpose: "recent repairs, and repairs that aren't recorded in the chain yet",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			check:   (*Dir).checkHistory,
			repair:  func(*Dir, *damage.Error) error { return nil }, // the record of the repair has replaced it
		},
		{paths: peersFile, purpose: "the addresses of the other members, and this node's role", stays: true, summed: true, remedy: damage.Reset},

		{paths: IdentityDir + "/", purpose: "the node's identity", create: true},
		{
			paths:   keyFile,
			summed:  true,
			remedy:  damage.Rejoin,
			purpose: "the node's TLS key. After a rotation, the file also has the signatures that link the current key to the node's first key",
		},

		{paths: RaftDir + "/", purpose: "Raft's state", create: true, check: (*Dir).checkRaft, repair: (*Dir).repairRaft},
		{
			paths:   incarnationFile,
			purpose: "the incarnation: a random ID that changes if Raft's state is wiped",
			summed:  true,
			remedy:  damage.Rejoin,
			check:   (*Dir).checkIdentity,
		},
		{
			paths:   backendFile + " raft/sum.key",
			purpose: "the log's backend, and the key for the log's checksums",
			summed:  true,
			remedy:  damage.Rejoin,
		},
		{
			paths:   "raft/wal*/*.wal",
			purpose: "Raft's log",
			remedy:  damage.Rejoin,
			checked: "a checksum per entry; at startup, the node reads the whole log, and compares its end with `raft/applied`",
			missed:  "after a power failure, a damaged last write or a removed last segment",
		},
		{
			paths:   "raft/wal*/wal-meta.db raft/wal.name",
			purpose: "the list of the log's segments, and the name of their folder",
			remedy:  damage.Rejoin,
			checked: "bbolt's two meta pages; the list of segments must match the files",
			missed:  "changes to unused pages",
		},
		{
			paths:   "raft/raft.db",
			purpose: "Raft's term and vote; with `--raft-log boltdb`, also the log",
			remedy:  damage.Rejoin,
			checked: "bbolt's two meta pages, and the vote's checksum; the stored term must not be lower than the term in Raft's log. With `--raft-log boltdb`, the checks for `*.wal` apply too",
			missed:  "changes to unused pages",
		},
		{
			paths:   "raft/manifests/*",
			purpose: "the manifests, which are Raft's snapshots",
			checked: "a checksum; Raft's log must continue from the newest manifest",
			missed:  "a missing manifest that nothing needs",
			remedy:  damage.Reset,
			note:    " if Raft's log or a newer manifest can replace the damaged manifest; otherwise rejoin",
		},
		{
			paths:   AppliedFile,
			checked: "a checksum; the file must exist",
			remedy:  damage.Reset,
			purpose: "two Raft indexes: the last one applied, and the last one synced. Recoveries use these indexes, which also reveal if Raft's log has been truncated",
		},
		{
			paths:   RunsFile,
			purpose: "the node's last runs, and what it has seen of its peers' runs",
			summed:  true,
			remedy:  damage.Reset,
		},
		{
			paths:   olderFile,
			purpose: "the bar: which peers have seen more of this node than its disk has",
			check:   (*Dir).checkOlder,
			checked: "not checked; the node doesn't vote while it exists",
			remedy:  damage.Rejoin,
		},

		{paths: ledgerDir + "/", purpose: "the chain and its indexes", check: (*Dir).checkLedger, repair: (*Dir).repairLedger},
		{
			paths:   "ledger/entries/*.data ledger/entries/*.index",
			purpose: "the chain's plain segments",
			checked: "each part of an entry has a checksum, which every read checks; the scrub also checks links and hashes",
			remedy:  damage.Fetch,
			note:    "; tiles are rebuilt. If a damaged header keeps the node from starting, the remedy is rebuild",
			missed:  "damage to an old entry, until a client or the scrub reads that entry",
		},
		{
			paths:   "ledger/entries/*.headers ledger/entries/*.payloads",
			purpose: "compressed segments",
			note:    likeData,
			missed:  likeData,
			checked: "these are compressed segments. Each block of up to 256 entries has a checksum, and so has the table at the file's end",
		},
		{
			paths:   "ledger/entries/*.archived",
			purpose: "stubs for archived segments",
			missed:  likeData,
			checked: "a checksum. This file says what the [archive](run/archive.md) must contain for one segment",
			note:    "the node makes it again from its own entries. If it has deleted those, fetch",
		},
		{
			paths:   "ledger/entries/*.tmp",
			purpose: "an unfinished segment",
			checked: "not checked: a crash has left such a file unfinished",
			note:    "none needed; the next start or write removes it",
		},
		{
			paths:   "ledger/db.new/*",
			purpose: "the indexes during a rebuild",
			checked: "at startup, the folder must not exist",
			remedy:  damage.Rebuild,
		},
		{
			paths:   "ledger/ARCHIVE",
			purpose: "the archive's location, if there is one",
			checked: "not checked. It has the archive's location",
			note:    "each start with `--archive` writes it again",
			missed:  "all damage. A node that starts without `--archive` then can't reach its archive",
		},
		{
			paths:   "ledger/db/*.sst",
			purpose: "the chain's indexes, and the folded state",
			remedy:  damage.Rebuild,
			checked: "at startup, the node checks each file's size, and the checksums of the smallest files, up to 32 MiB; reads and scrubs check the other files",
			missed:  "damage to a file that wasn't checked at startup, until a read or the scrub reaches it",
		},
		{
			paths:   "ledger/db/names-*",
			purpose: "the search index's hashes of erasable names",
			checked: "each block has a checksum, which every read checks; the scrub also compares the hashes with the local entries",
			note:    "the running node deletes the file, and derives it from the entries again",
			missed:  "damage to a block, until a search, an erasure or the scrub reads it",
		},
		{
			paths:   "ledger/db/MANIFEST-* ledger/db/marker.* ledger/db/*.log",
			purpose: "the list of those files, and recent changes",
			remedy:  damage.Rebuild,
			checked: "checksums; the database's sequence numbers must have no gap from `MANIFEST-*` through the `*.log` files, and must reach Raft's newest manifest",
			missed:  "the loss of a file's end. This looks like a crash, and is harmless, because Raft applies the lost entries again. A scrub doesn't read the current `*.log`",
		},
		{
			paths:   "ledger/LEDGER ledger/db/OPTIONS-*",
			purpose: "the ledger's format, and the database's options",
			remedy:  damage.Rebuild,
			checked: "must exist and parse",
			missed:  "changed options, which aren't used",
		},
		{
			paths:   "ledger/db/LOCK",
			purpose: "locked while a process uses the ledger",
			checked: "not checked, since they have no content",
			note:    "created again",
		},

		{paths: KeysDir + "/", purpose: "the keys that sign checkpoints", create: true},
		{
			paths:   SignedDir + "/",
			purpose: "what the node last signed with the keys in `keys/`. Never restore this folder from a copy",
			create:  true,
		},
		{
			paths:   WitnessKeyFile + " " + WitnessHistoryFile,
			purpose: "the node's key as a witness of other logs, and what it has cosigned",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    "; give the node's new witness key to the operators of the logs that it cosigns",
		},
		{
			paths:   "keys/log-*.key",
			purpose: "the log's signing key, if the node has it",
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from a peer",
			voters:  2,
		},
		{
			paths:   "keys/*.key signed/cosign.json",
			purpose: "the node's cosigning keys, and what it last cosigned",
			summed:  true,
			remedy:  damage.Reset,
			note:    "; the other voters confirm the node's new keys",
			voters:  3,
		},
		{
			paths:   "signed/log.json signed/final.txt signed/judged-*[0-9]",
			summed:  true,
			remedy:  damage.Reset,
			purpose: "what the node last signed with the log's key, the newest final checkpoint, and how far the node has verified the chain",
		},
		{paths: FormationDir + "/", purpose: "the state of the cluster's formation", create: true},
		{
			paths:   "formation/promise.json",
			purpose: "what the node promised to other nodes while the cluster formed",
			summed:  true,
			remedy:  damage.Reset,
		},

		{
			paths:   SecretFile,
			purpose: "the cluster's secret, once it has been rotated",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from a peer",
			voters:  2,
			repair:  (*Dir).repairSecret,
		},
		{
			paths:   AuthorityFile,
			purpose: "the certificate of the authority from which the node last issued its own",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
		},
		{
			paths:   PurgedFile,
			purpose: "the last redaction whose bytes have been erased from this disk",
			summed:  true,
			remedy:  damage.Reset,
		},
		{paths: GrowthFile, purpose: "the ledger's size at each hour of the last week", summed: true, remedy: damage.Reset},
		{
			paths:   TokensFile,
			purpose: "when each token was last used, and when client certificates expire",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from the peers",
		},
		{
			paths:   ExpiredFile,
			purpose: "the hashes of tokens that have expired lately",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from the peers",
		},
		{
			paths:   SelectorKeysFile,
			purpose: "the keys for the selectors of erasures, in the seven days after a recovery",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from the peers",
		},
		{
			paths:   UndeliveredFile,
			purpose: "the senders whose events were refused in the last week",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from the peers",
		},
		{
			paths:   BackupsFile,
			purpose: "the backups that were last reported",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from the peers",
		},
		{
			paths:   WebhookFile,
			purpose: "what the webhook has delivered",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from the peers",
		},
		{
			paths:   PositionsFile,
			purpose: "how far entries have been forwarded to other systems",
			stays:   true,
			summed:  true,
			remedy:  damage.Reset,
			note:    ", then fetched from the peers. A node without peers forwards its entries to their destinations again",
		},

		{
			paths:   asideDir + "/",
			purpose: "the node's previous state, if it had to join again",
			stays:   true,
			checked: "not checked, since the node never reads it",
			note:    "none needed",
		},
		{
			paths:   forkedFile,
			purpose: "if this node's chain has forked, the checkpoint that the chain contradicts, or another reason",
			stays:   true,
			checked: "not checked; the node serves only its status while it exists",
			note:    "none; keep the directory as evidence",
		},
		{
			paths:   copyFile,
			purpose: "a mark that another process has this node's identity, and its seat",
			stays:   true,
			checked: "not checked; no node starts while it exists",
			note:    "none; let the machine join as a new node",
		},
		{
			paths:   recoveryFile,
			purpose: "the decisions of a recovery that is in progress",
			stays:   true,
			checked: "must parse",
			note:    "none; the recovery stops",
			missed:  "changes that leave it valid",
		},
		{
			paths:   restoringFile,
			purpose: "a mark that a restore from a backup is in progress",
			stays:   true,
			checked: "must name the backup",
			note:    "none; empty the directory, and restore again",
		},
		{paths: restoredFile, purpose: "a mark that a restore is done", summed: true, remedy: damage.Reset},
		{
			paths:   RetiredFile,
			purpose: "after a restore, the secrets that the node refuses on its first start",
			stays:   true,
			checked: "must parse",
			note:    "none; empty the directory, and restore again",
			missed:  "its loss, and changes that leave it valid",
		},
		{
			paths:   SpareClusterFile,
			purpose: "after a restore, a cluster file with a new secret",
			stays:   true,
			checked: "not checked until it is used as the cluster file",
			note:    "none; use another copy",
			missed:  "its loss, and changes that leave it valid",
		},

		{
			paths:   "*.new *.tmp",
			purpose: "the unfinished next version of another file",
			stays:   true,
			checked: "not checked: a crash has left such a file unfinished",
			note:    "none needed; the next start or write removes it",
		},
		{
			paths:   "*/*.new */*.tmp",
			purpose: "the same, in a folder other than `outbox/`",
			checked: "not checked: a crash has left such a file unfinished",
			note:    "none needed; the next start or write removes it",
		},
	}
}

func (r row) patterns() []string { return strings.Fields(r.paths) }

// rowOf returns the row of a name in the directory, or else that of its folder, or else the zero value.
func rowOf(name string) row {
	for _, r := range layout {
		for _, pattern := range r.patterns() {
			if ok, _ := path.Match(pattern, name); ok {
				return r
			}
		}
	}
	return folderOf(name)
}

// folderOf returns the row of the folder that has a name, or is that name. It returns the zero value if there is none.
func folderOf(name string) row {
	top, _, _ := strings.Cut(name, "/")
	if i := slices.IndexFunc(layout, func(r row) bool { return r.paths == top+"/" }); i >= 0 {
		return layout[i]
	}
	return row{}
}

// topNames returns the patterns of the files and folders at the top of the directory.
func topNames() (names []string) {
	for _, r := range layout {
		for _, pattern := range r.patterns() {
			if !strings.Contains(path.Clean(pattern), "/") {
				names = append(names, pattern)
			}
		}
	}
	return names
}

// folders returns the names of the folders whose rows meet a condition.
func folders(where func(row) bool) (names []string) {
	for _, r := range layout {
		if name, ok := strings.CutSuffix(r.paths, "/"); ok && where(r) {
			names = append(names, name)
		}
	}
	return names
}

// Unlisted returns the files of a directory that have no row of their own. Tests call it on the directories of real nodes.
func Unlisted(dir string) (names []string, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasPrefix(name, asideDir+"/") {
			return err
		}
		if rowOf(name).paths == folderOf(name).paths {
			names = append(names, name)
		}
		return nil
	})
	return names, err
}

package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/sums"
)

// A data directory's FORMAT file has two lines: dataFormat with a number, and the genesis hash of the
// directory's cluster. The number is the rules version that a build must support. It is 1 in directories
// of version 0.1, and until a node has opened its ledger.
const (
	formatFile = "FORMAT"
	dataFormat = "exonode-data/"
)

// Errors about a data directory. Each comment says what the operator should do.
var (
	// ErrForeignData means that Exonode didn't create the directory. Choose another one.
	ErrForeignData = errors.New("not an Exonode data directory")
	// ErrNewerData means that a newer version of Exonode wrote the directory. Run that version.
	ErrNewerData = errors.New("data directory was written by a newer version of Exonode")
	// ErrOtherCluster means that the directory belongs to another cluster. Use that cluster's
	// file, or another directory.
	ErrOtherCluster = errors.New("data directory belongs to another cluster")
	// ErrDataInUse means that another process is using the directory. Stop that process.
	ErrDataInUse = errors.New("data directory is in use by another process")
	// ErrDataMissing means that part of the directory is missing. Restore it, or let the node
	// join again.
	ErrDataMissing = errors.New("data directory is incomplete")
	// ErrDataAccess means that the directory can't be read or written. Fix its permissions.
	ErrDataAccess = errors.New("data directory cannot be read or written")
)

// dataDir is an open, locked data directory:
//
//	FORMAT         format and genesis hash
//	LOCK           locked while a process runs
//	SUMS           the checksums of the small files (see smallFiles)
//	peers.json     where the other members are
//	repairs.json   recent repairs, and those that aren't in the chain yet
//	damaged/       the previous state of a node that joins again, until it has caught up
//	forked.txt     a final checkpoint that contradicts this node's chain
//	recovery.json  the decisions of a recovery after quorum loss, while it is in progress
//	restoring      marks a restore from a backup in progress; renamed to restored at its end
//	retired.json   what a backup says about secrets, until the restored node first starts
//	cluster.json   a cluster file with a new secret, from a restore
//	purged.json    the newest redaction whose bytes have been removed from this disk
//	growth.json    the ledger's size during the last week
//	secret.json    the cluster's secret, once it has been rotated
//	tokens.json    when tokens were last used
//	webhook.json   which of the webhook's messages were delivered
//	positions.json how far entries were forwarded to each destination
//	identity/      the node's TLS key
//	keys/          the keys that sign checkpoints: the node's own, and the log's if it has it
//	signed/        what was last signed with them, how far the chain was verified for that, and
//	               the newest final checkpoint; never part of a backup
//	formation/     what the node promised while the cluster formed
//	raft/          raft's log, vote and manifests, the incarnation, and the last applied index
//	ledger/        the chain
//	outbox/        the node's own events that are not yet in the chain
//
// Only ledger/ is derived from raft/. Everything else is synced before it counts, except the
// last applied index (see mark) and the values of package shared.
type dataDir struct {
	path   string
	unlock func() error
	// files accesses the small files.
	files *sums.Inventory
}

func newDataDir(path string) *dataDir { return &dataDir{path: path, files: newInventory(path)} }

func (d *dataDir) sub(name string) string { return filepath.Join(d.path, name) }

// openDataDir opens or creates the data directory of the cluster with the given genesis hash,
// and locks it.
func openDataDir(path, genesis string) (*dataDir, error) {
	d, err := lockDataDir(path, genesis)
	if err != nil {
		return nil, err
	}
	if err := d.makeParts(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// lockDataDir is like openDataDir, but adds nothing to an existing directory except its lock.
func lockDataDir(path, genesis string) (_ *dataDir, err error) {
	if runtime.GOOS == "windows" {
		return nil, errors.New("nodes don't run on Windows, which can't sync directories: use Linux, a container or WSL")
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if err := makeSynced(path, durable.SyncDir); err != nil {
			return nil, accessError(path, err)
		}
	}
	d := newDataDir(path)
	// Check before writing anything: a directory that isn't ours must stay unchanged.
	if _, err := d.inspect(genesis); err != nil {
		return nil, err
	}
	if d.unlock, err = durable.Lock(d.sub("LOCK")); errors.Is(err, durable.ErrLocked) {
		return nil, fmt.Errorf("%w: %s: stop the other node, or use another directory", ErrDataInUse, path)
	} else if err != nil {
		return nil, accessError(path, err)
	}
	// Check again: another process may have used the directory in the meantime.
	fresh, err := d.inspect(genesis)
	if err == nil && fresh {
		if werr := writeFileSynced(d.sub(formatFile), []byte(dataFormat+"1\n"+genesis+"\n")); werr != nil {
			err = accessError(path, werr)
		}
	}
	if err != nil {
		return nil, errors.Join(err, d.unlock())
	}
	return d, nil
}

// makeParts creates the subdirectories that no other package creates. It syncs their parent, so
// that a crash doesn't lose them with the synced files in them.
func (d *dataDir) makeParts() error {
	for _, part := range []string{"identity", "keys", "signed", "formation", "raft"} {
		if err := os.MkdirAll(d.sub(part), 0o700); err != nil {
			return accessError(d.sub(part), err)
		}
	}
	if err := durable.SyncDir(d.path); err != nil {
		return accessError(d.path, err)
	}
	return nil
}

// inspect reports whether the directory is new. It returns an error if the directory isn't for
// this cluster. If FORMAT is damaged, the inventory tells, and the node repairs the file.
func (d *dataDir) inspect(genesis string) (fresh bool, err error) {
	format, err := os.ReadFile(d.sub(formatFile))
	listed := newDataDir(d.path)
	switch {
	case formatRules(format) <= gates.NewestRules && listed.loadSums() == nil && listed.intactFormat(genesis) != nil:
		return false, nil
	case errors.Is(err, fs.ErrNotExist):
		return true, mustBeEmpty(d.path)
	case err != nil:
		return false, accessError(d.path, err)
	}
	return false, checkFormat(d.path, string(format), genesis)
}

func (d *dataDir) Close() error { return d.unlock() }

func accessError(path string, err error) error {
	return fmt.Errorf("%w: %s: %w", ErrDataAccess, path, err)
}

// mustBeEmpty returns an error if the directory contains anything except what a crash of
// openDataDir leaves behind, or lost+found.
func mustBeEmpty(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return accessError(path, err)
	}
	for _, e := range entries {
		if n := e.Name(); n != "LOCK" && n != "FORMAT.tmp" && n != "lost+found" {
			return fmt.Errorf("%w: %s contains %q and no FORMAT file: use an empty directory", ErrForeignData, path, n)
		}
	}
	return nil
}

func checkFormat(path, format, genesis string) error {
	lines := strings.Split(format, "\n")
	name, version, ok := strings.Cut(lines[0], "/")
	rules, _ := strconv.ParseUint(version, 10, 64)
	switch {
	case !ok || name != "exonode-data" || len(lines) < 2:
		return fmt.Errorf("%w: %s: use another directory", ErrForeignData, path)
	case rules != 1 && (rules < gates.FirstRules || rules > gates.NewestRules):
		return fmt.Errorf("%w: %s has format %s, but this build supports rules up to version %d", ErrNewerData, path, version, gates.NewestRules)
	case lines[1] != genesis:
		return fmt.Errorf("%w: %s was created for genesis %s, the cluster file has %s", ErrOtherCluster, path, lines[1], genesis)
	}
	return nil
}

// raiseFormat records that builds must support a rules version. It never lowers the number: after a
// crash, the ledger may be behind it.
func (d *dataDir) raiseFormat(rules uint64) error {
	format, err := d.files.ReadFile(d.sub(formatFile))
	if err != nil {
		return accessError(d.path, err)
	}
	if formatRules(format) >= rules {
		return nil
	}
	_, rest, _ := strings.Cut(string(format), "\n")
	return d.replace(formatFile, fmt.Appendf(nil, "%s%d\n%s", dataFormat, rules, rest))
}

// writeFileSynced writes a file that only its owner can read under a temporary name, syncs it and renames it.
// It then syncs the directory, which is the commit point.
func writeFileSynced(path string, b []byte) error {
	if err := durable.WriteFile(path+".tmp", b); err != nil {
		return err
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

// makeSynced creates a directory and its missing parents. It syncs the parent of each, so that a
// power failure doesn't lose them.
func makeSynced(path string, sync func(dir string) error) error {
	parent := filepath.Dir(filepath.Clean(path))
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) {
		if err := makeSynced(parent, sync); err != nil {
			return err
		}
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return sync(parent)
}

// has reports whether a file may exist in the directory.
func (d *dataDir) has(name string) bool {
	_, err := os.Stat(d.sub(name))
	return !errors.Is(err, fs.ErrNotExist)
}

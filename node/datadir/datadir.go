package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/transport"
)

// A data directory's FORMAT file has two lines: dataFormat with a number, and the genesis hash of the
// directory's cluster. The number is the rules version that a build must support. It is 1 in directories
// of version 0.1, and until a node has opened its ledger.
const dataFormat = "exonode-data/"

// Config describes a data directory, and how to open the stores in it.
type Config struct {
	DataDir string
	// Genesis is the hash of the cluster's genesis document.
	Genesis string
	ChainID chain.ID
	// Standby asks for that role. It only affects a node that has never been a member.
	Standby bool

	// Raft configures raft's stores. Its Dir, Fatal and Logger are ignored.
	Raft          raftstore.Config
	LedgerOptions func() ledger.Options
	OutboxOptions diskqueue.Options
	// LeaveArchive, if not nil, is called with the ledger's directory before the ledger is opened.
	LeaveArchive func(dir string) error

	// NoRepair leaves all damage to the operator.
	NoRepair      bool
	ScrubInterval time.Duration
	// HurryScrubs lets a scrub work without rests while someone waits for it. The chaos lab allows a minute for a repair.
	HurryScrubs bool
	// AskToRejoin returns once the cluster agrees that the node may give up its state. members are their addresses,
	// and tree has every entry that the node has acknowledged. The error is for the operator.
	AskToRejoin func(Rejoin) (members []string, tree signing.Head, err error)
	// Rebuilding is called with the progress of a rebuild of the ledger, in entries.
	Rebuilding func(done, total uint64)

	// Signing and SetAside are those of node.Platform. NoChecksums is set if small files are kept elsewhere.
	Signing     atomicfile.FS
	SetAside    func() error
	NoChecksums bool

	Board *damage.Board
	Now   func() time.Time
	Log   *slog.Logger
	// Fatal ends the process.
	Fatal func(error)
}

// Dir is a data directory. Each of its stores is nil until it is opened.
//
// Only the ledger is derived from raft's stores. Everything else is synced before it counts, except the
// last applied index and the values of package sharedfile.
type Dir struct {
	// Config may be replaced until OpenStores.
	Config
	// Identity is the node's key as of the start.
	Identity    *transport.Identity
	Incarnation string
	Outbox      *diskqueue.Queue
	Stores      *raftstore.Stores
	Ledger      *ledger.Store
	FSM         *fsm.FSM

	unlock  func() error
	files   *checksums
	repairs *repairLog
	// rebuild is set if OpenStores must rebuild the ledger's database.
	rebuild bool
	// barred has the findings of a start that has left the node barred, or is nil.
	barred *findings
}

func newDataDir(path string) *Dir {
	return &Dir{Config: Config{DataDir: path}, files: layoutChecksums(path)}
}

// Path returns the path of a name in the directory.
func (d *Dir) Path(name string) string { return filepath.Join(d.DataDir, name) }

// openDataDir opens or creates the data directory of the cluster with the given genesis hash,
// and locks it.
func openDataDir(path, genesis string) (*Dir, error) {
	d, err := Lock(Config{DataDir: path, Genesis: genesis})
	if err != nil {
		return nil, err
	}
	if err := d.makeParts(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Lock creates the directory if it is missing, and locks it. It adds nothing to one that is in use except the lock.
func Lock(cfg Config) (_ *Dir, err error) {
	if runtime.GOOS == "windows" {
		return nil, errors.New("nodes don't run on Windows, which can't sync directories: use Linux, a container or WSL")
	}
	path := cfg.DataDir
	if err := outfile.MakeSecretDir(path, topNames()...); err != nil {
		return nil, AccessError(path, err)
	}
	d := &Dir{Config: cfg, files: layoutChecksums(path)}
	// Check before writing anything: a directory that isn't ours must stay unchanged.
	if _, err := d.inspect(cfg.Genesis); err != nil {
		return nil, err
	}
	d.unlock, err = atomicfile.Lock(d.Path(lockFile))
	if errors.Is(err, atomicfile.ErrLocked) {
		return nil, fmt.Errorf("%w: %s: stop the other node, or use another directory", ErrDataInUse, path)
	}
	if err != nil {
		return nil, AccessError(path, err)
	}
	if err := d.formatIfNew(); err != nil {
		return nil, errors.Join(err, d.unlock())
	}
	return d, nil
}

// formatIfNew writes FORMAT if the locked directory is new. It checks the directory again, since another process may have
// used it before it was locked.
func (d *Dir) formatIfNew() error {
	fresh, err := d.inspect(d.Genesis)
	if err != nil || !fresh {
		return err
	}
	if err := writeFileSynced(d.Path(formatFile), []byte(dataFormat+"1\n"+d.Genesis+"\n")); err != nil {
		return AccessError(d.DataDir, err)
	}
	return nil
}

// makeParts creates the subdirectories that no other package creates. It syncs their parent, so
// that a crash doesn't lose them with the synced files in them.
func (d *Dir) makeParts() error {
	for _, part := range folders(func(r row) bool { return r.create }) {
		if err := os.MkdirAll(d.Path(part), 0o700); err != nil {
			return AccessError(d.Path(part), err)
		}
	}
	if err := atomicfile.SyncDir(d.DataDir); err != nil {
		return AccessError(d.DataDir, err)
	}
	return nil
}

// inspect reports whether the directory is new. It returns an error if the directory isn't for
// this cluster. If FORMAT is damaged, the checksum list tells, and the node repairs the file.
func (d *Dir) inspect(genesis string) (fresh bool, err error) {
	format, err := os.ReadFile(d.Path(formatFile))
	switch {
	case formatRules(format) <= gates.NewestRules && sumsMatchGenesis(d.DataDir, genesis):
		return false, nil
	case errors.Is(err, fs.ErrNotExist):
		return true, mustBeEmpty(d.DataDir)
	case err != nil:
		return false, AccessError(d.DataDir, err)
	}
	return false, checkFormat(d.DataDir, string(format), genesis)
}

// sumsMatchGenesis reports whether a directory's checksum list is intact, and expects a FORMAT file of this cluster.
func sumsMatchGenesis(path, genesis string) bool {
	d := newDataDir(path)
	if err := d.loadSums(); err != nil {
		return false
	}
	return d.intactFormat(genesis) != nil
}

// Close closes what is open, in reverse order, and unlocks the directory. It may be called twice.
func (d *Dir) Close() (err error) {
	if d.Ledger != nil {
		err = d.Ledger.Close()
	}
	if d.Stores != nil {
		err = errors.Join(err, d.Stores.Close())
	}
	if d.Outbox != nil {
		err = errors.Join(err, d.Outbox.Close())
	}
	if d.unlock != nil {
		err = errors.Join(err, d.unlock())
		d.unlock = nil
	}
	return err
}

// mustBeEmpty returns an error if the directory contains anything except what a crash of
// openDataDir leaves behind, or lost+found.
func mustBeEmpty(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return AccessError(path, err)
	}
	allowed := []string{lockFile, formatFile + ".tmp", outfile.IgnoreFile, "lost+found"}
	for _, e := range entries {
		if !slices.Contains(allowed, e.Name()) {
			return fmt.Errorf("%w: %s contains %q and no FORMAT file: use an empty directory", ErrForeignData, path, e.Name())
		}
	}
	return nil
}

func checkFormat(path, format, genesis string) error {
	lines := strings.Split(format, "\n")
	name, version, ok := strings.Cut(lines[0], "/")
	rules, _ := strconv.ParseUint(version, 10, 64)
	supported := rules >= gates.FirstRules && rules <= gates.NewestRules
	switch {
	case !ok || name != "exonode-data" || len(lines) < 2:
		return fmt.Errorf("%w: %s: use another directory", ErrForeignData, path)
	case rules != 1 && !supported:
		return fmt.Errorf("%w: %s has format %s, but this build supports rules up to version %d", ErrNewerData, path, version, gates.NewestRules)
	case lines[1] != genesis:
		return fmt.Errorf("%w: %s was created for genesis %s, the cluster file has %s", ErrOtherCluster, path, lines[1], genesis)
	}
	return nil
}

// raiseFormat records that builds must support a rules version. It never lowers the number: after a
// crash, the ledger may be behind it.
func (d *Dir) raiseFormat(rules uint64) error {
	format, err := d.files.ReadFile(d.Path(formatFile))
	if err != nil {
		return AccessError(d.DataDir, err)
	}
	if formatRules(format) >= rules {
		return nil
	}
	_, rest, _ := strings.Cut(string(format), "\n")
	return d.Replace(formatFile, fmt.Appendf(nil, "%s%d\n%s", dataFormat, rules, rest))
}

// writeFileSynced writes a file that only its owner can read under a temporary name, syncs it and renames it.
// It then syncs the directory, which is the commit point.
func writeFileSynced(path string, b []byte) error {
	if err := atomicfile.WriteFile(path+".tmp", b); err != nil {
		return err
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// Has reports whether a file may exist in the directory.
func (d *Dir) Has(name string) bool {
	_, err := os.Stat(d.Path(name))
	return !errors.Is(err, fs.ErrNotExist)
}

package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/outfile"
	"github.com/exonode/exonode/internal/verifier"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/node/signing"
	"github.com/exonode/exonode/transport"
)

// ErrRestoring means that a restore of the data directory was started but not completed. Run it
// again, with the same backup.
var ErrRestoring = errors.New("a restore from a backup was interrupted")

// restoringFile contains the hash of the backup's head. No node starts while it exists. At the end of
// the restore, it becomes restoredFile, which keeps the node from forming a new, empty ledger.
const (
	restoringFile = "restoring"
	restoredFile  = "restored"
)

// RestoreConfig configures the restore of one data directory.
type RestoreConfig struct {
	// DataDir must be empty, or be left from the same restore.
	DataDir string
	// LogBackend may be "" for the default, or for that of an earlier attempt.
	LogBackend raftstore.Backend
	// Source has the chain from entry 0 up to Head. It is read several times.
	Source chain.Source
	Head   chain.Head
	// Heritage saves a pass over Source. It may be nil.
	Heritage *Heritage
	// Join prepares a node that joins the restored cluster. Otherwise, the node founds it.
	Join bool
	// Reason is recorded in the chain.
	Reason string
	// Now is this machine's clock, from which the new epoch follows.
	Now func() time.Time
	// Progress is called with the number of entries that are durable.
	Progress func(uint64)

	// reached is for tests. It is called after each completed step.
	reached func(step string) error
}

// Restored describes a restored data directory.
type Restored struct {
	DataDir string `json:"data"`
	NodeID  string `json:"node_id"`
	// Epoch is the epoch that the founder begins. It is 0 for a node that joins.
	Epoch uint64 `json:"epoch,omitempty"`
	// Resumed is the number of entries that an earlier attempt had written.
	Resumed uint64 `json:"resumed,omitempty"`
}

// restoring is a restore in progress.
type restoring struct {
	*storage
	cfg     RestoreConfig
	genesis *fsm.Genesis
	result  Restored
}

// CheckRestore returns an error if Restore would refuse the directory or the clock. It changes nothing.
func CheckRestore(ctx context.Context, cfg RestoreConfig) error {
	_, _, err := checkRestore(ctx, &cfg)
	return err
}

// Restore builds the data directory of a new node from a backup. It first verifies the chain as
// `exonode verify` does. If an entry is bad, it changes nothing, and the error wraps a
// [*chain.BadEntryError].
//
// The founder gives up all earlier nodes, and begins a new epoch with a new key for the log. Like the
// first epoch of a ledger, its number follows from the clock. So, if clocks are right, it is later than
// every epoch of the lost cluster, and of earlier restores. Nodes that join only stage the entries, as
// if they had fetched them. Both refuse a cluster file whose secret the backup shows to be retired.
//
// After a crash at any point, nodes refuse the directory with ErrRestoring, and another call continues
// the work. The commit point is the renaming of restoringFile. Until a node has started on the
// directory, the call can still be repeated: the caller may not have seen the result.
func Restore(ctx context.Context, cfg RestoreConfig) (_ Restored, err error) {
	genesis, hash, err := checkRestore(ctx, &cfg)
	if err != nil {
		return Restored{}, err
	}
	if err := verifier.Require(ctx, cfg.Source, cfg.Head); err != nil {
		return Restored{}, fmt.Errorf("restore %s: %w", cfg.DataDir, err)
	}
	r := &restoring{storage: &storage{process: &process{cfg: Config{DataDir: cfg.DataDir}, log: slog.New(slog.DiscardHandler)}}, cfg: cfg, genesis: genesis}
	defer func() { err = errors.Join(err, r.close()) }()
	if r.dir, err = openDataDir(cfg.DataDir, hash); err != nil {
		return Restored{}, err
	}
	for _, step := range []struct {
		name    string
		founder bool
		do      func(context.Context) error
	}{
		{"open", false, r.begin},
		{"import", false, r.load},
		{"secrets", false, r.keepSecrets},
		{"adopt", true, r.adopt},
		{"seal", true, r.seal},
		{"manifest", true, r.writeManifest},
		{"finish", false, r.finish},
	} {
		if step.founder && cfg.Join {
			continue
		}
		if err = step.do(ctx); err == nil && cfg.reached != nil {
			err = cfg.reached(step.name)
		}
		if err != nil {
			return Restored{}, fmt.Errorf("restore %s: %w", cfg.DataDir, err)
		}
		outfile.Reached(step.name)
	}
	return r.result, nil
}

// checkRestore returns the backup's genesis document and its hash.
func checkRestore(ctx context.Context, cfg *RestoreConfig) (genesis *fsm.Genesis, hash string, err error) {
	var first catalog.ChainGenesis
	for rec, err := range cfg.Source.Records(ctx, 0, 1) {
		if err == nil {
			err = decodePayload(&rec, &first)
		}
		if err != nil {
			return nil, "", err
		}
	}
	if genesis, err = fsm.ParseGenesis([]byte(first.Document)); err != nil {
		return nil, "", err
	}
	hash = chain.GenesisHash([]byte(first.Document)).String()
	if behind := time.Unix(0, cfg.Head.Time).Sub(cfg.Now()); !cfg.Join && behind > maxRestoreSkew {
		return nil, "", fmt.Errorf("%w: this machine's clock is %v behind the backup's newest entry, so the epoch may have been used: set the clock", ErrEpoch, behind.Round(time.Second))
	}
	d := newDataDir(cfg.DataDir)
	switch begun, err := os.ReadFile(d.sub(restoringFile)); {
	case errors.Is(err, fs.ErrNotExist):
		return genesis, hash, d.checkUnused(hash, cfg.mark())
	case err != nil:
		return nil, "", accessError(d.path, err)
	case string(begun) != cfg.mark():
		return nil, "", fmt.Errorf("%w: %s was being restored from another backup, or in another role: repeat that command, or empty the directory", ErrRestoring, d.path)
	}
	return genesis, hash, nil
}

// checkUnused returns an error if a node has run on the directory, or if another restore made it a
// founder. A node creates its outbox before it does anything else.
func (d *dataDir) checkUnused(genesis, mark string) error {
	err := CheckFresh(d.path, genesis)
	switch {
	case !errors.Is(err, membership.ErrHasState) || !d.has(restoredFile) || d.has("outbox"):
		return err
	case d.marked(restoredFile, mark):
		return nil
	}
	return fmt.Errorf("%w: %s was restored from another backup, or in another role: start a node on it, or empty it", membership.ErrHasState, d.path)
}

// maxRestoreSkew is how far the newest entry may be ahead of the founder's clock.
const maxRestoreSkew = 30 * time.Second

// mark returns the content of restoringFile.
func (cfg *RestoreConfig) mark() string {
	if cfg.Join {
		return cfg.Head.Hash.String() + " join\n"
	}
	return cfg.Head.Hash.String() + " found\n"
}

// begin opens the stores, and marks the directory. It drops staged entries of unknown origin.
func (r *restoring) begin(context.Context) (err error) {
	if err := r.dir.raiseFormat(gates.FirstRules); err != nil { // older builds ignore the mark
		return err
	}
	if r.identity, err = loadOrCreate(r.dir.sub("identity"), transport.LoadIdentity, transport.CreateIdentity); err != nil {
		return err
	}
	if r.incarn, err = loadOrCreate(r.dir.sub("raft"), transport.LoadIncarnation, transport.CreateIncarnation); err != nil {
		return err
	}
	r.stores, err = raftstore.Open(raftstore.Config{Dir: r.dir.sub("raft"), Backend: r.cfg.LogBackend, WriteTimeout: time.Minute, Fatal: func(error) {}})
	if err != nil {
		return err
	}
	if err := r.openLedger(); err != nil {
		return err
	}
	if mark := r.cfg.mark(); !r.dir.marked(restoringFile, mark) && !r.dir.marked(restoredFile, mark) {
		if err := errors.Join(r.ledger.DropStaging(), r.ledger.Flush()); err != nil {
			return err
		}
	}
	if err := writeFileSynced(r.dir.sub(restoringFile), []byte(r.cfg.mark())); err != nil {
		return accessError(r.dir.path, err)
	}
	r.result = Restored{DataDir: r.cfg.DataDir, NodeID: r.identity.NodeID(), Resumed: min(r.ledger.Staged().Size, r.cfg.Head.Size)}
	r.fsm, err = fsm.New(fsm.Config{Store: r.ledger, Staging: r.ledger, ChainID: r.genesis.ChainID, NodeID: r.result.NodeID, Fatal: func(error) {}, Logger: r.log})
	return err
}

// marked reports whether a file shows that the same restore worked on the directory before.
func (d *dataDir) marked(name, mark string) bool {
	b, err := os.ReadFile(d.sub(name))
	return err == nil && string(b) == mark
}

// load stages the entries. From the point at which the chain's rules allow it, it compresses them as it goes, so
// that a restore needs little more room than the old nodes did.
func (r *restoring) load(ctx context.Context) error {
	if r.head().Size > 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var compression sync.WaitGroup
	defer compression.Wait()
	defer cancel()
	compressing := false
	return r.fsm.Import(ctx, r.cfg.Source, r.cfg.Head, func(done uint64) {
		if !compressing {
			rules, err := r.fsm.StagedRules() // Import meets the same error
			if compressing = err == nil && rules >= gates.ArchiveRules; compressing {
				compression.Go(func() { _ = r.ledger.Compress(ctx, ledger.Compression{}) }) // as above
			}
		}
		r.ledger.AwaitRoom(ctx)
		r.cfg.Progress(done)
	})
}

func (r *restoring) adopt(context.Context) error {
	if r.head().Size > 0 {
		return nil
	}
	return r.fsm.Adopt()
}

// seal begins the new epoch. A crash may undo this until writeManifest has run. The next attempt then
// chooses another epoch and key, which is safe: no node has run on the directory.
func (r *restoring) seal(ctx context.Context) error {
	if r.head().Size > r.cfg.Head.Size {
		return nil
	}
	key := signing.NewKey()
	if err := checkpoints.KeepLogKey(r.dir.sub("keys"), nil, key); err != nil {
		return err
	}
	id, now, meta := r.identity.NodeID(), r.cfg.Now(), r.ledger.Meta()
	epoch := restoreEpoch(r.epoch(), r.genesis.Created, time.Unix(0, r.cfg.Head.Time), now)
	return r.fsm.Recover(fsm.Recovery{
		Index: meta.Applied + 1, Term: meta.AppliedTerm, Epoch: epoch, Restore: true, Reason: r.cfg.Reason, Now: now.UnixNano(),
		Survivor: fsm.Server{ID: string(transport.ServerID(id, r.incarn)), Address: id, Voter: true},
		LogKey:   [ed25519.PublicKeySize]byte(key.Public().(ed25519.PublicKey)),
	})
}

func (r *restoring) writeManifest(context.Context) error {
	r.result.Epoch = r.epoch()
	meta := r.ledger.Meta()
	return r.persist(meta.Applied, meta.AppliedTerm, r.view().Configuration().Servers, meta.Applied)
}

func (r *restoring) finish(context.Context) error {
	if err := os.Rename(r.dir.sub(restoringFile), r.dir.sub(restoredFile)); err != nil {
		return err
	}
	return durable.SyncDir(r.dir.path)
}

// checkRestored returns an error if a restore of the directory was started but not completed.
func (d *dataDir) checkRestored() error {
	if !d.has(restoringFile) {
		return nil
	}
	return fmt.Errorf("%w: repeat the `exonode restore` command for %s", ErrRestoring, d.path)
}

package datadir

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/transport"
)

// Backup is the input of a restore. node.RestoreConfig explains its first fields.
type Backup struct {
	Source   chain.Source
	Head     chain.Head
	Join     bool
	Reason   string
	Now      func() time.Time
	Progress func(uint64)
	// Retired returns the content of RetiredFile.
	Retired func(context.Context) ([]byte, error)
	// Epoch returns the epoch that follows the backup's last one.
	Epoch func(last uint64, now time.Time) uint64
	// Reached, if not nil, is called after each completed step.
	Reached func(step string) error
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
	*Dir
	cfg    Backup
	result Restored
}

// Restore implements node.Restore. The commit point is the renaming of restoringFile.
func Restore(ctx context.Context, dir Config, cfg Backup) (_ Restored, err error) {
	if err := CheckRestore(dir, cfg); err != nil {
		return Restored{}, err
	}
	if err := verifier.Require(ctx, cfg.Source, cfg.Head); err != nil {
		return Restored{}, fmt.Errorf("restore %s: %w", dir.DataDir, err)
	}
	d, err := openDataDir(dir.DataDir, dir.Genesis)
	if err != nil {
		return Restored{}, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	d.Config = dir
	r := &restoring{Dir: d, cfg: cfg}
	steps := []struct {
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
	}
	for _, step := range steps {
		if step.founder && cfg.Join {
			continue
		}
		err = step.do(ctx)
		if err == nil && cfg.Reached != nil {
			err = cfg.Reached(step.name)
		}
		if err != nil {
			return Restored{}, fmt.Errorf("restore %s: %w", dir.DataDir, err)
		}
		outfile.Reached(step.name)
	}
	return r.result, nil
}

// CheckRestore returns an error if Restore would refuse the directory or the clock. It changes nothing.
func CheckRestore(dir Config, cfg Backup) error {
	if behind := time.Unix(0, cfg.Head.Time).Sub(cfg.Now()); !cfg.Join && behind > maxRestoreSkew {
		return fmt.Errorf("%w: this machine's clock is %v behind the backup's newest entry, so the epoch may have been used: set the clock", ErrEpoch, behind.Round(time.Second))
	}
	d := newDataDir(dir.DataDir)
	begun, err := os.ReadFile(d.Path(restoringFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return d.checkUnused(dir.Genesis, cfg.mark())
	case err != nil:
		return AccessError(d.DataDir, err)
	case string(begun) != cfg.mark():
		return fmt.Errorf("%w: %s was being restored from another backup, or in another role: repeat that command, or empty the directory", ErrRestoring, d.DataDir)
	}
	return nil
}

// checkUnused returns an error if a node has run on the directory, or if another restore made it a
// founder. A node creates its outbox before it does anything else.
func (d *Dir) checkUnused(genesis, mark string) error {
	err := CheckFresh(d.DataDir, genesis)
	onlyRestored := errors.As(err, new(HasStateError)) && d.Has(restoredFile) && !d.Has(OutboxDir)
	if !onlyRestored {
		return err
	}
	if d.marked(restoredFile, mark) {
		return nil
	}
	return HasStateError(d.DataDir + " was restored from another backup, or in another role: start a node on it, or empty it")
}

// maxRestoreSkew is how far the newest entry may be ahead of the founder's clock.
const maxRestoreSkew = 30 * time.Second

// mark returns the content of restoringFile.
func (cfg *Backup) mark() string {
	if cfg.Join {
		return cfg.Head.Hash.String() + " join\n"
	}
	return cfg.Head.Hash.String() + " found\n"
}

// begin opens the stores, and marks the directory. It drops staged entries of unknown origin.
func (r *restoring) begin(context.Context) (err error) {
	if err := r.raiseFormat(gates.FirstRules); err != nil { // older builds ignore the mark
		return err
	}
	if err := r.loadIdentity(); err != nil {
		return err
	}
	r.Stores, err = raftstore.Open(raftstore.Config{
		Dir:          r.Path(RaftDir),
		Backend:      r.Raft.Backend,
		WriteTimeout: time.Minute,
		Fatal:        func(error) {},
	})
	if err != nil {
		return err
	}
	if err := r.openLedger(); err != nil {
		return err
	}
	if mark := r.cfg.mark(); !r.marked(restoringFile, mark) && !r.marked(restoredFile, mark) {
		if err := errors.Join(r.Ledger.DropStaging(), r.Ledger.Flush()); err != nil {
			return err
		}
	}
	if err := writeFileSynced(r.Path(restoringFile), []byte(r.cfg.mark())); err != nil {
		return AccessError(r.DataDir, err)
	}
	r.result = Restored{DataDir: r.DataDir, NodeID: r.Identity.NodeID(), Resumed: min(r.Ledger.Staged().Size, r.cfg.Head.Size)}
	r.FSM, err = r.newOfflineFSM(r.Ledger, r.ChainID)
	return err
}

// marked reports whether a file shows that the same restore worked on the directory before.
func (d *Dir) marked(name, mark string) bool {
	b, err := os.ReadFile(d.Path(name))
	return err == nil && string(b) == mark
}

// load stages the entries. From the point at which the chain's rules allow it, it compresses them as it goes, so
// that a restore needs little more room than the old nodes did.
func (r *restoring) load(ctx context.Context) error {
	if r.FSM.View().Head().Size > 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var compression sync.WaitGroup
	defer compression.Wait()
	defer cancel()
	compressing := false
	return r.FSM.Import(ctx, r.cfg.Source, r.cfg.Head, func(done uint64) {
		if !compressing {
			rules, err := r.FSM.StagedRules() // Import meets the same error
			compressing = err == nil && rules >= gates.ArchiveRules
			if compressing {
				compression.Go(func() { _ = r.Ledger.Compress(ctx, ledger.Compression{}) }) // as above
			}
		}
		r.Ledger.AwaitRoom(ctx)
		r.cfg.Progress(done)
	})
}

// keepSecrets leaves what the backup says about secrets to the node's first start.
func (r *restoring) keepSecrets(ctx context.Context) error {
	b, err := r.cfg.Retired(ctx)
	if err != nil {
		return err
	}
	return writeFileSynced(r.Path(RetiredFile), b)
}

func (r *restoring) adopt(context.Context) error {
	if r.FSM.View().Head().Size > 0 {
		return nil
	}
	return r.FSM.Adopt()
}

// seal begins the new epoch. A crash may undo this until writeManifest has run. The next attempt then
// chooses another epoch and key, which is safe: no node has run on the directory.
func (r *restoring) seal(ctx context.Context) error {
	if r.FSM.View().Head().Size > r.cfg.Head.Size {
		return nil
	}
	key := signing.NewKey()
	if err := checkpoints.KeepLogKey(r.Path(KeysDir), nil, key); err != nil {
		return err
	}
	id := r.Identity.NodeID()
	now := r.cfg.Now()
	meta := r.Ledger.Meta()
	epoch := r.cfg.Epoch(r.FSM.View().Epoch(), now)
	return r.FSM.Recover(fsm.Recovery{
		Index:    meta.Applied + 1,
		Term:     meta.AppliedTerm,
		Epoch:    epoch,
		Restore:  true,
		Reason:   r.cfg.Reason,
		Now:      now.UnixNano(),
		Survivor: fsm.Server{ID: string(transport.ServerID(id, r.Incarnation)), Address: id, Voter: true},
		LogKey:   [ed25519.PublicKeySize]byte(key.Public().(ed25519.PublicKey)),
	})
}

func (r *restoring) writeManifest(context.Context) error {
	r.result.Epoch = r.FSM.View().Epoch()
	meta := r.Ledger.Meta()
	return r.persist(meta.Applied, meta.AppliedTerm, r.FSM.View().Configuration().Servers, meta.Applied)
}

func (r *restoring) finish(context.Context) error {
	if err := os.Rename(r.Path(restoringFile), r.Path(restoredFile)); err != nil {
		return err
	}
	return atomicfile.SyncDir(r.DataDir)
}

// checkRestored returns an error if a restore of the directory was started but not completed.
func (d *Dir) checkRestored() error {
	if !d.Has(restoringFile) {
		return nil
	}
	return fmt.Errorf("%w: repeat the `exonode restore` command for %s", ErrRestoring, d.DataDir)
}

package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/transport"
)

// Repair checks the locked directory, and repairs it. It then loads the node's key and incarnation,
// or creates them in a new directory. known is damage that an earlier attempt has met.
func (d *Dir) Repair(known []*damage.Error) error {
	if err := d.checkStartable(); err != nil {
		return err
	}
	var err error
	if d.Has(forkedFile) {
		err = d.startForked(known)
	} else {
		err = d.repair(known)
	}
	if err != nil {
		return err
	}
	if err := d.makeParts(); err != nil {
		return err
	}
	d.Board.Update(func(b *damage.State) { b.Rejoining = d.Has(asideDir) })
	return d.loadIdentity()
}

// loadIdentity loads or creates the node's key and incarnation.
func (d *Dir) loadIdentity() (err error) {
	if d.Identity, err = loadOrCreate(d.Path(IdentityDir), transport.LoadIdentity, transport.CreateIdentity); err != nil {
		return err
	}
	// The incarnation is in the same directory as raft's state, so both are deleted together,
	// and the same ID never votes twice.
	d.Incarnation, err = loadOrCreate(d.Path(RaftDir), transport.LoadIncarnation, transport.CreateIncarnation)
	return err
}

func loadOrCreate[T any](dir string, load, create func(string) (T, error)) (T, error) {
	v, err := load(dir)
	if errors.Is(err, os.ErrNotExist) {
		return create(dir)
	}
	return v, err
}

// MustJoin reports whether the node must never form a cluster: it was prepared from a backup, or has set its state aside.
// An operator may have moved that state away since.
func (d *Dir) MustJoin() bool {
	return d.Has(restoredFile) || d.Has(asideDir) || len(d.repairs.get().Aside) > 0
}

// OpenOutbox opens the queue of the node's own events.
func (d *Dir) OpenOutbox() (err error) {
	if d.Outbox, err = diskqueue.Open(d.Path(OutboxDir), d.OutboxOptions); err != nil {
		return fmt.Errorf("open the outbox: %w", err)
	}
	return nil
}

func (d *Dir) raftConfig() raftstore.Config {
	c := d.Raft
	c.Dir = d.Path(RaftDir)
	c.Fatal = d.Fatal
	c.Logger = d.Log
	return c
}

// OpenStores opens raft's stores and the ledger. It rebuilds the ledger first if Repair has found that necessary.
func (d *Dir) OpenStores() (err error) {
	if d.Stores, err = raftstore.Open(d.raftConfig()); err != nil {
		return err
	}
	if err := d.storeRole(); err != nil {
		return fmt.Errorf("store the role of a standby: %w", err)
	}
	if d.rebuild {
		if err := d.rebuildLedger(d.Rebuilding); err != nil {
			return fmt.Errorf("rebuild the ledger: %w", err)
		}
	}
	return d.openLedger()
}

// OpenState opens the state machine, and checks that it agrees with the stores. store must pass all calls on to the
// ledger. applied is called after every commit, even before OpenState returns.
func (d *Dir) OpenState(store fsm.Store, applied func(*fsm.View)) (err error) {
	d.FSM, err = fsm.New(fsm.Config{
		Store:       store,
		Staging:     d.Ledger.Patient(),
		Contradicts: d.Ledger.Contradicts,
		Linked:      d.Ledger.Prepare,
		ChainID:     d.ChainID,
		NodeID:      d.Identity.NodeID(),
		Fatal:       d.Fatal,
		Applied:     applied,
		Logger:      d.Log,
	})
	if err != nil {
		return err
	}
	d.Ledger.SetExpiry(d.FSM.View().Expiry())
	d.Ledger.SetLosses(d.FSM.View().Losses())
	if err := errors.Join(d.checkOwnID(), d.checkBoot()); err != nil {
		return err
	}
	if err := d.Renew(d.Ledger.Migrate); err != nil {
		return err
	}
	if err := d.Ledger.Migrate(); err != nil { // if the state needed no renewal
		return err
	}
	if d.files.InForce() { // the ledger may be behind the directory's rules version
		if err := errors.Join(d.Stores.EnableChecksums(), d.files.Adopt()); err != nil {
			return AccessError(d.DataDir, err)
		}
	}
	return nil
}

// newOfflineFSM returns a state machine on a ledger, for use while raft doesn't run.
func (d *Dir) newOfflineFSM(store *ledger.Store, id chain.ID) (*fsm.FSM, error) {
	return fsm.New(fsm.Config{
		Store:       store,
		Staging:     store,
		Contradicts: store.Contradicts,
		ChainID:     id,
		NodeID:      d.Identity.NodeID(),
		Fatal:       func(error) {},
		Logger:      d.Log,
	})
}

// openLedger opens the ledger, or creates it if the node never had one. It returns an error if
// the ledger is missing but raft's state exists.
func (d *Dir) openLedger() (err error) {
	dir := d.Path(ledgerDir)
	options := d.LedgerOptions()
	if d.LeaveArchive != nil {
		if err := d.LeaveArchive(dir); err != nil {
			return err
		}
	}
	d.Ledger, err = ledger.Open(dir, options)
	if errors.Is(err, ledger.ErrNotExist) {
		state, serr := d.Stores.State()
		if serr != nil {
			return serr
		}
		if state.Exists() {
			return fmt.Errorf("%w: the ledger is missing, but raft's state exists: restore %s; if the other nodes still have a quorum, you can instead remove this node from the cluster, move its data directory away and let it join again", ErrDataMissing, dir)
		}
		d.Ledger, err = ledger.Create(dir, options)
	}
	return err
}

// checkBoot repairs what a crash may have left inconsistent between raft's stores and the
// ledger. It returns an error for anything that no crash can cause.
func (d *Dir) checkBoot() error {
	if err := d.confirmPending(); err != nil {
		return err
	}
	state, err := d.Stores.State()
	if err != nil {
		return err
	}
	dropped, err := d.Stores.Mend()
	if err != nil {
		return err
	}
	if dropped {
		d.Log.Info("dropped a raft log that does not continue from the snapshot",
			"first_log", state.FirstLog, "last_log", state.LastLog, "snapshot", state.SnapshotIndex)
		state.FirstLog = 0
		state.LastLog = 0
	}
	if state.LastLog > 0 && state.FirstLog > state.SnapshotIndex+1 {
		return fmt.Errorf("%w: raft's log starts at index %d, the newest snapshot ends at index %d, and the entries in between are missing: restore %s; if the other nodes still have a quorum, you can instead remove this node from the cluster, move its data directory away and let it join again",
			ErrDataMissing, state.FirstLog, state.SnapshotIndex, d.Path(RaftDir))
	}
	applied := uint64(0)
	if state.SnapshotIndex > 0 {
		b, err := d.newestManifest()
		if err != nil {
			return err
		}
		m, err := fsm.DecodeManifest(b)
		if err != nil {
			return err
		}
		applied = m.Applied
	}
	return d.Ledger.CheckRaft(state.LastLog, state.SnapshotIndex, applied, state.Exists())
}

// confirmPending confirms a received manifest if the ledger already has its state. Either a
// crash came after the promotion and before the confirmation, or the ledger reached that state
// by applying entries. These may not be synced yet, so the ledger is flushed first.
func (d *Dir) confirmPending() error {
	pending, err := d.Stores.Manifests.Pending()
	if err != nil {
		return err
	}
	meta := d.Ledger.Meta()
	for _, p := range pending {
		m, err := d.decodeManifest(p.ID)
		if err != nil {
			return err
		}
		if describes(m, meta) {
			d.Log.Info("completing a snapshot installation that a crash interrupted", "index", p.Index)
			if err := d.Ledger.Flush(); err != nil {
				return err
			}
			return d.Stores.Manifests.Confirm(p.ID)
		}
	}
	return nil
}

// persist flushes the ledger and writes its manifest, while raft doesn't run. The manifest stands
// for raft's log up to an index and term, with the servers that were configured at configIndex.
func (d *Dir) persist(index, term uint64, servers []fsm.Server, configIndex uint64) error {
	var c raft.Configuration
	for _, m := range servers {
		suffrage := raft.Nonvoter
		if m.Voter {
			suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address)})
	}
	snapshot, err := d.FSM.Snapshot()
	if err != nil {
		return err
	}
	defer snapshot.Release()
	sink, err := d.Stores.Manifests.Create(raft.SnapshotVersionMax, index, term, c, configIndex, nil)
	if err != nil {
		return err
	}
	return snapshot.Persist(sink)
}

// newestManifest returns the content of the newest listed manifest, or nil if there is none.
func (d *Dir) newestManifest() ([]byte, error) {
	metas, err := d.Stores.Manifests.List()
	if err != nil || len(metas) == 0 {
		return nil, err
	}
	return d.readManifest(metas[0].ID)
}

func (d *Dir) decodeManifest(id string) (*fsm.Manifest, error) {
	b, err := d.readManifest(id)
	if err != nil {
		return nil, err
	}
	return fsm.DecodeManifest(b)
}

func (d *Dir) readManifest(id string) ([]byte, error) {
	_, rc, err := d.Stores.Manifests.Open(id)
	if err != nil {
		return nil, err
	}
	defer rc.Close()
	b, err := io.ReadAll(rc)
	if err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", id, err)
	}
	return b, nil
}

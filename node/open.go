package node

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/transport"
)

// openDir locks the data directory, checks it and repairs it. It then loads the node's key and incarnation,
// or creates them in a new directory. known is damage that an earlier attempt has met.
func (s *storage) openDir(known []*damage.Error) (err error) {
	if s.dir, err = lockDataDir(s.cfg.DataDir, s.cfg.Cluster.Hash.String()); err != nil {
		return err
	}
	if err := s.dir.checkUsable(); err != nil {
		return err
	}
	if err := s.repair(known); err != nil {
		return err
	}
	if err := s.dir.makeParts(); err != nil {
		return err
	}
	s.board.Update(func(b *damage.State) { b.Rejoining = s.dir.has(asideDir) })
	if s.identity, err = loadOrCreate(s.dir.sub("identity"), transport.LoadIdentity, transport.CreateIdentity); err != nil {
		return err
	}
	// The incarnation is in the same directory as raft's state, so both are deleted together,
	// and the same ID never votes twice.
	s.incarn, err = loadOrCreate(s.dir.sub("raft"), transport.LoadIncarnation, transport.CreateIncarnation)
	return err
}

func loadOrCreate[T any](dir string, load, create func(string) (T, error)) (T, error) {
	v, err := load(dir)
	if errors.Is(err, os.ErrNotExist) {
		return create(dir)
	}
	return v, err
}

// storesConfig returns the configuration of raft's stores, without injected faults.
func (s *storage) storesConfig() raftstore.Config {
	return raftstore.Config{
		Dir: s.dir.sub("raft"), Backend: s.cfg.Storage.LogBackend,
		WriteTimeout: s.cfg.Storage.WriteTimeout, Fatal: s.cfg.Fatal, Logger: s.log, Wrap: s.cfg.WrapStores, Model: s.cfg.Platform.Stores,
	}
}

// open opens raft's stores, the ledger and the state machine, and checks that they agree.
func (s *storage) open() (err error) {
	stores := s.storesConfig()
	s.faultyStores(&stores)
	if s.stores, err = raftstore.Open(stores); err != nil {
		return err
	}
	if s.rebuild {
		if err := s.rebuildLedger(s.rebuildProgress()); err != nil {
			return fmt.Errorf("rebuild the ledger: %w", err)
		}
	}
	if err := s.openLedger(); err != nil {
		return err
	}
	head := s.ledger.Meta().Head
	s.growth, s.clock, s.recent = newGrowth(head.Size), newChainClock(head, s.faults.Now()), &recent{Store: s.ledger.Patient()}
	s.fsm, err = fsm.New(fsm.Config{
		Store: s.recent, Staging: s.ledger.Patient(), ChainID: s.cfg.Cluster.Genesis.ChainID, NodeID: s.id,
		Fatal: s.cfg.Fatal, Applied: s.applied, Logger: s.log,
	})
	if err != nil {
		return err
	}
	s.ledger.SetExpiry(s.view().Expiry())
	if err := errors.Join(s.checkOwnID(), s.checkBoot()); err != nil {
		return err
	}
	if err := s.renew(s.ledger.Migrate); err != nil {
		return err
	}
	if err := s.ledger.Migrate(); err != nil { // if the state needed no renewal
		return err
	}
	if s.dir.files.InForce() { // the ledger may be behind the directory's rules version
		if err := errors.Join(s.stores.EnableChecksums(), s.dir.files.Adopt()); err != nil {
			return accessError(s.dir.path, err)
		}
	}
	return s.keepOlderOut(s.view())
}

// openLedger opens the ledger, or creates it if the node never had one. It returns an error if
// the ledger is missing but raft's state exists.
func (s *storage) openLedger() (err error) {
	if err := s.leaveArchive(); err != nil {
		return err
	}
	dir, options := s.dir.sub("ledger"), s.ledgerOptions()
	s.ledger, err = ledger.Open(dir, options)
	if errors.Is(err, ledger.ErrNotExist) {
		state, serr := s.stores.State()
		if serr != nil {
			return serr
		}
		if state.Exists() {
			return fmt.Errorf("%w: the ledger is missing, but raft's state exists: restore %s; if the other nodes still have a quorum, you can instead remove this node from the cluster, move its data directory away and let it join again", ErrDataMissing, dir)
		}
		s.ledger, err = ledger.Create(dir, options)
	}
	return err
}

// checkBoot repairs what a crash may have left inconsistent between raft's stores and the
// ledger. It returns an error for anything that no crash can cause.
func (s *storage) checkBoot() error {
	if err := s.confirmPending(); err != nil {
		return err
	}
	state, err := s.stores.State()
	if err != nil {
		return err
	}
	dropped, err := s.stores.Mend()
	if err != nil {
		return err
	}
	if dropped {
		s.log.Info("dropped a raft log that does not continue from the snapshot", "first_log", state.FirstLog, "last_log", state.LastLog, "snapshot", state.SnapshotIndex)
		state.FirstLog, state.LastLog = 0, 0
	}
	if state.LastLog > 0 && state.FirstLog > state.SnapshotIndex+1 {
		return fmt.Errorf("%w: raft's log starts at index %d, the newest snapshot ends at index %d, and the entries in between are missing: restore %s; if the other nodes still have a quorum, you can instead remove this node from the cluster, move its data directory away and let it join again",
			ErrDataMissing, state.FirstLog, state.SnapshotIndex, s.dir.sub("raft"))
	}
	applied := uint64(0)
	if state.SnapshotIndex > 0 {
		m, err := s.newestManifest()
		if err != nil {
			return err
		}
		applied = m.Applied
	}
	return s.ledger.CheckRaft(state.LastLog, state.SnapshotIndex, applied, state.Exists())
}

// confirmPending confirms a received manifest if the ledger already has its state. Either a
// crash came after the promotion and before the confirmation, or the ledger reached that state
// by applying entries. These may not be synced yet, so the ledger is flushed first.
func (s *storage) confirmPending() error {
	pending, err := s.stores.Manifests.Pending()
	if err != nil {
		return err
	}
	meta := s.ledger.Meta()
	for _, p := range pending {
		m, err := s.readManifest(p.ID)
		if err != nil {
			return err
		}
		if describes(m, meta) {
			s.log.Info("completing a snapshot installation that a crash interrupted", "index", p.Index)
			if err := s.ledger.Flush(); err != nil {
				return err
			}
			return s.stores.Manifests.Confirm(p.ID)
		}
	}
	return nil
}

// persist flushes the ledger and writes its manifest, while raft doesn't run. The manifest stands
// for raft's log up to an index and term, with the servers that were configured at configIndex.
func (s *storage) persist(index, term uint64, servers []fsm.Server, configIndex uint64) error {
	var c raft.Configuration
	for _, m := range servers {
		suffrage := raft.Nonvoter
		if m.Voter {
			suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address)})
	}
	snapshot, err := s.fsm.Snapshot()
	if err != nil {
		return err
	}
	defer snapshot.Release()
	sink, err := s.stores.Manifests.Create(raft.SnapshotVersionMax, index, term, c, configIndex, nil)
	if err != nil {
		return err
	}
	return snapshot.Persist(sink)
}

func (s *storage) newestManifest() (*fsm.Manifest, error) {
	metas, err := s.stores.Manifests.List()
	if err != nil {
		return nil, err
	}
	return s.readManifest(metas[0].ID)
}

func (s *storage) readManifest(id string) (*fsm.Manifest, error) {
	_, rc, err := s.stores.Manifests.Open(id)
	if err != nil {
		return nil, err
	}
	defer rc.Close()
	b, err := io.ReadAll(rc)
	if err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", id, err)
	}
	return fsm.DecodeManifest(b)
}

// close closes what is open, in reverse order. It may be called twice.
func (s *storage) close() error {
	err := errors.Join(closeOpen(s.ledger), closeOpen(s.stores), closeOpen(s.outbox), closeOpen(s.dir))
	s.dir = nil
	return err
}

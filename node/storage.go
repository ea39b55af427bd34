package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/outbox"
	"github.com/exonode/exonode/transport"
)

// storage owns the data directory and everything in it, up to the state machine. It needs no network, so a
// recovery can open it too.
type storage struct {
	*process
	dir      *dataDir
	identity *transport.Identity // as of the start
	incarn   string
	outbox   *outbox.Queue
	stores   *raftstore.Stores
	ledger   *ledger.Store
	recent   *recent
	fsm      *fsm.FSM
	repairs  *repairLog
	// rebuild is set if open must rebuild the ledger's database.
	rebuild bool

	// growth and clock follow the applied entries.
	growth *growth
	clock  *chainClock
	// configIndex is the raft index of the last applied configuration, and recorded holds the
	// node records from then. Only raft's goroutine uses them. reconfigured signals that either has changed.
	configIndex  uint64
	recorded     []fsm.Node
	reconfigured chan struct{}
	// marked is the rules version that keepOlderOut last saw. After the start, only raft's goroutine uses it.
	marked uint64
}

// view returns the state after the entries that this node has applied.
func (s *storage) view() *fsm.View { return s.fsm.View() }

// head returns the head of the entries that this node has applied.
func (s *storage) head() chain.Head { return s.fsm.View().Head() }

// epoch returns the epoch of the entries that this node has applied.
func (s *storage) epoch() uint64 { return s.fsm.View().Epoch() }

// read returns a reader of the ledger that waits for the archive or a peer until ctx ends.
func (s *storage) read(ctx context.Context) ledger.Reader {
	return s.ledger.Reader(ctx, ledger.ReachPeers)
}

// optionalRead is how long a duty waits for old entries if it can do without them: a start, the status and metrics.
// A download continues meanwhile, so that the next attempt may find them.
const optionalRead = 500 * time.Millisecond

// notAtHand reports whether such a read failed only because the entry is damaged, or slow to read.
func notAtHand(err error) bool {
	return ledger.IsEntryDamage(err) || errors.Is(err, context.DeadlineExceeded)
}

// header returns a decoded header.
func (s *storage) header(ctx context.Context, seq uint64) (chain.Header, error) {
	b, err := s.read(ctx).Header(seq)
	if err != nil {
		return chain.Header{}, err
	}
	return chain.DecodeHeader(b)
}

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

// rebuildProgress returns a function that logs the progress of a rebuild: at its start, and every few seconds.
func (s *storage) rebuildProgress() func(done, total uint64) {
	var logged time.Time
	return func(done, total uint64) {
		if time.Since(logged) >= 2*time.Second {
			logged = time.Now()
			s.log.Info("rebuilding the ledger's indexes", "entries", done, "of", total)
		}
	}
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

// applied is called after every commit of the state machine, on raft's goroutine.
func (s *storage) applied(v *fsm.View) {
	s.stores.SetApplied(v.Meta().Applied) // before any client can learn of it
	if err := s.keepOlderOut(v); err != nil {
		s.cfg.Fatal(err)
	}
	s.ledger.SetExpiry(v.Expiry())
	s.clock.set(v.Head())
	s.growth.set(v.Head().Size)
	// Every change to the node records creates a new slice, so there is no need to compare the contents.
	index, nodes, old := v.Configuration().RaftIndex, v.Nodes(), s.recorded
	if index != s.configIndex || len(old) != len(nodes) || len(nodes) > 0 && &old[0] != &nodes[0] {
		wait.Wake(s.reconfigured, struct{}{})
	}
	s.configIndex, s.recorded = index, nodes
}

// runReconfigured responds to committed changes of the members. recheck closes the connections to
// removed nodes, but not before the commit: that would cut off raft's last append to them.
//
// It also syncs the ledger, which otherwise only a snapshot does. Raft's log contains the
// members, but only the ledger has their addresses. Without them, nodes that all crashed at
// once would not find each other to apply the log again.
func (s *storage) runReconfigured(ctx context.Context, recheck func()) error {
	for wait.On(ctx, s.reconfigured) {
		recheck()
		if err := s.ledger.Flush(); err != nil {
			return fmt.Errorf("sync the members' addresses: %w", err)
		}
		if err := s.keepPeers(); err != nil {
			s.log.Warn("failed to save the members' addresses", "error", err)
		}
	}
	return nil
}

// lastAnswers is how long a node with a failed ledger goes on, so that the request that found the damage
// gets its answer.
const lastAnswers = time.Second

// watchLedger ends the node if a read has made its ledger fail. A leader would otherwise keep its place,
// and refuse every event before the state machine could notice the failure.
func (s *storage) watchLedger(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-s.ledger.Failed():
		if wait.For(ctx, lastAnswers) {
			s.cfg.Fatal(s.ledger.Err())
		}
	}
	return nil
}

// recoveredBy returns this node's membership.Hello.Lineage: the epoch and hash of the entry
// that recorded the chain's last recovery, or "" if there was none.
func (s *storage) recoveredBy() (string, error) {
	view := s.fsm.View()
	key, ok := view.RecoveryKey()
	if !ok {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), optionalRead)
	defer cancel()
	var header []byte
	slot, ok, err := s.read(ctx).Find(key)
	if err == nil && ok {
		header, err = s.read(ctx).Header(slot.Sequence)
	}
	if notAtHand(err) {
		return "", nil // that must not prevent the start
	}
	if err != nil || !ok {
		return "", err
	}
	return fmt.Sprintf("%d/%.16s", view.Epoch(), chain.HeaderHash(header)), nil
}

// newest calls visit with the payloads of type P in workspace system below a sequence, newest first, until
// visit returns false.
func newest[P any](ctx context.Context, s *storage, below uint64, visit func(seq uint64, payload P) bool) error {
	filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindOf(*new(P))}
	for rec, err := range s.read(ctx).Scan(filter, 0, below, true) {
		if err != nil {
			return fmt.Errorf("read %s entries: %w", filter.Kind, err)
		}
		var payload P
		if err := decodePayload(&rec, &payload); err != nil || !visit(rec.Sequence, payload) {
			return err
		}
	}
	return nil
}

// decodePayload decodes the payload of an entry of workspace system, which is never redacted.
func decodePayload(rec *chain.Record, into any) error {
	e, err := chain.DecodeEnvelope(rec.Envelope)
	if err == nil {
		err = json.Unmarshal(e.Payload, into)
	}
	if err != nil {
		return fmt.Errorf("entry %d: %w", rec.Sequence, err)
	}
	return nil
}

// close closes what is open, in reverse order. It may be called twice.
func (s *storage) close() error {
	err := errors.Join(closeOpen(s.ledger), closeOpen(s.stores), closeOpen(s.outbox), closeOpen(s.dir))
	s.dir = nil
	return err
}

// closeOpen closes c unless it is nil.
func closeOpen[C interface {
	comparable
	io.Closer
}](c C) error {
	if c == *new(C) {
		return nil
	}
	return c.Close()
}

package node

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/node/reads"
)

// storage connects the data directory to the running node, and follows the entries that the node applies.
type storage struct {
	*process
	dir *datadir.Dir
	// These are the parts of dir that the node uses most. open sets them.
	incarn string
	stores *raftstore.Stores
	ledger *ledger.Store
	fsm    *fsm.FSM

	recent *recent
	// growth and clock follow the applied entries.
	growth *wait.Growth
	clock  *chainClock
	// configIndex is the raft index of the last applied configuration, and recorded holds the
	// node records from then. Only raft's goroutine uses them. reconfigured signals that either has changed.
	configIndex  uint64
	recorded     []fsm.Node
	reconfigured chan struct{}
	// tokens are those of the last applied state. Only raft's goroutine uses them. tokensChanged signals a change.
	tokens        []gates.Token
	tokensChanged chan struct{}
	// marked is the rules version that keepOlderOut last saw. After the start, only raft's goroutine uses it.
	marked uint64
	// lossCheck is the newest result of checkLosses, or nil.
	lossCheck atomic.Pointer[lossCheck]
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

// header returns a decoded header.
func (s *storage) header(ctx context.Context, seq uint64) (chain.Header, error) {
	b, err := s.read(ctx).Header(seq)
	if err != nil {
		return chain.Header{}, err
	}
	return chain.DecodeHeader(b)
}

// dirConfig returns the configuration of the data directory.
func (s *storage) dirConfig() datadir.Config {
	p := &s.cfg.Platform
	store := &s.cfg.Storage
	c := datadir.Config{
		DataDir:       s.cfg.DataDir,
		Standby:       s.cfg.Standby,
		LedgerOptions: s.ledgerOptions,
		OutboxOptions: p.outboxOptions(),
		LeaveArchive:  s.leaveArchive,
		Raft: raftstore.Config{
			Backend:      store.LogBackend,
			WriteTimeout: store.WriteTimeout,
			Wrap:         s.cfg.WrapStores,
			Files:        p.Segments,
			Model:        p.Stores,
		},
		NoRepair:      store.Repair.Off,
		ScrubInterval: store.Repair.ScrubInterval,
		HurryScrubs:   s.cfg.Chaos,
		AskToRejoin:   s.askToRejoin,
		Rebuilding:    s.rebuildProgress(),
		Signing:       p.Signing,
		SetAside:      p.SetAside,
		NoChecksums:   p.replacesFiles(),
		Board:         s.board,
		Now:           s.faults.Now,
		Log:           s.log,
		Fatal:         s.cfg.Fatal,
	}
	c.Raft.CachedEntries = rafthost.CachedEntries(s.cfg.Limits.Payload)
	if cluster := s.cfg.Cluster; cluster != nil { // a recovery has none
		c.Genesis = cluster.Hash.String()
		c.ChainID = cluster.Genesis.ChainID
	}
	s.faultyStores(&c.Raft)
	return c
}

// open opens raft's stores, the ledger and the state machine.
func (s *storage) open() error {
	s.dir.Config = s.dirConfig() // by now, the log names the node, and faults may be injected
	if err := s.dir.OpenStores(); err != nil {
		return err
	}
	s.incarn = s.dir.Incarnation
	s.stores = s.dir.Stores
	s.ledger = s.dir.Ledger
	head := s.ledger.Meta().Head
	s.growth = wait.NewGrowth(head.Size)
	s.clock = newChainClock(head, s.faults.Now())
	s.recent = &recent{Store: s.ledger.Patient()}
	if err := s.dir.OpenState(s.recent, s.applied); err != nil {
		return err
	}
	s.fsm = s.dir.FSM
	return s.keepOlderOut(s.view())
}

// recordRepairs moves the records of repairs to the outbox.
func (s *storage) recordRepairs(ctx context.Context) error {
	return s.dir.RecordRepairs(ctx, func(id string, r catalog.ClusterRepair) error {
		return s.journal.Put(catalog.KindClusterRepair, id, s.id, r)
	})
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

// applied is called after every commit of the state machine, on raft's goroutine.
func (s *storage) applied(v *fsm.View) {
	s.ledger.SetExpiry(v.Expiry())
	s.ledger.SetLosses(v.Losses())
	s.stores.SetApplied(v.Meta().Applied) // before any client can learn of it
	if err := s.keepOlderOut(v); err != nil {
		s.cfg.Fatal(err)
	}
	s.clock.set(v.Head())
	s.growth.Set(v.Head().Size)
	// Every change to the node records creates a new slice, so there is no need to compare the contents.
	index := v.Configuration().RaftIndex
	nodes := v.Nodes()
	if index != s.configIndex || !sameSlice(s.recorded, nodes) {
		wait.Wake(s.reconfigured, struct{}{})
	}
	s.configIndex = index
	s.recorded = nodes
	if tokens := v.Gates().Tokens(); !sameSlice(s.tokens, tokens) {
		s.tokens = tokens
		wait.Wake(s.tokensChanged, struct{}{})
	}
}

// sameSlice reports whether two slices have the same length, and begin at the same element.
func sameSlice[T any](a, b []T) bool {
	if len(a) != len(b) {
		return false
	}
	return len(a) == 0 || &a[0] == &b[0]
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
		if err := s.dir.KeepPeers(); err != nil {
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
	ctx, cancel := context.WithTimeout(context.Background(), reads.Optional)
	defer cancel()
	var header []byte
	slot, ok, err := s.read(ctx).Find(key)
	if err == nil && ok {
		header, err = s.read(ctx).Header(slot.Sequence)
	}
	if reads.NotAtHand(err) {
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
	for rec, err := range reads.ScanAround(s.read(ctx), filter, 0, below, true, nil) {
		if err != nil {
			return fmt.Errorf("read %s entries: %w", filter.Kind, err)
		}
		var payload P
		if err := reads.DecodePayload(&rec, &payload); err != nil || !visit(rec.Sequence, payload) {
			return err
		}
	}
	return nil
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

// ledgerOptions returns the options with which this node opens its ledger.
func (s *storage) ledgerOptions() ledger.Options {
	options := ledger.Options{
		Logger:     s.log,
		Write:      s.ledgerWrite(),
		Archive:    s.cfg.Storage.Tiers.location(),
		OpenBucket: s.openArchive,
	}
	if s.cfg.Platform.Ledger != nil {
		s.cfg.Platform.Ledger(&options)
	}
	return options
}

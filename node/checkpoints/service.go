package checkpoints

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// Methods that members call on each other. Requests and responses are bytes.
const (
	// MethodCosign takes a note signed by the log, and returns signature lines.
	MethodCosign = "checkpoint.cosign"
	// MethodPublish takes a final note, and returns nothing.
	MethodPublish = "checkpoint.publish"
	// MethodFinal takes nothing, and returns the newest final note, or nothing if there is none.
	MethodFinal = "checkpoint.final"
	// MethodWant asks the leader for a checkpoint now. It takes and returns nothing.
	MethodWant = "checkpoint.want"
	// MethodStatus takes nothing, and returns the member's Status as JSON.
	MethodStatus = "checkpoint.status"
	// MethodKey takes nothing, and returns the 32-byte seed of the log's key. Only voters may
	// call it.
	MethodKey = "checkpoint.key"
	// MethodOffer takes the 32-byte seed of the log's next key, and returns nothing. The member
	// saves the key before it responds.
	MethodOffer = "checkpoint.offer"
)

// maxSignatures is the maximum number of signatures on a published note
// (c2sp.org/tlog-checkpoint).
const maxSignatures = 16

// MaxWitnesses is the maximum number of outside witnesses. It leaves room on a note for the
// signatures of the log and of a quorum of nine voters.
const MaxWitnesses = 10

const (
	// DefaultInterval is how often a leader makes a checkpoint while the tree grows.
	DefaultInterval = time.Second
	// patience is how long a voter waits until it has applied and verified the entries of a
	// checkpoint.
	patience = 2 * time.Second
	// callTimeout bounds a call to a member.
	callTimeout = patience + time.Second
	// grace is how long a leader that has a quorum waits for the remaining voters.
	grace = 100 * time.Millisecond
	// prepareEvery is how often a node checks its keys, and the leader checks for voters that
	// need confirmation. Neither waits for the next checkpoint, since the previous voters are
	// still needed until then.
	prepareEvery = time.Second
	// announceEvery is how often a node publishes its keys until the chain has them.
	announceEvery = 10 * time.Second
)

// Files in Config.Signed.
const (
	logMemory    = "log.json"
	cosignMemory = "cosign.json"
)

// Config contains what a Service needs from its node. All functions may be called concurrently.
type Config struct {
	// Identity is the node's own key as of its start, which signs its cosigning keys. Adopt saves a
	// successor and makes the node use it.
	Identity *transport.Identity
	Adopt    func(*transport.Identity) error
	Chain    chain.ID
	// Keys is the directory for the keys, Signed the one for the signing history.
	Keys, Signed string
	// FS accesses the files in both. nil means the operating system's.
	FS atomicfile.FS
	// DeleteEarlierKeys, if not nil, deletes the keys that this node had under an earlier ID.
	DeleteEarlierKeys func() error
	// MLDSA makes the node cosign with ML-DSA-44 too.
	MLDSA bool
	// Interval is how often a leader makes a checkpoint while the tree grows. 0 means
	// DefaultInterval.
	Interval time.Duration

	Ledger
	Cluster
	// Witnesses contains the outside witnesses and their addresses, or is nil. A final checkpoint
	// that a quorum of them has cosigned is called witnessed. HTTP is the client for their
	// requests, or nil for the default.
	Witnesses *checkpoint.Policy
	// RenewWitnesses, if not nil, returns the policy that replaces Witnesses: the same pointer while it is unchanged.
	RenewWitnesses func() *checkpoint.Policy
	HTTP           *http.Client
	// Write queues an event about this node. It reaches the chain later.
	Write func(kind, cause, subject string, payload any) error
	// Forked, if not nil, is called whenever this node finds that its chain contradicts a final checkpoint.
	Forked func(final []byte, why error)
	Now    func() time.Time
	// Faults can crash the node while it cosigns, in chaos tests. nil injects no faults.
	Faults *faults.Set
	Log    *slog.Logger
}

// Ledger is the chain as this node has applied it.
type Ledger struct {
	View func() *fsm.View
	// Tree is the tree that this node has applied.
	Tree signing.Tree
	// Records returns the entries whose sequence is at least from and below to.
	Records func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error]
	// Recent, if not nil, returns some entries from seq on if they are still in memory, or else nil.
	// Envelopes that a replay doesn't read may be missing. The caller doesn't change the entries.
	Recent func(seq uint64) []Recent
	// Damaged, if not nil, reports whether a read failed because of a damaged entry, and may succeed later.
	Damaged func(error) bool
	// Recorded returns the chain.checkpoint entries, newest first. RecordedFrom, if not nil, is used in its place, and
	// returns only those from a sequence on.
	Recorded     func() iter.Seq2[chain.Record, error]
	RecordedFrom func(from uint64) iter.Seq2[chain.Record, error]
	// Find returns the entries of [from, to) that match a filter. They may be in the archive. If it is nil, the node makes no steps.
	Find func(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
	// Grown returns a channel that is closed once there are more than size entries.
	Grown func(size uint64) <-chan struct{}
	// Await, unless nil, returns once there are size entries, or ctx ends. Unlike Grown, it makes a follower hurry.
	Await func(ctx context.Context, size uint64) error
	// Consistency returns the RFC 6962 proof between two sizes that this node has applied.
	Consistency func(from, to uint64) ([]chain.Hash, error)
	// Prefix, if not nil, returns the root of the first size entries, and its consistency proof for a larger tree.
	// These entries may be old, so it can take a download.
	Prefix func(ctx context.Context, size, of uint64) (chain.Hash, []chain.Hash, error)
	// TallyRoot, if not nil, computes the root for the chain.tally.begin with a sequence.
	TallyRoot func(ctx context.Context, begin uint64) (chain.Hash, error)
	// CheckSweepRoot, if not nil, checks a sweep's root. If that is false, the error wraps sweeproot.ErrFalse.
	CheckSweepRoot func(ctx context.Context, root *chain.Header, expiry *chain.Expiry) error
}

// Recent is an entry that this node has just sealed.
type Recent struct {
	chain.Record
	Layout chain.Layout
}

// Cluster gives access to the other members.
type Cluster struct {
	// Leading reports whether this node leads. Leader returns the leader's node ID, or "" if it
	// is unknown.
	Leading func() bool
	Leader  func() string
	// Members returns the node IDs of the other members.
	Members func() []string
	// Voter reports whether a node is a voter.
	Voter func(nodeID string) bool
	// Standby reports whether a node is a standby, for which no signature waits. It may be nil.
	Standby func(nodeID string) bool
	// Call calls a method of another member.
	Call func(ctx context.Context, nodeID, method string, request []byte) ([]byte, error)
}

// Service makes checkpoints with the other members. Safe for concurrent use.
type Service struct {
	cfg      Config
	replayer *replayer
	own      keyring
	logged   *signing.Memory
	// wanted tells Run to make a checkpoint now.
	wanted chan struct{}
	panel  atomic.Pointer[panel]
	// adding is held while a witness's signature is added and until the result is queued for the
	// members. Otherwise a checkpoint with fewer signatures could replace it there.
	adding  sync.Mutex
	trouble trouble
	// heard is when this node last asked the members for final checkpoints, or nil. against is a final
	// checkpoint that this node's chain contradicts or has not reached yet, or nil.
	heard   atomic.Pointer[time.Time]
	against atomic.Pointer[checkpoint.Note]
	written written
	// awaited is the time of AdvanceTo.
	awaited atomic.Int64
	history stepHistory
	// overdue is a view whose keys were confirmed without a step, or nil.
	overdue atomic.Pointer[fsm.View]

	mu sync.Mutex // guards the fields below
	// logKey is the log key that this node used last, or nil.
	logKey ed25519.PrivateKey
	// final is the newest final checkpoint that this node knows, or nil.
	final *Final
	// witnessed is the newest one that a quorum of the outside witnesses has cosigned too, or
	// nil.
	witnessed *Final
	// asked is the checkpoint that the outside witnesses have been asked to cosign since askedAt.
	// It waits for their quorum while newer checkpoints become final.
	asked   *Final
	askedAt time.Time
	moved   chan struct{} // closed when final or witnessed changes
	// sending holds the members to which a checkpoint is being sent, by node ID. The value is the
	// next one to send, or nil.
	sending map[string][]byte
}

// written is what Run last wrote to the disk and the chain. It keeps Run from repeating a write, or
// an event that is still on its way. Only Run's goroutine uses it.
type written struct {
	saved                   *Final   // the checkpoint in finalFile
	announced               int      // how often this node has published its keys
	announcedKeys           *ownKeys // the keys that it published last
	recorded                []string // the voters and log key of the last recorded checkpoint
	recordedSize            uint64   // its size
	announcedAt, recordedAt time.Time
	// stepFailedAt is when the step for the next confirmation first failed, or zero.
	stepFailedAt time.Time
}

// Final is a published checkpoint.
type Final struct {
	Note *checkpoint.Note
	// Bytes is the encoded note, as published.
	Bytes []byte
	// Voters are the cluster's voters at the time of signing. Signed contains the node IDs of
	// those that cosigned.
	Voters []Voter
	Signed map[string]bool
	// At is when this node made or received the checkpoint.
	At time.Time
}

// Status describes the newest checkpoints, and what prevents newer ones.
type Status struct {
	// Refusals and Witnesses are set only if this node leads.
	nodeapi.CheckpointStatus
	// Since is when the problem began, if this node leads.
	Since time.Time
}

// Stalled returns the problem if checkpoints have stalled for at least a minute, or "". Such a
// problem doesn't resolve itself.
func (s *Status) Stalled() string {
	if s.Since.IsZero() || time.Since(s.Since) < time.Minute {
		return ""
	}
	return s.Problem
}

// CheckWitnesses returns an error if a policy can't be used as Config.Witnesses: it names no
// witness or too many, or a witness lacks a valid address. A policy without a quorum is allowed,
// since readers may have their own.
func CheckWitnesses(p *checkpoint.Policy) error {
	switch n := len(p.Witnesses); {
	case n == 0:
		return errors.New("checkpoints: the policy names no witness")
	case n > MaxWitnesses:
		return fmt.Errorf("checkpoints: %d outside witnesses, at most %d: a checkpoint has no room for more signatures", n, MaxWitnesses)
	}
	for _, w := range p.Witnesses {
		if w.URL == "" {
			return fmt.Errorf("checkpoints: witness %s has no address", w.Name)
		}
		if u, err := url.Parse(w.URL); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return fmt.Errorf("checkpoints: witness %s has address %q: want http:// or https:// and a host", w.Name, w.URL)
		}
	}
	return nil
}

// Open reads the keys and the signing history. It creates the node's own keys if they are
// missing.
func Open(cfg Config) (*Service, error) {
	if cfg.Witnesses != nil {
		if err := CheckWitnesses(cfg.Witnesses); err != nil {
			return nil, err
		}
	}
	cfg.Interval = cmp.Or(cfg.Interval, DefaultInterval)
	cfg.FS = atomicfile.OrOS(cfg.FS)
	s := &Service{
		cfg: cfg, replayer: newReplayer(&cfg), wanted: make(chan struct{}, 1), trouble: trouble{log: cfg.Log},
		moved: make(chan struct{}), sending: make(map[string][]byte), history: stepHistory{turn: make(chan struct{}, 1)},
	}
	var err error
	if s.own.memory, err = openMemory(cfg.Signed, cosignMemory, cfg.FS); err != nil {
		return nil, err
	}
	if err := s.recall(); err != nil {
		return nil, err
	}
	if s.logged, err = openMemory(cfg.Signed, logMemory, cfg.FS); err != nil {
		return nil, err
	}
	s.panel.Store(s.newPanel(cfg.Witnesses))
	return s, nil
}

// Handlers returns the handlers of the methods that members may call.
func (s *Service) Handlers() map[string]func(ctx context.Context, from string, request []byte) ([]byte, error) {
	return map[string]func(context.Context, string, []byte) ([]byte, error){
		MethodCosign:  func(ctx context.Context, _ string, b []byte) ([]byte, error) { return s.serveCosign(ctx, b) },
		MethodPublish: func(ctx context.Context, _ string, b []byte) ([]byte, error) { return nil, s.servePublish(ctx, b) },
		MethodFinal:   func(context.Context, string, []byte) ([]byte, error) { return s.serveFinal(), nil },
		MethodWant: func(context.Context, string, []byte) ([]byte, error) {
			s.Want()
			return nil, nil
		},
		MethodStatus: func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(s.Status()) },
		MethodOffer:  func(_ context.Context, from string, b []byte) ([]byte, error) { return nil, s.serveOffer(from, b) },
		MethodKey:    func(_ context.Context, from string, _ []byte) ([]byte, error) { return s.serveKey(from) },
		methodStep:   func(ctx context.Context, _ string, b []byte) ([]byte, error) { return s.serveStep(ctx, b) },
		methodPrefix: func(ctx context.Context, _ string, b []byte) ([]byte, error) { return s.servePrefix(ctx, b) },
	}
}

// Run verifies entries and, while this node leads, makes checkpoints, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.replayer.run(ctx) })
	wg.Go(func() { s.restore(ctx) })
	wg.Go(func() { s.catchUp(ctx) })
	wg.Go(func() { s.watchSteps(ctx) })
	defer s.save()
	tick := time.NewTicker(s.cfg.Interval)
	defer tick.Stop()
	ready := time.NewTicker(prepareEvery)
	defer ready.Stop()
	for {
		s.save()
		s.seatWitnesses(ctx, &wg)
		asked := false
		due := true
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-s.wanted:
			asked = true
		case <-ready.C:
			due = false
		}
		s.prepare(ctx)
		_ = s.refuted(s.cfg.View().Origin()) // reports a fork once the chain is long enough to show it
		if view := s.cfg.View(); view.Genesis() != nil && Unconfirmed(view) {
			asked = true
		}
		if asked || due {
			s.round(ctx, &wg, asked)
			s.askOutside()
		}
	}
}

// Want requests a checkpoint now, if this node leads.
func (s *Service) Want() { wait.Wake(s.wanted, struct{}{}) }

// call calls a method of another member, for at most callTimeout.
func (s *Service) call(ctx context.Context, nodeID, method string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return s.cfg.Call(ctx, nodeID, method, request)
}

// Await returns the newest final checkpoint once it covers size entries. If witnessed is set, a
// quorum of the outside witnesses must have cosigned it too. Await requests a new checkpoint if
// necessary. If ctx ends first, the error says what prevents one.
func (s *Service) Await(ctx context.Context, size uint64, witnessed bool) (*Final, error) {
	for {
		s.mu.Lock()
		final := s.final
		wanted := s.final
		moved := s.moved
		if witnessed {
			wanted = s.witnessed
		}
		s.mu.Unlock()
		if wanted != nil && wanted.Note.Checkpoint.Size >= size {
			return wanted, nil
		}
		if final == nil || final.Note.Checkpoint.Size < size {
			s.ask(ctx)
		}
		select {
		case <-ctx.Done():
			if p := s.Status().Problem; p != "" {
				return nil, fmt.Errorf("%w: %s", ctx.Err(), p)
			}
			return nil, ctx.Err()
		case <-moved:
		case <-time.After(s.cfg.Interval):
		}
	}
}

// ask requests a checkpoint from the leader.
func (s *Service) ask(ctx context.Context) {
	if s.cfg.Leading() {
		s.Want()
		return
	}
	if leader := s.cfg.Leader(); leader != "" {
		if _, err := s.cfg.Call(ctx, leader, MethodWant, nil); err != nil {
			s.cfg.Log.Debug("failed to request a checkpoint", "member", leader, "error", err)
		}
	}
}

// Final returns the newest final checkpoint that this node knows, or nil.
func (s *Service) Final() *Final {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.final
}

// Status returns the current status.
func (s *Service) Status() Status {
	bad := s.replayer.problem()
	leads := s.cfg.Leading()
	if bad == nil && s.cfg.Voter(s.cfg.Identity.NodeID()) {
		bad = s.named(s.cfg.View())
	}
	st := s.trouble.status()
	s.mu.Lock()
	defer s.mu.Unlock()
	panel := s.panel.Load()
	for i, o := range panel.outside {
		if why := o.status(); why != "" && leads {
			st.Witnesses[panel.policy.Witnesses[i].Name] = why
		}
	}
	if bad != nil {
		st.Problem = bad.Error()
	}
	if f := s.witnessed; f != nil {
		st.Witnessed = f.Note.Checkpoint.Size
	}
	if f := s.final; f != nil {
		st.Size = f.Note.Checkpoint.Size
		st.At = f.At
		st.Cosigned = len(f.Signed)
	}
	return st
}

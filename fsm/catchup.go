package fsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/statecodec"
	"github.com/exonode/exonode/internal/timing/backoff"
)

// Fetcher fetches entries from other nodes. Package node implements it.
type Fetcher interface {
	// Fetch yields the entries in [from, to) in order, all from one peer that has them. A record is
	// valid until the next iteration. The sequence ends after an error, or when ctx ends.
	//
	// The next call should use another peer if this one failed, or if the caller stopped before
	// entry to-1 because it received bad data.
	Fetch(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error]
}

// The limits of catch-up: how much to request from one peer, and how much to hold in memory before
// staging it. Each stage writes the folded state, too. If the state is larger than stageBytes, the
// limits for staging grow in proportion.
const (
	fetchEntries = 8192
	stageEntries = 2048
	stageBytes   = 2 << 20
)

// The first and the longest pause after a failure. Each pause is twice as long as the previous one.
const (
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
)

// logEvery is the shortest time between two lines of progress in the log.
const logEvery = 10 * time.Second

// Catchup fetches the entries that a manifest names. It verifies and folds each entry as it
// arrives, and stages it. After a restart, or with another peer, it continues where it stopped.
// Restore, Admit and Prefetch set its target.
type Catchup struct {
	fsm     *FSM
	fetcher Fetcher
	logger  *slog.Logger
	fetched atomic.Uint64
	failure atomic.Pointer[error]
	// at is the head that was last staged, and fold the state up to there. Only Run's goroutine
	// uses them.
	at   chain.Head
	fold progress
	// stateSize is the size of the last staged state in bytes.
	stateSize int
	// failedSearches counts consecutive failures of findRedactions.
	failedSearches int
	// stray is the staged head to which a peer's next entry last failed to link.
	stray chain.Head
}

// NewCatchup returns the catch-up runner of a state machine. Create only one per state machine.
func NewCatchup(f *FSM, fetcher Fetcher) (*Catchup, error) {
	if f == nil || fetcher == nil {
		return nil, errors.New("fsm: catch-up requires a state machine and a fetcher")
	}
	return &Catchup{fsm: f, fetcher: fetcher, logger: f.cfg.Logger}, nil
}

// Fetched returns how many entries were fetched, verified and staged so far.
func (c *Catchup) Fetched() uint64 { return c.fetched.Load() }

// Progress returns how many of the chain's entries this node has, including staged ones, and how
// many it needs. ok is false if there is nothing to catch up on.
func (c *Catchup) Progress() (have, want uint64, ok bool) {
	f := c.fsm
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.target == nil {
		return 0, 0, false
	}
	return f.cfg.Staging.Staged().Size, f.target.head.Size, true
}

// Err returns why the last attempt failed, or nil if catch-up has made progress since.
func (c *Catchup) Err() error {
	if err := c.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Prefetch stages the chain up to a head that a member reported. It is for a node that is about to
// be added to raft's configuration. It returns when all entries are staged, or when another target
// replaces this one. Run does the work.
func (c *Catchup) Prefetch(ctx context.Context, head chain.Head) error {
	t := &target{head: head, done: make(chan struct{})}
	c.fsm.mu.Lock()
	c.fsm.setTarget(t)
	c.fsm.mu.Unlock()
	select {
	case <-t.done:
		return t.err
	case <-ctx.Done():
	}
	c.fsm.mu.Lock()
	defer c.fsm.mu.Unlock()
	if c.fsm.target == t {
		c.fsm.endTarget(ctx.Err())
	}
	return ctx.Err()
}

// Run works towards each target until ctx ends. If the store fails, Run halts the state machine and
// returns the error.
func (c *Catchup) Run(ctx context.Context) error {
	pauses := backoff.Delays{First: firstPause, Max: lastPause}
	var again <-chan time.Time
	var reached uint64 // the most entries that were ever staged
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-c.fsm.wake:
		case <-again:
		}
		err := c.attempt(ctx)
		if c.at.Size > reached {
			// The next peer may have the entry that this one has lost.
			pauses.Reset()
			reached = c.at.Size
		}
		pause := pauses.Next()
		var fatal *fatalError
		switch {
		case errors.As(err, &fatal):
			c.fsm.halt(fatal.err)
			return fatal.err
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			pauses.Reset()
			again = nil
			continue
		case errors.Is(err, ErrDiverged):
			c.logger.Error("fetched entries do not match the manifest's chain; will retry", "error", err)
		default:
			c.logger.Warn("catch-up failed; will retry", "error", err, "pause", pause)
		}
		c.failure.Store(&err)
		again = time.After(pause)
	}
}

// attempt fetches entries until the newest target is staged.
func (c *Catchup) attempt(ctx context.Context) error {
	logged := time.Now()
	for {
		to, err := c.position()
		if errors.Is(err, errMissingEnvelopes) {
			if err := c.findRedactions(ctx); err != nil {
				return err
			}
			continue
		}
		if err != nil || to == 0 {
			return err
		}
		err = c.fetch(ctx, min(c.at.Size+fetchEntries, to))
		// Keep what was staged, even after a crash, and however the fetch ended.
		if err := c.locked(c.fsm.cfg.Staging.FlushStaging); err != nil {
			return &fatalError{fmt.Errorf("fsm: flush staging: %w", err)}
		}
		if err != nil && !errors.Is(err, errMoved) {
			return err
		}
		if time.Since(logged) >= logEvery {
			logged = time.Now()
			c.logger.Info("catching up", "have", c.at.Size, "want", to)
		}
	}
}

func (c *Catchup) locked(do func() error) error {
	c.fsm.mu.Lock()
	defer c.fsm.mu.Unlock()
	return do()
}

// position returns the size of the chain to fetch, or 0 if there is nothing to do. It sets where to
// continue, and drops staged entries that don't lead to the target.
func (c *Catchup) position() (uint64, error) {
	f := c.fsm
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.target
	if t == nil {
		return 0, nil
	}
	if there, err := c.there(t); err != nil || there {
		return 0, err
	}
	staged := f.cfg.Staging.Staged()
	if staged.Size < t.head.Size {
		return t.head.Size, c.resume(staged)
	}
	// The staged entries are wrong, or were staged for a longer manifest than the current leader's.
	if err := f.cfg.Staging.DropStaging(); err != nil {
		return 0, &fatalError{fmt.Errorf("fsm: drop staging: %w", err)}
	}
	if staged.Size > t.head.Size {
		return t.head.Size, c.resume(f.cfg.Staging.Staged())
	}
	err := fmt.Errorf("fsm: %d entries were staged with hash %v, want hash %v with its root and state: %w",
		staged.Size, staged.Hash, t.head.Hash, ErrDiverged)
	if t.manifest == nil {
		f.endTarget(err)
	}
	return 0, err
}

// there reports whether nothing is left to fetch, and if so ends the target. The caller holds the
// state machine's mu.
func (c *Catchup) there(t *target) (bool, error) {
	f := c.fsm
	staged := f.cfg.Staging.Staged()
	if t.manifest == nil {
		if staged != t.head && staged.Size <= t.head.Size {
			return false, nil
		}
		c.failure.Store(nil)
		f.endTarget(nil)
		return true, nil
	}
	position, err := f.position(t.manifest)
	if err != nil {
		return false, &fatalError{err}
	}
	switch position {
	case isApart:
		err = f.refusal(t.manifest, position)
	case isReady:
		c.failure.Store(nil)
		c.logger.Info("caught up with the manifest", "entries", t.head.Size, "fetched", c.fetched.Load())
	case isBefore:
		if staged != t.head {
			return false, nil
		}
		p, err := f.staged()
		if err != nil {
			return false, &fatalError{err}
		}
		if p.unexplained() != nil {
			if err := c.resume(staged); err != nil {
				return false, err
			}
			return false, errMissingEnvelopes
		}
		return false, nil
	}
	f.endTarget(err)
	return true, err
}

// resume sets where to continue, and the state folded up to there. The caller holds the state
// machine's mu.
func (c *Catchup) resume(staged chain.Head) error {
	if c.at == staged && staged != c.fsm.view.Load().meta.Head {
		return nil // c.at and c.fold are up to date
	}
	fold, err := c.fsm.staged()
	if err != nil {
		return &fatalError{err}
	}
	c.at = staged
	c.fold = fold
	return nil
}

// fetch fetches, checks and stages the entries before to.
func (c *Catchup) fetch(ctx context.Context, to uint64) error {
	chunk := newChunk(c, lazySweeps(ctx, c.fetcher))
	for record, err := range decodeAll(c.fetcher.Fetch(ctx, c.at.Size, to), to-c.at.Size) {
		if err == nil {
			err = chunk.add(record)
		}
		if err != nil {
			err = fmt.Errorf("fsm: fetch entry %d: %w", chunk.head.Size, err)
			if errors.Is(err, errUnlinked) && chunk.head == c.at {
				return errors.Join(err, c.strayed())
			}
			// The entries before the failed one are good.
			return errors.Join(chunk.stage(), err)
		}
		if chunk.full() {
			if err := chunk.stage(); err != nil {
				return err
			}
		}
	}
	if err := chunk.stage(); err != nil {
		return err
	}
	if c.at.Size < to {
		return fmt.Errorf("fsm: fetch ended at entry %d of %d", c.at.Size, to)
	}
	return nil
}

// strayed drops the staged entries if the peers' chain doesn't continue from them in two
// consecutive attempts. They may belong to a chain that ended when the cluster recovered from a
// lost quorum, and would then block catch-up forever.
//
// One attempt is not enough. Each attempt uses another peer, so a single lying peer can't set back
// a node that the others help to catch up.
func (c *Catchup) strayed() error {
	if c.stray != c.at {
		c.stray = c.at
		return nil
	}
	return c.locked(func() error {
		staging := c.fsm.cfg.Staging
		if staging.Staged() != c.at || c.at == c.fsm.view.Load().meta.Head {
			return nil
		}
		c.logger.Warn("dropping staged entries that are not part of the peers' chain", "entries", c.at.Size)
		if err := staging.DropStaging(); err != nil {
			return &fatalError{fmt.Errorf("fsm: drop staging: %w", err)}
		}
		return nil
	})
}

// chunk is a run of verified entries that aren't staged yet.
type chunk struct {
	c           *Catchup
	head        chain.Head
	fold        progress
	owner       *gates.Owner // owns the meter in fold until it is staged
	changed     bool         // fold changed since the last stage
	update      Update
	bytes       int
	laterSweeps func() *chain.Expiry
}

func newChunk(c *Catchup, laterSweeps func() *chain.Expiry) *chunk {
	return &chunk{c: c, laterSweeps: laterSweeps, head: c.at, fold: c.fold.clone(), owner: new(gates.Owner)}
}

func (k *chunk) full() bool {
	times := 1 + k.c.stateSize/stageBytes
	return len(k.update.Entries) >= times*stageEntries || k.bytes >= times*stageBytes
}

// add verifies the next entry and folds it.
func (k *chunk) add(e *decodedRecord) error {
	if len(k.update.Entries) == 0 {
		k.update.Entries = make([]Sealing, 0, stageEntries)
	}
	if err := e.follows(k.c.fsm.cfg.ChainID, k.head, k.fold.state.epoch); err != nil {
		return err
	}
	folded, err := k.fold.state.fold(fact{header: &e.header, hash: e.hash, payload: e.payload, earlier: k.earlier, owner: k.owner})
	if err != nil {
		return err
	}
	k.changed = k.changed || folded.changed
	if e.lacks {
		noted := k.fold.lack(&e.Record, k.laterSweeps)
		k.changed = k.changed || noted
	}
	if isAct(&e.header, chain.ExpireKind) {
		k.fold.swept(e.payload)
	} else if isAct(&e.header, chain.LossKind) {
		k.fold.dropLost()
	}
	for _, r := range folded.redact {
		dropped := k.fold.dropRedacted(r.Sequence)
		k.changed = k.changed || dropped
	}
	s := Sealing{Record: e.Record, Hash: e.hash, Time: e.header.Time, Key: e.header.Key(), Kind: e.header.Kind, Principal: e.header.Principal}
	letIn(&k.update, s.Key, gates.BasisOf(e.header.Verdict))
	k.update.Entries = append(k.update.Entries, s)
	k.update.Slots = append(k.update.Slots, folded.slots...)
	k.update.Redact = append(k.update.Redact, folded.redact...)
	k.bytes += len(s.Header) + len(s.Envelope) + len(s.Beside)
	k.head = headOf(&s)
	return nil
}

// errMoved means that staging no longer ends where the chunk starts: raft replayed log entries in
// the meantime. Catch-up continues from the new end.
var errMoved = errors.New("fsm: the chain grew while entries were fetched")

func (k *chunk) stage() error {
	n := len(k.update.Entries)
	if n == 0 {
		return nil
	}
	if k.changed {
		var err error
		if k.update.State, err = k.fold.encode(); err != nil {
			return err
		}
		k.c.stateSize = len(k.update.State)
	}
	c := k.c
	err := c.locked(func() error {
		staging := c.fsm.cfg.Staging
		if staging.Staged() != c.at {
			return errMoved
		}
		if err := staging.Stage(&k.update); err != nil {
			return &fatalError{fmt.Errorf("fsm: stage: %w", err)}
		}
		if staging.Staged() != k.head {
			return &fatalError{errors.New("fsm: staging does not match what was staged")}
		}
		return nil
	})
	if err != nil {
		return err
	}
	c.fetched.Add(uint64(n))
	c.failure.Store(nil)
	c.at = k.head
	c.fold = k.fold.clone()
	k.owner = new(gates.Owner)
	k.update = Update{}
	k.changed = false
	k.bytes = 0
	return nil
}

// progress is the state that staging stores: the folded state, and the entries that arrived without
// an envelope and that no staged entry redacts. It is encoded as [state, [sequence…]]. If sweeps are
// promised, their payloads follow as a third element.
type progress struct {
	state   state
	missing []uint64 // ascending
	// promised are the sweeps that cover the other entries without an envelope, and that aren't staged yet.
	promised []*chain.Sweep
}

func (p *progress) clone() progress {
	return progress{state: p.state, missing: slices.Clone(p.missing), promised: slices.Clone(p.promised)}
}

func (p *progress) encode() ([]byte, error) {
	encoded, err := p.state.encode()
	if err != nil {
		return nil, err
	}
	return statecodec.Encode(nil, statecodec.CBOR, func(c *statecodec.Coder) { p.code(c, &encoded, len(p.promised) > 0) }), nil
}

// code defines the encoding of p. state is the encoding of p.state.
func (p *progress) code(c *statecodec.Coder, state *[]byte, promises bool) {
	if promises {
		c.Tuple(3)
	} else {
		c.Tuple(2)
	}
	c.Bytes(state)
	statecodec.Sorted(c, &p.missing, statecodec.Unlimited, cmp.Compare[uint64], func(seq *uint64, c *statecodec.Coder) { c.Uint(seq) })
	if !promises {
		return
	}
	statecodec.List(c, &p.promised, statecodec.Unlimited, func(s **chain.Sweep, c *statecodec.Coder) {
		var payload []byte
		if *s != nil {
			payload = (*s).Encode()
		}
		c.Bytes(&payload)
		c.Check(func() (err error) {
			*s, err = chain.ParseSweep(payload, math.MaxUint64)
			return err
		})
	})
	c.Require(len(p.promised) > 0, "no sweep is promised")
}

// staged returns the state folded up to the end of staging. The caller holds f.mu.
func (f *FSM) staged() (progress, error) {
	encoded, err := f.cfg.Staging.StagedState()
	if err != nil {
		return progress{}, fmt.Errorf("fsm: state of staging: %w", err)
	}
	if encoded == nil {
		// No staged entry has changed the state.
		return progress{state: f.view.Load().state}, nil
	}
	p, err := decodeProgress(encoded)
	if err != nil {
		return progress{}, fmt.Errorf("fsm: state of staging: %w", err)
	}
	return p, nil
}

// decodeProgress accepts only what encode writes.
func decodeProgress(encoded []byte) (p progress, err error) {
	var stateBytes []byte
	promises := len(encoded) > 0 && encoded[0] == 0x83 // an array of three
	if err := statecodec.Decode(encoded, statecodec.CBOR, func(c *statecodec.Coder) { p.code(c, &stateBytes, promises) }); err != nil {
		return progress{}, err
	}
	p.state, err = decodeState(stateBytes)
	return p, err
}

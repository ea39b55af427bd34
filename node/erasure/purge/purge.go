// Package purge removes redacted and expired payloads from raft's log, and says when a node's disk has no copy left. It
// doesn't decide what is erased: the chain's entries say that.
package purge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/reads"
)

// Purge removes the bytes of redacted and expired envelopes from this node's disk, in the background.
// The ledger erases them when the redaction is applied, but they are then still in raft's log.
// A sweep counts as a redaction: a retry can put even an old payload into raft's log again.
// The outbox isn't affected: it only contains events for
// workspace system, which can't be redacted.
//
// A file in the data directory records what is done. After a crash before that file is written,
// the next start repeats the work, as for a node that was offline.
type Purge struct {
	cfg Config
	// poke requests an immediate check.
	poke chan struct{}
	// forgotten is the newest redaction whose event has left raft's log. Only Run's goroutine uses it.
	forgotten uint64
	// repeats is purgeTime.Repeats for the purges of this process.
	repeats uint64

	mu sync.Mutex // guards the fields below
	// size is the number of entries searched so far. The redactions in them are done.
	size uint64
	// last identifies the newest redaction that is done.
	last    purged
	problem string
	changed chan struct{} // closed and replaced after each attempt
}

// purged is the content of datadir.PurgedFile, as JSON.
type purged struct {
	// Sequence and Hash identify the newest redaction that is done. At is when it was
	// done. Another chain, such as that of a restored directory, has a different entry at this
	// sequence, or none.
	Sequence uint64     `json:"sequence"`
	Hash     chain.Hash `json:"hash"`
	At       time.Time  `json:"at"`
	// Times is saved from rules version 7 on.
	Times purgeTimes `json:"times,omitempty"`
}

const (
	// purgeEvery is the interval at which a growing chain is searched for redactions.
	purgeEvery = time.Second
	// purgeAgain is the delay before a failed attempt is repeated.
	purgeAgain = 2 * time.Second
	// purgePoll is the interval at which the ledger is asked whether it has finished.
	purgePoll = 100 * time.Millisecond
	// answerWithin limits the wait in State. A member that asks waits twice as long.
	answerWithin = 500 * time.Millisecond
)

// Config connects a Purge with its node.
type Config struct {
	// Dir is the open data directory, with its ledger and state machine.
	Dir    *datadir.Dir
	Growth *wait.Growth
	Board  *damage.Board
	// Forget returns once no file of raft's log has the entries up to an applied index.
	Forget func(ctx context.Context, index uint64) error
	Now    func() time.Time
	Log    *slog.Logger
}

// Open reads what is already done.
func Open(cfg Config) (*Purge, error) {
	path := cfg.Dir.Path(datadir.PurgedFile)
	p := &Purge{cfg: cfg, poke: make(chan struct{}, 1), changed: make(chan struct{})}
	p.repeats = cfg.Dir.Ledger.Meta().Head.Size
	b, err := cfg.Dir.Files().ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return nil, datadir.AccessError(path, err)
	}
	var last purged
	if err := json.Unmarshal(b, &last); err != nil {
		return p, nil // repeating the work is harmless
	}
	// If the entry is in an archive that is down, it is old, and raft's log has long lost what it redacted.
	ctx, cancel := context.WithTimeout(context.Background(), reads.Optional)
	defer cancel()
	h, err := p.read(ctx).Header(last.Sequence)
	sameChain := err == nil && chain.HeaderHash(h) == last.Hash
	if !sameChain && !reads.NotAtHand(err) {
		return p, nil
	}
	if len(last.Times) == 0 {
		last.Times = last.Times.with(purgeTime{Sequence: last.Sequence, At: last.At})
	}
	p.repeats = 0
	p.last = last
	p.size = last.Sequence + 1
	return p, nil
}

func (p *Purge) read(ctx context.Context) ledger.Reader {
	return p.cfg.Dir.Ledger.Reader(ctx, ledger.ReachPeers)
}

// Run removes redacted payloads from the disk for as long as the node runs.
func (p *Purge) Run(ctx context.Context) error {
	for {
		err := p.purgeNew(ctx)
		if ctx.Err() != nil {
			return nil
		}
		size := p.attempted(err)
		if err != nil {
			p.cfg.Log.Warn("failed to purge redacted payloads from disk; will retry", "error", err)
			if !wait.For(ctx, purgeAgain) {
				return nil
			}
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-p.poke:
			continue
		case <-p.cfg.Growth.Beyond(size):
		}
		select {
		case <-ctx.Done():
		case <-p.poke:
		case <-time.After(purgeEvery):
		}
	}
}

// attempted tells waiting callers how an attempt ended. It returns the number of entries
// searched so far.
func (p *Purge) attempted(err error) (size uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.problem = ""
	if err != nil {
		p.problem = err.Error()
	}
	close(p.changed)
	p.changed = make(chan struct{})
	return p.size
}

// purgeNew searches the entries added since the last attempt for redactions, and carries them
// out.
func (p *Purge) purgeNew(ctx context.Context) error {
	p.mu.Lock()
	from := p.size
	last := p.last
	p.mu.Unlock()
	meta := p.cfg.Dir.Ledger.Meta()
	// A purge covers all that came before it, so only the newest entry of each kind is read. One that is in an archive
	// that is down must not delay the purge for the other.
	var found, redacted bool
	var failed error
	for _, kind := range []string{chain.RedactKind, chain.ExpireKind} {
		filter := chain.Filter{Workspace: pipeline.SystemWorkspace, Kind: kind}
		for r, err := range reads.ScanAround(p.read(ctx), filter, from, meta.Head.Size, true, nil) {
			if err != nil {
				failed = err
			} else {
				found = true
				redacted = redacted || kind == chain.RedactKind
				from = r.Sequence + 1
				last.Sequence = r.Sequence
				last.Hash = chain.HeaderHash(r.Header)
			}
			break
		}
	}
	if failed != nil && !found {
		return fmt.Errorf("look for redactions and sweeps: %w", failed)
	}
	if found && p.cfg.Board.State().Rejoining {
		return errors.New("the node's previous state stays on its disk until it has caught up")
	}
	if found {
		began := time.Now()
		// Raft's log contains the events as they were submitted. Each is in an earlier command
		// than its redaction.
		if p.forgotten != last.Sequence {
			if err := p.cfg.Forget(ctx, meta.Applied); err != nil {
				return err
			}
			p.forgotten = last.Sequence
		}
		if err := p.awaitLedger(ctx, meta.Head.Size); err != nil {
			return err
		}
		last.At = p.cfg.Now()
		if redacted || failed != nil { // an entry that couldn't be read may be a redaction
			last.Times = last.Times.with(purgeTime{Sequence: last.Sequence, At: last.At, Repeats: p.repeats})
		}
		if err := p.save(last); err != nil {
			return fmt.Errorf("save the purge's progress: %w", err)
		}
		p.cfg.Log.Info("purged redacted payloads from disk", "through", last.Sequence, "took", time.Since(began).Round(time.Millisecond))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.size = meta.Head.Size
	p.last = last
	return nil
}

// save records what is done.
func (p *Purge) save(done purged) error {
	b, err := json.Marshal(done)
	if err != nil {
		return err
	}
	return p.cfg.Dir.Replace(datadir.PurgedFile, b)
}

// awaitLedger returns once the ledger has carried out the redactions and sweeps among its first entries, in
// compressed segments, the name index and the archive too. It returns an error if something prevents that.
func (p *Purge) awaitLedger(ctx context.Context, size uint64) error {
	if err := p.cfg.Growth.Await(ctx, size); err != nil { // the ledger then knows the sweeps
		return err
	}
	for {
		// Before these rules, the archive is unused, and no round would ever find it clean.
		if p.cfg.Dir.FSM.View().Rules() < gates.RepairRules && p.cfg.Dir.Ledger.Unerased() == 0 {
			return nil
		}
		if pending, obstacle := p.cfg.Dir.Ledger.Erasing(); !pending || obstacle != nil {
			return obstacle
		}
		if !wait.For(ctx, purgePoll) {
			return ctx.Err()
		}
	}
}

// Method is the call that asks a member for the state of its purge.
const Method = "purged"

// State is a member's answer about a redaction.
type State struct {
	Gone    time.Time `json:"gone"` // zero until it is done
	Problem string    `json:"problem,omitempty"`
	// Vague is set if it may have been done long before Gone.
	Vague bool `json:"vague,omitempty"`
}

// State reports whether a redaction is done. If not, it requests an immediate purge and waits
// for a moment, so that callers needn't poll often.
func (p *Purge) State(ctx context.Context, sequence uint64) (State, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	for {
		p.mu.Lock()
		size := p.size
		last := p.last
		problem := p.problem
		changed := p.changed
		p.mu.Unlock()
		if sequence < size {
			gone, vague := last.Times.of(sequence)
			return State{Gone: cmp.Or(gone, last.At), Vague: vague}, nil
		}
		wait.Wake(p.poke, struct{}{})
		if problem != "" {
			return State{Problem: problem}, nil
		}
		// On a node that lacks the entry, each attempt would end at once, and this loop would spin.
		if !wait.On(ctx, changed) || p.cfg.Growth.Await(ctx, sequence+1) != nil {
			return State{}, nil
		}
	}
}

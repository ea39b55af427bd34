package monitor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/chain/follow"
	"github.com/exonode/exonode/chain/tlogtiles"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/text/textfile"
)

// Errors of Round. Except after a [*MisbehaviourError], ErrFalseTally or ErrState, the next attempt may succeed.
// If a checkpoint lacks signatures that the policy requires, the error wraps checkpoint.ErrQuorum.
// If it has an invalid one, the error wraps checkpoint.ErrSignature.
var (
	// ErrUnreachable means that the log's files can't be read.
	ErrUnreachable = errors.New("the log can't be read")
	// ErrRefused means that the log refuses to serve this reader. It comes with ErrUnreachable.
	ErrRefused = errors.New("the log is not for everybody")
	// ErrThrottled means that the log asks this reader to slow down, as a node does after many refusals. It comes
	// with ErrUnreachable.
	ErrThrottled = errors.New("the log limits this reader")
	// ErrCheckpoint means that the log's checkpoint is malformed.
	ErrCheckpoint = errors.New("the log's checkpoint can't be understood")
	// ErrUnsigned means that no log in the policy signed the checkpoint.
	ErrUnsigned = errors.New("the checkpoint is not signed by any log in the trust file")
	// ErrOtherLog means that the checkpoint belongs to another log than the one followed so far.
	ErrOtherLog = errors.New("the checkpoint belongs to another log than the one followed so far")
	// ErrStale means that the checkpoint is older than the verified one, and consistent with it.
	ErrStale = errors.New("the checkpoint is older than the verified one")
	// ErrTiles means that tiles or entries are missing or don't belong to the signed tree. This
	// proves nothing against the log, since they aren't signed.
	ErrTiles = errors.New("the log's tiles do not match its signed tree")
	// ErrInUse is returned by Open if another monitor uses the state directory.
	ErrInUse = errors.New("another monitor uses the state directory")
	// ErrState means that the state directory is damaged or not writable.
	ErrState = errors.New("monitor state")
)

// MisbehaviourError reports that the log signed something that can't be true.
type MisbehaviourError struct {
	// Finding describes the violation. It doesn't contain the signers if no policy that was used
	// with the directory has the log's key from that time. To verify File, use a policy with that
	// key.
	Finding *evidence.Finding
	// File is the name of the evidence file in the state directory. It is already synced.
	File string
	// Policy is the name of a policy file next to the evidence. It is set if the monitor's current
	// policy lacks a key with which the log signed, because the key was rotated since. Use this
	// policy to verify the evidence.
	Policy string
}

func (e *MisbehaviourError) Error() string {
	return fmt.Sprintf("monitor: the log signed something that cannot be true (%s): %s", e.Finding.Kind, e.Finding.What)
}

// Config configures a monitor. All fields except Renew, Tiles, Progress and FS are required.
type Config struct {
	Source Source
	// Policy defines the required signatures. If it contains a log in one epoch, it also applies to
	// the log's other epochs.
	Policy *checkpoint.Policy
	// Renew replaces Policy while the monitor runs. It may be nil.
	Renew Renewal
	// Dir is the state directory. Open creates it if necessary. Each log needs its own, and only
	// one monitor can use it at a time.
	Dir string
	// Tiles also compares the log's own hash tiles with the tree of its entries. Use it to check a
	// static copy before serving it. It fetches one more file per bundle of entries.
	Tiles bool
	// Progress is called occasionally with the number of entries that were read. It may be nil.
	Progress func(done, total uint64)
	// FS replaces Dir in tests.
	FS FS
}

// Renewal returns the policy to trust now. It is called with each fetched checkpoint, which nothing has verified
// yet. The policy takes over only if it accepts the checkpoint. Return the same pointer while the policy is unchanged.
type Renewal func(ctx context.Context, note *checkpoint.Note) *checkpoint.Policy

// Monitor follows one log. It must only be used by one goroutine.
type Monitor struct {
	source Source
	policy *checkpoint.Policy
	renew  Renewal
	// older are copies of policy with the log keys of earlier policies. They are never used to
	// verify new checkpoints.
	older    []*checkpoint.Policy
	store    store
	unlock   func() error // of the state directory
	tiles    bool
	progress func(done, total uint64)
	// states are the verified trees: the log's current one, and those of earlier epochs that
	// recoveries left behind. None of them extends another. Before the first checkpoint there are
	// none.
	states []*state
	// unsettled reports that there may be kept checkpoints.
	unsettled bool
}

// Open reads the state directory, or creates a new one. The error wraps ErrState or ErrInUse.
func Open(cfg Config) (*Monitor, error) {
	m := &Monitor{
		source: cfg.Source, policy: cfg.Policy, renew: cfg.Renew, store: store{cfg.FS}, unlock: func() error { return nil },
		tiles: cfg.Tiles, progress: cfg.Progress, unsettled: true,
	}
	if m.progress == nil {
		m.progress = func(uint64, uint64) {}
	}
	if m.store.fs == nil {
		if err := makeDir(cfg.Dir); err != nil {
			return nil, stateError(err)
		}
		m.store.fs = osFS(cfg.Dir)
		var err error
		if m.unlock, err = atomicfile.Lock(filepath.Join(cfg.Dir, lockName)); errors.Is(err, atomicfile.ErrLocked) {
			return nil, fmt.Errorf("monitor: %w: %s", ErrInUse, cfg.Dir)
		} else if err != nil {
			return nil, stateError(err)
		}
	}
	var err error
	if m.states, err = m.store.load(); err == nil {
		err = m.keepPolicy()
	}
	if err != nil {
		return nil, errors.Join(err, m.unlock())
	}
	return m, nil
}

// Close releases the state directory for the next monitor. Don't use the monitor afterwards.
func (m *Monitor) Close() error { return m.unlock() }

// lockName is the lock file of a state directory.
const lockName = "lock"

// policyPrefix starts the names of files with the log keys of each policy that was used with the
// directory. Stored checkpoints may be signed with any of them.
const policyPrefix = "policy-"

func policyName(b []byte) string { return policyPrefix + chain.LeafHash(b).String()[:16] + ".txt" }

// keepPolicy stores the policy's log keys before anything is verified with them, and reads those of
// earlier policies.
func (m *Monitor) keepPolicy() error {
	text := []byte((&checkpoint.Policy{Logs: m.policy.Logs, Quorum: checkpoint.NoQuorum}).String())
	m.older = nil
	err := m.store.each(policyPrefix, func(name string, b []byte) error {
		if policyName(b) != name {
			return errors.New("its content does not match its name")
		}
		if bytes.Equal(b, text) {
			return nil
		}
		p, err := checkpoint.ParsePolicy(b)
		if err == nil {
			older := *m.policy
			older.Logs = p.Logs
			m.older = append(m.older, &older)
		}
		return err
	})
	if err != nil {
		return err
	}
	return m.keepFile(policyName(text), text)
}

// Verified returns the last verified checkpoint, or nil.
func (m *Monitor) Verified() *checkpoint.Note {
	if len(m.states) == 0 {
		return nil
	}
	return m.states[0].note
}

// Result is the outcome of a successful round.
type Result struct {
	Note *checkpoint.Note
	// By lists the valid signatures of the checkpoint.
	By checkpoint.Judgement
	// From is the previously verified size. If there is nothing new, it equals the size of the
	// note.
	From uint64
	// Headers reports that the entries were also checked as headers of a chain.
	Headers bool
	// Epochs are the epochs that began in the new entries, after recoveries.
	Epochs []uint64
	// Dropped is the number of verified entries that a declared recovery left behind.
	Dropped uint64
}

// Checkpoint fetches a log's checkpoint and verifies it against a policy. If the policy contains a
// log in one epoch, it also applies to the log's other epochs.
//
// The error wraps ErrUnreachable, ErrCheckpoint, ErrUnsigned, checkpoint.ErrQuorum or
// checkpoint.ErrSignature. If the log signed the note, Checkpoint returns it even with an error.
func Checkpoint(ctx context.Context, source Source, policy *checkpoint.Policy) (*checkpoint.Note, checkpoint.Judgement, error) {
	return RenewedCheckpoint(ctx, source, &policy, nil)
}

// RenewedCheckpoint is Checkpoint with a policy that renew may replace. renew may be nil.
func RenewedCheckpoint(ctx context.Context, source Source, policy **checkpoint.Policy, renew Renewal) (*checkpoint.Note, checkpoint.Judgement, error) {
	b, err := source.Fetch(ctx, tlogtiles.CheckpointPath, checkpoint.MaxNote)
	if err != nil {
		return nil, checkpoint.Judgement{}, fmt.Errorf("monitor: %w: %w", ErrUnreachable, err)
	}
	note, err := checkpoint.ParseNote(textfile.Signed(b))
	if err != nil {
		return nil, checkpoint.Judgement{}, fmt.Errorf("monitor: %w: %w", ErrCheckpoint, err)
	}
	// The old policy judges a note that the new one rejects: what the old key signed still binds the log.
	if renew != nil {
		if next := renew(ctx, note); next != *policy {
			if by, err := evidence.ForOrigin(next, note.Checkpoint.Origin).Verify(note); err == nil {
				*policy = next
				return note, by, nil
			}
		}
	}
	by, err := evidence.ForOrigin(*policy, note.Checkpoint.Origin).Verify(note)
	if err == nil {
		return note, by, nil
	}
	if !by.Signed() {
		note = nil
		if errors.Is(err, checkpoint.ErrQuorum) {
			err = fmt.Errorf("%w: %w", ErrUnsigned, err)
		}
	}
	return note, by, fmt.Errorf("monitor: %w", err)
}

// Round fetches the log's checkpoint, and verifies it together with all new entries. Everything
// that Result reports as verified is on disk.
//
// The log is bound by what it signed, even if the checkpoint doesn't satisfy the policy. If the
// checkpoint can't be compared with the verified tree yet, Round compares it with others of that
// kind, and keeps it until it can.
func (m *Monitor) Round(ctx context.Context) (*Result, error) {
	before := m.policy
	note, by, lacks := RenewedCheckpoint(ctx, m.source, &m.policy, m.renew)
	if note == nil {
		return nil, lacks
	}
	if m.policy != before {
		if err := m.keepPolicy(); err != nil {
			m.policy = before
			return nil, err
		}
	}
	r := &round{Monitor: m, ctx: ctx, note: note, tree: Tree(ctx, m.source, note), lacks: lacks,
		result: &Result{Note: note, By: by}}
	if err := r.judge(); err != nil {
		if errors.As(err, new(*MisbehaviourError)) || errors.Is(err, ErrOtherLog) {
			return nil, err
		}
		kept := r.remember()
		if errors.As(kept, new(*MisbehaviourError)) {
			return nil, kept
		}
		return nil, errors.Join(err, kept)
	}
	if err := r.settle(); err != nil {
		return nil, err
	}
	return r.result, nil
}

// Run repeats Round until ctx ends, or until an error that later rounds can't fix: a
// [*MisbehaviourError], ErrFalseTally or ErrState. It reports the outcome of each round.
func (m *Monitor) Run(ctx context.Context, interval time.Duration, report func(*Result, error)) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		result, err := m.Round(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if errors.As(err, new(*MisbehaviourError)) || errors.Is(err, ErrFalseTally) || errors.Is(err, ErrState) {
			return err
		}
		report(result, err)
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// save commits the verified trees.
func (m *Monitor) save(states []*state) error {
	if err := m.store.save(states); err != nil {
		return err
	}
	m.states = states
	return nil
}

// keepFile writes a file, unless it already exists with the same content. The file is synced when
// keepFile returns.
func (m *Monitor) keepFile(name string, b []byte) error {
	had, err := m.store.fs.ReadFile(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) || err == nil && !bytes.Equal(had, b):
		err = m.store.replace(name, b)
	case err == nil:
		err = m.store.fs.SyncDir()
	}
	if err != nil {
		return fmt.Errorf("monitor: %w: keep %s: %w", ErrState, name, err)
	}
	return nil
}

// nameOf returns a file name for checkpoints. It doesn't depend on their signatures.
func nameOf(notes ...*checkpoint.Note) string {
	text := ""
	for _, n := range notes {
		text += n.Checkpoint.Text() + "\n"
	}
	return chain.LeafHash([]byte(text)).String()[:16]
}

// caught returns the error of the monitor for one from reading or comparing trees, or nil for nil.
func (m *Monitor) caught(err error) error {
	if v, ok := errors.AsType[*follow.Violation](err); ok {
		return m.misbehaved(v.Evidence)
	}
	if err != nil {
		return fmt.Errorf("monitor: %w", err)
	}
	return nil
}

// misbehaved writes an evidence file, and returns the corresponding error. If the file already
// exists, misbehaved adds missing signatures to it.
func (m *Monitor) misbehaved(e *evidence.Evidence) error {
	finding, err := e.Verify(append([]*checkpoint.Policy{m.policy}, m.older...)...)
	if errors.Is(err, checkpoint.ErrQuorum) {
		// One of the checkpoints was verified before the directory stored policies.
		finding, err = e.Claim()
	}
	if err != nil {
		return fmt.Errorf("monitor: the evidence does not verify: %w", err)
	}
	name := "evidence-" + string(finding.Kind) + "-"
	if e.First != nil {
		name += nameOf(e.First, e.Second)
	} else {
		name += nameOf(e.Second)
	}
	out := &MisbehaviourError{Finding: finding, File: name + ".txt"}
	if b, err := m.store.fs.ReadFile(out.File); err == nil {
		if had, err := evidence.Parse(b); err == nil {
			had.Second = m.merge(had.Second, e.Second)
			if e.First != nil {
				had.First = m.merge(had.First, e.First)
			}
			e = had
		}
	}
	if err := m.keepFile(out.File, e.Bytes()); err != nil {
		return err
	}
	if _, err := e.Verify(m.policy); err != nil && finding.Second != nil {
		out.Policy = name + ".policy"
		if err := m.keepFile(out.Policy, []byte(m.policyOf(finding).String())); err != nil {
			return err
		}
	}
	return out
}

// policyOf returns the policy with the log's keys that signed the evidence.
func (m *Monitor) policyOf(f *evidence.Finding) *checkpoint.Policy {
	p := *m.policy
	p.Logs = []checkpoint.PolicyLog{{Key: f.Second.Log.Key}}
	if f.First != nil && !bytes.Equal(f.First.Log.Key.Public, f.Second.Log.Key.Public) {
		p.Logs = append(p.Logs, checkpoint.PolicyLog{Key: f.First.Log.Key})
	}
	return &p
}

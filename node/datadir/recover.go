package datadir

import (
	"cmp"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/transport"
)

// Recovery configures the recovery of a cluster from one stopped node, the survivor.
type Recovery struct {
	// Reason is recorded in the chain; "" means "quorum lost".
	Reason string
	// Epoch is the new epoch; with 0, the recovery chooses one that no other survivor would. An epoch
	// that clients have seen must not start again: they would have proof of a fork.
	Epoch uint64
	// Seen is the origin of a checkpoint of this log that clients have seen. If Epoch is 0, the
	// new epoch is later than the checkpoint's.
	Seen string
	// Grants repair a lock-out. The caller stores their secrets first, unless the plan is Resumed:
	// then the tokens and keys of the interrupted attempt apply.
	Grants []gates.Regrant

	// Decided, if not nil, is called once the grants are certain: from then on, their secrets must be kept.
	Decided func() error

	// Now is this machine's clock; nil means time.Now. If entries are stamped far ahead of it,
	// the new epoch starts at the clock's time.
	Now func() time.Time

	// Reached is for tests. If not nil, it is called after each completed step.
	Reached func(step string) error
}

// Recover makes a stopped node the only member of its cluster:
//
//   - It applies the log entries that are known to be committed, and drops staged entries.
//   - It commits the entry that starts a new epoch, followed by the events in the rest of
//     raft's log.
//   - It leaves the node as the only voter, under a new incarnation.
//
// The entry also has the grants. If raft's log still has events, the grants would make their
// verdicts stale. A second recovery then follows at once, and has the grants instead.
//
// Errors wrap fsm.ErrNotRecoverable, or describe what is wrong with the directory. If another
// process uses the directory, that is ErrDataInUse.
//
// After a crash at any point, nodes refuse the directory with ErrRecovering, and another call
// of Recover continues the work. The commit point is the removal of recoveryFile.
func Recover(dir Config, cfg Recovery) (plan RecoveryPlan, err error) {
	s, err := openSurvivor(dir, cfg)
	if err != nil {
		return plan, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if plan, err = s.plan(); err != nil {
		return plan, err
	}
	return plan, s.recover()
}

// survivor is a stopped node. Only what a recovery needs is open: the directory, raft's stores,
// the ledger and the state machine.
type survivor struct {
	*Dir
	cfg Recovery
	// state describes raft's stores before the recovery changes them.
	state raftstore.State
	// decision contains what this attempt or an earlier one decided. begun is set if it is on
	// disk.
	decision recoveryDecision
	begun    bool
	// keepsSignatures is set if the choice of the epoch has left out the time.
	keepsSignatures bool
	// overwritten is set if raft's log belongs to another history than the ledger.
	overwritten bool
	// damaged has the damaged files that the recovery drops, and accepted the damage that it accepts as it is.
	damaged, accepted []*damage.Error
}

const recoveryFormat = "exonode-recovery/1"

// recoveryDecision contains everything about a recovery that can't be derived from the node's
// state, so that a second attempt creates the same entries. It is in recoveryFile from before the first change
// until everything is done.
type recoveryDecision struct {
	Format string `json:"format"`
	// Index and Term belong to the forced configuration. Index is one more than the last index
	// of raft's log, and Term is that entry's term.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// RaftEpoch is the ledger's new raft epoch.
	RaftEpoch uint64 `json:"raft_epoch"`
	// Epoch is the chain's new epoch.
	Epoch uint64 `json:"epoch"`
	// Incarnation is the survivor's new incarnation. It can't communicate with servers of the
	// older epoch, in either direction, even if the nodes know each other.
	Incarnation string `json:"incarnation"`
	Reason      string `json:"reason"`
	// Now is the time on the machine's clock, in Unix nanoseconds. Version 0.1 didn't record it.
	Now int64 `json:"now"`
	// LogSeed is the 32-byte seed of the log's new signing key, in case the node doesn't have
	// the current one. It is as secret as the key files beside it.
	LogSeed []byte `json:"log_seed"`
	// Grants are recorded in Epoch, or by a second recovery if GrantLater is set.
	Grants     []gates.Regrant `json:"grants,omitempty"`
	GrantLater bool            `json:"grant_later,omitempty"`
}

// checkRecovered returns an error if a recovery of the directory was started but not completed.
func (d *Dir) checkRecovered() error {
	_, err := os.Stat(d.Path(recoveryFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return AccessError(d.DataDir, err)
	}
	return fmt.Errorf("%w: run `exonode cluster recover --data-dir %s --yes` again", ErrRecovering, d.DataDir)
}

func openSurvivor(dir Config, cfg Recovery) (_ *survivor, err error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	d, err := OpenStopped(dir.DataDir)
	if err != nil {
		return nil, err
	}
	d.Config = dir
	s := &survivor{Dir: d, cfg: cfg}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	steps := []func() error{
		s.checkRestored,
		s.checkFiles,
		s.openStores,
		s.readDecision,
		s.openState,
		s.applyCommitted,
		s.decide,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// openStores opens raft's stores and the ledger. Both must exist.
func (s *survivor) openStores() (err error) {
	never := fmt.Errorf("%w: it was never part of a cluster", fsm.ErrNotRecoverable)
	s.Stores, err = s.openRaft(true)
	if s.Stores == nil {
		return cmp.Or(err, never)
	}
	if s.Identity, err = transport.LoadIdentity(s.Path(IdentityDir)); err != nil {
		return err
	}
	if s.state, err = s.Stores.State(); err != nil {
		return err
	}
	if !s.state.Configured() {
		return never
	}
	return s.openLedger()
}

// readDecision reads the decision of an interrupted attempt, if there was one.
func (s *survivor) readDecision() error {
	b, err := os.ReadFile(s.Path(recoveryFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return AccessError(s.DataDir, err)
	}
	if err := json.Unmarshal(b, &s.decision); err != nil {
		return fmt.Errorf("read %s: %w", s.Path(recoveryFile), err)
	}
	if s.decision.Format != recoveryFormat {
		return fmt.Errorf("%w: %s has format %q", ErrNewerData, recoveryFile, s.decision.Format)
	}
	if n := len(s.decision.LogSeed); n != ed25519.SeedSize {
		return fmt.Errorf("read %s: the key seed has %d bytes", s.Path(recoveryFile), n)
	}
	s.begun = true
	return nil
}

// openState opens the state machine. Like a starting node, it first repairs raft's stores and the
// ledger, and completes an upgrade. Both may drop parts of raft's log, so nothing may be decided
// earlier.
func (s *survivor) openState() error {
	if err := s.repair(s.checkStores); err != nil {
		return err
	}
	id, err := s.chainID()
	if err != nil {
		return err
	}
	s.FSM, err = s.newOfflineFSM(s.Ledger, id)
	if err != nil {
		return err
	}
	return s.repair(func() error { return s.Renew(s.Ledger.Migrate) })
}

// repair runs a step that may change raft's stores, and reads their state again. Once the new
// epoch is sealed, it does nothing: the recovery's remaining steps bring the stores in line.
func (s *survivor) repair(step func() error) (err error) {
	if s.sealed() {
		return nil
	}
	if err := step(); err != nil {
		return err
	}
	s.state, err = s.Stores.State()
	return err
}

// decide makes the decision, unless an earlier attempt did. That one stays in force.
func (s *survivor) decide() error {
	v := s.FSM.View()
	seen := uint64(0)
	if s.cfg.Seen != "" {
		var ok bool
		if seen, ok = v.EpochOf(s.cfg.Seen); !ok {
			return fmt.Errorf("%w: the checkpoint belongs to log %q, this chain to log %q", ErrEpoch, s.cfg.Seen, v.Origin())
		}
	}
	if s.begun {
		return s.decision.permits(s.cfg, seen)
	}
	// Raft's log contains no recovery, so the ledger has the newest epoch.
	choice, err := s.epochChoice()
	if err != nil {
		return err
	}
	s.keepsSignatures = choice.signs && s.cfg.Epoch == 0
	epoch := cmp.Or(s.cfg.Epoch, max(choice.epoch(), seen+1))
	reason := cmp.Or(s.cfg.Reason, "quorum lost")
	return s.decideOn(epoch, reason, s.cfg.Grants)
}

// permits returns an error if a later attempt asks for something else than was decided. seen is
// the epoch of its checkpoint.
func (d *recoveryDecision) permits(cfg Recovery, seen uint64) error {
	// The attempt may have reached its second recovery, whose epoch follows the one that was asked for.
	inSecondRecovery := cfg.Epoch == d.Epoch-1 && len(d.Grants) > 0 && !d.GrantLater
	sameEpoch := cfg.Epoch == 0 || cfg.Epoch == d.Epoch || inSecondRecovery
	if !sameEpoch || seen >= d.Epoch {
		return fmt.Errorf("%w: an earlier attempt on this directory chose epoch %d; use another copy of the directory", ErrEpoch, d.Epoch)
	}
	same := func(a, b gates.Regrant) bool { return a.Principal == b.Principal && slices.Equal(a.Roles, b.Roles) }
	if len(cfg.Grants) > 0 && !slices.EqualFunc(cfg.Grants, d.Grants, same) {
		return fmt.Errorf("%w: an interrupted attempt on this directory has other grants; complete it without any, then recover again", ErrGrant)
	}
	return nil
}

// decideOn makes a new decision, which is not on disk yet.
func (s *survivor) decideOn(epoch uint64, reason string, grants []gates.Regrant) error {
	if err := s.FSM.View().CheckEpoch(epoch); err != nil {
		return fmt.Errorf("%w: %w", ErrEpoch, err)
	}
	if err := s.FSM.View().CheckGrants(grants); err != nil {
		return fmt.Errorf("%w: %w", ErrGrant, err)
	}
	incarnation, err := transport.NewIncarnation()
	if err != nil {
		return err
	}
	index, term, err := s.end()
	if err != nil {
		return err
	}
	s.begun = false
	s.decision = recoveryDecision{
		Format:      recoveryFormat,
		Index:       index + 1,
		Term:        term,
		RaftEpoch:   s.Ledger.Meta().RaftEpoch + 1,
		Epoch:       epoch,
		Incarnation: incarnation,
		Reason:      reason,
		Now:         s.cfg.Now().UnixNano(),
		LogSeed:     signing.NewKey().Seed(),
		Grants:      grants,
	}
	tail, err := s.tail()
	s.decision.GrantLater = len(grants) > 0 && len(tail) > 0
	return err
}

// sealed reports whether the ledger is already in the epoch that an earlier attempt chose.
func (s *survivor) sealed() bool {
	return s.begun && s.Ledger.Meta().RaftEpoch == s.decision.RaftEpoch
}

// recover performs the recovery. Each step is durable before the next one starts, except that
// writeManifest syncs what seal wrote. If an earlier attempt got further, a step does nothing
// or repeats the same work.
func (s *survivor) recover() error {
	steps := []struct {
		name string
		do   func() error
	}{
		{"decide", s.keepDecision},
		{"damage", s.dropDamaged},
		{"key", s.keepLogKey},
		{"seal", s.seal},
		{"manifest", s.writeManifest},
		{"incarnation", s.replaceIncarnation},
		{"truncate", s.truncate},
		{"finish", s.finish},
	}
	for _, step := range steps {
		if err := step.do(); err != nil {
			return fmt.Errorf("recover: %s: %w", step.name, err)
		}
		outfile.Reached(step.name)
		if s.cfg.Reached != nil {
			if err := s.cfg.Reached(step.name); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepDecision makes the decision durable. From now on, no node starts on the directory.
func (s *survivor) keepDecision() error {
	if s.begun {
		return nil
	}
	b, err := json.MarshalIndent(&s.decision, "", "  ")
	if err != nil {
		return err
	}
	if err := writeFileSynced(s.Path(recoveryFile), append(b, '\n')); err != nil {
		return err
	}
	if s.cfg.Decided == nil {
		return nil
	}
	return s.cfg.Decided()
}

// server returns the survivor as it appears in the forced configuration.
func (s *survivor) server() fsm.Server {
	id := s.Identity.NodeID()
	return fsm.Server{ID: string(transport.ServerID(id, s.decision.Incarnation)), Address: id, Voter: true}
}

// keepLogKey saves the new epoch's log key beside the other keys, if the node needs one. This
// must happen before the chain names the key.
func (s *survivor) keepLogKey() error {
	lacks, err := s.lacksLogKey()
	if err != nil || !lacks || s.sealed() {
		return err
	}
	return checkpoints.KeepLogKey(s.Path(KeysDir), s.SigningFiles(), ed25519.NewKeyFromSeed(s.decision.LogSeed))
}

// seal starts the new epoch in the ledger, and adds the events that may have been committed.
// Nothing is synced yet. A crash may undo this, but only as a whole, and the next attempt
// repeats it.
func (s *survivor) seal() error {
	if s.sealed() {
		return nil
	}
	r := fsm.Recovery{
		Index:    s.decision.Index,
		Term:     s.decision.Term,
		Epoch:    s.decision.Epoch,
		Survivor: s.server(),
		Reason:   s.decision.Reason,
		Now:      s.decision.Now,
	}
	lacks, err := s.lacksLogKey()
	if err != nil {
		return err
	}
	if lacks {
		copy(r.LogKey[:], ed25519.NewKeyFromSeed(s.decision.LogSeed).Public().(ed25519.PublicKey))
	}
	if !s.decision.GrantLater {
		r.Grants = s.decision.Grants
	}
	if r.Tail, err = s.tail(); err != nil {
		return err
	}
	return s.FSM.Recover(r)
}

// writeManifest flushes the ledger, and writes a manifest of it with the forced configuration.
// Raft will start from there.
func (s *survivor) writeManifest() error {
	return s.persist(s.decision.Index, s.decision.Term, []fsm.Server{s.server()}, s.decision.Index)
}

func (s *survivor) replaceIncarnation() error {
	return s.Replace(incarnationFile, []byte(s.decision.Incarnation+"\n"))
}

// truncate drops raft's log, which ends before the manifest.
func (s *survivor) truncate() error {
	if _, err := s.Stores.Mend(); err != nil {
		return err
	}
	return s.Stores.ResetMark()
}

// finish removes the decision's file, so that the node can start again. If grants are left, it
// continues with a second recovery instead, whose decision replaces the file.
func (s *survivor) finish() (err error) {
	var grantErr error
	if d := s.decision; d.GrantLater {
		if s.state, err = s.Stores.State(); err != nil {
			return err
		}
		err = s.decideOn(d.Epoch+1, d.Reason, d.Grants)
		if err == nil {
			return s.recover()
		}
		if !errors.Is(err, ErrGrant) {
			return err
		}
		// The events from raft's log conflict with the grants. That must not block the directory.
		grantErr = fmt.Errorf("epoch %d has begun without the grants: %w", d.Epoch, err)
	}
	if err := os.Remove(s.Path(recoveryFile)); err != nil {
		return err
	}
	return errors.Join(grantErr, atomicfile.SyncDir(s.DataDir))
}

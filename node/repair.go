package node

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/outbox"
)

// This file decides what a node does about damaged files. Only entries are repaired while it runs (see
// heal.go). For anything else it restarts, so that each remedy has one path, with nothing open.

// Errors about damaged files.
var (
	// ErrDamaged means that a file is damaged, and that the node can't repair it. The error says why, and
	// what the operator should do.
	ErrDamaged = errors.New("cannot repair the data directory")
	// ErrRestart is passed to Config.Fatal if a running node has found damage that its next start repairs.
	// The process should start again at once.
	ErrRestart = errors.New("restarting to repair damage")
)

// A disk counts as failing if this many starts within repairWindow had damage to repair.
const (
	maxRepairStarts = 5
	repairWindow    = 24 * time.Hour
)

// These remedies end the errors that wrap ErrDamaged.
const (
	replaceNode = "to replace the node, move its data directory away and start it without --bootstrap-expect"
	// withoutPeers is for damage that only other nodes could have repaired.
	withoutPeers = "keep the data directory, and restore a backup (`exonode restore`); " +
		"if neither the ledger, raft's log nor the node's key is damaged, `exonode cluster recover` continues from this directory instead"
	noOtherNode = "the cluster has no other node: " + withoutPeers
	repairIsOff = "automatic repair is off: start the node without --no-repair"
)

// refusal returns the error of a node that leaves damage as it is.
func refusal(found []*damage.Error, why string) error {
	others := ""
	if len(found) > 1 {
		others = fmt.Sprintf(" (and %d more)", len(found)-1)
	}
	return fmt.Errorf("%w: %w%s; %s", ErrDamaged, found[0], others, why)
}

// failed returns a Config.Fatal that turns damage into a restart.
func (s *storage) failed(fatal func(error)) func(error) {
	return func(err error) {
		found, damaged := errors.AsType[*damage.Error](err)
		switch {
		case errors.Is(err, ledger.ErrFailingDisk):
			err = fmt.Errorf("%w: %w; replace the disk; %s", ErrDamaged, err, replaceNode)
		case !damaged || s.repairs == nil || s.board.State().Forked != "":
		case s.cfg.Storage.Repair.Off:
			err = refusal([]*damage.Error{found}, repairIsOff)
		case found.Remedy == damage.Rejoin && s.dir.readPeers().alone():
			err = refusal([]*damage.Error{found}, noOtherNode)
		default:
			r := s.dir.describe(found)
			if serr := s.repairs.update(func(state *repairState) { state.Found = cmp.Or(state.Found, &r) }); serr == nil && s.phase.Load() != Stopping {
				err = fmt.Errorf("%w: %w", ErrRestart, err)
			}
		}
		fatal(err)
	}
}

// repair checks the locked directory, and applies the remedies for its damage, except that it leaves a
// rebuild of the ledger to open. known is damage that an earlier attempt to start has met. If the error
// wraps ErrDamaged, nothing has changed.
func (s *storage) repair(known []*damage.Error) (err error) {
	if err := s.finishSettingAside(); err != nil {
		return err
	}
	seen, err := s.examine(known)
	if err != nil {
		return err
	}
	before := s.repairs.get()
	if len(seen.found) == 0 && before.Found == nil {
		return nil
	}
	starts := slices.DeleteFunc(slices.Clone(before.Starts), func(t time.Time) bool { return time.Since(t).Abs() > repairWindow })
	if err := s.mayRepair(seen, before, len(starts)); err != nil {
		return err
	}
	var leave *rejoinAnswer
	if seen.needs(damage.Rejoin) {
		if leave, err = s.askToRejoin(seen); err != nil {
			return refusal(seen.found, err.Error())
		}
	}
	// From here on, the directory changes. The record comes first, so that no crash hides a repair.
	if seen.has(s.dir.sub(repairsFile)) {
		if err := s.dir.files.Drop(s.dir.sub(repairsFile)); err != nil {
			return accessError(s.dir.path, err)
		}
	}
	err = s.repairs.update(func(state *repairState) {
		if before.Found != nil || len(before.Unrecorded) == 0 { // otherwise this start only retries a repair
			state.Starts = append(starts, time.Now())
		}
		state.Found = nil
		if leave != nil {
			if !s.dir.has(asideDir) {
				state.Aside = nil
			}
			state.Aside = append(state.Aside, leave.Tree)
		}
		for _, found := range seen.found {
			r := s.dir.describe(found)
			if leave != nil && !smallFileNamed(r.File).stays && !s.inOutbox(found) {
				r.Remedy, r.PreviousNodeID = string(damage.Rejoin), seen.nodeID
			}
			s.log.Warn("repairing damage; check the disk", "file", r.File, "found", r.Found, "remedy", r.Remedy)
			s.post(r)
			state.add(r)
		}
	})
	if err != nil {
		return err
	}
	for _, found := range seen.found {
		if err := s.apply(found); err != nil {
			return fmt.Errorf("repair %s: %w", found.Path, err)
		}
	}
	if leave != nil {
		return s.setAside(leave.Members)
	}
	return nil
}

// mayRepair returns an error if the node must leave its damage to the operator. starts is the number of
// recent starts with damage.
func (s *storage) mayRepair(seen *examination, before repairState, starts int) error {
	found := seen.found
	if len(found) == 0 { // the previous run saw damage that this start doesn't
		found = []*damage.Error{s.dir.foundBefore(before.Found)}
	}
	voters := 0 // that the repairs need, including this node
	for _, d := range seen.found {
		voters = max(voters, smallFileNamed(s.dir.name(d.Path)).voters)
	}
	switch {
	case (voters > 0 || seen.needs(damage.Rejoin)) && seen.peers.alone():
		return refusal(found, noOtherNode)
	case seen.peers.Voter && seen.peers.Voters < voters:
		return refusal(found, "the cluster has too few other voters to repair that: "+withoutPeers)
	case s.cfg.Storage.Repair.Off && len(seen.found) > 0:
		return refusal(found, repairIsOff)
	case starts >= maxRepairStarts && (before.Found != nil || len(before.Unrecorded) == 0):
		return refusal(found, fmt.Sprintf("the disk keeps failing, with damage at %d other starts within a day: move the data directory to another disk, and delete %s there to allow more repairs", starts, repairsFile))
	}
	return nil
}

// apply carries out a remedy that needs no leave from the cluster.
func (s *storage) apply(found *damage.Error) error {
	switch name := s.dir.name(found.Path); {
	case found.Remedy == damage.Rejoin, name == repairsFile:
		return nil
	case name == formatFile:
		return s.dir.replace(formatFile, s.dir.intactFormat(s.cfg.Cluster.Hash.String()))
	case name == secretFile:
		return s.dir.replace(secretFile, []byte(lostSecret))
	case s.inOutbox(found):
		return outbox.Repair(s.dir.sub("outbox"), s.cfg.Platform.outboxOptions())
	case found.Remedy == damage.Rebuild:
		s.rebuild = true
		return nil
	}
	return s.dropFile(found.Path)
}

func (s *storage) inOutbox(found *damage.Error) bool {
	return strings.HasPrefix(s.dir.name(found.Path)+"/", "outbox/")
}

// dropFile removes a damaged file.
func (s *storage) dropFile(path string) error {
	if model := s.cfg.Platform.Stores; model != nil && filepath.Base(filepath.Dir(path)) == "manifests" {
		return model.Files.Remove(path)
	}
	return s.dir.files.Drop(path)
}

// escalate returns the damage that an attempt to start has met after its checks, or nil if err is about
// something else. If the previous attempt has already rebuilt the ledger, the node must rejoin.
func escalate(err error, dir string, known []*damage.Error) *damage.Error {
	found, damaged := errors.AsType[*damage.Error](err)
	corrupt, isCorrupt := errors.AsType[*ledger.CorruptError](err)
	switch {
	case errors.Is(err, ErrDamaged) || len(known) > 1:
		return nil
	case damaged && len(known) == 0 && found.Remedy != damage.Fetch:
		return found
	case damaged:
		return &damage.Error{Path: found.Path, Remedy: damage.Rejoin, Err: found.Err}
	case isCorrupt:
		return &damage.Error{Path: filepath.Join(dir, "ledger"), Remedy: damage.Rejoin, Err: corrupt}
	}
	return nil
}

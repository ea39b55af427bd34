package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/ledger"
)

// This file decides what a node does about damaged files. Only entries are repaired while it runs (see
// ledger.Healer). For anything else it restarts, so that each remedy has one path, with nothing open.

// A disk counts as failing if this many starts within repairWindow had damage to repair.
const (
	maxRepairStarts = 5
	repairWindow    = 24 * time.Hour
)

// LostSecret replaces the content of a damaged SecretFile, until peers have supplied it.
const LostSecret = "{}"

// These remedies end the errors that wrap ErrDamaged.
const (
	ReplaceNode = "to replace the node, move its data directory away and start it without --bootstrap-expect"
	// WithoutPeers is for damage that only other nodes could have repaired.
	WithoutPeers = "keep the data directory, and restore a backup (`exonode restore`); " +
		"if neither the ledger, raft's log nor the node's key is damaged, `exonode cluster recover` continues from this directory instead; " +
		"if you have a standby, prefer to let it take over (docs/run/lose-a-site.md)"
	noOtherNode = "the cluster has no other node: " + WithoutPeers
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

// Failed returns the error with which a fatal error ends the node. If the next start can repair the damage, Failed notes
// it on disk. The result then wraps ErrRestart, unless the node is stopping anyway.
func (d *Dir) Failed(err error, stopping bool) error {
	found, damaged := errors.AsType[*damage.Error](err)
	again, restarts := errors.AsType[restartError](err)
	switch {
	case restarts && stopping:
		return again.reason
	case errors.Is(err, ledger.ErrFailingDisk):
		return fmt.Errorf("%w: %w; replace the disk; %s", ErrDamaged, err, ReplaceNode)
	case !damaged || d.repairs == nil || d.Board.State().Forked != "":
		return err
	case d.NoRepair:
		return refusal([]*damage.Error{found}, repairIsOff)
	case found.Remedy == damage.Rejoin && d.readPeers().alone():
		return refusal([]*damage.Error{found}, noOtherNode)
	}
	r := d.describe(found)
	noteErr := d.repairs.update(func(state *repairState) { state.Found = cmp.Or(state.Found, &r) })
	if noteErr != nil || stopping {
		return err
	}
	return fmt.Errorf("%w: %w", ErrRestart, err)
}

// repair checks the locked directory, and applies the remedies for its damage, except that it leaves a
// rebuild of the ledger to OpenStores. known is damage that an earlier attempt to start has met. If the error
// wraps ErrDamaged, nothing has changed. A barred node that can't join again yet is fenced instead.
func (d *Dir) repair(known []*damage.Error) error {
	if err := d.finishSettingAside(); err != nil {
		return err
	}
	seen, err := d.check(known)
	if err != nil {
		return err
	}
	err = d.remedy(seen)
	if !errors.Is(err, ErrDamaged) || !seen.onlyBarred() {
		return err
	}
	d.barred = seen
	d.Board.Update(func(b *damage.State) { b.Barred = true })
	return d.remedy(seen.withoutBar())
}

// remedy applies the remedies for a start's findings.
func (d *Dir) remedy(seen *findings) (err error) {
	before := d.repairs.get()
	if len(seen.found) == 0 && before.Found == nil {
		return nil
	}
	starts := slices.DeleteFunc(slices.Clone(before.Starts), func(t time.Time) bool { return time.Since(t).Abs() > repairWindow })
	damaged := len(seen.withoutBar().found) > 0
	foundNow := damaged && len(before.Unrecorded) == 0
	// If nothing is new, this start only retries a repair.
	newDamage := before.Found != nil || foundNow
	why := d.obstacle(seen)
	if why == "" && newDamage && len(starts) >= maxRepairStarts {
		why = fmt.Sprintf("the disk keeps failing, with damage at %d other starts within a day: move the data directory to another disk, and delete %s there to allow more repairs", len(starts), repairsFile)
	}
	switch {
	case why != "" && len(seen.found) == 0: // the previous run saw damage that this start doesn't
		return refusal([]*damage.Error{d.foundBefore(before.Found)}, why)
	case why != "":
		return refusal(seen.found, why)
	}
	var members []string
	var tree signing.Head
	rejoin := seen.needs(damage.Rejoin)
	if rejoin {
		if members, tree, err = d.askToRejoin(seen); err != nil {
			return err
		}
	}
	// From here on, the directory changes. The record comes first, so that no crash hides a repair.
	if seen.has(d.Path(repairsFile)) {
		if err := d.files.Drop(d.Path(repairsFile)); err != nil {
			return AccessError(d.DataDir, err)
		}
	}
	err = d.repairs.update(func(state *repairState) {
		if newDamage {
			state.Starts = append(starts, time.Now())
		}
		state.Found = nil
		if rejoin {
			if !d.Has(asideDir) {
				state.Aside = nil
			}
			state.Aside = append(state.Aside, tree)
		}
		for _, found := range seen.found {
			r := d.describe(found)
			if rejoin && !rowOf(r.File).stays {
				r.Remedy = string(damage.Rejoin)
				r.PreviousNodeID = seen.NodeID
			}
			state.add(r)
			d.announceRepair(found, r)
		}
	})
	if err != nil {
		return err
	}
	for _, found := range seen.found {
		if err := d.repairFile(found); err != nil {
			return fmt.Errorf("repair %s: %w", found.Path, err)
		}
	}
	if rejoin {
		return d.setAside(members)
	}
	return nil
}

// askToRejoin returns once the cluster agrees that the node may give up its state. The results are as for
// Config.AskToRejoin.
func (d *Dir) askToRejoin(seen *findings) (members []string, tree signing.Head, err error) {
	err = d.checkMovable()
	if err == nil {
		members, tree, err = d.AskToRejoin(seen.request())
	}
	if err != nil && !errors.Is(err, ErrCopy) {
		err = refusal(seen.found, err.Error())
	}
	return members, tree, err
}

// announceRepair shows a repair in the node's status. It also logs it, unless the files are intact and only out of date.
func (d *Dir) announceRepair(found *damage.Error, r catalog.ClusterRepair) {
	if found.Intact {
		d.Board.Update(func(b *damage.State) { b.RevertedAt = d.Now() })
		return
	}
	d.Log.Warn("repairing damage; check the disk", "file", r.File, "found", r.Found, "remedy", r.Remedy)
	d.post(r)
}

// obstacle says why the node must leave its findings to the operator, or returns "".
func (d *Dir) obstacle(seen *findings) string {
	voters := 0 // that the repairs need, including this node
	for _, bad := range seen.found {
		voters = max(voters, rowOf(d.name(bad.Path)).voters)
	}
	needsPeers := voters > 0 || seen.needs(damage.Rejoin)
	switch {
	case needsPeers && seen.peers.alone():
		return noOtherNode
	case seen.peers.Voter && seen.peers.Voters < voters:
		return "the cluster has too few other voters to repair that: " + WithoutPeers
	case d.NoRepair && len(seen.found) > 0:
		return repairIsOff
	}
	return ""
}

// repairFile carries out any remedy but a rejoin.
func (d *Dir) repairFile(found *damage.Error) error {
	if found.Remedy == damage.Rejoin {
		return nil
	}
	name := d.name(found.Path)
	for _, r := range []row{rowOf(name), folderOf(name)} {
		if r.repair != nil {
			return r.repair(d, found)
		}
	}
	return d.files.Drop(found.Path)
}

func (d *Dir) repairFormat(*damage.Error) error {
	return d.Replace(formatFile, d.intactFormat(d.Genesis))
}

func (d *Dir) repairSecret(*damage.Error) error { return d.Replace(SecretFile, []byte(LostSecret)) }

func (d *Dir) repairOutbox(*damage.Error) error {
	return diskqueue.Repair(d.Path(OutboxDir), d.OutboxOptions)
}

func (d *Dir) repairRaft(found *damage.Error) error {
	if model := d.Raft.Model; model != nil && filepath.Base(filepath.Dir(found.Path)) == "manifests" {
		return model.Files.Remove(found.Path)
	}
	return d.files.Drop(found.Path)
}

// repairLedger leaves a rebuild to OpenStores, since it needs raft's stores.
func (d *Dir) repairLedger(found *damage.Error) error {
	if found.Remedy != damage.Rebuild {
		return d.files.Drop(found.Path)
	}
	d.rebuild = true
	return nil
}

// Escalate returns the damage that an attempt to start has met after its checks, or nil if err is about
// something else. If the previous attempt has already rebuilt the ledger, the node must rejoin.
func Escalate(err error, dir string, known []*damage.Error) *damage.Error {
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
		return &damage.Error{Path: filepath.Join(dir, ledgerDir), Remedy: damage.Rejoin, Err: corrupt}
	}
	return nil
}

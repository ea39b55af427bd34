package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/sums"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/node/signing"
)

// asideDir has the previous state of a node that rejoins, until it has caught up. It has a numbered
// directory per attempt, which is called movingDir until it is complete. While asideDir exists, the node
// only joins a cluster, and never forms one.
const (
	asideDir  = "damaged"
	movingDir = asideDir + "/moving"
)

// ownParts are the directories whose content belongs to a node's ID, except for the small files that stay.
// The outbox stays too, since it may have the only copy of some events.
var ownParts = []string{"identity", "raft", "ledger", "keys", "signed", "formation"}

// checkMovable returns an error if the node's state can't be moved, or the disk can't hold a second copy of
// the ledger.
func (d *dataDir) checkMovable() error {
	for _, part := range ownParts {
		if onOtherDevices(d.path, d.sub(part)) {
			return fmt.Errorf("the node cannot set %s aside, which is on another file system: %s", d.sub(part), replaceNode)
		}
	}
	need := uint64(0)
	_ = filepath.WalkDir(d.sub("ledger"), func(_ string, e fs.DirEntry, err error) error { // it may be missing
		if err == nil {
			if info, err := e.Info(); err == nil {
				need += uint64(info.Size())
			}
		}
		return nil
	})
	if free, _, err := ledger.DiskSpace(d.path); err == nil && free < need {
		return fmt.Errorf("joining again needs room for a second copy of the ledger, %d MB, but %d MB are free: make room; or, %s", need/1e6+1, free/1e6, replaceNode)
	}
	return nil
}

// setAside moves the node's state away. members are the addresses at which it joins again. The commit
// point is the creation of movingDir: after a crash, the next start finishes the work.
func (s *storage) setAside(members []string) error {
	if err := s.dir.writePeers(lastPeers{Addrs: members}); err != nil {
		return err
	}
	if err := makeSynced(s.dir.sub(movingDir), durable.SyncDir); err != nil {
		return accessError(s.dir.path, err)
	}
	s.rebuild = false
	return s.finishSettingAside()
}

// finishSettingAside does nothing unless movingDir exists. Each of its steps can be repeated.
func (s *storage) finishSettingAside() error {
	d := s.dir
	if !d.has(movingDir) {
		return nil
	}
	if s.cfg.Platform.SetAside != nil {
		if err := s.cfg.Platform.SetAside(); err != nil {
			return err
		}
	}
	if err := d.moveOwnFiles(); err != nil {
		return accessError(d.path, fmt.Errorf("set the node's state aside: %w", err))
	}
	s.log.Warn("set this node's state aside; joining again under a new ID", "directory", d.sub(asideDir))
	return nil
}

func (d *dataDir) moveOwnFiles() error {
	names, _ := fs.Glob(os.DirFS(d.path), "*") // the pattern is valid
	for _, part := range ownParts {
		inside, _ := fs.Glob(os.DirFS(d.path), part+"/*")
		names = append(names, inside...)
	}
	for _, name := range names {
		// Of the top level, only the inventory and some of its files move.
		f := smallFileNamed(name)
		if f.stays || filepath.Dir(name) == "." && f.pattern == "" && name != sums.File {
			continue
		}
		if err := d.moveAside(name); err != nil {
			return err
		}
	}
	d.files = newInventory(d.path)
	if format, _ := os.ReadFile(d.sub(formatFile)); formatRules(format) >= gates.RepairRules {
		if err := d.files.Adopt(); err != nil {
			return err
		}
	}
	earlier, err := os.ReadDir(d.sub(asideDir))
	if err != nil {
		return err
	}
	number := len(earlier)
	for d.has(asideDir + "/" + strconv.Itoa(number)) {
		number++
	}
	if err := os.Rename(d.sub(movingDir), d.sub(asideDir+"/"+strconv.Itoa(number))); err != nil {
		return err
	}
	return durable.SyncDir(d.sub(asideDir))
}

// moveAside durably moves a file or directory to the same place in movingDir.
func (d *dataDir) moveAside(name string) error {
	from, to := d.sub(name), d.sub(movingDir+"/"+name)
	if err := makeSynced(filepath.Dir(to), durable.SyncDir); err != nil {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(filepath.Dir(to)), durable.SyncDir(filepath.Dir(from)))
}

// dropAside deletes the previous state of a node that has caught up, since redactions don't reach it. It keeps
// that state if the cluster has lost entries meanwhile, as after a restore.
func (s *storage) dropAside(ctx context.Context) error {
	if !s.dir.has(asideDir) {
		return nil
	}
	defer s.board.Update(func(b *damage.State) { b.Rejoining = false })
	trees := s.repairs.get().Aside
	lacks := func(tree signing.Head) bool {
		root, err := s.read(ctx).RootAt(tree.Size)
		return err != nil || root != tree.Root
	}
	if keep := len(trees) == 0 || slices.ContainsFunc(trees, lacks); ctx.Err() != nil {
		return ctx.Err()
	} else if keep {
		const hint = "it may hold the only copy of some events, and redactions don't reach it: move it to a safe place"
		s.log.Error("kept the state that was set aside, since this chain may not contain its entries", "directory", s.dir.sub(asideDir), "hint", hint)
		s.post(catalog.ClusterRepair{File: asideDir, Found: hint, Remedy: string(damage.Rejoin)})
		return nil
	}
	if err := s.ledger.Flush(); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(s.dir.sub(asideDir)), durable.SyncDir(s.dir.path)); err != nil {
		return accessError(s.dir.sub(asideDir), err)
	}
	s.log.Info("caught up, and deleted the state that was set aside")
	return s.repairs.update(func(state *repairState) { state.Aside = nil })
}

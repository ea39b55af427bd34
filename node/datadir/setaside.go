package datadir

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
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/ledger"
)

// ownFolders returns the folders whose content belongs to a node's ID, except for the files that stay.
func ownFolders() []string { return folders(func(r row) bool { return !r.stays }) }

// checkMovable returns an error if the node's state can't be moved, or the disk can't hold a second copy of
// the ledger.
func (d *Dir) checkMovable() error {
	for _, part := range ownFolders() {
		if onOtherDevices(d.DataDir, d.Path(part)) {
			return fmt.Errorf("the node cannot set %s aside, which is on another file system: %s", d.Path(part), ReplaceNode)
		}
	}
	need := folderSize(d.Path(ledgerDir))
	if free, _, err := ledger.DiskSpace(d.DataDir); err == nil && free < need {
		return fmt.Errorf("joining again needs room for a second copy of the ledger, %d MB, but %d MB are free: make room; or, %s", need/1e6+1, free/1e6, ReplaceNode)
	}
	return nil
}

// folderSize adds up the sizes of everything in a folder. It skips what is missing or unreadable.
func folderSize(path string) (size uint64) {
	_ = filepath.WalkDir(path, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := e.Info(); err == nil {
			size += uint64(info.Size())
		}
		return nil
	})
	return size
}

// setAside moves the node's state away. members are the addresses at which it joins again. The commit
// point is the creation of movingDir: after a crash, the next start finishes the work.
func (d *Dir) setAside(members []string) error {
	if err := d.writePeers(lastPeers{Addrs: members, Role: d.readPeers().Role}); err != nil {
		return err
	}
	if err := atomicfile.MakeDir(d.Path(movingDir), atomicfile.SyncDir); err != nil {
		return AccessError(d.DataDir, err)
	}
	d.rebuild = false
	return d.finishSettingAside()
}

// finishSettingAside does nothing unless movingDir exists. Each of its steps can be repeated.
func (d *Dir) finishSettingAside() error {
	if !d.Has(movingDir) {
		return nil
	}
	if d.SetAside != nil {
		if err := d.SetAside(); err != nil {
			return err
		}
	}
	if err := d.moveOwnFiles(); err != nil {
		return AccessError(d.DataDir, fmt.Errorf("set the node's state aside: %w", err))
	}
	d.Log.Warn("set this node's state aside; joining again under a new ID", "directory", d.Path(asideDir))
	return nil
}

func (d *Dir) moveOwnFiles() error {
	names, _ := fs.Glob(os.DirFS(d.DataDir), "*") // the pattern is valid
	for _, part := range ownFolders() {
		inside, _ := fs.Glob(os.DirFS(d.DataDir), part+"/*")
		names = append(names, inside...)
	}
	for _, name := range names {
		// At the top level, folders and unknown files stay.
		if r := rowOf(name); r.stays || r.paths == "" || r.paths == name+"/" {
			continue
		}
		if err := d.moveAside(name); err != nil {
			return err
		}
	}
	d.files = layoutChecksums(d.DataDir)
	if format, _ := os.ReadFile(d.Path(formatFile)); formatRules(format) >= gates.RepairRules {
		if err := d.files.Adopt(); err != nil {
			return err
		}
	}
	earlier, err := os.ReadDir(d.Path(asideDir))
	if err != nil {
		return err
	}
	number := len(earlier)
	for d.Has(asideDir + "/" + strconv.Itoa(number)) {
		number++
	}
	if err := os.Rename(d.Path(movingDir), d.Path(asideDir+"/"+strconv.Itoa(number))); err != nil {
		return err
	}
	return atomicfile.SyncDir(d.Path(asideDir))
}

// moveAside durably moves a file or directory to the same place in movingDir.
func (d *Dir) moveAside(name string) error {
	from := d.Path(name)
	to := d.Path(movingDir + "/" + name)
	if err := atomicfile.MakeDir(filepath.Dir(to), atomicfile.SyncDir); err != nil {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(atomicfile.SyncDir(filepath.Dir(to)), atomicfile.SyncDir(filepath.Dir(from)))
}

// AsideWith returns the directory with the node's previous state if that may have an entry or later ones, or else "".
func (d *Dir) AsideWith(seq uint64) string {
	trees := d.repairs.get().Aside
	reaches := func(t signing.Head) bool { return t.Size > seq }
	mayHave := len(trees) == 0 || slices.ContainsFunc(trees, reaches)
	if d.Has(asideDir) && mayHave {
		return d.Path(asideDir)
	}
	return ""
}

// AgreedTree returns the tree of the cluster that let this node set its state aside, and the directory with that state.
// dir is "" if the state or the tree is gone.
func (d *Dir) AgreedTree() (tree signing.Head, dir string) {
	trees := d.repairs.get().Aside
	if len(trees) == 0 || !d.Has(asideDir) {
		return tree, ""
	}
	return trees[len(trees)-1], d.Path(asideDir)
}

// DropAside deletes the previous state of a node that has caught up, since redactions don't reach it. It keeps
// that state if the cluster has lost entries meanwhile, as after a restore.
func (d *Dir) DropAside(ctx context.Context) error {
	defer d.Board.Update(func(b *damage.State) { b.Rejoining = false })
	if !d.Has(asideDir) {
		return d.forgetAside()
	}
	trees := d.repairs.get().Aside
	lacks := func(tree signing.Head) bool {
		root, err := d.Ledger.Reader(ctx, ledger.ReachPeers).RootAt(tree.Size)
		return err != nil || root != tree.Root
	}
	keep := len(trees) == 0 || slices.ContainsFunc(trees, lacks)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if keep {
		const hint = "it may hold the only copy of some events, and redactions don't reach it: move it to a safe place"
		d.Log.Error("kept the state that was set aside, since this chain may not contain its entries", "directory", d.Path(asideDir), "hint", hint)
		d.post(catalog.ClusterRepair{File: asideDir, Found: hint, Remedy: string(damage.Rejoin)})
		return nil
	}
	if err := d.Ledger.Flush(); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(d.Path(asideDir)), atomicfile.SyncDir(d.DataDir)); err != nil {
		return AccessError(d.Path(asideDir), err)
	}
	d.Log.Info("caught up, and deleted the state that was set aside")
	return d.forgetAside()
}

func (d *Dir) forgetAside() error {
	if len(d.repairs.get().Aside) == 0 {
		return nil
	}
	return d.repairs.update(func(state *repairState) { state.Aside = nil })
}

// DeleteKeysAside deletes the signing keys in all states that were set aside. The node has joined again under another ID,
// and a recovery from such a state makes new keys.
func (d *Dir) DeleteKeysAside() error {
	states, _ := fs.Glob(os.DirFS(d.DataDir), asideDir+"/*") // the pattern is valid
	for _, state := range states {
		var files atomicfile.FS = atomicfile.OS{}
		if listed := layoutChecksums(d.Path(state)); listed.Load() == nil {
			files = listed // or else a recovery would take the keys for lost
		}
		if err := checkpoints.DeleteKeys(d.Path(state+"/"+KeysDir), files); err != nil {
			return err
		}
	}
	return nil
}

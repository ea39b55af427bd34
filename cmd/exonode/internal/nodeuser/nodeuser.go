// Package nodeuser enforces one rule: what a command writes beside a node belongs to the node's user afterwards, even if
// root has run the command. The command line finds the places before a command, and settles them after it.
//
// It gives files away instead of refusing the command, since root may be the only user who can read a backup or a token.
package nodeuser

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/exonode/exonode/chain"
)

// Place is a file or a directory that a node uses. The caller must watch it before a command, and settle it afterwards.
type Place struct {
	Path string
	// UID and GID are those of the node's files.
	UID, GID int

	// The node's user may be able to rename things. So the place is a name in a directory that stays open.
	dir  *os.Root
	name string
	// shared is set if the nodes reach the place through their group.
	shared bool
	// earlier has the files that this process's user had before the command. It is nil until Watch has succeeded.
	earlier map[string]bool
}

// like returns a name in a directory as a place for the owner of a reference in the same directory. It returns none if
// the reference is missing, or belongs to this process's user.
func like(dir, name, reference string) []Place {
	root, err := os.OpenRoot(dir)
	if err != nil { // the command reports that
		return nil
	}
	if info, err := root.Lstat(reference); err == nil && info.Mode()&fs.ModeSymlink == 0 {
		if uid, gid, _ := owner(info); uid >= 0 && uid != os.Geteuid() {
			return []Place{{Path: filepath.Join(dir, name), UID: uid, GID: gid, dir: root, name: name}}
		}
	}
	_ = root.Close() // it was only read
	return nil
}

// DataDir returns the place of a data directory that a node has used. Its FORMAT file shows who ran the node.
func DataDir(dir string) []Place { return like(dir, ".", "FORMAT") }

// NewDataDir returns the places of a data directory that the command will fill, and of a file that it may create for
// the node. The node's user is taken to be the owner of the directory, or else of the nearest parent that exists.
func NewDataDir(dir, file string) []Place {
	existing := filepath.Clean(dir)
	name := "."
	for missing(existing) && existing != filepath.Dir(existing) {
		name = filepath.Base(existing)
		existing = filepath.Dir(existing)
	}
	places := like(existing, name, ".")
	if len(places) == 0 || file == "" || !missing(file) {
		return places
	}
	parent, err := os.OpenRoot(filepath.Dir(file))
	if err != nil { // it is within the data directory, or else the command fails
		return places
	}
	return append(places, Place{Path: file, UID: places[0].UID, GID: places[0].GID, dir: parent, name: filepath.Base(file)})
}

func missing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Archive returns the places of an archive in a directory: the folder of each chain, and that of unfinished uploads.
// Any other location has none.
func Archive(location string) (places []Place) {
	entries, _ := os.ReadDir(location) // the command reports errors
	for _, e := range entries {
		id, notHex := hex.DecodeString(e.Name())
		info, err := e.Info()
		if notHex != nil || len(id) != len(chain.ID{}) || err != nil {
			continue
		}
		for _, p := range slices.Concat(like(location, e.Name(), e.Name()), like(location, ".exonode", e.Name())) {
			p.shared = info.Mode()&0o040 != 0
			places = append(places, p)
		}
	}
	return places
}

// Watch notes the files that this process's user already has in the place. Root may keep its own secrets there.
func (p *Place) Watch() {
	earlier := make(map[string]bool)
	err := p.eachOwn(func(name string, _ fs.FileInfo) error {
		earlier[name] = true
		return nil
	})
	if err == nil { // Settle reports it
		p.earlier = earlier
	}
}

// Settled is the result of Settle.
type Settled struct {
	// Given is the number of files that the node's user has got.
	Given int
	// Kept has the paths that were root's before the command, and still are.
	Kept []string
}

// Settle gives the node's user the files that root has added to the place since Watch. Another user can't give files
// away, and can only open them to the group of a shared archive.
func (p *Place) Settle() (s Settled, _ error) {
	defer p.dir.Close()
	if p.earlier == nil {
		return s, errors.New("its files could not be listed")
	}
	err := p.eachOwn(func(name string, listed fs.FileInfo) error {
		if p.earlier[name] {
			if os.Geteuid() == 0 {
				s.Kept = append(s.Kept, filepath.Join(p.dir.Name(), name))
			}
			return nil
		}
		changed, err := p.give(name, listed)
		if changed {
			s.Given++
		}
		return err
	})
	return s, err
}

// eachOwn visits the files and folders that this process could give away. The node's user controls the place, so it follows
// no link, and skips files with a second name.
func (p *Place) eachOwn(visit func(name string, info fs.FileInfo) error) error {
	if os.Geteuid() != 0 && !p.shared {
		return nil
	}
	if info, err := p.dir.Lstat(p.name); err != nil || info.Mode()&fs.ModeSymlink != 0 {
		return ignoreMissing(err)
	}
	return fs.WalkDir(p.dir.FS(), p.name, func(name string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0: // a folder of the node's
			return nil
		case err != nil:
			return ignoreMissing(err)
		case e.IsDir() && name == "lost+found":
			return fs.SkipDir
		}
		info, err := p.dir.Lstat(name)
		if err == nil && own(info) {
			err = visit(name, info)
		}
		return ignoreMissing(err)
	})
}

// ignoreMissing allows for a running node, which removes files.
func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// give changes one file or folder, unless it has been replaced since it was listed.
func (p *Place) give(name string, listed fs.FileInfo) (changed bool, _ error) {
	f, err := p.dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !os.SameFile(info, listed) || !own(info) {
		return false, err
	}
	mode := info.Mode()
	if p.shared {
		mode |= (mode & 0o700) >> 3 // the group gets the owner's rights, as it does without a umask
	}
	uid, gid, _ := owner(info)
	if uid == 0 {
		uid = p.UID
	} else if gid == p.GID && mode == info.Mode() {
		return false, nil
	}
	if err := f.Chmod(mode); err != nil {
		return false, err
	}
	return true, f.Chown(uid, p.GID)
}

// own reports whether this process's user owns a folder, or a regular file with one name.
func own(info fs.FileInfo) bool {
	uid, _, names := owner(info)
	plain := info.IsDir() || info.Mode().IsRegular() && names == 1
	return plain && uid == os.Geteuid()
}
